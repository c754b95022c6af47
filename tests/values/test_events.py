import copy
import dataclasses
import json
import pickle
import typing

import pytest

import zyre
from tests.support.patience import PATIENCE
from zyre import events
from zyre.events import Enter, Event, Exit, Gap, Join, Leader, Shout, Whisper
from zyre.identity import PeerId
from zyre.support.frozen_dict import FrozenDict

PEER = PeerId("A" * 32)
KINDS = typing.get_args(Event)


def make(kind):
    values = {
        "peer": PEER,
        "name": "alice",
        "address": "tcp://10.0.0.2:49152",
        "headers": FrozenDict(a="1"),
        "groups": frozenset({"G"}),
        "group": "G",
        "content": (b"x", b""),
        "reason": "left",
        "missed": 3,
        "term": 7,
        "token": 8,
        "appeared": ("10.0.0.9",),
        "vanished": (),
        "code": "unknown key",
        "changed": FrozenDict(a="2"),
        "rival_name": "alice",
        "rival_address": "tcp://10.0.0.3:49152",
        "lost": False,
        "removed": frozenset({"b"}),
        "number": 7,
        "stream": 8,
        "site": "home",
        "peers": 3,
        "admitted": False,
        "paired_for": frozenset({"G"}),
        "protocol": 1,
    }
    return kind(**{field.name: values[field.name] for field in dataclasses.fields(kind)})


@pytest.mark.parametrize("kind", KINDS)
def test_every_event_begins_with_peer_and_name(kind):
    assert [field.name for field in dataclasses.fields(kind)][:2] == ["peer", "name"]
    assert PeerId.parse(make(kind)) == PEER, "an event is accepted wherever a peer is asked for"


@pytest.mark.parametrize("kind", KINDS)
def test_an_event_cannot_be_changed(kind):
    event = make(kind)
    with pytest.raises(dataclasses.FrozenInstanceError):
        event.name = "bob"
    assert not hasattr(event, "__dict__")


@pytest.mark.parametrize("kind", KINDS)
def test_events_can_be_compared_pickled_copied_hashed_and_converted(kind):
    assert make(kind) == make(kind) == pickle.loads(pickle.dumps(make(kind))) == copy.deepcopy(make(kind))
    assert len({make(kind), make(kind)}) == 1
    assert dataclasses.asdict(make(kind))["name"] == "alice"


def test_the_headers_of_an_event_are_read_only_and_can_be_written_as_json():
    headers = make(Enter).headers
    for change in (lambda: headers.update(a="2"), lambda: headers.pop("a"), lambda: headers.__ior__({"a": "2"})):
        with pytest.raises(TypeError, match="read-only"):
            change()
    assert json.loads(json.dumps(headers)) == headers == {"a": "1"}


def test_a_real_node_reports_events_that_another_process_can_have():
    with zyre.Node("one", interface="lo") as one, zyre.Node("two", interface="lo", headers={"role": "cam"}):
        event = next(one.stream().of(Enter).timeout(PATIENCE))
        assert pickle.loads(pickle.dumps(event)) == event
        assert pickle.loads(pickle.dumps(one.peers)) == one.peers
        assert hash(one.peers) == hash(copy.deepcopy(one.peers))


def test_union_and_all_list_every_event():
    assert {kind.__name__ for kind in KINDS} | {"Event", "ExitReason"} == set(events.__all__)


def test_shared_fields_occur_only_in_related_events():
    with_group = {Join, events.Leave, Shout, Leader, events.Leaderless}
    assert {kind for kind in KINDS if "group" in kind.__slots__} == with_group
    assert {kind for kind in KINDS if "content" in kind.__slots__} == {Whisper, Shout}
    assert [kind for kind in KINDS if "reason" in kind.__slots__] == [Exit]


def test_events_match_patterns():
    match make(Shout):
        case Shout(group="G", content=(text, b"")):
            assert text == b"x"
        case _:
            pytest.fail("it did not match")


def test_groups_of_enter_are_optional():
    assert Enter(PEER, "alice", "tcp://h:1", {}).groups == frozenset()


def test_exit_reasons():
    known = {"left", "crashed", "expired", "replaced", "unreachable", "collision", "revoked"}
    assert set(typing.get_args(events.ExitReason)) == known
    assert Gap(PEER, "alice", 2).missed == 2


def test_the_text_of_a_message_is_its_first_frame():
    assert Whisper(PEER, "alice", ("grüß".encode(), b"more")).text == "grüß"
    assert Whisper(PEER, "alice", ()).text == ""
    assert Shout(PEER, "alice", "G", (b"\xff",)).text == "\N{REPLACEMENT CHARACTER}"
