"""An orderly end finishes each kind of work, or names what is left."""

import pickle
import sys
import threading
from contextlib import suppress

import pytest

import zyre
from tests.support.loops import Asyncio, Trio
from tests.support.nodes import drain, meeting, until
from tests.support.patience import PATIENCE
from zyre.services.ending import FUNCTION_TIMEOUT, PEER_TIMEOUT, Rest, Work
from zyre.services.runtime import runtime_of

FOREVER = 10_000
ALONE = {"interface": "lo", "port": 0}


def texts(node):
    return [event.text for event in drain(node) if isinstance(event, zyre.Whisper | zyre.Shout)]


# Each of these functions gives ``node`` slow work, which cannot be finished if ``hangs``. It returns a function that
# says whether the work was done.


def callbacks(lan, node, peer, hangs):
    saved = []
    node.subscribe("orders", lambda order: (lan.sleep(FOREVER if hangs else 5), saved.append(order)))
    for order in range(20):
        node.publish("orders", order)
    return lambda: saved == [*range(20)]


def calls(lan, node, peer, hangs):
    replies = []

    @node.service("weigh")
    def weigh(request):
        lan.sleep(FOREVER if hangs else 20)
        return "3 kg"

    def call():
        with suppress(zyre.PeerGone):
            replies.append(peer.request(node.uuid, "weigh", timeout=FOREVER).text)

    lan.spawn(call, on=peer)
    lan.run_for(1)
    return lambda: replies == ["3 kg"]


def jobs(lan, node, peer, hangs):
    done = []
    lan.spawn(peer.jobs("RENDER").work, lambda job: done.append(lan.sleep(FOREVER if hangs else 40)), on=peer)
    for frame in range(5):
        node.jobs("RENDER").put(str(frame))
    return lambda: len(done) == 5


def scheduled_messages(lan, node, peer, hangs):
    node.whisper(peer.uuid, "ring", at=node.clock.now() + 100)
    if hangs:
        lan.kill(peer)
    return lambda: texts(peer) == ["ring"]


def timeline_commands(lan, node, peer, hangs):
    film = peer.timeline("film")
    node.timeline("film").pause(23)
    if hangs:
        runtime_of(node).services["timeline"]._machine.copy._is_settled = lambda: False
    return lambda: film.position == 23


def writes(lan, node, peer, hangs):
    kept, state = peer.state("HOME"), node.state("HOME")
    lan.run_for(5)
    lan.stall(peer, FOREVER if hangs else 3)
    state["light"] = "on"
    return lambda: kept.get("light") == "on"


def messages(lan, node, peer, hangs):
    lan.stall(peer, FOREVER if hangs else 6)
    node.whisper(peer.uuid, "stop", mode="reliable")
    return lambda: texts(peer) == ["stop"]


#: Each kind of work, with the words that name it. Transfers need real nodes, and have their own tests below.
KINDS = {
    Work.CALLBACKS: (callbacks, "the messages to 'orders', with 19 more waiting"),
    Work.CALLS: (calls, "the call of 'weigh' by peer"),
    Work.JOBS: (jobs, "5 jobs of 'RENDER'"),
    Work.SCHEDULED_MESSAGES: (scheduled_messages, "1 message with at= for peer"),
    Work.TIMELINE_COMMANDS: (timeline_commands, "the commands to a timeline"),
    Work.WRITES: (writes, "the last writes to the state of 'HOME'"),
    Work.MESSAGES: (messages, "the whispers to peer"),
}
each_kind = pytest.mark.parametrize("kind", [kind for kind in Work if kind is not Work.TRANSFERS], ids=lambda k: k.name)


@pytest.fixture
def nodes(lan):
    nodes = lan.node("node"), lan.node("peer")
    lan.run_for(10)
    return nodes


@each_kind
def test_the_end_finishes_slow_work(lan, nodes, kind, caplog):
    with nodes[0]:
        is_done = KINDS[kind][0](lan, *nodes, hangs=False)
    lan.run_for(1)
    assert is_done()
    assert "without finishing" not in caplog.text


