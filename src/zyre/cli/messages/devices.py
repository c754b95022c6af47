"""``zyre devices``: let microcontrollers join the cluster."""

from __future__ import annotations

from contextlib import ExitStack
from pathlib import Path

import click

import zyre
from zyre.cli.common.options import NodeSettings, node_options
from zyre.cli.common.output import make_output
from zyre.cli.common.refused_nodes import refusals_reported
from zyre.cli.common.terminal import warn
from zyre.cli.common.waiting import events_until
from zyre.devices import serve
from zyre.devices.keys.keyring import device_store
from zyre.devices.state_folder import free_folder
from zyre.events import Enter, Exit, Updated
from zyre.services.runtime import runtime_of
from zyre.support.disk.textfiles import home_advice
from zyre.wire.guests import ALONE

__all__ = ["devices"]


@click.command()
@click.option(
    "--group",
    "groups",
    multiple=True,
    metavar="GROUP",
    help="Exact name of a group or topic that devices may use; can be repeated.  [default: all]",
)
@click.option(
    "--tcp-port",
    type=click.IntRange(1, 65535),
    metavar="PORT",
    help="TCP port to which devices connect.  [default: 5667, or a free one]",
)
@node_options
def devices(settings: NodeSettings, groups: tuple[str, ...], tcp_port: int | None, as_json: bool) -> None:
    """Let microcontrollers and other programs in MicroPython, C or Java join the cluster, until Ctrl-C.

    Devices find this host by themselves. Run it on two computers, and they go on at the other one if one fails. A
    device needs a key from 'zyre keys device' to call functions or use a state, unless you pass --open. In a secured
    cluster, it needs one to join at all. The states of the devices are kept in ~/.zyre-devices.
    """
    output = make_output(as_json)
    with (
        ExitStack() as stack,
        settings.node("devices") as node,
        refusals_reported(node),
        serve(
            _without_own_groups(node), groups or None, tcp_port=tcp_port, store=_store(node, settings, stack)
        ) as host,
    ):
        admitted = "Devices with a key" if host.is_secured else "All devices in this network"
        sentence = f"{admitted} can join {', '.join(groups) or 'the cluster'} (TCP port {host.tcp_port})."
        output.result("devices", sentence, tcp_port=host.tcp_port, secured=host.is_secured, groups=list(groups))
        if not host.is_secured and not runtime_of(node).host.machine.trust.admits_all:
            output.hint("Without a key from 'zyre keys device', a device can only exchange messages.")
        output.hint("Press Ctrl-C to stop.")
        here: set[str] = set()
        for event in events_until(node, None):
            if not isinstance(event, Enter | Updated | Exit):
                continue
            is_here = event.via == node.uuid and not isinstance(event, Exit)
            if is_here != (event.peer in here):
                here ^= {event.peer}
                change = "arrived" if is_here else "left" if isinstance(event, Exit) else "moved"
                output.result(change, f"{event.name} has {change}", peer=event.peer, name=event.name)


def _store(node: zyre.Node, settings: NodeSettings, stack: ExitStack) -> Path | None:
    """Lock the folder for the states. A host without a writable disk can still forward messages, so it goes on."""
    try:
        return stack.enter_context(free_folder(device_store(), runtime_of(node).host.machine.cluster, settings.port))
    except OSError as error:
        warn(f"zyre: {error.filename} cannot be used ({error.strerror}), so no state is stored{home_advice(error)}")
        return None


def _without_own_groups(node: zyre.Node) -> zyre.Node:
    """Tell senders that this node joins groups only on behalf of its devices, so that they don't count the node itself
    as a receiver."""
    node.guests._json_mark = ALONE
    return node
