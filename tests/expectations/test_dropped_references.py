"""A dropped reference. As a cursor of ``sqlite3`` keeps its connection open, each object keeps its node running. When
the last one is gone, the node stops, without waiting for the garbage collector."""

import gc
import weakref
from contextlib import contextmanager
from types import SimpleNamespace

import pycrdt
import pytest

import zyre
import zyre.bridge
import zyre.devices
import zyre.logs
import zyre.metrics
import zyre.services
import zyre.vitals
import zyre.web
from tests.expectations.handed_out import classes_handed_out, name_of
from tests.peers.harness import unused_port
from tests.process.programs import run
from tests.replicas.shops import Shop
from tests.support import loops
from tests.support.loops import LOOPS
from tests.support.nodes import expect, until
from tests.support.patience import PATIENCE

#: Results of methods that have public names, but are for other parts of zyre.
INTERNAL = {
    "core.Host",
    "eventlog.AgreedDisk",
    "eventlog.Disk",
    "eventlog.Handout",
    "jobs.GroupJobs",
    "jobs.Task",
    "web.FolderLock",
}
#: The classes without a case of their own, each with the reason.
EXCEPTIONS = {
    "roster.Roster": "a snapshot",
    "jobs.Result": "a value",
    "pyre.PyreEvent": "a value",
    "web.Link": "an address",
    "logs.Handler": "loggers never drop their handlers, so it must not keep its node",
    "functions.AsyncCall": "a coroutine; tests/functions checks the remote function that it keeps",
    "groups.BaseGroup": "a base class",
    "files.Files": "a base class",
    "files.Incoming": "it comes from an inbox, which keeps the node",
    "files.Film": "it comes from an inbox, which keeps the node",
}


def cancelled_ticket(node, place):
    (ticket := node.jobs("G").put("work")).cancel()  # or the dropped node would wait for a worker
    return ticket


def square(x: int) -> int: ...


def cancelled_call_ticket(node, place):
    (ticket := node.jobs(square).put(2)).cancel()
    return ticket


def taken_job(node, place):
    jobs = node.jobs("G")
    place.kept.append(ticket := place.peer.jobs("G").put("work"))
    job = jobs.get(PATIENCE)
    ticket.cancel()  # or the end of the peer would wait for it
    return job


def assigned_map(node, place):
    node.document("notes")["map"] = assigned = pycrdt.Map()
    return assigned


def edited_document(node, place):
    place.peer.document("notes", initial="a")  # or the node would wait for a member that takes its writes
    notes = node.document("notes", initial="a")
    notes["text"] += "b"
    notes.observe(lambda event: None)
    return notes


def used_log(node, place):
    place.peer.eventlog("G")
    log = node.eventlog("G")
    log.append("first")
    assert isinstance(log.confirmed, list)
    return log


def used_clock(node, place):
    node.clock.wait(PATIENCE)
    node.clock.sleep_until(node.clock.now() + 0.01)
    node.whisper("bob", "now", at=node.clock.now())
    return node.clock


#: Functions that get an object from a Node. The part of a key before any space names the class.
CASES = {
    "node.Headers": lambda node, place: node.headers,
    "waiting.Registrar": lambda node, place: node.on(zyre.Shout),
    "streams.Stream": lambda node, place: node.stream().of(zyre.Shout).newest().until(5),
    "streams.NodeSource": lambda node, place: node.source(),
    "groups.Group": lambda node, place: node.group("G"),
    "groups.Changes": lambda node, place: node.group("G").changes(),
    "groups.Lock": lambda node, place: node.group("G").lock("door"),
    "requests.Answers": lambda node, place: node.ask("G", "nothing"),
    "state.State": lambda node, place: node.state("G"),
    "state.StateMap": lambda node, place: node.state("G").map("votes"),
    "state.Counter": lambda node, place: node.state("G").counter("visitors"),
    "services.Feed of a state": lambda node, place: node.state("G").changes(),
    "services.Feed of a counter": lambda node, place: node.state("G").counter("visitors").changes(),
    "services.Feed of jobs": lambda node, place: node.jobs("G").changes(),
    "services.Running": lambda node, place: zyre.services.start(node, zyre.services.Service(), "G"),
    "eventlog.EventLog": used_log,
    "eventlog.EventLog in agreed order": lambda node, place: node.eventlog("G", order="agreed"),
    "eventlog.Reading": lambda node, place: node.eventlog("G").read(),
    "eventlog.Reading with a name": lambda node, place: node.eventlog("G").reader("billing"),
    "eventlog.Reading as an iterator": lambda node, place: iter(node.eventlog("G").read()),
    "eventlog.Receipt": lambda node, place: used_log(node, place).append("second"),
    "documents.SharedDoc": edited_document,
    "documents.SharedDoc by its text": lambda node, place: node.document("notes", initial="a")["text"],
    "documents.SharedDoc by a new array": lambda node, place: node.document("notes").get("list", type=pycrdt.Array),
    "documents.SharedDoc by an assigned map": assigned_map,
    "jobs.Jobs": lambda node, place: node.jobs("G"),
    "jobs.Jobs as an iterator": lambda node, place: iter(node.jobs("G")),
    "jobs.Ticket": cancelled_ticket,
    "jobs.Job": taken_job,
    "jobs.FunctionJobs": lambda node, place: node.jobs(square),
    "jobs.CallTicket": cancelled_call_ticket,
    "jobs.MappedResults": lambda node, place: node.jobs(square).map([1]),
    "replicas.AsyncReplica in its blocking form": lambda node, place: node.replica("SHOP", Shop),
    "clock.Clock": used_clock,
    "topics.Subscription": lambda node, place: node.subscribe("G"),
    "timeline.Timeline": lambda node, place: node.timeline("film"),
    "guests.Guests": lambda node, place: node.guests,
    "guests.Guest": lambda node, place: node.guests.add("mia"),
    "share.NodeFiles": lambda node, place: node.files,
    "logs.View": lambda node, place: zyre.logs.watch(node),
    "vitals.Watch": lambda node, place: zyre.vitals.Watch(node),
    "web.WebApp": lambda node, place: zyre.web.app(node, place.folder),
}

