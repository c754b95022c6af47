"""``zyre bridge nats://HOST``: connect groups with a NATS server."""

from __future__ import annotations

import click

from zyre.cli.common.options import NodeSettings, for_option, node_options
from zyre.cli.common.output import make_output
from zyre.cli.common.secret_values import AddressWithSecret
from zyre.cli.messages.broker_bridge import ca_option, groups_option, run_bridge
from zyre.errors import UsageError

try:
    from zyre.bridge.nats import NatsBridge
except ImportError as error:
    raise UsageError(str(error)) from None

__all__ = ["nats_bridge"]


@click.command("bridge")
@click.argument(
    "server", type=AddressWithSecret("password of the server"), metavar=""
)  # shown as part of the name of the command
@groups_option
@click.option("--subject", metavar="SUBJECT", help="Beginning of all subjects.  [default: zyre, or zyre.CLUSTER]")
@ca_option
@for_option
@node_options
def nats_bridge(
    settings: NodeSettings,
    server: str,
    groups: tuple[str, ...],
    subject: str | None,
    ca: str | None,
    seconds: float | None,
    as_json: bool,
) -> None:
    """Connect groups with a NATS server, in both directions. Runs until Ctrl-C.

    Messages of GROUP are on the subject zyre.GROUP, or zyre.CLUSTER.GROUP in a cluster with a name.

    With a password, the address is nats://USER:PASSWORD@HOST. In place of PASSWORD, '-' asks for it, and file:PATH
    and env:NAME read it.
    """
    output = make_output(as_json)
    with settings.node("bridge") as node, NatsBridge(node, server, groups, subject=subject, ca=ca) as link:
        run_bridge(node, link, output, seconds)
