"""Groups, their changes and their leaders with threads, tasks, exits and pauses."""

import gc
import os
import signal

import pytest

import zyre
from tests.lifecycle.programs import Program
from tests.support import loops
from tests.support.nodes import in_threads, meeting, until
from tests.support.patience import PATIENCE

pytestmark = pytest.mark.lan


def test_all_threads_that_wait_get_the_members_and_the_leader():
    with meeting("alice", "bob") as (alice, bob):
        group = alice.group("G")
        group.join()
        waits = [lambda: group.wait_for(1, PATIENCE), lambda: group.leader(PATIENCE)] * 2
        *found, _ = in_threads(*waits, bob.group("G").contest)
        assert [bob in found[0], found[1] == bob, bob in found[2], found[3] == bob] == [True] * 4


def test_threads_that_share_changes_get_each_one_once_and_a_close_ends_their_loops():
    with meeting("alice", "bob") as (alice, bob), alice.group("G").changes() as changes:
        seen = []

        def read():
            for change in changes:
                seen.append(change)

        def come_and_go():
            for _ in range(10):
                bob.join("G"), bob.leave("G")
            until(lambda: len(seen) >= 20)
            changes.close()

        in_threads(read, read, come_and_go)
        assert sorted(type(change).__name__ for change in seen) == ["Join"] * 10 + ["Leave"] * 10


@pytest.mark.parametrize("loop", loops.LOOPS)
def test_a_cancelled_wait_takes_nothing_from_other_tasks(loop):
    async def main():
        async with loops.meeting(groups=["G"]) as (alice, bob):
            group = bob.group("G")
            with group.changes() as changes:
                for wait in (changes.get, group.leader, lambda: group.wait_for(1), group.wait_for_all):
                    await loop.cancelled_when(wait, iter([False] * 5 + [True]).__next__)
                alice.group("G").contest()
                change, *leaders = await loop.together(changes.get, group.leader, group.leader)
                assert (change.peer, leaders) == (alice.uuid, [alice.uuid] * 2)

    loop.run(main)


def test_changes_keep_their_node(port):
    node = zyre.Node("alice", port=port, interface="lo")
    node.start()
    changes = node.group("G").changes()
    del node
    gc.collect()
    with zyre.Node("bob", port=port, interface="lo", groups=["G"]):
        assert changes.get(PATIENCE).name == "bob"
    changes._kept_node.stop()


def test_a_paused_program_is_not_told_of_a_leader_that_has_expired(lan):
    nodes = [lan.node(name, groups=["G"]) for name in "abc"]
    lan.run_for(5)
    waiting = lan.spawn(lambda node: (node.group("G").leader(), node.leader("G")), nodes[0])
    nodes[0].group("G").contest(size=3)
    while nodes[0].leader("G") is None:
        lan.world.scheduler.agenda.step()
    lan.stall(nodes[0], 5)
    lan.run_until(lambda: waiting.finished)
    told, actual = waiting.result
    assert told == actual


@pytest.mark.slow
@pytest.mark.skipif(os.name == "nt", reason="Windows has no SIGSTOP")
@pytest.mark.parametrize("end", ["exit", "pause"])
def test_another_member_leads_after_an_exit_or_a_pause(end):
    code = """
        with node() as there:
            group = there.group("G")
            group.contest(size=3, lease=1.5)
            while group.leader() != there: time.sleep(0.01)
            say("leads")
            while group.leader_now == there:
                if there.peers_in("EXIT"): sys.exit(3)
            say("follows")
    """
    with Program(code) as program, zyre.Node("third", port=program.port, interface="lo", groups=["G"]):
        here = program.node
        here.join("G")
        assert program.line() == "leads"
        if end == "exit":
            here.join("EXIT")
            assert program.end() == 3
        else:
            os.kill(program.pid, signal.SIGSTOP)
        here.group("G").contest(size=3, lease=1.5)
        until(lambda: here.leader("G") == here)
        if end == "pause":
            os.kill(program.pid, signal.SIGCONT)
            assert program.line() == "follows"
