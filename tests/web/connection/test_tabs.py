"""The tabs of one guest share its fields, headers and name, and old knowledge never replaces newer."""

import json
import time
from itertools import permutations

import pytest

from zyre.errors import DecodeError
from zyre.web import Invitation, WebLimits
from zyre.web.connection.gateway import REPLACED, Gateway
from zyre.web.connection.hello import read_hello
from zyre.web.connection.shown_fields import Change, ShownFields, read_changes
from zyre.web.stores.gateway_machine import runner_of


class Tab:
    def __init__(self, gateway, tab, **more):
        self.gateway = gateway
        hello = {"type": "hello", "guest": "0" * 32, "page": tab, "tab": tab, "key": "key", "name": "Mia", **more}
        self.visit, self.connection, _ = gateway.connect(read_hello(hello))
        self.guest = self.visit.session.guest

    def send(self, type, **fields):
        self.gateway.receive(self.visit, self.connection, json.dumps({"type": type, **fields}))

    def read(self, type):
        frames = map(json.loads, iter(lambda: self.gateway.next_frame(self.visit, self.connection), None))
        return [frame for frame in frames if frame["type"] == type]

    def cut(self):
        self.gateway.disconnect(self.visit, self.connection)

    @property
    def person(self):
        with runner_of(self.gateway.node).use() as machine:
            return machine.people.present[self.guest.uuid]

    @property
    def shown(self):
        return json.loads(self.person.shown)


@pytest.fixture
def gateway(node):
    return Gateway(node, [Invitation("key", frozenset({"CLASS"}))], WebLimits())


def test_changes_give_the_same_fields_in_any_order():
    for changes in permutations(read_changes([["team", 1, "red"], ["team", 3], ["x", 2, 5], ["x", 4, None]])):
        fields = ShownFields(100)
        assert all(fields.merge([change]) for change in changes)
        assert fields.text == '{"x":null}'


def test_values_that_do_not_fit_are_taken_back_and_removals_are_made():
    fields = ShownFields(20)
    assert fields.merge(read_changes([["a", 1, 1], ["b", 1, 2]]))
    assert not fields.merge(read_changes([["a", 5, "x" * 20], ["b", 5], ["c", 5, 3]]))
    assert (fields.text, fields.since(0)) == ('{"a":1}', [["a", 6, 1], ["b", 5], ["c", 6]])


def test_only_the_latest_removals_are_remembered():
    fields = ShownFields(10)
    for number in range(10):
        fields.merge([Change(str(number), number)])
    assert fields.since(0) == [["7", 7], ["8", 8], ["9", 9]]


@pytest.mark.parametrize("wrong", [{}, [["a"]], [[1, 1]], [["a", "1"]], [["a", 1, 2, 3]], [["a", 1 << 53]]])
def test_wrong_changes_violate_the_protocol(wrong):
    with pytest.raises(DecodeError):
        read_changes(wrong)


async def test_an_outdated_script_is_told_to_update(gateway):
    (old := Tab(gateway, "old")).send("show", fields={"team": "red"})
    assert "outdated zyre.js: update" in old.read("refusal")[0]["error"]


@pytest.mark.parametrize("how", ["reloaded", "closed", "crashed"])
async def test_fields_end_with_their_page_and_those_of_other_tabs_count_again(gateway, how):
    staying, ending = Tab(gateway, "1", merges=True), Tab(gateway, "2", merges=True)
    staying.send("show", changes=[["seat", 1, 1], ["team", 1, "red"]])
    ending.send("show", changes=[["seat", 5, 1], ["team", 5, "blue"], ["typing", 5, True]])
    staying.read("shown")
    if how == "closed":
        ending.send("show", hidden=True)
        ending.send("bye")
    ending.cut()
    if how == "reloaded":
        Tab(gateway, "2", page="reloaded")
    for seconds in (0, 10):
        gateway.look_after(time.monotonic() + seconds, 0)
    assert staying.shown == {"seat": 1, "team": "red"}
    assert staying.read("shown")[0]["changes"] == [["team", 6, "red"], ["typing", 6]]


async def test_a_sleeping_tab_keeps_its_fields_as_long_as_its_session_and_shows_them_again(gateway):
    awake, asleep = Tab(gateway, "1", merges=True), Tab(gateway, "2", merges=True)
    asleep.send("show", changes=[["team", 1, "red"]], hidden=True)
    asleep.cut()
    for seconds, fields in [(0, {"team": "red"}), (30, {"team": "red"}), (200, {})]:
        gateway.look_after(time.monotonic() + seconds, 0)
        assert awake.shown == fields
    awake.read("shown")
    asleep = Tab(gateway, "2", merges=True, since=1)
    asleep.read("shown")
    asleep.send("show", changes=[["team", 1, "red"]])
    assert [tab.read("shown")[0]["changes"] for tab in (awake, asleep)] == [[["team", 3, "red"]]] * 2


async def test_the_later_name_and_headers_count_whichever_tab_returns_first(gateway):
    early = {"name": "Mia", "since": 1, "headers": {"team": "red"}, "stamps": {"team": 1}}
    late = {"name": "Tom", "since": 2, "headers": {"team": "blue"}, "stamps": {"team": 2}}
    for one, other in [*permutations([early, late]), *permutations([early | {"name": "Tom"}, late])]:
        first, second = Tab(gateway, "1", **one), Tab(gateway, "2", **other)
        assert (second.guest.name, second.guest.headers) == ("Tom", {"team": "blue"})
        assert first.connection.code == (REPLACED if one is early else 0)
        gateway.close()


async def test_a_new_tab_keeps_the_headers_of_a_sleeping_tab_but_not_of_a_closed_one(gateway):
    first = Tab(gateway, "1", headers={"team": "red"})
    first.send("show", changes=[["x", 1, 1]])
    first.cut()
    second = Tab(gateway, "2", headers={"seat": "4"})
    assert second.guest.headers == {"team": "red", "seat": "4"}
    second = Tab(gateway, "2", page="reloaded", headers={"seat": "4"})
    assert second.guest.headers == {"team": "red", "seat": "4"}
    for tab in (Tab(gateway, "1", since=1), second):
        tab.send("bye")
        tab.cut()
    third = Tab(gateway, "3")
    assert (third.guest.headers, third.shown) == ({}, {})
    third.cut()
    assert Tab(gateway, "4", name="Tom").shown == {}


async def test_a_reloaded_page_keeps_its_session_when_it_returns_with_the_name_that_it_was_given(gateway):
    Tab(gateway, "1", name="teacher")
    tab = Tab(gateway, "1", name="teacher", page="reloaded")
    headers = {f"h{number}": "" for number in range(20)}
    assert Tab(gateway, "1", name="teacher 2", page="reloaded", since=1, headers=headers).visit is tab.visit


async def test_a_guest_is_away_unless_one_tab_is_connected_and_visible(gateway):
    hidden = Tab(gateway, "1", hidden=True)
    assert hidden.person.away
    visible = Tab(gateway, "2")
    hidden.send("show", hidden=True)
    assert not hidden.person.away
    visible.cut()
    assert hidden.person.away
