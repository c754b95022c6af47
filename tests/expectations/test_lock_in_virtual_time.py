"""The rules of a lock among threads and members. Virtual time makes the order of all steps certain."""

import random
from contextlib import ExitStack, suppress

import pytest

import zyre

LEASE = 3.0


@pytest.fixture
def nodes(lan):
    """Three members that have run long enough to vote."""
    nodes = [lan.node(name, groups=["G"]) for name in ("alice", "bob", "carol")]
    lan.run_for(LEASE + 2)
    return nodes


def door(node, size=3):
    return node.group("G").lock("door", size=size, lease=LEASE)


def in_a_block(lan, node, seconds):
    """Start a thread that holds the lock for ``seconds``. Its result is the token."""

    def hold():
        with door(node) as token:
            lan.sleep(seconds)
        return token

    task = lan.spawn(hold, on=node)
    lan.run_for(0.1)
    return task


def in_another_thread(lan, function, *arguments):
    task = lan.spawn(function, *arguments, on=None)
    lan.run_until(lambda: task.finished)
    return task.result


def is_free(lan, node):
    def attempt():
        with suppress(zyre.Timeout):
            door(node).acquire(2 * LEASE)
            door(node).release()
            return True
        return False

    return in_another_thread(lan, attempt)


def test_threads_get_the_lock_in_the_order_of_their_arrival_each_with_its_own_token(lan, nodes):
    tasks = [in_a_block(lan, nodes[0], 1) for _ in range(6)]
    for done in range(6):
        lan.run_until(lambda done=done: tasks[done].finished)
        assert not any(task.finished for task in tasks[done + 1 :])
    tokens = [task.result for task in tasks]
    assert tokens == sorted(set(tokens))


@pytest.mark.parametrize("outer", ["with", "acquire"])
@pytest.mark.parametrize("inner", ["with", "acquire"])
def test_the_holder_enters_again(lan, nodes, outer, inner):
    def enter(stack, how):
        if how == "with":
            return stack.enter_context(door(nodes[0]))
        stack.callback(door(nodes[0]).release)
        return door(nodes[0]).acquire()

    with ExitStack() as first:
        token = enter(first, outer)
        with ExitStack() as second:
            assert enter(second, inner) == token
        assert door(nodes[0]).held
    assert is_free(lan, nodes[1])


def test_a_thread_that_is_started_in_the_block_waits_and_the_holder_is_named(lan, nodes, caplog):
    with door(nodes[0]):
        children = [in_a_block(lan, nodes[0], 0) for _ in range(3)]
        lan.run_for(40)
        assert not any(child.finished for child in children)
    (warning,) = caplog.messages
    assert "the thread 'MainThread' of this program holds it" in warning
    lan.run_until(lambda: all(child.finished for child in children))


def test_another_thread_releases_what_acquire_took_but_not_a_block(lan, nodes, caplog):
    lock = door(nodes[0])
    lock.acquire()
    in_another_thread(lan, lock.release)
    assert not lock.held
    with lock:
        in_another_thread(lan, lock.release)
        assert lock.held
    assert "releases it at the block's end" in caplog.text


def test_a_block_may_end_in_another_thread(lan, nodes):
    stack = ExitStack()
    stack.enter_context(door(nodes[0]))
    in_another_thread(lan, stack.close)
    assert is_free(lan, nodes[1])


def test_a_block_may_release_early_and_acquire_again(lan, nodes):
    with (lock := door(nodes[0])):
        lock.release()
        other = in_a_block(lan, nodes[0], 1)
    assert lock.held, "the end of the first block leaves the second alone"
    lan.run_until(lambda: other.finished)
    with lock:
        lock.release()
        lock.acquire()
    assert not lock.held


@pytest.mark.parametrize("cause", ["timeout", "nesting", "loss"])
def test_a_release_that_is_left_over_does_not_free_the_next_holder(lan, nodes, cause):
    lock = door(nodes[0])
    if cause == "nesting":
        lock.acquire(), lock.acquire()
        lose(lan, nodes[0])
    elif cause == "loss":
        lock.acquire()
        lan.stall(nodes[0], LEASE + 1)
        lan.run_for(LEASE + 3)
    lan.spawn(lambda: (lock.acquire(), lan.sleep(60)), on=nodes[0])
    lan.run_until(lambda: lock.held)
    lan.run_for(0.1)
    if cause == "nesting":
        lock.release()
    elif cause == "timeout":
        with pytest.raises(zyre.LockTimeout, match=r"of this program did not release it within 0\.5 s"):
            lock.acquire(0.5)
    lock.release()
    assert lock.held