ASYNC_CASES = {
    "streams.AsyncStream": lambda node: node.stream(),
    "topics.AsyncSubscription": lambda node: node.subscribe("G"),
    "groups.AsyncGroup": lambda node: node.group("G"),
    "groups.AsyncChanges": lambda node: node.group("G").changes(),
    "groups.AsyncLock": lambda node: node.group("G").lock("door"),
    "requests.AsyncAnswers": lambda node: node.ask("G", "nothing"),
    "replicas.AsyncReplica": lambda node: node.replica("SHOP", Shop),
    "services.Feed as an iterator": lambda node: aiter(node.state("G").changes()),
}

#: Objects that work in the background. Like a thread, they go on if the program drops them, until they are closed.
SERVERS = {
    "share.SharedFolder": lambda node, place: node.files.share(place.folder, "photos"),
    "web.Site": lambda node, place: zyre.web.serve(node, place.folder, port=0),
    "metrics.Metrics": lambda node, place: zyre.metrics.serve(node, port=unused_port()),
    "devices.DeviceHost": lambda node, place: zyre.devices.serve(node, tcp_port=0),
    "bridge.Trunk": lambda node, place: zyre.bridge.trunk(node, groups=["G"], port=0, keys=place.folder / "keys"),
}

#: The classes with tests of their own in this file.
WORK = {"files.Inbox", "files.Outgoing", "waiting.Receipt", "waiting.Receipts"}


@pytest.fixture
def place(port, tmp_path):
    """A peer, a folder, and a function that starts the node ``alice``."""

    def start(**options):
        node = zyre.Node("alice", port=port, interface="lo", **options)
        node.start()
        node.wait_for("bob", PATIENCE)
        expect(peer, zyre.Enter)
        return node

    (folder := tmp_path / "folder").mkdir()
    (folder / "index.html").write_text("hello")
    with zyre.Node("bob", port=port, interface="lo", groups=["G"]) as peer:
        yield SimpleNamespace(peer=peer, folder=folder, start=start, kept=[])


@contextmanager
def without_collector():
    gc.disable()
    try:
        yield
    finally:
        gc.enable()


def is_running(reference):
    gc.collect()
    return reference() is not None and "running" in repr(reference())


def test_each_class_that_a_node_hands_out_has_a_case():
    tested = {name.split()[0] for name in (*CASES, *ASYNC_CASES, *SERVERS, *WORK, *EXCEPTIONS)}
    assert {name_of(kind) for kind in classes_handed_out(INTERNAL)} == tested


@pytest.mark.parametrize("name", CASES)
def test_an_object_keeps_its_node_until_it_is_dropped_too(name, place, tmp_path):
    node = place.start(store=tmp_path / "store" if "with a name" in name else None)
    thing, reference = CASES[name](node, place), weakref.ref(node)
    del node
    assert is_running(reference)
    with without_collector():
        del thing
        if name == "web.WebApp":  # an application of Starlette is full of reference cycles
            until(lambda: not is_running(reference), "the end of the node")
        until(lambda: reference() is None, "the end of the node")
    assert expect(place.peer, zyre.Exit, name="alice").reason == "left"


