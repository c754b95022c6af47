"""However a program ends, its writes leave, or it says so."""

import os
import subprocess
import sys
from contextlib import nullcontext

import pytest

import zyre
from tests.shortest.kinds import kind  # noqa: F401, a fixture
from tests.support.nodes import until
from tests.support.patience import PATIENCE


@pytest.mark.parametrize("is_known", [False, True])
def test_a_member_that_is_held_up_for_three_seconds_gets_the_write(lan, kind, is_known, caplog):  # noqa: F811
    kept = kind.open(keeper := lan.node("keeper"))
    lan.run_for(10)
    if is_known:
        writer = lan.node("writer")
        lan.run_for(10)
    lan.stall(keeper, 3)
    if not is_known:
        writer = lan.node("writer")
    kind.write(kind.open(writer))
    writer.stop()
    lan.run_for(5)
    assert (kind.read(kept), caplog.messages) == (23, [])


def test_one_warning_names_the_writes_of_a_program_that_is_alone(lan, caplog):
    writer = lan.node("writer")
    with writer.state("CLOSED") as state:
        state["a"] = 1
    writer.eventlog("OPEN").append("record")
    writer.state("READ").setdefault("a", 1)
    writer.stop()
    (warning,) = caplog.messages
    assert [word in warning for word in ("CLOSED", "OPEN", "store=", "READ")] == [True, True, True, False]


@pytest.mark.parametrize(("end", "seconds", "fails"), [("stop", 1, False), ("kill", 1, True), ("kill", 70, False)])
def test_the_last_member_fails_only_if_another_has_just_vanished(lan, end, seconds, fails):
    """A server ended with an error, because 'zyre state' had once looked at its state."""
    server, visitor = lan.node("server"), lan.node("visitor")
    state, _ = server.state("SHOW"), visitor.state("SHOW")
    lan.run_for(5)
    visitor.stop() if end == "stop" else lan.kill(visitor)
    lan.run_for(seconds)
    state["a"] = 1
    with pytest.raises(zyre.Unfinished) if fails else nullcontext():
        server.stop()


def test_a_write_into_a_broken_link_is_reported(lan):
    keeper, writer = lan.node("keeper"), lan.node("writer")
    _, state = keeper.state("G"), writer.state("G")
    lan.run_for(10)
    lan.partition(keeper, writer)
    state["a"] = 1
    with pytest.raises(zyre.Unfinished, match="the state of 'G'"):
        writer.stop()


@pytest.mark.parametrize("end", ["partition", "kill"])
def test_a_member_that_breaks_off_has_taken_nothing(lan, kind, end):  # noqa: F811
    keeper, writer = lan.node("keeper"), lan.node("writer")
    _, shared = kind.open(keeper), kind.open(writer)
    lan.run_for(10)
    lan.partition(keeper, writer) if end == "partition" else lan.kill(keeper)
    kind.write(shared)
    lan.run_for(60)
    with pytest.raises(zyre.Unfinished, match="no other member has taken them"):
        writer.stop()


def test_two_short_programs_do_not_rely_on_each_other(lan, caplog):
    kept = (keeper := lan.node("keeper")).state("G")
    lan.run_for(10)
    lan.stall(keeper, 0.15)

    def write(name):
        with lan.node(name) as writer:
            writer.state("G")[name] = 1

    for name in "ab":
        lan.spawn(write, name)
    lan.run_for(10)
    assert (dict(kept), caplog.messages) == ({"a": 1, "b": 1}, [])


@pytest.mark.parametrize("count", [2, 5])
@pytest.mark.parametrize(("gap", "work"), [(0, 0), (0.1, 0), (0.3, 0), (0, 1.2), (0.3, 1.2)])
def test_the_last_of_several_short_programs_searches_like_a_single_one(lan, caplog, count, gap, work):
    kept = (keeper := lan.node("keeper")).state("G")
    lan.run_for(10)
    lan.stall(keeper, 3)

    def write(name):
        with lan.node(name) as writer:
            writer.state("G")[name] = 1
            lan.sleep(work)

    for number in range(count):
        lan.spawn(write, str(number))
        lan.run_for(gap)
    lan.run_for(10)
    assert (len(kept), caplog.messages) == (count, [])


def test_a_new_writer_searches_again_if_its_only_taker_has_ended(lan, kind):  # noqa: F811
    kept = kind.open(keeper := lan.node("keeper"))
    lan.run_for(10)
    lan.stall(keeper, 3)
    reader, writer = lan.node("reader"), lan.node("writer")
    _, shared = kind.open(reader), kind.open(writer)
    kind.write(shared)
    lan.run_for(1)
    reader.stop()
    lan.run_for(0.1)
    writer.stop()
    lan.run_for(5)
    assert kind.read(kept) == 23