@each_kind
def test_the_end_names_work_that_hangs(lan, nodes, kind):
    begin, words = KINDS[kind]
    begin(lan, *nodes, hangs=True)
    began = lan.now
    with pytest.raises(zyre.Unfinished, match=words) as raised:
        nodes[0].stop()
    assert lan.now - began < 65
    assert "stopped" in repr(nodes[0])
    assert pickle.loads(pickle.dumps(raised.value)).work == raised.value.work
    nodes[0].stop()


@each_kind
@pytest.mark.parametrize("error", [KeyboardInterrupt(), KeyError(), SystemExit(2)], ids=repr)
def test_an_exception_ends_the_node_quickly_with_a_warning(lan, nodes, kind, error, caplog):
    begin, words = KINDS[kind]
    begin(lan, *nodes, hangs=True)
    began = lan.now
    with pytest.raises(type(error)), nodes[0]:
        raise error
    assert lan.now - began < (5.1 if kind in (Work.WRITES, Work.TIMELINE_COMMANDS) else 1.1)
    assert words in caplog.text


@each_kind
def test_stop_keeps_its_timeout_and_warns(lan, nodes, kind, caplog):
    begin, words = KINDS[kind]
    begin(lan, *nodes, hangs=True)
    began = lan.now
    nodes[0].stop(timeout=3)
    assert lan.now - began <= 3
    assert words in caplog.text


def test_a_long_timeout_waits_for_a_call_that_takes_long(lan, nodes):
    saved = []
    nodes[0].subscribe("orders", lambda order: saved.append(lan.sleep(3 * FUNCTION_TIMEOUT)))
    nodes[0].publish("orders", 1)
    nodes[0].stop(timeout=600)
    assert len(saved) == 1


def test_sys_exit_without_an_error_is_orderly(lan, nodes):
    is_done = callbacks(lan, *nodes, hangs=False)
    with pytest.raises(SystemExit), nodes[0]:
        sys.exit(0)
    assert is_done()


def test_a_block_inside_an_except_clause_is_orderly(lan, nodes):
    try:
        raise KeyError
    except KeyError:
        with nodes[0]:
            is_done = callbacks(lan, *nodes, hangs=False)
    assert is_done()


def test_work_that_raises_does_not_keep_other_work_from_finishing(lan, nodes):
    def fail(end):
        yield Rest("", None, 1)
        raise OSError("the disk is full")

    runtime_of(nodes[0]).last_messages.add_work(Work.CALLBACKS, fail)
    is_done = callbacks(lan, *nodes, hangs=False)
    with pytest.raises(zyre.Unfinished, match="the disk is full"):
        nodes[0].stop()
    assert is_done()


# -- messages ----------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize("fault", ["hangs", "is killed"])
def test_a_publisher_does_not_fail_because_of_a_subscriber(lan, nodes, fault, caplog):
    node, peer = nodes
    _subscription = peer.subscribe("rows")
    lan.run_for(1)
    lan.stall(peer, FOREVER) if fault == "hangs" else lan.kill(peer)
    began = lan.now
    with node:
        node.publish("rows", 1, mode="reliable")
    assert lan.now - began < (21 if fault == "hangs" else 2)
    assert ("without reaching 'peer'" in caplog.text) == (fault == "hangs")


@pytest.mark.parametrize("fault", ["unplug", "stall"])
@pytest.mark.parametrize("seconds_before", [0, 15])
def test_the_last_values_of_a_script_outlast_a_dropout(lan, nodes, fault, seconds_before, caplog):
    node, peer = nodes
    rows = peer.subscribe("rows")
    lan.run_for(1)
    getattr(lan, fault)(peer, seconds_before + 15)
    lan.run_for(seconds_before)
    with node:
        for number in range(3):
            node.publish("rows", number)
    assert ([rows.get(1).value for _ in range(3)], "without reaching" in caplog.text) == ([0, 1, 2], False)


def test_an_end_does_not_wait_for_a_subscriber_that_has_long_been_away(lan, nodes):
    node, peer = nodes
    _subscription = peer.subscribe("rows")
    lan.run_for(1)
    lan.unplug(peer, FOREVER)
    lan.run_for(75)
    began = lan.now
    with node:
        node.publish("rows", 1)
    assert lan.now - began < 1


