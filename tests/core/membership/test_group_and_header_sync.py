import pytest

from tests.core.rig import Rig, names
from zyre.config import Limits, Timing
from zyre.events import Join, Updated
from zyre.wire import state_sync, zre
from zyre.wire.extensions import EXTENSION_HEADER, decode_extension, encode_extension

NEWS = {EXTENSION_HEADER: "news"}


def supporting_peer(rig, number=1, **said):
    return rig.ready(number, headers={**NEWS, **said.pop("headers", {})}, **said)


@pytest.fixture
def rig():
    return Rig(extensions=["news"])


@pytest.fixture
def peer(rig):
    return supporting_peer(rig)


def test_unconfirmed_changes_are_checked_with_backoff():
    rig = Rig(extensions=["news"], timing=Timing(expired=500, silent=400, evasive=300))
    peer = supporting_peer(rig)
    rig.machine.join("G", rig.now)
    assert rig.commands(peer) == ["JOIN"]
    asked = []
    for second in range(1, 60):
        rig.run_for(1.0)
        asked += [second for command in rig.commands(peer) if command == "CHECK"]
    assert asked == [2, 4, 8, 16, 32, 48]


def test_a_confirmation_ends_the_checks(rig, peer):
    rig.machine.join("G", rig.now)
    rig.run_for(2.0)
    (check,) = [message for message in rig.sent(peer) if message.command == "CHECK"]
    assert check.fields[8:] == state_sync.digest_of(["G"], {})
    peer.send(state_sync.CONFIRM, check.fields[:8])
    rig.run_for(4.0)
    assert "CHECK" not in rig.commands(peer)
    rig.machine.leave("G", rig.now)
    rig.run_for(2.0)
    assert "CHECK" in rig.commands(peer), "after a change it is asked again"


def test_a_confirmation_of_a_future_version_is_ignored(rig, peer):
    peer.send(state_sync.CONFIRM, encode_extension(state_sync.Confirm(99)))
    rig.machine.join("G", rig.now)
    rig.run_for(2.0)
    assert "CHECK" in rig.commands(peer)


def test_plain_peers_are_left_alone(rig):
    plain = rig.ready(1)
    rig.machine.join("G", rig.now)
    rig.machine.state_sync.set_header("load", "1", rig.now)
    rig.run_for(2.4)
    assert rig.commands(plain) == ["JOIN"]


def test_a_node_without_the_extension_ignores_its_messages():
    rig = Rig()
    peer = supporting_peer(rig)
    rig.machine.state_sync.set_header("load", "1", rig.now)
    peer.send(state_sync.ASK)
    rig.run_for(2.4)
    assert rig.commands(peer) == []
    assert rig.count("message_unknown") == 1


def test_a_different_digest_leads_to_a_request_for_the_full_state(rig):
    peer = supporting_peer(rig, headers={"load": "1"})
    peer.send(state_sync.CHECK, encode_extension(state_sync.Check(1, state_sync.digest_of([], {"load": "1"}))))
    assert rig.commands(peer) == ["CONFIRM"]
    peer.send(state_sync.CHECK, encode_extension(state_sync.Check(3, state_sync.digest_of(["G"], {"load": "2"}))))
    assert rig.commands(peer) == ["ASK"]
    peer.send(state_sync.TELL, encode_extension(state_sync.Tell(3, 1, ("G",), {"load": "2"})))
    assert rig.events() == [Join(peer.id, peer.name, "G"), Updated(peer.id, peer.name, {"load": "2"}, frozenset())]
    assert [(message.command, message.fields) for message in rig.sent(peer)] == [("CONFIRM", (3).to_bytes(8, "big"))]


def test_a_gap_causes_one_request_for_the_full_state(rig, peer):
    peer.whisper(b"x", skip=2)
    assert rig.commands(peer) == ["ASK"]
    peer.whisper(b"x", skip=2)
    assert rig.commands(peer) == []
    rig.run_for(2.0)
    peer.whisper(b"x", skip=2)
    assert "ASK" in rig.commands(peer)