def test_a_lock_of_a_thread_that_has_ended_is_released_by_any_other(lan, nodes):
    lock = door(nodes[0])
    in_another_thread(lan, lock.acquire)
    with pytest.raises(zyre.LockTimeout, match="which has ended"):
        lock.acquire(0.5)
    lock.release()
    assert is_free(lan, nodes[1])


@pytest.mark.parametrize("holder", [0, 1], ids=["same node", "other node"])
def test_polling_leaves_nothing_in_the_queue(lan, nodes, holder):
    first = in_a_block(lan, nodes[holder], 5)
    for timeout in (0, 0.1, 1):
        with pytest.raises(zyre.LockTimeout):
            door(nodes[0]).acquire(timeout)
    lan.run_until(lambda: first.finished)
    assert is_free(lan, nodes[2])
    assert not door(nodes[0])._table.queues


def test_leaving_the_group_ends_all_waits(lan, nodes):
    def wait():
        with pytest.raises(zyre.LockTimeout, match="has left the group"):
            door(nodes[0]).acquire()

    in_a_block(lan, nodes[0], 60)
    waiting = [lan.spawn(wait, on=nodes[0]) for _ in range(3)]
    lan.run_for(1)
    nodes[0].leave("G")
    lan.run_until(lambda: all(task.finished for task in waiting), within=1)


def test_after_a_pause_acquire_returns_only_valid_tokens(lan, nodes):
    """Chance decides whether the program or the timers run first after a pause, so there are many pauses."""
    tokens = []

    def program(node):
        for _ in range(100):
            tokens.append(token := door(node).acquire())
            assert door(node).token == token
            while door(node).held:
                lan.sleep(0.05)

    for node in nodes:
        lan.spawn(program, node)
    for _ in range(10):
        lan.run_until(lambda: any(door(node).held for node in nodes))
        lan.run_for(0.5)
        lan.stall(next(node for node in nodes if door(node).held), 2 * LEASE)
        lan.run_for(2 * LEASE + 1)
    assert len(tokens) > 10
    assert tokens == sorted(set(tokens))


def lose(lan, node):
    lan.stall(node, LEASE + 1)
    lan.run_for(LEASE + 2)


def test_a_block_that_has_lost_the_lock_keeps_other_threads_out_and_raises(lan, nodes, caplog):
    with ExitStack() as block:
        block.enter_context(door(nodes[0]))
        lose(lan, nodes[0])
        second = in_a_block(lan, nodes[0], 0)
        lan.run_for(LEASE)
        assert not second.finished
        with pytest.raises(zyre.LockLost, match="the lock 'door' of the group 'G' was lost"):
            block.close()
    lan.run_until(lambda: second.finished)
    assert caplog.messages == []


@pytest.mark.parametrize("calls", [["release"], ["acquire"], ["release", "acquire"], ["acquire", "release"]], ids=str)
def test_no_call_in_the_block_hides_a_loss(lan, nodes, calls):
    with ExitStack() as block:
        block.enter_context(lock := door(nodes[0]))
        lose(lan, nodes[0])
        for call in calls:
            getattr(lock, call)()
        with pytest.raises(zyre.LockLost):
            block.close()
    assert is_free(lan, nodes[1])


def test_a_loss_does_not_replace_another_exception(lan, nodes):
    def fail():
        lose(lan, nodes[0])
        raise KeyError

    with pytest.raises(KeyError), door(nodes[0]):
        fail()


def test_only_the_blocks_that_contain_a_loss_raise(lan, nodes):
    lock = door(nodes[0])
    with ExitStack() as outer:
        outer.enter_context(lock)
        with pytest.raises(zyre.LockLost), lock:
            lose(lan, nodes[0])
        with lock:
            assert lock.held
        with pytest.raises(zyre.LockLost):
            outer.close()


def test_busy_threads_let_another_member_in(lan, nodes):
    def busy():
        for _ in range(200):
            with door(nodes[0]):
                lan.sleep(0.05)

    for _ in range(3):
        lan.spawn(busy, on=nodes[0])
    lan.run_for(1)
    assert door(nodes[1]).acquire(5)


