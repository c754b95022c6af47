"""``zyre bridge mqtt://HOST``: connect groups with an MQTT broker."""

from __future__ import annotations

import click

from zyre.cli.common.options import NodeSettings, for_option, node_options
from zyre.cli.common.output import make_output
from zyre.cli.common.secret_values import AddressWithSecret
from zyre.cli.messages.broker_bridge import ca_option, groups_option, run_bridge
from zyre.errors import UsageError

try:
    from zyre.bridge.mqtt import MqttBridge
except ImportError as error:
    raise UsageError(str(error)) from None

__all__ = ["mqtt_bridge"]


def _split(context: click.Context, parameter: click.Parameter, values: tuple[str, ...]) -> dict[str, str]:
    """Return the group for each topic of ``--subscribe TOPIC=GROUP``."""
    pairs = [value.rpartition("=") for value in values]
    for topic, _, group in pairs:
        if not (topic and group):
            raise click.BadParameter("give a topic and a group, such as 'home/+/temperature=SENSORS'")
    return {topic: group for topic, _, group in pairs}


@click.command("bridge")
@click.argument(
    "broker", type=AddressWithSecret("password of the broker"), metavar=""
)  # shown as part of the name of the command
@groups_option
@click.option(
    "--subscribe", multiple=True, callback=_split, metavar="TOPIC=GROUP", help="Also pass messages of TOPIC to GROUP."
)
@click.option("--topic", metavar="TOPIC", help="Beginning of all topics.  [default: zyre, or zyre/CLUSTER]")
@click.option("--home-assistant", is_flag=True, help="Show nodes with the header HOME-ASSISTANT in Home Assistant.")
@ca_option
@for_option
@node_options
def mqtt_bridge(
    settings: NodeSettings,
    broker: str,
    groups: tuple[str, ...],
    subscribe: dict[str, str],
    topic: str | None,
    home_assistant: bool,
    ca: str | None,
    seconds: float | None,
    as_json: bool,
) -> None:
    """Connect groups with an MQTT broker, in both directions. Runs until Ctrl-C.

    Messages of GROUP are on the topic zyre/group/GROUP.

    With a password, the address is mqtt://USER:PASSWORD@HOST. In place of PASSWORD, '-' asks for it, and file:PATH
    and env:NAME read it.
    """
    output = make_output(as_json)
    with (
        settings.node("bridge") as node,
        MqttBridge(
            node, broker, groups, topic=topic, subscribe=subscribe, home_assistant=home_assistant, ca=ca
        ) as link,
    ):
        run_bridge(node, link, output, seconds)
