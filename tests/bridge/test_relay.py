"""The timers of a relay, with one link and without a node."""

from unittest.mock import Mock

import pytest

from tests.bridge.test_parts import ALL, SHOUT, A, B, connected_sites
from zyre.bridge.outbox import Urgency
from zyre.bridge.own_node import Heard, PassedOn
from zyre.bridge.relay import Link, Relay
from zyre.bridge.route import WEAKEST
from zyre.bridge.wire import COMPLETE, FarPeer, Shout, Whisper, encode


@pytest.fixture
def parts():
    """A relay, its link to a site with the peer B, and its node, which delivers nothing."""
    node, link = Mock(identity=A), Link(connected_sites()[0])
    answers = {"take": Heard([], False, []), "represent": (), "peers": [], "behind": {B}, "deliver": False}
    node.configure_mock(**{f"{method}.return_value": answer for method, answer in answers.items()})
    link.site.peers[B] = FarPeer(1, B, "bob", {}, ("G",), ())
    relay = Relay(node, "here", ALL, lambda: bytes(range(16)))
    relay.connected(link)
    return relay, link, node


def passed_on(node):
    return [call.args[0].number for call in node.pass_on.call_args_list if call.args[0] is not COMPLETE]


@pytest.mark.parametrize(("seconds", "stage"), [(0.5, 0), (1, 1), (2, 1), (2.5, 2), (30, 2), (30.5, 3)])
def test_a_broken_connection_is_handed_over_then_reported_and_then_given_up(parts, seconds, stage):
    relay, link, node = parts
    relay.disconnected(link, 100)
    relay.look(100 + seconds - 0.5)
    relay.look(100 + seconds)
    (way,) = node.represent.call_args.args[0]
    assert (way.claim == WEAKEST or way.are_lost, link.was_weak) == (stage >= 1, stage >= 1)
    assert (node.tell_site.called, way.are_lost, not relay.links) == (stage >= 2, stage == 3, stage == 3)


def test_a_connection_is_stalled_after_3_seconds_without_a_confirmation(parts):
    _, link, _ = parts
    for _ in range(3):
        link.site.outbox.put(SHOUT, Urgency.MESSAGE)
        link.site.outbox.next()
    for now, confirmed, is_stalled in ((100, 0, False), (103, 0, False), (103.5, 0, True), (104, 1, False)):
        link.site.outbox.confirm(confirmed)
        link.check_progress(now)
        assert link.is_stalled == is_stalled
    link.site.outbox.restart()
    assert link.status.dropped == 2, "a restarted bridge never confirms the others"


@pytest.mark.parametrize(("end", "passed"), [(101.5, []), (101.25, [PassedOn(COMPLETE, B)])])
def test_messages_are_collected_until_the_other_bridge_has_handed_over_or_the_time_is_up(parts, end, passed):
    relay, link, node = parts
    node.represent.return_value, node.owner_of.return_value = [link], link
    for now in (100, 101):
        relay.look(now)
        assert link.site.outbox.is_collecting
    node.represent.return_value, node.take.return_value = [], Heard([], False, passed)
    relay.look(end)
    assert not link.site.outbox.is_collecting


@pytest.mark.parametrize(("seconds", "order"), [(3.5, [[0], [0, 7]]), (4, [[7, 0], [7, 0]])])
def test_messages_that_their_senders_still_repeat_take_the_other_way_later(parts, seconds, order):
    relay, link, node = parts
    for number in (7, 0):
        link.site.outbox.put(encode(Shout(A, "G", (b"hello",), number)), Urgency.MESSAGE)
    relay.disconnected(link, 100)
    node.behind.return_value = set()
    for now, numbers in zip((100 + seconds, 100.5 + seconds), order, strict=True):
        relay.look(now)
        assert passed_on(node) == numbers


def test_earlier_shouts_come_first_when_the_other_bridge_has_found_a_longer_way(parts, monkeypatch):
    """They were delivered when this bridge took the sender over, and so after later ones."""
    monkeypatch.setattr("zyre.bridge.relay._MOST_COPIES", 4)
    relay, link, node = parts
    for number, (now, sender) in enumerate([(99, B), (100, B), (101, A), (105, B), (105, B), (105, B), (105, B)], 1):
        node.is_reached_over = lambda peer, connections, is_found=number > 5: is_found and connections == 1
        relay.receive(link, encode(Shout(sender, "G", (b"hello",), number)), now)
        assert len(link.copies) == [1, 2, 3, 3, 4, 4, 4][number - 1], "at most 4, and for 5 s"
    assert passed_on(node) == [2, 4, 5, 6, 7]


@pytest.mark.parametrize(("now", "numbers"), [(109.5, [1]), (110, [])])
def test_shouts_are_passed_on_for_10_seconds_after_another_bridge_took_their_sender_over(parts, now, numbers):
    relay, link, node = parts
    relay.look(100)
    node.is_reached_over.return_value, node.behind.return_value = False, set()
    relay.look(now)
    relay.receive(link, encode(Shout(B, "G", (b"hello",), 1)), now)
    assert (passed_on(node), len(link.held)) == (numbers, len(numbers))


def test_a_bridge_that_takes_a_sender_over_delivers_its_copies_once(parts):
    relay, link, node = parts
    link.copies += [(100, Shout(sender, "G", (b"hello",), 1)) for sender in (A, B)]
    for now in (100, 100.5):
        relay.look(now)
    assert [call.args[0].sender for call in node.deliver.call_args_list] == [B]


@pytest.mark.parametrize(("seconds", "successor", "is_passed"), [(4, A, True), (1, A, False), (4, None, False)])
def test_the_bridge_that_replaces_a_stalled_connection_gets_its_messages_once(parts, seconds, successor, is_passed):
    (relay, link, node), whisper = parts, Whisper(A, B, (b"hello",), 7)
    link.site.outbox.put(encode(whisper), Urgency.MESSAGE)
    for now in (100, 100 + seconds):
        relay.look(now)
    node.behind.return_value, node.gateway_of.return_value = set(), successor
    for now in (100.5 + seconds, 101 + seconds):
        relay.look(now)
    assert [call.args[0] for call in node.pass_on.call_args_list] == [whisper, COMPLETE] * is_passed
    assert relay.statistics().dropped == 0