def test_the_end_of_a_publisher_waits_for_a_subscriber_that_pauses(lan, nodes):
    node, peer = nodes
    rows = peer.subscribe("rows")
    lan.run_for(1)
    lan.stall(peer, 4)
    with node:
        for _ in range(100):
            node.publish("rows", bytes(100_000))
    assert all(rows.get(timeout=5) for _ in range(100))


def test_a_whisper_fails_if_its_receiver_dies_during_the_end(lan, nodes):
    node, peer = nodes
    messages(lan, node, peer, hangs=True)
    lan.spawn(lambda: (lan.sleep(1), lan.kill(peer)), on=None)
    with pytest.raises(zyre.Unfinished, match="the whispers to"):
        node.stop()


def test_a_lossless_whisper_to_a_paused_receiver_is_named(lan, nodes):
    node, peer = nodes
    lan.stall(peer, FOREVER)
    node.whisper(peer.uuid, "stop")
    with pytest.raises(zyre.Unfinished, match="the whispers to peer"):
        node.stop()


@pytest.mark.parametrize("seconds", [0, 10])
def test_a_whisper_that_is_too_large_for_its_receiver_is_named(lan, seconds):
    node = lan.node("camera")
    lan.node("board", config=zyre.NodeConfig(limits=zyre.Limits.within("16 MB")))
    lan.run_for(3)
    node.whisper("board", bytes(8_000_000))
    lan.run_for(seconds)
    with pytest.raises(zyre.Unfinished, match="too large for the limits of board"):
        node.stop()


@pytest.mark.parametrize("end", ["crashes", "ends"])
def test_a_lossless_whisper_is_not_owed_to_a_receiver_that_no_longer_runs(lan, nodes, end):
    node, peer = nodes
    lan.kill(peer) if end == "crashes" else lan.spawn(peer.stop, on=None)
    assert node.whisper(peer.uuid, "bye")
    began = lan.now
    node.stop()
    assert lan.now - began < 3


# -- callbacks ---------------------------------------------------------------------------------------------------------


def test_values_that_keep_arriving_do_not_keep_the_node_from_ending(lan, nodes):
    node, peer = nodes
    begun, ended = [], []
    node.subscribe("ticks", lambda tick: (begun.append(tick), lan.sleep(1), ended.append(tick)))
    lan.run_for(1)
    lan.spawn(lambda: [(peer.publish("ticks", tick), lan.sleep(0.5)) for tick in range(1000)], on=peer)
    lan.run_for(10)
    node.stop()
    assert begun == ended
    assert 20 <= len(ended) < 60


def test_a_callback_that_raises_still_gets_the_rest(lan, nodes):
    lan.allow(ZeroDivisionError)
    got = []
    nodes[0].subscribe("orders", lambda order: (lan.sleep(1), got.append(order), 1 / 0))
    with nodes[0] as node:
        for order in range(5):
            node.publish("orders", order)
    assert len(got) == 5


def test_the_end_finishes_the_work_that_callbacks_cause(lan, nodes):
    node, peer = nodes
    done = []
    lan.spawn(peer.jobs("PRINT").work, lambda job: done.append(lan.sleep(2)), on=peer)
    node.subscribe("orders", lambda order: (lan.sleep(1), node.publish("bills", order)))
    node.subscribe("bills", lambda bill: (lan.sleep(3), node.jobs("PRINT").put("bill")))
    with node:
        for order in range(10):
            node.publish("orders", order)
    assert len(done) == 10


def test_a_callback_gets_all_changes_of_a_state(lan, nodes):
    node, peer = nodes
    seen = []
    node.state("HOME").on_change(lambda change: seen.append(lan.sleep(0.01)))
    peer.state("HOME").update({str(key): key for key in range(3000)})
    lan.run_for(2)
    node.stop()
    assert len(seen) == 3000


def test_the_program_fails_if_a_callback_stops_the_node_and_work_is_lost():
    with zyre.Node(**ALONE) as node:
        runtime_of(node).last_messages.add_work(Work.JOBS, lambda end: (Rest("a job", None, 0) for _ in range(9)))
        node.subscribe("quit", lambda value: node.stop())
        node.publish("quit", True)
        with pytest.raises(zyre.Unfinished, match="a job"):
            node.run(PATIENCE)