@pytest.mark.parametrize("loop", LOOPS)
@pytest.mark.parametrize("name", ASYNC_CASES)
async def test_an_object_keeps_its_async_node(name, loop, place, port):
    node = zyre.AsyncNode("alice", port=port, interface="lo")
    await node.start()
    await loops.expect(node, zyre.Enter)
    thing, reference = ASYNC_CASES[name](node), weakref.ref(node)
    expect(place.peer, zyre.Enter)
    del node
    assert is_running(reference)
    del thing
    await loop.pause()
    until(lambda: not is_running(reference), "the end of the node")
    assert expect(place.peer, zyre.Exit).reason == "left"


@pytest.mark.slow
@pytest.mark.parametrize("name", SERVERS)
def test_a_server_keeps_its_node_until_it_is_closed(name, place):
    node = place.start()
    server, reference = weakref.ref(SERVERS[name](node, place)), weakref.ref(node)
    del node
    assert is_running(reference)
    server().close()
    until(lambda: not is_running(reference), "the end of the node")
    assert expect(place.peer, zyre.Exit, name="alice").reason == "left"


def test_a_dropped_transfer_ends_before_its_node(place, tmp_path):
    inbox = place.peer.files.receive(tmp_path / "inbox")
    node = place.start()
    reference = weakref.ref(node)
    node.files.send("bob", place.folder / "index.html")
    del node
    until(lambda: place.peer.files.offers, "the offer")
    assert is_running(reference)
    assert place.peer.files.accept_offer(place.peer.files.offers[0]).wait(PATIENCE)
    assert (inbox.folder / "index.html").read_text() == "hello"
    assert expect(place.peer, zyre.Exit).reason == "left"


def test_a_dropped_inbox_goes_on_receiving(place, tmp_path):
    node = place.start()
    reference = weakref.ref(node)
    node.files.receive(tmp_path / "inbox", "always")
    del node
    assert is_running(reference)
    with reference():
        assert place.peer.files.send("alice", place.folder / "index.html").wait(PATIENCE)
    assert (tmp_path / "inbox/index.html").read_text() == "hello"


def test_an_offer_of_a_peer_does_not_keep_the_node(place):
    node = place.start()
    assert place.peer.files.send("alice", place.folder / "index.html").wait(PATIENCE)  # it is refused
    del node
    assert expect(place.peer, zyre.Exit).reason == "left"


def test_receipts_keep_the_node_until_they_know_their_fates(place):
    node = place.start()
    node.group("G").wait_for(1, timeout=PATIENCE)
    reference = weakref.ref(node)
    with place.peer._host.calling("test"):  # holds up the confirmations
        one, many = node.whisper("bob", "a", mode="reliable"), node.shout("G", "b", mode="reliable")
        del node
        assert reference() is not None
    assert [one.wait(PATIENCE), *many.wait(PATIENCE).values()] == [zyre.Fate.DELIVERED] * 2
    assert expect(place.peer, zyre.Exit).reason == "left"


def test_the_program_gets_the_same_object_again(place):
    with place.start() as node:
        for get in (
            lambda: node.clock,
            lambda: node.files,
            lambda: node.guests,
            lambda: node.eventlog("G"),
            lambda: node.document("notes", initial="a"),
            lambda: node.document("notes")["text"],
        ):
            assert get() is get()
        guest = node.guests.add("mia")
        assert next(iter(node.guests)) is guest


def test_an_observer_of_a_text_outlives_the_objects_that_the_program_has_dropped(place):
    with place.start() as node:
        seen = []
        node.document("notes", initial="a")["text"].observe(seen.append)
        gc.collect()
        place.peer.document("notes", initial="a")["text"].insert(1, "b")
        until(lambda: seen, "the change")
        assert str(node.document("notes")["text"]) == "ab"


class TestErrors:
    """An error speaks of ``stop()`` only if the program has called it."""

    CALLS = (
        lambda node, state: node.shout("G", "x"),
        lambda node, state: node.join("H"),
        lambda node, state: [node.recv_nowait() for _ in range(100)],
        lambda node, state: state.update(x=1),
    )

    def check(self, node, state):
        for call in self.CALLS:
            with pytest.raises(zyre.NodeStopped, match="end of its 'with' block") as caught:
                call(node, state)
            assert "stop()" not in str(caught.value)

    def test_after_a_with_block(self, place):
        with place.start() as node:
            state = node.state("G")
        self.check(node, state)

    def test_after_stop_node(self, place):
        node = place.start()
        state = node.state("G")
        zyre.stop_node(node.uuid)
        self.check(node, state)

    @pytest.mark.slow
    def test_at_the_end_of_the_program(self):
        program = """
            import atexit
            @atexit.register  # before zyre's own function, so it runs after it
            def late():
                try:
                    there.shout("G", "x")
                except Exception as error:
                    print(error)
            there = node()
            there.start()
        """
        [text] = run(program)
        assert "had stopped" in text
        assert "stop()" not in text
