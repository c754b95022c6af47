"""Leaders elected by a majority, and locks: on real sockets and in virtual time."""

import threading
from contextlib import contextmanager

import pytest

import zyre
from tests.support.nodes import expect, in_threads, meeting, until
from tests.support.patience import PATIENCE

pytestmark = pytest.mark.lan

#: Seconds for which a leader or a lock is granted. Longer than a busy computer usually stops this process.
LEASE = 1.5


@contextmanager
def voters(*names, **options):
    """Nodes that have met. A new node does not vote for the duration of a lease, so let these appear older."""
    with meeting(*names, **options) as nodes:
        for node in nodes:
            node._host.machine.leases._started_at -= LEASE
        yield nodes


def test_a_majority_elects_a_leader_and_another_one_after_it_left():
    with voters("alice", "bob", "carol") as nodes:
        for node in nodes:
            node.group("G").contest(size=3, lease=LEASE)
        found = in_threads(*(lambda node=node: node.group("G").leader(timeout=PATIENCE) for node in nodes))
        until(lambda: len({node.leader("G") for node in nodes} - {None}) == 1, "one leader")
        first = nodes[0].group("G").leader(timeout=PATIENCE)
        assert found
        assert (first.term > 0, first.token > first.term) == (True, True)
        (leader,) = (node for node in nodes if node.uuid == first.peer)
        rest = [node for node in nodes if node is not leader]
        leader.stop()
        until(lambda: rest[0].leader("G") in {node.uuid for node in rest}, "the next leader")
        until(lambda: rest[0].group("G").leader(timeout=PATIENCE).term > first.term, "a higher term")
        assert rest[0].group("G").leader(timeout=PATIENCE).token > first.token


def test_without_a_majority_there_is_no_leader(lan):
    alice, bob = lan.node("alice"), lan.node("bob")
    for node in (alice, bob):
        node.group("G").contest(size=5, lease=LEASE)
    with pytest.raises(zyre.LockTimeout, match="no leader was elected in the group 'G' within 10 s"):
        alice.group("G").leader(timeout=10)
    assert alice.leader("G") is None


@pytest.mark.slow
def test_a_leader_of_the_wave_has_a_term_that_all_members_are_told():
    with meeting("alice", "bob") as (alice, bob):
        alice.group("G").contest()
        leading = alice.group("G").leader(timeout=PATIENCE)
        assert leading.peer == alice.uuid
        assert leading.term == leading.token > 0
        bob.join("G")
        assert bob.group("G").leader(timeout=PATIENCE) == leading


def test_one_at_a_time_has_the_lock_and_tokens_rise():
    tokens = []
    inside = threading.Lock()

    def work(node):
        for _ in range(2):
            with node.group("G").lock("printer", size=3, lease=LEASE) as token:
                assert inside.acquire(blocking=False), "somebody else has it as well"
                tokens.append(token)
                inside.release()

    with voters("alice", "bob", "carol", groups=["G"]) as nodes:
        in_threads(*(lambda node=node: work(node) for node in nodes))
    assert tokens == sorted(set(tokens))
    assert len(tokens) == 6


def test_a_stopped_node_holds_no_lock():
    with voters("alice", "bob", groups=["G"]) as (alice, bob):
        lock = alice.group("G").lock("door", lease=LEASE)
        lock.acquire(timeout=PATIENCE)
        alice.stop()
        assert (lock.held, lock.token) == (False, None)
        bob.group("G").lock("door", lease=LEASE).acquire(timeout=PATIENCE)


def test_two_threads_that_share_a_lock_object_get_it_in_turn():
    with voters("alice", "bob", groups=["G"]) as (alice, bob):
        bob.group("G").lock("door", lease=LEASE).acquire(timeout=PATIENCE)
        lock = alice.group("G").lock("door", lease=LEASE)
        threading.Timer(0.2, bob.stop).start()  # both threads wait by then

        def use():
            token = lock.acquire(timeout=PATIENCE)
            lock.release()
            return token

        assert len(set(in_threads(use, use))) == 2


def test_releasing_a_lock_that_is_not_held_disturbs_no_waiting_thread():
    """The thread then waited forever, even after the lock had become free."""
    with voters("alice", "bob", groups=["G"]) as (alice, bob):
        bob.group("G").lock("door", lease=LEASE).acquire(timeout=PATIENCE)
        lock = alice.group("G").lock("door", lease=LEASE)

        def release():
            until(lambda: lock._table.queues, "the other thread waits")
            lock.release()
            bob.stop()

        in_threads(lambda: lock.acquire(timeout=PATIENCE), release)
        assert lock.held