def test_two_callbacks_that_stop_the_node_do_not_wait_for_each_other(lan, nodes):
    node = nodes[0]
    for pattern in ("quit", "*"):
        node.subscribe(pattern, lambda value: node.stop())
    node.publish("quit", True)
    began = lan.now
    node.run(100)
    assert lan.now - began < 1


def test_two_threads_that_stop_a_node_both_wait_for_its_work(lan, nodes):
    is_done = callbacks(lan, *nodes, hangs=False)
    threads = [lan.spawn(lambda: (nodes[0].stop(), is_done())[1], on=None) for _ in range(2)]
    lan.run_for(200)
    assert [thread.result for thread in threads] == [True, True]


@pytest.mark.parametrize("loop", [Asyncio(), Trio()], ids=lambda loop: loop.name)
async def test_two_tasks_that_stop_a_node_both_wait_for_its_callbacks(loop):
    saved = []

    async def save(order):
        await loop.pause(0.02)
        saved.append(order)

    async def stop():
        await node.stop()
        return len(saved)

    async with zyre.AsyncNode(**ALONE) as node:
        node.subscribe("orders", save)
        for order in range(50):
            await node.publish("orders", order)
        assert await loop.together(stop, stop) == [50, 50]


@pytest.mark.parametrize("loop", [Asyncio(), Trio()], ids=lambda loop: loop.name)
async def test_a_task_of_a_callback_can_stop_its_node(loop, monkeypatch):
    monkeypatch.setattr("zyre.services.callbacks.FUNCTION_TIMEOUT", 2 * PATIENCE)

    async def leave(value):
        await node.stop()

    async with zyre.AsyncNode(**ALONE) as node:
        node.subscribe("quit", leave)
        await node.publish("quit", True)
        await node.run()


@pytest.mark.parametrize("loop", [Asyncio(), Trio()], ids=lambda loop: loop.name)
async def test_an_async_node_names_a_callback_that_hangs(loop, monkeypatch):
    monkeypatch.setattr("zyre.services.callbacks.FUNCTION_TIMEOUT", 0.1)

    async def hang(value):
        await loop.pause(FOREVER)

    node = zyre.AsyncNode(**ALONE)
    await node.start()
    node.subscribe("orders", hang)
    await node.publish("orders", 1)
    with pytest.raises(zyre.Unfinished, match="hang"):
        await node.stop()


# -- jobs --------------------------------------------------------------------------------------------------------------


def test_a_script_without_a_worker_fails(lan, nodes):
    began = lan.now
    with pytest.raises(zyre.Unfinished, match="no worker is running"), nodes[0] as node:
        node.jobs("RENDER").put("hall")
    assert lan.now - began == pytest.approx(PEER_TIMEOUT, abs=1)


def test_a_job_that_fails_during_the_end_is_named(lan, nodes):
    lan.allow(ZeroDivisionError)
    node, peer = nodes
    lan.spawn(peer.jobs("RENDER").work, lambda job: 1 / 0, on=peer)
    with pytest.raises(zyre.Unfinished, match="1 job that failed"), node:
        node.jobs("RENDER").put("hall")


def test_a_long_job_that_reports_progress_may_call_its_ending_issuer(lan, nodes):
    node, peer = nodes

    def render(job):
        for step in range(10):
            lan.sleep(50)
            job.progress(str(step))
        return peer.request(node.uuid, "colour").text

    node.service("colour")(lambda request: "red")
    lan.spawn(peer.jobs("RENDER").work, render, on=peer)
    with node:
        ticket = node.jobs("RENDER").put("hall")
    assert ticket.result(0).text == "red"


def test_a_thread_that_keeps_putting_jobs_does_not_keep_the_node_from_ending(lan, nodes):
    node, peer = nodes

    def put():
        with suppress(zyre.NodeStopped):
            for _ in range(1000):
                node.jobs("RENDER").put("hall")
                lan.sleep(1)

    lan.spawn(peer.jobs("RENDER").work, lambda job: lan.sleep(2), on=peer)
    lan.spawn(put, on=None)
    lan.run_for(10)
    with pytest.raises(zyre.Unfinished):
        node.stop()
    assert lan.now < 200


