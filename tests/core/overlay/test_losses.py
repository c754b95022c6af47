"""A message arrives, or its receiver gets a Gap or an Exit: by every way of sending, after every kind of fault."""

import pytest

from tests.sim.recorded import record
from zyre.config import Limits, NodeConfig
from zyre.core.journal.checkpoint import freeze
from zyre.core.messaging.absences import Absences
from zyre.core.messaging.send_queue import MessagesLost
from zyre.events import Exit, Gap, Shout
from zyre.sim import all_checkers
from zyre.sim.checks.loss_checker import _CALLS, check_losses
from zyre.sim.replay import Replay
from zyre.testing import simulated

from .cluster import Cluster, events
from .test_messages import numbered, texts


def sparse(size=14, **limits):
    return Cluster(size, config=NodeConfig(limits=Limits(mesh=2, **limits)), checkers=all_checkers()).settled()


def neighbours(cluster, node):
    return [one for one in cluster.nodes if one is not node and one not in cluster.strangers(node)]


def missed(node, sender):
    return sum(gap.missed for gap in events(node, Gap) if gap.peer == sender.uuid)


def has_removed(node, sender):
    return any(event.peer == sender.uuid for event in events(node, Exit))


def shout_slowly(cluster, sender, shouts, pause=0.5, group="all"):
    for text in shouts:
        sender.shout(group, text)
        cluster.world.run_for(pause)


def test_a_neighbour_that_cannot_be_reached_gets_all_shouts_from_the_others():
    cluster = sparse()
    sender = cluster.nodes[0]
    receiver = neighbours(cluster, sender)[0]
    cluster.world.partition([sender], [receiver])
    shout_slowly(cluster, sender, numbered(20), pause=2.0)
    assert (texts(receiver, sender), missed(receiver, sender)) == (numbered(20), 0)


@pytest.mark.slow
@pytest.mark.parametrize("seconds", [9, 11, 15])
def test_the_shouts_of_a_node_that_is_cut_off_arrive_afterwards(seconds):
    cluster = sparse(20)
    sender, *others = cluster.nodes
    cluster.world.partition([sender], others)
    shout_slowly(cluster, sender, numbered(2 * seconds))
    cluster.world.heal()
    cluster.world.run_for(20.0)
    check_losses(cluster.world)
    assert all(texts(node, sender) == numbered(2 * seconds) for node in others if not has_removed(node, sender))


WAYS = {
    "whisper": lambda sender, receiver: [sender.whisper(receiver, text) for text in numbered(2)],
    "shout": lambda sender, receiver: [sender.shout("few", text) for text in numbered(2)],
    "shout_to": lambda sender, receiver: [sender.bundle(receiver, [text], "few") for text in numbered(2)],
    "bundle": lambda sender, receiver: sender.bundle(receiver, numbered(2)),
    "shout_bundle": lambda sender, receiver: sender.shout_many("few", numbered(2)),
    "in pieces": lambda sender, receiver: [sender.whisper(receiver, bytes(1_100_000)) for _ in range(2)],
}


@pytest.mark.full
@pytest.mark.parametrize("way", [*_CALLS, "in pieces"])
def test_messages_for_a_connection_that_never_opens_are_a_gap_for_program_and_services(way):
    cluster, told = sparse(), []
    sender = cluster.nodes[0]
    receiver = cluster.strangers(sender)[0]
    receiver.join("few")
    cluster.world.run_for(1.0)
    receiver.driver.subscribe(listener := Listener(told), lambda machine: None)
    cluster.world.partition([sender], [receiver])
    WAYS[way](sender, receiver)
    cluster.world.run_for(35.0)
    assert (texts(receiver, sender), missed(receiver, sender)) == ([], 2)
    receiver.driver.subscriptions.remove(listener)
    assert MessagesLost(sender.uuid) in told


class Listener:
    """A subscriber, like the runner of a service."""

    def __init__(self, told):
        self.on_events = told.extend

    def begin(self, answer):
        pass


@pytest.mark.parametrize("way", ["shout", "shout_bundle"])
@pytest.mark.parametrize(
    "make", [sparse, lambda: Cluster(2, checkers=all_checkers()).settled()], ids=["large", "small"]
)
def test_a_paused_node_that_was_taken_for_gone_gets_a_gap(make, way):
    cluster = make()
    sender, receiver = cluster.nodes[:2]
    receiver.join("few")
    cluster.world.run_for(1.0)
    receiver.stall(16.0)
    cluster.world.run_for(15.0)
    assert receiver.uuid not in sender.peers
    WAYS[way](sender, receiver)
    cluster.world.run_for(8.0)
    assert (missed(receiver, sender), has_removed(receiver, sender)) == (2, False)


@pytest.mark.full
@pytest.mark.parametrize("shouts_again", [False, True])
def test_shouts_that_all_have_forgotten_are_a_gap_for_a_sleeper_but_not_for_a_newcomer(shouts_again, monkeypatch):
    monkeypatch.setattr("zyre.core.overlay.multicast.COPY_RETENTION", 10.0)
    monkeypatch.setattr("zyre.core.overlay.copies.COPY_RETENTION", 10.0)
    monkeypatch.setattr("zyre.core.overlay.copies._STREAM_RETENTION", 15.0)
    cluster = sparse()
    sender = cluster.nodes[0]
    sleeper = cluster.strangers(sender)[0]
    cluster.world.suspend(sleeper.box, 35.0)
    shout_slowly(cluster, sender, numbered(3))
    cluster.world.run_for(34.0)
    newcomer = cluster.add("new")
    cluster.agree()
    shout_slowly(cluster, sender, later := [b"later"] * shouts_again)
    cluster.world.run_for(15.0)
    assert (texts(sleeper, sender), missed(sleeper, sender)) == (later, 3)
    assert (texts(newcomer, sender), missed(newcomer, sender)) == (later, 0)