@pytest.mark.parametrize("is_shared", [True, False])
def test_a_thread_that_gives_up_leaves_the_lock_to_others(is_shared):
    with voters("alice", "bob", groups=["G"]) as (alice, bob):
        bob.group("G").lock("door", lease=LEASE).acquire(timeout=PATIENCE)
        lock = alice.group("G").lock("door", lease=LEASE)
        other = lock if is_shared else alice.group("G").lock("door", lease=LEASE)

        def give_up():
            until(lambda: lock._table.queues, "the other thread waits")
            with pytest.raises(zyre.LockTimeout):
                other.acquire(timeout=0.2)
            bob.stop()

        assert in_threads(lambda: lock.acquire(timeout=PATIENCE), give_up)[0]
        assert lock.held


def test_leaving_the_group_ends_the_wait_for_its_locks():
    """Regression test: the thread waited forever, because its node did not request the lock any more."""
    with voters("alice", "bob", groups=["G"]) as (alice, bob):
        bob.group("G").lock("door", lease=LEASE).acquire(timeout=PATIENCE)
        lock = alice.group("G").lock("door", lease=LEASE)

        def wait():
            with pytest.raises(zyre.LockTimeout, match="has left the group"):
                lock.acquire()

        def leave():
            until(lambda: lock._table.queues, "the other thread waits")
            alice.group("G").leave()

        in_threads(wait, leave)
        assert not lock._table.queues
        bob.stop()
        assert lock.acquire(timeout=PATIENCE), "this joins the group again"


def test_a_node_that_cannot_vote_gets_no_lock_and_says_why(caplog):
    """Regression test: it waited for the whole timeout, or forever, and the error named other reasons."""
    with zyre.Node("plain", port=0, interface="lo", extensions=()) as node:
        with pytest.raises(zyre.LockTimeout, match="without extensions="):
            node.group("G").lock("door").acquire()
        node.group("G").contest(size=3)
    assert "plain cannot become the leader of 'G'" in caplog.text


def test_all_objects_of_one_lock_agree():
    """Only the object that had acquired the lock knew of it, and could release it."""
    with voters("alice", "bob", groups=["G"]) as (alice, bob):
        token = alice.group("G").lock("door", lease=LEASE).acquire(timeout=PATIENCE)
        other = alice.group("G").lock("door", lease=LEASE)
        assert (other.held, other.token) == (True, token)
        other.release()
        assert not other.held
        bob.group("G").lock("door", lease=LEASE).acquire(timeout=PATIENCE)


def test_a_lock_that_is_taken_is_waited_for_so_long_and_no_longer():
    with voters("alice", "bob", groups=["G"]) as (alice, bob):
        lock = alice.group("G").lock("printer", lease=LEASE)
        token = lock.acquire(timeout=PATIENCE)
        assert (lock.held, lock.token) == (True, token)
        waiting = bob.group("G").lock("printer", lease=LEASE)
        with pytest.raises(zyre.LockTimeout, match=r"within 0\.2 s"):
            waiting.acquire(timeout=0.2)
        assert not waiting.held
        lock.release()
        lock.release()
        assert (lock.held, lock.token) == (False, None)
        assert waiting.acquire(timeout=PATIENCE) > token
        bob.stop()
        waiting.release()
        with pytest.raises(zyre.NodeStopped):
            waiting.acquire()


async def test_in_tasks(port):
    async with zyre.AsyncNode("alice", port=port, interface="lo", groups=["G"]) as alice:
        alice._host.machine.leases._started_at -= LEASE  # see ``voters``
        group = alice.group("G")
        async with group.lock("printer", lease=LEASE) as token:
            assert token > 0
            other = group.lock("other", size=3, lease=LEASE)
            with pytest.raises(zyre.LockTimeout):
                await other.acquire(timeout=0.1)
        group.contest(size=1, lease=LEASE)
        assert (await group.leader(timeout=PATIENCE)).peer == alice.uuid


def test_invalid_arguments_are_refused():
    group = zyre.Node("alice", interface="lo").group("G")
    for size in (0, True, "3"):
        with pytest.raises(zyre.InvalidConfig, match="highest number of members"):
            group.contest(size=size)
    for lease in (0, 1e9, "1"):
        with pytest.raises(zyre.InvalidConfig, match="seconds"):
            group.lock("printer", lease=lease)
    with pytest.raises(zyre.InvalidName):
        group.lock("")


@pytest.mark.slow
def test_leaders_are_told(capsys):
    with voters("alice", "bob") as (alice, bob):
        for node in (alice, bob):
            node.group("G").contest(size=2, lease=LEASE)
        event = expect(alice, zyre.Leader, group="G")
        assert event.term > 0
        bob.stop()
        if event.peer == alice.uuid:
            assert expect(alice, zyre.Leaderless, group="G").term == event.term
