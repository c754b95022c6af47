"""Gateways of one site find each other, whichever begins first."""

import json

from zyre.identity import PeerId
from zyre.web.invitation import Invitation
from zyre.web.other_gateways import Directory, ServedSite
from zyre.web.sessions import Sessions

A, B = PeerId("A" * 32), PeerId("B" * 32)


def site(place, key, name="chat"):
    return ServedSite(name, [place], {key: Invitation(key)})


def deliver(nodes):
    """Deliver all messages until none is left."""
    count = 0
    while any(node.outbox for node in nodes.values()):
        for sender, node in nodes.items():
            messages = node.outbox[:]
            node.outbox.clear()
            for receiver, frames in messages:
                nodes[receiver].receive(sender, frames, 0)
                count += 1
            assert count < 20


def two_nodes():
    nodes = {A: Directory(), B: Directory()}
    nodes[A].peer_entered(B, "b", (), 0)
    nodes[B].peer_entered(A, "a", (), 0)
    return nodes


def exchange(first, second):
    """Two nodes that have told each other of their sites."""
    nodes = two_nodes()
    nodes[A].open(first)
    nodes[B].open(second)
    deliver(nodes)
    return nodes


def test_gateways_exchange_addresses_and_invitations_until_one_closes():
    nodes, first, second = two_nodes(), site("http://a", "1"), site("http://b", "2")
    first.invitations["once"] = Invitation("once", once=True)  # valid at one gateway only
    nodes[A].open(first)
    deliver(nodes)
    nodes[B].open(second)
    deliver(nodes)
    assert (first.other_places, second.other_places) == (["http://b"], ["http://a"])
    assert (set(first.invitations), set(second.invitations)) == ({"1", "2", "once"}, {"1", "2"})
    nodes[A].close(first)
    deliver(nodes)
    assert second.other_places == []


def test_other_sites_share_nothing():
    first, second = site("http://a", "1"), site("http://b", "2", "vote")
    exchange(first, second)
    assert first.other_places == second.other_places == []
    assert set(first.invitations) == {"1"}


def test_the_pages_of_a_dead_gateway_remain_welcome():
    first, second = site("http://a", "1"), site("http://b", "2")
    nodes = exchange(first, second)
    changes = []
    second.on_change = lambda: changes.append(second.other_places)
    nodes[B].peer_exited(A, 0)
    assert changes == [[]]
    assert set(second.origins) == {"http://a"}


def test_a_gateway_accepts_new_ones_after_many_restarts_and_invitations():
    first, second = site("http://a", "1"), site("http://b", "2")
    first.invitations |= {f"ticket {number}": Invitation(f"ticket {number}", once=True) for number in range(100)}
    nodes = exchange(first, second)
    for number in range(100):
        restarted = PeerId(f"{number:032x}")
        record = {"site": "chat", "places": [f"http://{number}"], "invitations": [Invitation(f"c{number}").record()]}
        nodes[A].receive(restarted, (json.dumps(record).encode(),), 0)
        assert f"c{number}" in first.invitations
        assert f"http://{number}" in first.origins
        nodes[A].peer_exited(restarted, 0)
    assert "2" in first.invitations, "the invitation of a gateway that is present"
    assert "http://b" in first.origins
    assert len(first.invitations) < 150
    assert len(first.origins) < 50


def test_expired_invitations_leave_room_for_valid_ones():
    """A program may show a new code every minute."""
    first, second = site("http://a", "1"), site("http://b", "2")
    for number in range(100):
        first.invitations[f"a{number}"] = Invitation(f"a{number}", expires=1.0)
        second.invitations[f"b{number}"] = Invitation(f"b{number}", expires=1.0)
    exchange(first, second)
    assert set(second.invitations) == {"1", "2"}


def test_another_thread_may_invite_while_a_message_is_made():
    class Slow(Invitation):
        def record(self):
            served.invitations["new"] = Invitation("new")
            return super().record()

    directory, served = Directory(), site("http://a", "1")
    served.invitations["slow"] = Slow("slow")
    directory.peer_entered(B, "b", (), 0)
    directory.open(served)
    assert len(directory.outbox) == 1


def test_invalid_messages_are_ignored():
    directory, own = Directory(), site("http://a", "1", "chat")
    directory.open(own)
    endless = b'{"key":"k","groups":[],"read_only":false,"expires":null,"guests":Infinity}'
    for message in (
        *(b"", b"[]", b"{}", b'{"site":[]}', b'{"site":"chat","places":1,"invitations":[]}'),
        b'{"site":"chat","places":[],"invitations":[%s]}' % endless,
    ):
        directory.receive(B, (message,), 0)
    assert own.others == {}


def test_a_site_forgets_expired_invitations():
    sessions = Sessions([Invitation("1")])
    for number in range(5000):
        sessions.add(Invitation(f"minute {number}", expires=1.0))
    assert "1" in sessions.invitations
    assert len(sessions.invitations) <= 1001


def test_the_main_invitation_of_another_gateway_outlives_its_many_others():
    first, second = site("http://a", "main"), site("http://b", "2")
    nodes = exchange(first, second)
    for number in range(50):
        first.invitations[f"guest {number}"] = Invitation(f"guest {number}")
        nodes[A].open(first)
        deliver(nodes)
    assert "main" in second.invitations
    assert len(second.received) == 32
