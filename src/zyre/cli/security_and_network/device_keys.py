"""``zyre keys device``, and the part of ``zyre keys revoke`` for devices."""

from __future__ import annotations

import os
from collections.abc import Iterator
from contextlib import closing, contextmanager
from typing import TYPE_CHECKING, Final

import click

import zyre
from zyre.cli.common.errors_and_exit_codes import NoResult
from zyre.cli.common.options import NodeSettings, node_options, seconds_option
from zyre.cli.common.output import make_output
from zyre.cli.common.refused_nodes import refusals_explained
from zyre.cli.common.terminal import warn
from zyre.cli.common.waiting import let_others_answer
from zyre.cli.security_and_network.private_output import protect_output
from zyre.peer_versions import upgrade_advice
from zyre.support.environment import from_environment
from zyre.valid_names import check_name

if TYPE_CHECKING:
    from zyre.devices.keys import Keyring

__all__ = ["device", "may_have_devices", "revoke_devices"]

#: Seconds to search for device hosts (``zyre devices``) before a key is created. It is short, because users often
#: create the first key before they run any host.
_HOST_SEARCH_TIMEOUT: Final = 1.5


@click.command()
@click.argument("device_name", metavar="NAME")
@click.option(
    "--group",
    "groups",
    multiple=True,
    required=True,
    metavar="GROUP",
    help="Group that the device may use; may be given several times.",
)
@seconds_option("--timeout", default=_HOST_SEARCH_TIMEOUT, help="How long to wait for hosts of devices.")
@node_options
def device(device_name: str, groups: tuple[str, ...], timeout: float, settings: NodeSettings, as_json: bool) -> None:
    """Create the key with which a microcontroller gets the rights of a paired computer, as NAME and in its groups.

    Run this on the computer that runs 'zyre devices', or on any one of a secured cluster, with the same --cluster.
    Standard output gets only the key. 'zyre keys revoke NAME' ends it.
    """
    with _keyring(settings, timeout, makes_secret=True) as (keyring, has_hosts):
        is_repeated = keyring.knows(check_name(device_name))
        key = keyring.issue(device_name, groups)
        if has_hosts:
            keyring.wait_for_hosts(timeout)
        refusing = keyring.hosts_without_secret(timeout)
        is_informed = has_hosts or keyring.has_local_host
    protect_output()
    make_output(as_json).result("device key", key, name=device_name, groups=list(groups), key=key)
    if not as_json:
        warn(f"on the device, with this key as KEY: zyre.Device({device_name!r}, groups={list(groups)!r}, key=KEY)")
    if is_repeated:
        warn(f"zyre: earlier keys of {device_name!r} stay valid, unless they were revoked")
    if refusing:
        warn(f"zyre: this key does not work at {', '.join(refusing)}: make it there, or {keyring.copy_advice}")
    elif not is_informed:
        warn("zyre: no host has answered. If this name was ever revoked elsewhere, repeat this while a host runs")


def may_have_devices() -> bool:
    """Whether this computer has a secret from which it makes the keys of devices."""
    from zyre.devices.keys.keyring import own_secret_file

    variables = "ZYRE_SECRET", "ZYRE_SECRET_FILE", "ZYRE_DEVICE_SECRET_FILE"
    return any(map(from_environment, variables)) or os.path.exists(own_secret_file())


def revoke_devices(names: tuple[str, ...], settings: NodeSettings, timeout: float, as_json: bool) -> None:
    """Revoke the keys of devices, and report which hosts have stored this."""
    with _keyring(settings, timeout) as (keyring, has_hosts):
        unknown = [name for name in names if not keyring.knows(check_name(name))]
        # Also revoke names that we don't know: their keys may have been issued on a computer that is off now.
        for name in names:
            keyring.revoke(name)
        hosts = keyring.wait_for_hosts(timeout if has_hosts else 0)
        reached = [host for host, has_stored in hosts if has_stored]
        outdated = keyring.unreachable_hosts()
        missed = [host for host, has_stored in hosts if not has_stored] + [host.name for host in outdated]
        sentence = f"revoked the keys of {', '.join(names)}; stored by {', '.join(reached) or 'this computer only'}"
        make_output(as_json).result(
            "revoked devices", sentence, names=list(names), hosts=reached, unconfirmed=missed, unknown=unknown
        )
        if outdated:
            raise NoResult(f"{', '.join(missed)} did not confirm the revocation{upgrade_advice(outdated)}")
        if missed:
            raise NoResult(f"{', '.join(missed)} did not confirm the revocation: see the log there, and repeat this")
        if not (reached or keyring.has_local_host):
            raise NoResult("the revocation has reached no host: repeat this while 'zyre devices' runs")
    if unknown:
        raise zyre.InvalidConfig(
            f"no device is known as {', '.join(map(repr, unknown))}: check the spelling. Members are revoked on the "
            "authority's machine"
        )
    if not reached:
        warn("zyre: no host has answered. The host on this computer reads the revocation, and tells the others")


@contextmanager
def _keyring(settings: NodeSettings, timeout: float, *, makes_secret: bool = False) -> Iterator[tuple[Keyring, bool]]:
    """Start a node, and yield two values: a keyring with the revocations of all running device hosts, and whether any
    host was found."""
    from zyre.devices.keys import has_keys, open_keyring

    with settings.node("keys") as node, refusals_explained(node):
        if not (makes_secret or has_keys(node)):
            raise zyre.InvalidConfig(
                "no key for a device was made on this computer: run this where 'zyre devices' runs"
            )
        keyring = open_keyring(node, is_host=False)
        with closing(keyring):
            has_hosts = bool(keyring.wait_for_hosts(timeout))
            if has_hosts:
                let_others_answer(node)
            yield keyring, has_hosts
