"""States, event logs, documents, timelines and protocols of programs are only for paired peers."""

from typing import NamedTuple

import pytest

import zyre
from tests.support.computers import meet, overhear
from tests.support.nodes import until
from zyre.services import Service, start

NAME, OTHER = "diary-of-ada", "plans-of-ada"


class State:
    """A shared object that holds a set of words."""

    def __init__(self, node, name, **options):
        self.shared = node.state(name, **options)

    def write(self, word):
        self.shared[word] = True

    def has(self, word):
        return word in self.shared


class Log:
    def __init__(self, node, name, **options):
        self.shared = node.eventlog(name, **options)
        self._reading, self._words = self.shared.read("beginning"), set()

    def write(self, word):
        self.shared.append(word)

    def has(self, word):
        try:
            while True:
                self._words.add(self._reading.get_nowait().text)
        except zyre.WouldBlock:
            return word in self._words


class Document:
    def __init__(self, node, name, **options):
        pytest.importorskip("pycrdt")
        self.shared = node.document(name, **options)

    def write(self, word):
        self.shared["text"] += word

    def has(self, word):
        return word in str(self.shared["text"])


class Word(NamedTuple):
    text: str


class Words(Service):
    messages = (Word,)

    def __init__(self):
        self.words = set()

    def greet(self, peer):
        for word in sorted(self.words):
            self.send(Word(word), to=peer)

    def receive(self, peer, message):
        if message.text not in self.words:
            self.words.add(message.text)
            self.send(message)


class Protocol:
    def __init__(self, node, name, **options):
        self.running = start(node, Words(), name, **options)

    def write(self, word):
        with self.running.use() as service:
            service.receive(service.own, Word(word))

    def has(self, word):
        with self.running.use() as service:
            return word in service.words


class Timeline:
    """Holds only the last word, as a position."""

    def __init__(self, node, name, **options):
        self.shared = node.timeline(name, **options)

    def write(self, word):
        self.shared.pause(sum(word.encode()))

    def has(self, word):
        return self.shared.position == sum(word.encode())


each_kind = pytest.mark.parametrize("kind", [State, Log, Document, Protocol, Timeline])


def passes(lan, writer, reader, word):
    writer.write(word)
    lan.run_for(4)
    return reader.has(word)


def hints(caplog):
    return [message for message in caplog.messages if "not paired" in message]


@each_kind
@pytest.mark.parametrize("options", [{}, {"open": True}], ids=["closed", "open"])
@pytest.mark.parametrize("is_group_public", [False, True])
def test_a_stranger_neither_reads_nor_writes(lan, kind, options, is_group_public):
    ada, desk, eve = lan.node("ada"), lan.node("desk"), lan.node("eve", paired=False, **options)
    heard = overhear(lan, eve)
    if is_group_public:
        ada.join(NAME)
    kind(ada, "for all", open=True)  # so that the stranger's messages reach the service
    mine, also_mine, hers = kind(ada, NAME), kind(desk, NAME), kind(eve, NAME, open=True)
    assert not passes(lan, mine, hers, "my secret")
    assert also_mine.has("my secret")
    assert not passes(lan, hers, mine, "forged")
    assert b"my secret" not in heard


@each_kind
def test_a_friend_gets_only_its_names(lan, kind):
    ada, bob = lan.node("ada"), lan.node("bob", paired_for=[NAME])
    heard = overhear(lan, bob)
    mine, other, his = kind(ada, NAME), kind(ada, OTHER), kind(bob, NAME)
    other.write("my secret")
    assert passes(lan, mine, his, "hello")
    assert passes(lan, his, mine, "hello again")
    assert OTHER.encode() not in heard
    assert not passes(lan, other, his_other := kind(bob, OTHER), "another secret")
    assert not passes(lan, his_other, other, "forged")


@each_kind
@pytest.mark.parametrize("is_node_open", [False, True])
def test_an_open_item_is_shared_and_no_other(lan, kind, is_node_open):
    ada, eve = lan.node("ada"), lan.node("eve", paired=False, open=is_node_open)
    heard = overhear(lan, eve)
    kind(ada, OTHER).write("my secret")
    mine, hers = kind(ada, NAME, open=True), kind(eve, NAME, open=not is_node_open)
    assert passes(lan, mine, hers, "hello")
    assert passes(lan, hers, mine, "hello again")
    assert OTHER.encode() not in heard


@pytest.mark.parametrize("kind", [State, Log, Document, Timeline])
@pytest.mark.parametrize("is_group_public", [False, True])
def test_an_item_can_be_opened_while_it_is_in_use(lan, kind, is_group_public):
    ada, eve = lan.node("ada"), lan.node("eve", paired=False)
    if is_group_public:
        ada.join(NAME)
    kind(ada, "for all", open=True)
    hers = kind(eve, NAME, open=True)
    assert not passes(lan, kind(ada, NAME), hers, "hello")
    kind(ada, NAME, open=True)
    lan.run_for(2)
    assert hers.has("hello")


