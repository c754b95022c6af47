"""Guests as other nodes see them, in virtual time."""

import pytest

from tests.guests.support import about, describe, events_of
from zyre import PlainPeer, Shout, Whisper


@pytest.fixture
def pair(lan):
    """A gateway and another node that know each other."""
    nodes = lan.node("gateway"), lan.node("other")
    lan.run_for(2)
    for node in nodes:
        events_of(node)
    return nodes


def test_a_guest_is_a_peer_of_every_node(lan, pair):
    gateway, other = pair
    mia = gateway.guests.add("Mia", groups=["CLASS"], headers={"seat": "4"})
    lan.run_for(0.5)
    peer = other.peers["Mia"]
    assert (peer.uuid, peer.via, peer.groups, dict(peer.headers)) == (mia.uuid, gateway.uuid, {"CLASS"}, {"seat": "4"})
    assert other.peers["gateway"].via is None
    mia.join("GAME")
    mia.set_header("seat", "5")
    mia.leave("CLASS")
    mia.remove()
    lan.run_for(0.5)
    events = events_of(other)
    assert about(mia.uuid, events) == ["Enter", "Join CLASS", "Join GAME", "Updated", "Leave CLASS", "Exit"]
    assert {event.via for event in events} == {gateway.uuid}


def test_messages_go_both_ways(lan, pair):
    gateway, other = pair
    heard = []
    mia = gateway.guests.add("Mia", groups=["CLASS"], on_event=heard.append)
    other.join("CLASS")
    lan.run_for(0.5)
    heard.clear()
    events_of(other)
    assert mia.whisper("other", "a", "b")
    assert mia.shout("CLASS", "c") == 1
    assert other.whisper("Mia", "d", b"")
    assert other.shout("CLASS", "e") == 1
    lan.run_for(0.5)
    assert [(event.peer, event.content) for event in events_of(other)] == [
        (mia.uuid, (b"a", b"b")),
        (mia.uuid, (b"c",)),
    ]
    assert [(type(event), event.peer, event.content) for event in heard] == [
        (Whisper, other.uuid, (b"d", b"")),
        (Shout, other.uuid, (b"e",)),
    ]


@pytest.mark.parametrize("is_member", [True, False])
def test_a_shout_reaches_each_guest_once_and_in_order(lan, pair, is_member):
    gateway, other = pair
    heard, heard_too = [], []
    gateway.guests.add("Mia", groups=["CLASS"], on_event=heard.append)
    gateway.guests.add("Tom", groups=["CLASS"], on_event=heard_too.append)
    gateway.guests.add("Eva", on_event=heard_too.append)
    if is_member:
        gateway.join("CLASS")
    lan.run_for(0.5)
    events_of(gateway)
    expected = [str(number) for number in range(90)]
    for text in expected[:50]:
        other.shout("CLASS", text)
    other.shout_many("CLASS", [text.encode() for text in expected[50:]])
    lan.run_for(0.5)
    assert [event.text for event in heard if isinstance(event, Shout)] == expected
    assert [event.text for event in heard_too if isinstance(event, Shout)] == expected
    assert [event.text for event in events_of(gateway)] == expected * is_member


def test_requests_go_both_ways(lan, pair):
    gateway, other = pair

    def page(event):  # a page answers by hand; the first frame begins with "ZYC", version, kind, id
        if isinstance(event, Whisper):
            first = event.content[0]
            mia.whisper(event.peer, first[:4] + b"\x02" + first[5:13], b"pong to " + event.content[1])

    mia = gateway.guests.add("Mia", on_event=page)
    lan.run_for(0.5)
    request = lan.spawn(lambda: other.request("Mia", "ping", "42", timeout=2).text, on=other)
    lan.run_for(1)
    assert request.result == "pong to 42"

    answers = []
    mia.on_event = answers.append
    other.service("square")(lambda request: str(int(request.text) ** 2))
    mia.whisper("other", b"ZYC\x01\x01" + bytes(8) + b"\xff\xff\xff\xff\x06square", "12")
    lan.run_for(1)
    assert [event.content[1] for event in answers if isinstance(event, Whisper)] == [b"144"]


def test_guests_of_two_gateways_meet(lan, pair):
    heard = {"Mia": [], "Tom": []}
    mia, tom = (
        node.guests.add(name, groups=["CLASS"], on_event=heard[name].append)
        for node, name in zip(pair, heard, strict=True)
    )
    lan.run_for(0.5)
    assert {peer.name for peer in mia.peers} == {"gateway", "other", "Tom"}
    assert mia.peers["Tom"].via == pair[1].uuid
    mia.whisper("Tom", "one")
    assert tom.shout("CLASS", "two") == 1
    lan.run_for(0.5)
    assert describe(heard["Tom"][-1]) == "Whisper one"
    assert heard["Mia"][-1].text == "two"


@pytest.mark.full
def test_a_late_joiner_is_told_of_all_guests(lan, pair):
    for number in range(300):
        pair[0].guests.add(f"guest {number}", headers={"note": "x" * 400})
    late = lan.node("late")
    lan.run_for(3)
    assert len(late.peers) == 302