@pytest.mark.parametrize("newcomers", [1, 3])
@pytest.mark.parametrize("age", [0, 2 * LEASE], ids=["just started", "running"])
def test_members_that_come_later_do_not_take_the_lock_from_its_holder(lan, age, newcomers):
    lock = door(lan.node("holder"), size=None)
    token = lock.acquire()
    others = [lan.node(f"late{number}") for number in range(newcomers)]
    lan.run_for(age)
    waiting = [lan.spawn(door(node, size=None).acquire, on=node) for node in others]
    lan.run_for(10 * LEASE)
    assert lock.token == token
    assert not any(task.finished for task in waiting)
    lock.release()
    lan.run_until(lambda: any(task.finished for task in waiting), within=LEASE)


def test_a_first_lock_that_waits_for_a_lease_says_so(lan, caplog):
    lan.node("alone").group("G").lock("door").acquire()
    assert lan.now > 10
    (warning,) = caplog.messages
    assert "A shorter lease= shortens this wait" in warning


def test_the_only_member_of_a_group_does_not_wait_for_a_lease(lan, caplog):
    assert lan.node("alone").group("G").lock("door", size=1).acquire(1.5)
    assert caplog.messages == []


def test_a_program_with_size_1_that_is_started_twice_still_has_one_holder(lan):
    locks = [lan.node(name).group("G").lock("door", size=1) for name in ("first", "second")]
    for lock in locks:
        lan.spawn(lock.acquire)
    for _ in range(100):
        lan.run_for(0.2)
        assert not all(lock.held for lock in locks)
    assert any(lock.held for lock in locks)


@pytest.mark.parametrize("wait", [lambda node: node.group("G").leader(), lambda node: node.jobs("G").put("x").result()])
def test_a_wait_for_a_leader_or_a_worker_that_does_not_come_says_so(lan, caplog, wait):
    node = lan.node("alone")
    lan.spawn(lambda: wait(node))
    lan.run_for(60)
    assert sum(text.startswith("still waiting") for text in caplog.messages) == 1


def test_each_acquire_needs_its_own_release_from_any_thread(lan, nodes, caplog):
    lock = door(nodes[0])
    assert lock.acquire() == lock.acquire() == lock.acquire()
    lock.release()
    in_another_thread(lan, lock.release)
    assert not is_free(lan, nodes[1])
    lock.release()
    assert is_free(lan, nodes[1])
    assert caplog.messages == []


def test_blocks_and_calls_of_acquire_are_counted_together(lan, nodes):
    with (lock := door(nodes[0])):
        lock.acquire()
    assert lock.held
    lock.release()
    with lock as token:
        with lock:
            lock.release()
            assert lock.acquire() == token
        assert lock.held
    assert not lock.held


def test_a_wait_for_missing_members_says_so(lan, caplog):
    lan.spawn(door(lan.node("alone")).acquire)
    lan.run_for(60)
    assert sum("it needs the votes of 2 members, and the group has 1" in text for text in caplog.messages) == 1


@pytest.mark.parametrize("size", [2, 3, 5])
def test_restarts_cuts_and_pauses_never_give_two_holders(lan, size):
    chance, tokens = random.Random(lan.seed), []

    def program(node):
        for _ in range(1000):
            with suppress(zyre.Timeout):
                tokens.append(door(node, size).acquire(chance.choice((0.5, 20))))
                assert [other for other in nodes if door(other, size).held] == [node]
                lan.sleep(chance.choice((0.1, 2, 10)))
                door(node, size).release()

            lan.sleep(chance.choice((0.01, 3)))

    nodes = [lan.node(f"n{number}") for number in range(size)]
    for node in nodes * 2:
        lan.spawn(program, node)
    lan.run_for(3 * LEASE)
    for _ in range(30):
        index, trouble = chance.randrange(size), chance.choice(("restart", "cut", "heal", "heal", "pause"))
        if trouble == "restart":
            lan.kill(nodes[index])
            nodes[index] = lan.restart(nodes[index])
            lan.spawn(program, nodes[index])
        elif trouble == "cut":
            lan.partition([nodes[index]])
        elif trouble == "heal":
            lan.heal()
        else:
            lan.stall(nodes[index], chance.choice((1, 2 * LEASE)))
        lan.run_for(chance.choice((0.3, 2, 8)))
    assert tokens
    assert tokens == sorted(set(tokens))


def test_with_a_size_a_restarted_member_supports_no_holder_before_its_first_lease(lan):
    """It may have voted for another claimant before its restart."""
    holder, voter = (lan.node(name, groups=["G"]) for name in ("holder", "voter"))
    door(holder, size=2).acquire()
    lan.kill(voter)
    lan.restart(voter).join("G")
    lan.run_for(LEASE)
    assert not door(holder, size=2).held