@each_kind
def test_open_nodes_share_everything(lan, kind):
    ada, eve = lan.node("ada", open=True), lan.node("eve", paired=False, open=True)
    assert passes(lan, kind(ada, NAME), kind(eve, NAME), "hello")


@each_kind
def test_only_true_opens(lan, kind):
    with pytest.raises(zyre.InvalidType, match="True or False"):
        kind(lan.node("ada"), NAME, open="no")


def test_an_open_protocol_does_not_open_the_others_of_its_group(lan):
    class Secrets(Words):
        pass

    ada, eve = lan.node("ada"), lan.node("eve", paired=False, open=True)
    shared, secret = start(ada, Words(), NAME, open=True), start(ada, Secrets(), NAME)
    start(eve, Words(), NAME)
    start(eve, Secrets(), NAME)
    heard = overhear(lan, eve)
    lan.run_for(2)
    with shared.use() as words, secret.use() as secrets:
        assert (list(words.members), list(secrets.members)) == ([eve.uuid], [])
        secrets.send(Word("my secret"), to=eve.uuid)
    lan.run_for(1)
    assert b"my secret" not in heard


@pytest.mark.parametrize("is_open", [False, True])
def test_a_stranger_is_a_voter_only_of_an_open_log(lan, is_open):
    ada, eve = lan.node("ada", store=True), lan.node("eve", paired=False, open=True, store=True)
    ada.join(NAME)
    ada.state("for all", open=True)
    mine = ada.eventlog(NAME, order="agreed", size=2, open=is_open)
    eve.eventlog(NAME, order="agreed", size=2)
    receipt = mine.append("first")
    assert receipt.wait_agreed(10) == bool(mine.members) == is_open


@each_kind
def test_data_without_a_member_names_the_strangers_once(lan, caplog, kind):
    ada = lan.node("ada")
    kind(ada, NAME), kind(ada, OTHER)
    lan.run_for(5)
    assert hints(caplog) == []
    for name in ("server", "eve"):
        lan.node(name, paired=False)
        lan.run_for(5)
    ada.stop()
    (hint,) = hints(caplog)
    assert hint.endswith("'server' is here but not paired; run `zyre pair` on both")


@each_kind
def test_data_with_a_paired_member_gives_no_hint(lan, caplog, kind):
    lan.node("eve", paired=False)
    ada, desk = lan.node("ada"), lan.node("desk")
    assert passes(lan, kind(ada, NAME), kind(desk, NAME), "hello")
    lan.node("mallory", paired=False)
    lan.run_for(5)
    assert hints(caplog) == []


@each_kind
def test_running_programs_follow_a_pairing(computer, kind):
    desk, laptop = computer(), computer()
    here, there = desk.node("here"), laptop.node("there")
    meet(here, there)
    mine, other = kind(here, NAME), kind(there, NAME)
    mine.write("hello")
    assert NAME not in there.peers.get(here.uuid).groups
    desk.pair(laptop)
    until(lambda: other.has("hello"))


def test_a_removed_computer_gets_no_further_writes(computer):
    desk, laptop = computer(), computer()
    desk.pair(laptop)
    here, there = desk.node("here"), laptop.node("there")
    mine, other = here.state(NAME), there.state(NAME)
    mine["before"] = 1
    until(lambda: "before" in other)
    desk.pairings.change(lambda stored: stored.without(laptop.pairings.keys.public))
    until(lambda: there.uuid in here.peers and not here.peers.get(there.uuid).paired)
    mine["after"] = other["forged"] = 1
    assert mine.sync(2) == other.sync(2) == 0
    assert (sorted(mine), sorted(other)) == (["after", "before"], ["before", "forged"])


@pytest.mark.slow
@pytest.mark.parametrize("kind", [State, Log, Document])
def test_a_large_cluster_keeps_strangers_out_and_serves_a_friend_in_a_small_group(lan, caplog, kind):
    config = zyre.NodeConfig(limits=zyre.Limits(mesh=8))
    nodes = [lan.node(f"n{number}", config=config) for number in range(12)]
    eve, bob = lan.node("eve", paired=False, open=True), lan.node("bob", paired_for=[OTHER])
    heard = overhear(lan, eve)
    kind(nodes[0], "for all", open=True)
    ours, hers = [kind(node, NAME) for node in nodes], kind(eve, NAME)
    lan.run_for(15)
    assert not passes(lan, ours[0], hers, "my secret")
    assert all(one.has("my secret") for one in ours)
    assert not passes(lan, hers, ours[0], "forged")
    assert b"my secret" not in heard
    is_small = kind is not Document  # the group of a document is the whole cluster
    assert passes(lan, kind(nodes[0], OTHER), kind(bob, OTHER), "hello") == is_small
    assert is_small or f"{OTHER!r} is not shared with bob" in caplog.text


def test_a_short_reader_gets_the_hint(lan, caplog):
    lan.node("server", paired=False)
    ada = lan.node("ada")
    assert dict(ada.state(NAME)) == {}
    ada.stop()
    assert len(hints(caplog)) == 1