@pytest.mark.parametrize("cut", ["partition", "one_way"])
def test_a_node_that_was_cut_off_learns_the_guests_again(lan, pair, cut):
    """If only one way was cut, the gateway still knows the other node, so it must be asked for its guests."""
    gateway, other = pair
    mia = gateway.guests.add("Mia")
    lan.run_for(1)
    getattr(lan, cut)([gateway], [other])
    lan.run_for(60)
    assert "Mia" not in other.peers
    tom = gateway.guests.add("Tom")
    lan.heal()
    lan.run_for(60)
    assert {mia.uuid, tom.uuid} <= {peer.uuid for peer in other.peers}


def test_guests_of_a_dead_gateway_exit_after_a_moment(lan, pair):
    gateway, other = pair
    mia = gateway.guests.add("Mia")
    lan.run_for(1)
    lan.kill(gateway)
    lan.run_until(lambda: gateway.uuid not in other.peers)
    assert mia.uuid in other.peers
    assert not other.whisper(mia.uuid, "is anybody there?")
    lan.run_for(10)
    assert about(mia.uuid, events_of(other)) == ["Enter", "Exit"]


def test_a_page_continues_at_another_gateway(lan, pair):
    gateway, other = pair
    third = lan.node("third")
    lan.run_for(2)
    mia = gateway.guests.add("Mia", groups=["CLASS"])
    lan.run_for(1)
    lan.kill(gateway)
    lan.run_until(lambda: gateway.uuid not in other.peers)
    again = other.guests.add("Mia", uuid=mia.uuid, groups=["CLASS"])
    lan.run_for(30)
    assert about(mia.uuid, events_of(third)) == ["Enter", "Join CLASS", "Updated"]
    assert about(mia.uuid, events_of(other)) == ["Enter", "Join CLASS", "Updated"]
    assert third.peers["Mia"].via == other.uuid
    assert again.shout("CLASS", "here") == 0


def test_the_newest_gateway_wins_while_both_live(lan, pair):
    gateway, other = pair
    third = lan.node("third")
    lan.run_for(2)
    heard = []
    mia = gateway.guests.add("Mia", on_event=heard.append)
    lan.run_for(1)
    other.guests.add("Mia", uuid=mia.uuid)
    lan.run_for(3)
    assert not mia.is_here
    assert describe(heard[-1]) == "Collision"
    assert not mia.whisper("third", "too late")
    mia.join("LATE")
    mia.remove()
    lan.run_for(3)
    for node in (gateway, other, third):
        assert node.peers["Mia"].via == other.uuid
        assert about(mia.uuid, events_of(node)) == ["Enter", "Updated"]


def test_a_take_over_during_a_partition(lan, pair):
    gateway, other = pair
    mia = gateway.guests.add("Mia")
    lan.run_for(1)
    lan.partition([gateway], [other])
    lan.run_for(20)
    other.guests.add("Mia", uuid=mia.uuid)
    lan.run_for(20)
    assert mia.is_here
    lan.heal()
    lan.run_for(30)
    assert not mia.is_here
    assert gateway.peers["Mia"].via == other.peers["Mia"].via == other.uuid


def test_plain_peers_hear_guests_as_their_gateway(lan, pair):
    gateway, _ = pair
    plain = lan.node("plain", groups=["CLASS"], extensions=())
    lan.run_for(3)
    events_of(plain)
    mia = gateway.guests.add("Mia", groups=["CLASS"])
    lan.run_for(0.5)
    assert mia.shout("CLASS", "hello", b"\0") == 1
    assert mia.whisper("plain", "psst")
    lan.run_for(0.5)
    shout, whisper = events_of(plain)
    assert (shout.peer, shout.name, shout.group, shout.content) == (gateway.uuid, "gateway", "CLASS", (b"hello", b"\0"))
    assert (whisper.peer, whisper.text) == (gateway.uuid, "psst")
    assert "Mia" not in plain.peers


def test_guests_take_no_part_in_elections(lan, pair):
    gateway, other = pair
    gateway.guests.add("Mia", uuid="0" * 31 + "1", groups=["CLASS"])  # the lowest uuid would win
    for node in pair:
        node.contest("CLASS")
    lan.run_for(5)
    assert gateway.leader("CLASS") == other.leader("CLASS") == min(gateway.uuid, other.uuid)


@pytest.mark.parametrize("is_member", [True, False])
def test_reliable_shouts_reach_guests_once(lan, pair, is_member):
    gateway, other = pair
    heard = []
    mia = gateway.guests.add("Mia", groups=["CLASS"], on_event=heard.append)
    other.guests.add("Tom", groups=["CLASS"], on_event=heard.append)
    if is_member:
        gateway.join("CLASS")
    lan.run_for(0.5)
    receipts = other.shout_nowait("CLASS", "x", mode="reliable")
    lan.run_for(0.5)
    assert receipts == is_member
    assert [event.text for event in heard if isinstance(event, Shout)] == ["x", "x"]
    with pytest.raises(PlainPeer):
        other.whisper_nowait(mia, "x", mode="reliable")
