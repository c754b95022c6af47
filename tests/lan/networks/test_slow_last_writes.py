"""Programs that stop a node, or close shared data, while their last writes cross a slow link."""

import sys

import pytest

from tests.support.patience import PATIENCE

pytestmark = [pytest.mark.slow, pytest.mark.lan, pytest.mark.full]

START = """
import asyncio, logging, multiprocessing, os, signal, sys, time, zyre
logging.basicConfig(stream=sys.stdout)
sys.excepthook = lambda kind, error, traceback: print(repr(error))

def write(node, keys=range(80)):
    data = {}
    for key in keys:
        {}
    return data

def started():
    node = zyre.Node("A", groups=["ALL"])
    node.start()
    node.wait_for("B")
    return node

def work(keys):
    nodes.append(started())
    time.sleep(1.5)  # a new node is more patient
    write(nodes[-1], keys)

nodes, forks, HALVES = [], multiprocessing.get_context("fork"), (range(40), range(40, 80))

async def main(is_cancelled=False):
    async with zyre.AsyncNode("A", groups=["ALL"]) as node:
        await node.wait_for("B")
        write(node)
        if is_cancelled:
            asyncio.current_task().cancel()
            await asyncio.sleep(1)
"""
#: How to open the data, a write of 60 kB, and whether all 80 have arrived. Together, they take ten seconds.
KINDS = {
    "state": ("node.state('ALL')", "data[str(key)] = os.urandom(60_000)", "len(data) == 80"),
    "log": ("node.eventlog('ALL')", "data.append(os.urandom(60_000))", "' 80 records' in repr(data)"),
    "document": (
        "node.document('ALL')",
        "data['text'].insert(0, os.urandom(30_000).hex())",
        "len(str(data['text'])) == 80 * 60_000",
    ),
}
STOP = "node = started(); write(node); node.stop()"
ENDINGS = {
    "stop": STOP,
    "close": "node = started(); write(node).close(); node.stop()",
    "exit": "node = started(); write(node)",
    "pool": "with forks.Pool(1) as pool: pool.map(work, [range(80)])",
    "two writers": "for keys in HALVES: forks.Process(target=work, args=[keys]).start()",
    "eight writers": "for key in range(8): forks.Process(target=work, args=[range(key, 80, 8)]).start()",
}
WITHOUT_LINUX = "from zyre.engine.sending import overtime; overtime.each_connection = list; "
FREEZE = STOP.replace("node.stop", "os.kill(int(os.environ['RECEIVER']), signal.SIGSTOP); node.stop")
CTRL_C = STOP.replace(
    "node.stop", "signal.signal(signal.SIGALRM, signal.default_int_handler); signal.alarm(3); node.stop"
)


def run(network, kind, ending):
    """Return the receiver, and the writer's warnings."""
    opening, writing, _ = KINDS[kind]
    here, there = network.computers("AB")
    network.lan(here, there)
    here.cables[0].slow_down(4)
    receiver = there.node()
    receiver.ask(f"data = {opening}")
    program = START.format(opening, writing) + ending
    writer = here.start(sys.executable, "-c", program, RECEIVER=str(receiver.process.pid))
    return receiver, writer.communicate(timeout=3 * PATIENCE)[0]


@pytest.mark.parametrize("ending", ENDINGS)
@pytest.mark.parametrize("kind", KINDS)
def test_moving_writes_are_waited_for(network, kind, ending):
    receiver, warnings = run(network, kind, ENDINGS[ending])
    assert "lost" not in warnings
    receiver.wait(KINDS[kind][2])


@pytest.mark.parametrize(
    "ending",
    ["asyncio.run(main())", WITHOUT_LINUX + STOP, "write(started()); time.sleep(8)"],
    ids=["async with", "without Linux", "dropped node"],
)
def test_other_programs_wait_too(network, ending):
    receiver, warnings = run(network, "state", ending)
    assert "lost" not in warnings
    receiver.wait("len(data) == 80")


@pytest.mark.parametrize(
    "ending",
    [STOP.replace("stop()", "stop(timeout=2)"), "asyncio.run(main(True))", FREEZE, WITHOUT_LINUX + FREEZE, CTRL_C],
    ids=["own timeout", "cancelled", "frozen member", "frozen member without Linux", "Ctrl-C"],
)
def test_an_end_that_cannot_wait_says_so(network, ending):
    assert "so they are lost" in run(network, "state", ending)[1]


BATCHES = """
def write(node, writer):
    data = node.state('ALL')
    time.sleep(1)
    for batch, size in enumerate([1, 50_000, 1, 1]):
        data.update({f'{writer} {batch} {key}': os.urandom(size) for key in range(30)})
        time.sleep(0.02)

for writer in range(3): forks.Process(target=work, args=[writer]).start()
"""


