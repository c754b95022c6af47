"""The protocol of documents, in networks that lose messages."""

import pytest

from zyre.documents.machine import DocumentMachine
from zyre.services.testing import Network

pytest.importorskip("pycrdt", reason="the extra documents is not installed")
from zyre.documents.replica import DocReplica, _ranges, new_document


def add(network):
    """Add a node that has the document open."""
    member = network.add(lambda member: DocumentMachine(member.peer))
    member.document = new_document()
    member.replica = DocReplica(member.document, lambda update: member.service.edited("notes", update, member.now()))
    member.document.follow(lambda event: member.replica.note_change(event.update))
    member.service.open("notes", member.replica, member.now())
    member.after = lambda now: member.replica.take_edits()
    return member


def edit(member, place, word):
    """Insert a word, and delete a letter elsewhere."""
    text = member.document["text"]
    place %= len(text) + 1
    with member.document.transaction():
        text.insert(place, word)
        del text[place // 2]
    member.replica.take_edits()


@pytest.mark.parametrize("seed", range(30))
def test_all_nodes_have_all_edits_at_rest(seed):
    """Two to five nodes edit a document while messages are lost, and some are separated."""
    network = Network(seed, loss=(0.0, 0.1, 0.5)[seed % 3])
    members = [add(network) for _ in range(2 + seed % 4)]
    for number in range(30):
        edit(network.random.choice(members), network.random.randrange(999), "word" * (1 + number % 9))
        if number == 10:
            network.cut(members[:1], members[1:])
        network.run_for(network.random.choice((0, 0.01, 1)))
    network.heal()
    network.run_for(1)
    edit(members[-1], 0, "last")
    network.run_for(0.01)
    network.kill(members.pop())  # perhaps only some of the others have got its last edit
    network.loss = 0.0
    network.run_for(20)
    assert len({(str(member.document["text"]), member.replica.digest()) for member in members}) == 1


def test_an_edit_is_sent_once_to_each_peer():
    network = Network()
    members = [add(network) for _ in range(10)]
    assert not members[0].service.has_undelivered(members[0].now())  # a node that only reads can stop at once
    network.run_for(1)
    network.messages = 0
    edit(members[0], 0, "word")
    network.run_for(60)
    assert network.messages == 9


def deliver(sender, receiver):
    """Deliver the waiting messages between two nodes, without the network."""
    for message in [message for message in sender.service.outbox if message[0] == receiver.peer]:
        sender.service.outbox.remove(message)
        receiver.service.receive(sender.peer, message[1], receiver.now())


def writer_and_busy_reader():
    """The reader waits for the answer of a third node."""
    network = Network()
    writer, reader, third = add(network), add(network), add(network)
    network.run_for(1)
    reader.service.groups["notes"].partners[third.peer].has_more()
    reader.service.groups["notes"].ask_next(reader.now())
    return writer, reader, third


def test_a_busy_reader_keeps_the_edit_of_a_writer_that_is_ahead():
    writer, reader, third = writer_and_busy_reader()
    edit(third, 0, "first")
    deliver(third, writer)
    writer.service.groups["notes"].greet(reader.peer, writer.now())
    edit(writer, 0, "last")
    deliver(writer, reader)
    deliver(third, reader)
    assert str(reader.document["text"]) == str(writer.document["text"])


def test_a_busy_reader_asks_for_an_overtaken_edit_before_it_lets_the_writer_go():
    writer, reader, _ = writer_and_busy_reader()
    edit(writer, 0, "large")
    edit(writer, 0, "small")
    writer.service.outbox.reverse()
    writer.service.groups["notes"].compare_again(reader.peer, writer.now())
    deliver(writer, reader)
    deliver(reader, writer)
    deliver(writer, reader)
    assert str(reader.document["text"]) == str(writer.document["text"])


def test_a_node_knows_of_a_member_that_only_its_partner_has_met():
    network = Network()
    new, partner, far = add(network), add(network), add(network)
    network.cut([new], [far])
    network.run_for(1)
    edit(partner, 0, "word")
    network.run_for(1)
    has_unknown_members = new.service.groups["notes"].answers.has_unknown_members
    assert has_unknown_members()
    network.heal()
    network.run_for(1)
    assert not has_unknown_members()
    network.kill(far)
    network.run_for(0.1)
    assert not has_unknown_members()


def test_deletions_have_the_same_digest_however_they_are_split():
    assert _ranges(iter((3, 2, 3, 0, 2, 7, 1))) == _ranges(iter((2, 0, 5, 7, 1))) == [(0, 5), (7, 8)]


def test_invalid_messages_are_counted():
    network = Network()
    one, other = add(network), add(network)
    network.run_for(1)
    edit(one, 0, "word")
    ((_, (head, body, _)),) = one.service.outbox
    for frames in [(), (head,), (head[:9], body), (b"\x02" + head[1:], body), (head, body[:2])]:
        other.service.receive(one.peer, frames, 0.0)
    assert other.service.refused == 5