def scan_and_end(lan, desk, scanner, *, finishes=True, **options):
    """The scanner does a job of the desk, which puts another one, and then gets Ctrl-C."""
    jobs = scanner.jobs("SCAN", **options)
    desk.jobs("SCAN", **options).put("letter")
    job = jobs.get(10)
    scanner.jobs("PRINT").put("page", priority=-7)
    if finishes:
        job.done()
    with suppress(KeyboardInterrupt), scanner:
        raise KeyboardInterrupt


def test_an_ending_worker_passes_on_the_jobs_that_its_jobs_have_put(lan, nodes, caplog):
    scan_and_end(lan, *nodes)
    assert not caplog.messages
    assert lan.node("printer").jobs("PRINT").get(10).text == "page"
    assert [job.priority for job in nodes[0].jobs("PRINT").list()] == [-7]


def test_the_jobs_of_an_interrupted_job_are_not_passed_on_because_it_runs_again(lan, nodes):
    scan_and_end(lan, *nodes, finishes=False)
    assert not nodes[0].jobs("PRINT").list()


@pytest.mark.parametrize("rights", [{"paired": False}, {"paired_for": ["SCAN", "PRINT"]}], ids=["stranger", "friend"])
def test_a_node_adopts_no_job_of_a_worker_with_fewer_rights(lan, rights, caplog):
    desk, scanner = lan.node("desk"), lan.node("scanner", **rights)
    printing = desk.jobs("PRINT", open=True)
    scan_and_end(lan, desk, scanner, open=True)
    assert not printing.list()
    assert "1 job of 'PRINT'" in caplog.text


# -- transfers ---------------------------------------------------------------------------------------------------------


@pytest.fixture
def film(tmp_path):
    (path := tmp_path / "film.bin").write_bytes(bytes(range(256)) * 20_000)
    return path


def test_the_end_finishes_a_transfer(film, tmp_path):
    with meeting("desk", "archive") as (desk, archive):
        archive.files.receive(tmp_path / "inbox", accept="always")
        desk.files.send("archive", film)
        desk.stop()
        assert (tmp_path / "inbox" / "film.bin").read_bytes() == film.read_bytes()


def test_the_end_of_a_receiver_finishes_the_files_that_are_arriving(film, tmp_path):
    with meeting("desk", "archive") as (desk, archive):
        inbox = archive.files.receive(tmp_path / "inbox", accept="always")
        desk.files.send("archive", film)
        incoming = inbox.next(PATIENCE)
        until(lambda: incoming.progress.state != "waiting")
        archive.stop()
        assert (tmp_path / "inbox" / "film.bin").exists()
        desk.stop(timeout=0)


def test_the_end_finishes_a_transfer_that_a_running_call_begins(film, tmp_path):
    with meeting("desk", "archive") as (desk, archive):
        archive.files.receive(tmp_path / "inbox", accept="always")
        calls = runtime_of(desk).calls

        @desk.service("export")
        def export(request):
            until(lambda: calls._is_finishing)
            desk.files.send("archive", film)

        caller = threading.Thread(target=archive.request, args=("desk", "export"), kwargs={"timeout": PATIENCE})
        caller.start()
        until(calls.running)
        desk.stop()
        caller.join()
        assert (tmp_path / "inbox" / "film.bin").exists()


@pytest.mark.parametrize(("answer", "words"), [(False, "refused by the receiver"), (None, "archive")])
def test_the_end_names_a_transfer_that_is_refused_or_never_accepted(film, tmp_path, answer, words, monkeypatch):
    monkeypatch.setattr("zyre.files.service._STALL_TIMEOUT", 0.3 if answer is None else PATIENCE)
    with meeting("desk", "archive") as (desk, archive):

        def refuse_during_the_end(offer):
            until(lambda: desk.files._awaited)
            return False

        archive.files.receive(tmp_path / "inbox", accept=None if answer is None else refuse_during_the_end)
        desk.files.send("archive", film)
        with pytest.raises(zyre.Unfinished, match=f"the transfer of files to .*{words}"):
            desk.stop()