@pytest.mark.slow
def test_newcomers_get_every_shout_once_the_sender_knows_them():
    cluster = sparse()
    sender, shouts, due = cluster.nodes[0], numbered(150), {}
    for number, text in enumerate(shouts):
        if number in (50, 51, 70, 90):
            due[cluster.add(f"new{number}")] = []
        for node in (node for node in due if node.uuid in sender.peers):
            due[node].append(text)
        shout_slowly(cluster, sender, [text], pause=0.02)
    cluster.world.run_for(7.0)
    for node, owed in due.items():
        assert owed
        assert (texts(node, sender)[-len(owed) :], missed(node, sender)) == (owed, 0)


def test_a_reliable_shout_waits_for_a_paused_node():
    with simulated(seed=1) as lan:
        sender, receiver = lan.node("sender"), lan.node("receiver", groups=["all"])
        lan.settle()
        lan.stall(receiver, 16.0)
        lan.run_for(15.0)
        sender.shout("all", "missed", mode="reliable")
        lan.run_for(5.0)
        assert missed(*lan.sims([receiver, sender])) == 0
        assert next(receiver.stream().of(Shout).timeout(1)).text == "missed"


@pytest.mark.slow
def test_no_shout_is_lost_while_a_full_mesh_becomes_sparse_and_a_full_mesh_again(monkeypatch):
    monkeypatch.setattr("zyre.core.overlay.density._FULL_MESH_DELAY", 1.0)
    cluster = Cluster(5, config=NodeConfig(limits=Limits(mesh=8)), checkers=all_checkers()).settled()
    (sender, *others), shouts = cluster.nodes, numbered(100)
    shout_slowly(cluster, sender, shouts[:5], pause=0.3)
    visitors = [cluster.add(f"visitor{number}") for number in range(25)]
    shout_slowly(cluster, sender, shouts[5:35], pause=0.3)
    for node in visitors:
        node.stop()
    shout_slowly(cluster, sender, shouts[35:], pause=0.7)
    assert sender.machine.counters.ledger.relayed
    assert not sender.machine.overlay.density.is_sparse
    assert [(texts(node, sender), missed(node, sender)) for node in others] == [(shouts, 0)] * 4


def test_shouts_that_a_full_queue_drops_are_a_gap():
    cluster = sparse(link_messages=20, inbox_messages=5)
    sender = cluster.nodes[0]
    receiver = neighbours(cluster, sender)[0]
    receiver.stall(4.0)
    cluster.world.spawn(lambda: [sender.host.sending.shout("all", (text,)) for text in numbered(60)], on=sender)
    cluster.world.run_for(20.0)
    assert 0 < missed(receiver, sender) == 60 - len(texts(receiver, sender))
    check_losses(cluster.world)


def test_only_the_latest_absent_peers_are_remembered():
    first, second = Cluster(3).settled().nodes[0].peers
    absences = Absences(max_peers=1)
    assert [absences.begin(peer, 1, 0) for peer in (first, second)] == [(), (first.uuid,)]
    assert absences.end(second, incarnation=2) is None
    assert not absences.groups


def test_a_journal_without_contents_has_no_relayed_shout(tmp_path):
    cluster = Cluster(14, config=NodeConfig(limits=Limits(mesh=2)))
    node = record(
        cluster.world, "recorded", tmp_path / "journal", contents=False, groups=["all"], config=cluster.config
    )
    cluster.settled()
    sender = cluster.strangers(node)[0]
    shout_slowly(cluster, sender, [b"my secret"], pause=3.0)
    node.recorder.close()
    assert texts(node, sender) == [b"my secret"]
    replayed = [event for moment in Replay(tmp_path / "journal") for event in moment.events]
    assert len(replayed) == len(node.events)
    assert "my secret" not in repr(replayed)
    assert b"my secret" not in freeze(node.machine, contents=False)


@pytest.mark.parametrize("size", [2, 14])
def test_shouts_during_a_long_cut_arrive_or_are_counted_once(size):
    cluster = sparse(size)
    sender, receiver = cluster.nodes[:2]
    receiver.join("few")
    cluster.world.run_for(1.0)
    cluster.world.partition([sender], cluster.nodes[1:])
    shout_slowly(cluster, sender, 40 * ["text"], 1.0, "few")
    cluster.world.heal()
    cluster.world.run_for(30.0)
    assert has_removed(receiver, sender)
    assert missed(receiver, sender) + len(events(receiver, Shout)) == 40


def test_the_journal_of_a_long_cut_is_replayed_with_its_gap(tmp_path):
    cluster = Cluster(1)
    sender, receiver = cluster.nodes[0], record(cluster.world, "recorded", tmp_path / "journal", groups=["all"])
    cluster.world.run_for(3.0)
    cluster.world.partition([sender], [receiver])
    shout_slowly(cluster, sender, 40 * ["text"], 1.0)
    cluster.world.heal()
    cluster.world.run_for(30.0)
    receiver.recorder.close()
    replayed = [event for moment in Replay(tmp_path / "journal") for event in moment.events]
    assert [event.missed for event in replayed if isinstance(event, Gap)] == [40]