def test_a_member_that_is_given_up_during_the_wait_is_no_loss_if_another_has_the_writes(lan):
    near, far, writer = (lan.node(name) for name in ("near", "far", "writer"))
    states = [node.state("G") for node in (near, far, writer)]
    lan.run_for(10)
    lan.stall(far, 100)
    lan.run_for(8)
    assert "far" in [peer.name for peer in writer.peers]
    lan.stall(near, 3)
    states[-1]["a"] = 1
    writer.stop()
    assert states[0]["a"] == 1


def test_writers_learn_that_a_later_member_has_their_writes_from_another(lan, kind, caplog):  # noqa: F811
    writers = [lan.node(f"writer {number}") for number in range(6)]
    for shared in [kind.open(writer) for writer in writers]:
        kind.write(shared)
    lan.run_for(10)
    for number in range(4):
        kind.open(lan.node(f"keeper {number}"))
        lan.run_for(5)
    for writer in writers:
        began = lan.now
        writer.stop()
        assert lan.now - began < 1
    assert not caplog.records


def test_a_short_program_ends_at_once_beside_a_member_that_has_run_for_long(lan):
    kept = lan.node("keeper").state("G")
    lan.run_for(10)
    with lan.node("writer") as writer:
        writer.state("G")["a"] = 1
    assert lan.now < 10.1
    assert dict(kept) == {"a": 1}


def test_closing_one_object_does_not_end_the_wait_for_another(lan, caplog):
    writer = lan.node("writer")
    closed = writer.state("CLOSED")
    closed["a"] = 1
    lan.spawn(closed.close)
    lan.run_for(0.1)
    writer.state("OPEN")["a"] = 1
    writer.stop()
    assert "'OPEN'" in caplog.text


def test_a_program_ends_at_once_if_a_member_runs_or_has_left_with_the_writes(lan, kind, caplog):  # noqa: F811
    first, second = lan.node("first"), lan.node("second")
    shared = kind.open(first), kind.open(second)
    lan.run_for(10)
    for one in shared:
        kind.write(one)
    lan.run_for(0.1)
    began = lan.now
    first.stop()
    second.stop()
    assert lan.now - began < 0.1
    assert not caplog.records


def test_the_timeout_of_stop_includes_the_wait(lan):
    (writer := lan.node("writer")).state("G")["a"] = 1
    writer.stop(timeout=1)
    assert lan.now <= 1


PROGRAM = """
import atexit, multiprocessing, signal, sys, zyre
def main():
    node = zyre.Node(port=int(sys.argv[1]), interface="lo")
    node.start()
    node.state("G")["a"] = 23
    node.eventlog("G").append("23")
    node.document("G")["text"] += "23"
    {}
"""
LAST_EDIT = """\
    atexit.register(lambda: node.document("G")["text"].insert(0, "23"))
    node.document("G")"""
ENDS = {
    "return": PROGRAM.format("") + "main()",
    "exit": PROGRAM.format("sys.exit()") + "main()",
    "SIGTERM": PROGRAM.format("signal.raise_signal(signal.SIGTERM); raise AssertionError")
    + "signal.signal(signal.SIGTERM, lambda *_: sys.exit()); main()",
    "atexit": PROGRAM.format("").replace('    node.document("G")["text"] += "23"', LAST_EDIT) + "main()",
    "fork": PROGRAM.format("") + "multiprocessing.get_context('fork').Process(target=main).start()",
}


@pytest.mark.slow
@pytest.mark.parametrize("end", [end for end in ENDS if end != "fork" or hasattr(os, "fork")])
def test_each_end_of_a_program_hands_over(end, port):
    pytest.importorskip("pycrdt")
    with zyre.Node("keeper", port=port, interface="lo") as keeper:
        state, log, document = keeper.state("G"), keeper.eventlog("G"), keeper.document("G")
        result = subprocess.run([sys.executable, "-c", ENDS[end], str(port)], capture_output=True, timeout=PATIENCE)
        assert (result.returncode, result.stderr) == (0, b"")
        until(lambda: state.get("a") == 23 and str(document["text"]) == "23")
        assert log.read().get(PATIENCE).text == "23"


KILLED = """
import signal, sys, zyre
node = zyre.Node(port=0, interface="lo", store="node")
node.start()
state, log, document = node.state("G", store="state"), node.eventlog("G"), node.document("G", store="document")
if "a" in state:
    print(state["a"], log.read(since="beginning").get().text, document["text"])
else:
    state["a"] = 1
    log.append("2")
    document["text"] += "3"
    signal.raise_signal(signal.SIGTERM)
"""