def test_ask_is_answered_with_the_full_state():
    rig = Rig(extensions=["news"], groups=["A"], headers={"role": "gpu", "X-ZYRE-EXT-2": "mine"})
    peer = supporting_peer(rig)
    rig.machine.join("B", rig.now)
    rig.effects()
    peer.send(state_sync.ASK)
    (tell,) = rig.sent(peer)
    assert decode_extension(state_sync.Tell, b"xxxxxx" + tell.fields) == state_sync.Tell(
        1, 2, ("A", "B"), {"role": "gpu"}
    )


def test_header_changes_are_combined_and_sent_as_differences():
    rig = Rig(extensions=["news"], headers={"a": "1", "b": "1"}, timing=Timing(news=0.5))
    peer = supporting_peer(rig)
    rig.machine.state_sync.set_header("a", "2", rig.now)
    (first,) = rig.sent(peer)
    change = decode_extension(state_sync.Change, b"xxxxxx" + first.fields)
    assert (dict(change.changed), change.removed) == ({"a": "2"}, ())
    assert change.digest == state_sync.digest_of([], {"a": "2", "b": "1"})
    for number in range(100):
        rig.machine.state_sync.set_header("a", str(number), rig.now)
        rig.machine.state_sync.remove_header("b", rig.now)
        rig.run_for(0.001)
    assert "CHANGE" not in rig.commands(peer)
    rig.run_for(0.5)
    (second,) = [message for message in rig.sent(peer) if message.command == "CHANGE"]
    change = decode_extension(state_sync.Change, b"xxxxxx" + second.fields)
    assert (dict(change.changed), change.removed) == ({"a": "99"}, ("b",))
    rig.run_for(1.0)
    assert "CHANGE" not in rig.commands(peer), "nothing has changed since"


def test_the_last_change_is_sent_before_the_node_stops(rig, peer):
    rig.machine.state_sync.set_header("state", "works", rig.now)
    rig.machine.state_sync.set_header("state", "done", rig.now)
    rig.machine.stop(rig.now)
    changes = [message for message in rig.sent(peer) if message.command == "CHANGE"]
    assert [dict(decode_extension(state_sync.Change, b"xxxxxx" + change.fields).changed) for change in changes] == [
        {"state": "works"},
        {"state": "done"},
    ]


def test_an_unchanged_header_is_not_sent():
    rig = Rig(extensions=["news"], headers={"a": "1"})
    peer = supporting_peer(rig)
    rig.machine.state_sync.set_header("a", "1", rig.now)
    rig.machine.state_sync.remove_header("none", rig.now)
    rig.run_for(2.4)
    assert rig.commands(peer) == []


def test_a_change_with_a_wrong_digest_causes_a_request(rig):
    peer = supporting_peer(rig, headers={"a": "1"})
    peer.send(state_sync.CHANGE, encode_extension(state_sync.Change(5, b"12345678", {"b": "2"}, ("c",))))
    assert names(rig.events()) == ["Updated"]
    assert rig.commands(peer) == ["ASK"]


def test_a_truncated_message_is_a_violation(rig, peer):
    for message_id in (state_sync.CHANGE, state_sync.CHECK, state_sync.CONFIRM, state_sync.TELL):
        peer.send(message_id, b"\0")
    assert rig.count("frame_malformed") == 4


def test_only_messages_that_are_not_repeated_wait_for_a_full_link(rig, peer):
    peer.record.blocked = True
    rig.machine.state_sync.set_header("a", "1", rig.now)
    peer.send(state_sync.CHECK, encode_extension(state_sync.Check(1, b"12345678")))
    assert [message_id for message_id, _ in peer.record.backlog] == [state_sync.CHANGE]
    assert zre.JOIN not in dict(peer.record.backlog)


def test_changed_headers_may_reach_the_limits_and_leave_the_others_alone():
    rig = Rig(extensions=["news"], limits=Limits(headers=3, header_value=4))
    peer = supporting_peer(rig, headers={"kept": "1", "old": "2"})
    change = state_sync.Change(1, state_sync.digest_of((), {}), {"a": "four", "b": ""}, ("old",))
    peer.send(state_sync.CHANGE, encode_extension(change))
    assert peer.record.headers == {"kept": "1", "a": "four", "b": ""}
