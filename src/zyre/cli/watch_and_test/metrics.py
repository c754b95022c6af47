"""``zyre metrics``: serve the metrics of this computer's nodes to Prometheus."""

from __future__ import annotations

import click

from zyre.cli.common.options import NodeSettings, node_options
from zyre.cli.common.output import make_output
from zyre.cli.common.refused_nodes import refusals_reported
from zyre.cli.common.waiting import events_until
from zyre.metrics import PORT, serve
from zyre.support.plain_text import safe_join

__all__ = ["metrics"]


@click.command()
@click.option(
    "--http",
    type=click.IntRange(1, 65535),
    default=PORT,
    show_default=True,
    metavar="PORT",
    help="TCP port at which Prometheus reads the metrics. All programs of this computer share it.",
)
@click.option(
    "--host",
    default="127.0.0.1",
    metavar="IP",
    help="Address at which to listen. With 0.0.0.0, every computer in the network can read the metrics, "
    "with the names of states and folders.  [default: only this computer]",
)
@node_options
def metrics(settings: NodeSettings, http: int, host: str, as_json: bool) -> None:
    """Serve the metrics of this computer's nodes to Prometheus, until Ctrl-C.

    This command runs a node of its own, whose metrics tell about all nodes, groups and crashes that it sees. A program
    on this computer adds its own metrics with zyre.metrics.serve(node).
    """
    output = make_output(as_json)
    with settings.node("metrics") as node, refusals_reported(node), serve(node, port=http, host=host) as served:
        targets = served.url.replace("/metrics", "/targets")
        lines = safe_join([f"metrics: {served.url}", f"targets: {targets}"])
        output.result("metrics", lines, url=served.url, targets=targets)
        output.hint(f"in prometheus.yml: http_sd_configs: [{{url: {targets}}}]; press Ctrl-C to stop")
        for _ in events_until(node, None):
            pass