def test_small_writes_of_several_writers_overtake_their_large_ones(network):
    run(network, "state", BATCHES)[0].wait("len(data) == 3 * 4 * 30")


JOBS = """
import multiprocessing, os, time, zyre

def job():
    with zyre.Node() as node:
        node.eventlog('ALL').append(os.urandom(80_000))

for _ in range(4):
    multiprocessing.get_context('fork').Process(target=job).start()
    time.sleep(2)
"""


def test_overlapping_jobs_do_not_rely_on_each_other(network):
    here, there = network.computers("AB")
    network.lan(here, there)
    here.cables[0].slow_down(0.25)
    receiver = there.node()
    receiver.ask("data = node.eventlog('ALL')")
    here.start(sys.executable, "-c", JOBS).communicate(timeout=3 * PATIENCE)
    receiver.wait("' 4 records' in repr(data)")


def test_writes_that_have_not_left_their_computer_are_reported(network):
    beside = "other = started(); data = write(other, []); "
    assert "the last writes to all members" in run(network, "state", beside + STOP.replace("stop()", "stop(3)"))[1]


@pytest.mark.parametrize("is_frozen", [False, True])
def test_an_older_member_that_may_end_too_is_not_relied_on(network, is_frozen):
    opening, writing, has_arrived = KINDS["state"]
    here, slow, fast = network.computers("ABC")
    network.lan(here, slow)
    network.lan(here, fast)
    here.cables[0].slow_down(4)
    receiver, older = slow.node(), fast.node()
    for member in (receiver, older):
        member.ask(f"data = {opening}")
    ending = (FREEZE if is_frozen else STOP).replace("write(", "node.wait_for('C'); node.state('ALL').sync(); write(")
    program = START.format(opening, writing) + "time.sleep(4); " + ending
    writer = here.start(sys.executable, "-c", program, RECEIVER=str(receiver.process.pid))
    writer.communicate(timeout=3 * PATIENCE)
    assert writer.returncode == 0
    if not is_frozen:
        receiver.wait(has_arrived)


def test_a_member_behind_a_relay_is_waited_for(network):
    opening, writing, has_arrived = KINDS["state"]
    network.build("chain")
    for cable in network["B"].cables:
        cable.slow_down(4)
    network["B"].node()
    receiver = network["C"].node()
    receiver.ask(f"data = {opening}")
    program = START.format(opening, writing) + "node = started(); node.wait_for('C'); write(node); node.stop()"
    assert "lost" not in network["A"].start(sys.executable, "-c", program).communicate(timeout=3 * PATIENCE)[0]
    receiver.wait(has_arrived)


#: Writes that the member must fetch, because they are older than the meeting. The writers do not reach the slow link.
EARLY_WRITES = """
def early(keys):
    with zyre.Node(relay=False, interface=os.environ['ADDRESS']) as node:
        write(node, keys)
        written.wait()

os.kill(int(os.environ['RECEIVER']), signal.SIGSTOP)
written = forks.Barrier(len(shares) + 1)
for keys in shares: forks.Process(target=early, args=[keys]).start()
written.wait()
os.kill(int(os.environ['RECEIVER']), signal.SIGCONT)
"""


@pytest.mark.parametrize(
    ("kind", "shares", "has_taker"),
    [
        pytest.param("state", [[78, 79]], False, id="one writer"),
        pytest.param("state", [[78], [79]], False, id="two writers"),
        pytest.param("state", [[78, 79]], True, id="a taker that is killed"),
        pytest.param("document", [[78, 79]], True, id="a document's taker that is killed"),
    ],
)
@pytest.mark.parametrize("is_beside", [False, True], ids=["far", "beside the member"])
def test_a_writer_waits_for_its_turn_at_a_busy_member(network, is_beside, kind, shares, has_taker):
    opening, writing, has_arrived = KINDS[kind]
    slow, middle, fast = network.computers("ABC")
    network.lan(fast, middle)
    network.lan(slow, middle)
    slow.cables[0].slow_down(2)
    first, receiver = slow.node(), middle.node()
    first.ask(f"import os; data = {opening}\nfor key in range(78): {writing}")
    if has_taker:
        taker = fast.node("relay=False")
        taker.ask(f"data = {opening}")
    receiver.wait("'A' in node.peers")
    receiver.ask("import threading, time; time.sleep(4)")  # a younger member may be a short program
    receiver.ask(f"threading.Thread(target=lambda: {opening}).start()")  # a document opens only when it has arrived
    here = middle if is_beside else fast
    program = START.format(opening, writing) + f"shares = {shares}" + EARLY_WRITES
    writer = here.start(
        sys.executable, "-c", program, RECEIVER=str(receiver.process.pid), ADDRESS=here.cables[0].address
    )
    assert writer.communicate(timeout=3 * PATIENCE)[0] == ""
    if has_taker:
        taker.process.kill()
    receiver.ask(f"data = {opening}")
    receiver.wait(has_arrived)
