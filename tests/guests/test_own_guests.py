"""Guests as the program of their gateway and its guests see them, in virtual time."""

import pytest

from tests.guests.support import events_of
from zyre import Enter, Exit, Gap, InvalidConfig, Join, Leave, Shout, UsageError, Whisper


def test_a_guest_is_a_peer_of_its_gateway(lan):
    node = lan.node("teacher", groups=["CLASS"])
    mia = node.guests.add("Mia", groups=["CLASS"], headers={"seat": "4"})
    assert [type(event) for event in events_of(node)] == [Enter, Join]
    (peer,) = node.peers
    assert (peer.uuid, peer.name, peer.via, peer.groups) == (mia.uuid, "Mia", node.uuid, {"CLASS"})
    assert dict(peer.headers) == {"seat": "4"}
    mia.shout("CLASS", "hello")
    mia.whisper("teacher", "psst")
    shout, whisper = events_of(node)
    assert (type(shout), shout.peer, shout.name, shout.text, shout.via) == (Shout, mia.uuid, "Mia", "hello", node.uuid)
    assert (type(whisper), whisper.peer, whisper.text) == (Whisper, mia.uuid, "psst")
    mia.leave("CLASS")
    mia.remove()
    assert [type(event) for event in events_of(node)] == [Leave, Exit]
    assert not mia.is_here
    assert len(node.guests) == len(node.peers) == 0


def test_a_guest_gets_the_events_that_a_node_would_get(lan):
    node = lan.node("teacher", groups=["CLASS"])
    other = lan.node("other", groups=["CLASS"])
    lan.run_for(2)
    events = []
    mia = node.guests.add("Mia", groups=["CLASS"], on_event=events.append)
    lan.run_for(1)
    assert [(type(event), event.name) for event in events] == [
        *((Enter, "teacher"), (Join, "teacher")),
        *((Enter, "other"), (Join, "other")),
    ]
    events.clear()
    node.whisper(mia, "one")
    node.shout("CLASS", "two")
    other.shout("CLASS", "three")
    other.whisper(node, "not for guests")
    lan.run_for(1)
    assert [(type(event), event.name, event.text) for event in events] == [
        *((Whisper, "teacher", "one"), (Shout, "teacher", "two"), (Shout, "other", "three")),
    ]


def test_a_node_is_no_guest(lan):
    node = lan.node("teacher")
    with pytest.raises(UsageError, match="identity of a node"):
        node.guests.add("Mia", uuid=node.uuid)


def test_a_text_is_no_collection_of_groups(lan):
    with pytest.raises(InvalidConfig, match=r"write groups=\['CLASS'\]"):
        lan.node("teacher").guests.add("Mia", groups="CLASS")


def test_messages_of_the_gateway_arrive_at_once_unless_too_many_wait(lan, monkeypatch):
    monkeypatch.setattr("zyre.guests.feed.MAX_QUEUED_MESSAGES", 2)
    node = lan.node("teacher", port=0)
    events = []
    mia = node.guests.add("Mia", groups=["CLASS"], on_event=events.append)
    lan.run_for(60)  # the idle thread ends
    events.clear()
    node.whisper(mia, "one")
    assert node.shout("CLASS", "two") == 1
    node.whisper(mia, "three")
    lan.run_for(0)
    assert [event.text for event in events[:2]] == ["one", "two"]
    assert (events[2:], node.guests.dropped) == ([Gap(node.uuid, "teacher", 1)], 1)
