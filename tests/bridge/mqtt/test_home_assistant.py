"""The announcements for Home Assistant."""

import json

import pytest

from zyre.bridge.broker_records import PeerRecord
from zyre.bridge.mqtt.home_assistant import HomeAssistant
from zyre.bridge.mqtt.topics import Topics
from zyre.identity import PeerId

TOPICS = Topics(None)


def node(number, name="cellar", *, has_same_uuid=False, **headers):
    headers = {"HOME-ASSISTANT": " ".join(headers), **headers}
    return PeerRecord(PeerId(f"{number:032X}"), name, frozenset("G"), headers, "B" * 32, "", has_same_uuid)


class Home:
    """Keeps the entities that were announced, as Home Assistant does."""

    def __init__(self):
        self.entities = {}
        self.removed = []
        self.bridge = HomeAssistant(TOPICS, self.take)

    def take(self, topic, payload):
        if payload:
            self.entities[topic] = json.loads(payload)
        else:
            self.removed.append(self.entities.pop(topic)["unique_id"])

    @property
    def ids(self):
        return sorted(entity["unique_id"] for entity in self.entities.values())


@pytest.mark.parametrize("is_missed_late", [False, True])
def test_a_restarted_node_is_the_same_device(is_missed_late):
    """Regression test: it was a new device, and its room, its names and its history were lost."""
    home = Home()
    home.bridge.show(node(1, temperature="21"))
    before = home.ids
    if not is_missed_late:
        home.bridge.leave(node(1).uuid)
    home.bridge.show(node(2, temperature="22"))
    assert len(home.ids) == (4 if is_missed_late else 2), "two nodes with one name are two devices"
    home.bridge.leave(node(1).uuid)
    assert home.ids == before == ["zyre_cellar_connection", "zyre_cellar_temperature"]
    assert not set(home.removed) & set(before)
    assert {entity["state_topic"] for entity in home.entities.values()} == {TOPICS.peer(node(2).uuid)}


def test_a_lasting_uuid_identifies_the_device():
    home = Home()
    for number in (1, 2):
        home.bridge.show(node(number, has_same_uuid=True, temperature="21"))
    before = home.ids
    assert before == sorted(f"zyre_{number:032x}_{part}" for number in (1, 2) for part in ("connection", "temperature"))
    home.bridge.leave(node(1).uuid)
    home.bridge.show(node(1, "renamed", has_same_uuid=True, temperature="21"))
    assert home.ids == before


def test_a_device_that_can_never_return_is_removed():
    home = Home()
    home.bridge.show(node(1, "000000", temperature="21"))
    assert len(home.ids) == 2
    home.bridge.leave(node(1).uuid)
    assert home.ids == []


def test_only_sensors_that_a_node_does_not_list_any_more_are_removed():
    home = Home()
    home.bridge.show(node(1, a="1", b="2"))
    home.bridge.show(node(1, b="2", c="3"))
    assert home.ids == ["zyre_cellar_b", "zyre_cellar_c", "zyre_cellar_connection"]
    assert home.removed == ["zyre_cellar_a"]


@pytest.mark.parametrize(
    ("value", "is_number"),
    [("21.5", True), ("-3", True), ("1e3", True), ("", False), ("open", False), ("nan", False), ("21,5", False)],
)
def test_numbers_get_a_curve(value, is_number):
    home = Home()
    home.bridge.show(node(1, value=value))
    assert [entity.get("state_class") for entity in home.entities.values()] == [
        None,
        "measurement" if is_number else None,
    ]


def test_a_sensor_gets_its_number_before_its_curve():
    """Home Assistant wrote an error into its log: the curve was announced while the sensor still had a text."""
    said = []
    bridge = HomeAssistant(TOPICS, lambda topic, payload: said.append("state_class" in payload))
    for headers, order in (
        ({"a": "none"}, [False, False, "state"]),
        ({"a": "22"}, ["state", True]),
        ({"a": "none"}, [False, "state"]),
        ({"b": "1"}, [False, True, "state"]),  # a new sensor has never had a text
    ):
        said.clear()
        bridge.show(node(1, **headers), lambda: said.append("state"))
        assert said == order


def test_any_name_gives_a_topic_that_home_assistant_accepts():
    home = Home()
    names = ("a b", "a_b", "a/b", "größe", "#1", "a+b")
    for number, name in enumerate(names):
        home.bridge.show(node(number, name, **{name.replace(" ", "-"): "1"}))
    parts = {part for topic in home.entities for part in topic.split("/")}
    assert all(part.replace("_", "").replace("-", "").isascii() and part.replace("_", "").isalnum() for part in parts)
    assert len(home.ids) == 2 * len(names)


@pytest.mark.parametrize("value", ["21", "{{6*7}}"])
def test_no_name_of_a_header_becomes_code(value):
    environment = pytest.importorskip("jinja2").Environment()
    for name in ('a")%}{{6*7}}', "'}}{#", "\\", "$name", "\\ä\x1b\U0001f600", "get", "state_class"):
        home = Home()
        home.bridge.show(record := node(1, **{name: value}))
        template = environment.from_string([*home.entities.values()][-1]["value_template"])
        assert template.render(value_json=json.loads(record.encode()), is_number=str.isdigit) == value