@pytest.mark.slow
def test_stores_have_the_writes_just_before_an_unhandled_sigterm(tmp_path):
    pytest.importorskip("pycrdt")
    command = [sys.executable, "-c", KILLED]
    assert subprocess.run(command, cwd=tmp_path, timeout=PATIENCE).returncode != 0
    assert subprocess.check_output(command, cwd=tmp_path, timeout=PATIENCE).split() == [b"1", b"2", b"3"]


POOL = """
import multiprocessing, sys, zyre
def begin():
    global node
    node = zyre.Node(port=int(sys.argv[1]), interface="lo")
    node.start()
def add(number):
    node.state("G").counter("done").add(1)
with multiprocessing.get_context("fork").Pool(2, begin) as pool:
    pool.map(add, range(20), 1)
"""


@pytest.mark.slow
@pytest.mark.not_on_windows("has no fork")
def test_the_workers_of_a_pool_hand_over(port):
    with zyre.Node("keeper", port=port, interface="lo") as keeper:
        done = keeper.state("G").counter("done")
        result = subprocess.run([sys.executable, "-c", POOL, str(port)], capture_output=True, timeout=PATIENCE)
        assert (result.returncode, result.stderr) == (0, b"")
        until(lambda: done.value == 20)


#: With the mask, another thread gets SIGTERM. That has the same effect as a signal just before the wait.
IDLE_WORKER = """
import multiprocessing, signal, sys, time, zyre
context = multiprocessing.get_context("fork")
ready, task = context.Semaphore(0), context.Semaphore(0)
def work():
    node = zyre.Node(port=int(sys.argv[1]), interface="lo")
    node.start()
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
    ready.release()
    with task:
        pass
worker = context.Process(target=work, name="ForkPoolWorker-1")
worker.start()
ready.acquire()
time.sleep(0.3)
worker.terminate()
worker.join(float(sys.argv[2]))
worker.kill()
assert worker.exitcode == -signal.SIGTERM
"""


@pytest.mark.slow
@pytest.mark.not_on_windows("has no fork")
def test_an_idle_worker_does_not_miss_the_end_of_its_pool(port):
    command = [sys.executable, "-c", IDLE_WORKER, str(port), str(PATIENCE)]
    result = subprocess.run(command, capture_output=True, timeout=2 * PATIENCE)
    assert (result.returncode, result.stderr) == (0, b"")


@pytest.mark.parametrize("heals", [True, False])
@pytest.mark.parametrize("is_stopping", [True, False])
def test_a_new_connection_does_not_confirm_a_lost_write(lan, kind, is_stopping, heals):  # noqa: F811
    keeper, writer = lan.node("keeper"), lan.node("writer")
    kept, shared = kind.open(keeper), kind.open(writer)
    lan.run_for(10)
    lan.one_way(writer, keeper)
    kind.write(shared)
    errors = []

    def stop():
        try:
            writer.stop()
        except zyre.Unfinished as error:
            errors.append(error)

    if is_stopping:
        lan.spawn(stop, on=None)
    lan.run_for(0.1)
    lan.reset(keeper, writer)
    record = writer._host.machine.directory.by_id[keeper.uuid]
    writer._host.machine._membership.reopen(record, record.endpoint)  # as after a change of its address
    if heals:
        lan.heal()
    if not is_stopping:
        stop()
    lan.run_for(20)
    assert (kind.read(kept) == 23, bool(errors)) == (heals, not heals)


@pytest.mark.parametrize("end", ["stop", "close"])
def test_a_change_in_place_is_handed_over(lan, end):
    kept = lan.node("keeper").state("G")
    state = (node := lan.node("writer")).state("G")
    state.setdefault("items", []).append("milk")
    {"stop": node.stop, "close": state.close}[end]()
    assert kept["items"] == ["milk"]


@pytest.mark.parametrize("view", ["values", "items"])
def test_a_change_to_a_value_in_a_loop_is_handed_over(lan, view):
    (kept := lan.node("keeper").state("G"))["items"] = []
    with lan.node("writer").state("G") as state:
        for found in getattr(state, view)():
            (found if view == "values" else found[1]).append("milk")
    assert kept["items"] == ["milk"]


def test_a_changed_value_that_is_assigned_counts_once(lan, caplog):
    kept = lan.node("keeper").state("G")
    with lan.node("writer") as node:
        state = node.state("G")
        state.setdefault("places", [(1, 2)])
        for _ in range(5):
            items = state.setdefault("items", [])
            items.append("milk")
            state["items"] = items
            state["items"] += ["tea"]
    assert (kept["items"], caplog.messages) == (["milk", "tea"] * 5, [])
