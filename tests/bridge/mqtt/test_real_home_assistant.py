"""A node, a bridge and a broker beside the real Home Assistant."""

import json
import subprocess

import pytest

from tests.bridge.mqtt import home_assistant_setup as setup
from tests.bridge.mqtt.broker import Broker
from tests.bridge.support import new_node
from tests.peers.harness import unused_port
from tests.support.nodes import until
from tests.support.patience import PATIENCE
from zyre.bridge.mqtt import MqttBridge

pytestmark = [pytest.mark.lan, pytest.mark.slow]


class HomeAssistant:
    """Home Assistant in a process of its own."""

    def __init__(self, folder, broker):
        self.folder = folder
        folder.mkdir(exist_ok=True)
        (folder / "configuration.yaml").touch()
        self.log = folder / "log"
        with self.log.open("a") as log:
            self.process = subprocess.Popen(
                [setup.PYTHON, setup.HOST, folder, str(broker.port), str(unused_port())],
                stdin=subprocess.PIPE,
                stdout=log,
                stderr=log,
            )

    def entity(self, name):
        """An entity by the end of its identity; empty if there is none."""
        try:
            entities = json.loads((self.folder / "entities.json").read_text())
        except FileNotFoundError:
            assert self.process.poll() is None, self.log.read_text()
            return {}
        return next((entity for identity, entity in entities.items() if identity.endswith(f"_{name}")), {})

    def shows(self, entity, **expected):
        return expected.items() <= self.entity(entity).items()

    def problems(self):
        """The lines of the log that name a problem, except for those about the environment of the test."""
        return [line for line in self.log.read_text().splitlines() if "mqtt" in line or "template" in line]

    def stop(self):
        self.process.stdin.close()
        self.process.wait(PATIENCE)
        (self.folder / "entities.json").unlink()


@pytest.mark.full
def test_a_device_keeps_its_settings_and_leaves_no_errors(tmp_path, stack):
    """Regression test: a restarted node was a new device, without its user's settings. Each node that left caused
    errors in the log, numbers had no curve, and long texts were unknown."""
    if reason := setup.missing():
        pytest.skip(reason)
    broker = Broker(tmp_path)
    stack.callback(broker.stop)
    gateway = new_node(stack, "gateway")
    stack.enter_context(MqttBridge(gateway, broker.url, ["SENSORS"], home_assistant=True))
    headers = {"HOME-ASSISTANT": "temperature note", "temperature": "21.5", "note": "x" * 300}
    home = HomeAssistant(tmp_path / "home", broker)
    stack.callback(home.process.kill)
    cellar = new_node(stack, "cellar", gateway, groups=["SENSORS"], headers=headers)
    until(lambda: home.shows("temperature", state="21.5", state_class="measurement", name="my temperature"), "a sensor")
    until(lambda: home.shows("note", state="x" * 254 + "…"), "a long text")
    until(lambda: home.shows("connection", state="on"), "the connection")
    device = home.entity("temperature")["device"]
    cellar.set_header("temperature", "none")
    until(lambda: home.shows("temperature", state="none"), "a text instead of a number")
    cellar.set_header("temperature", "22.0")
    until(lambda: home.shows("temperature", state="22.0"), "a new value")
    cellar.stop()
    until(lambda: home.shows("connection", state="off"), "the node has left")
    until(lambda: home.shows("temperature", state="unavailable"), "so its sensor has no value")
    cellar = new_node(stack, "cellar", gateway, groups=["SENSORS"], headers=headers)
    until(lambda: home.shows("temperature", state="21.5", name="my temperature", device=device), "the same sensor")
    home.stop()
    home = HomeAssistant(tmp_path / "home", broker)
    stack.callback(home.process.kill)
    until(lambda: home.shows("temperature", state="21.5", name="my temperature", device=device), "after its restart")
    cellar.set_header("HOME-ASSISTANT", "note")
    until(lambda: not home.entity("temperature"), "a sensor that the node does not list any more is removed")
    home.stop()
    assert home.problems() == []
