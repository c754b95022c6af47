"""A program closes shared states, event logs and documents while its node goes on."""

import asyncio
import os
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress

import pytest

import zyre
from tests.support.nodes import until
from tests.support.patience import PATIENCE
from zyre.services.runtime import runtime_of
from zyre.services.storage.content_file import ContentFile

KINDS = "state", "eventlog", "agreed", "document"


def opened(kind, node, path=None):
    if kind == "state":
        return node.state("SHOW", store=path)
    if kind == "document":
        pytest.importorskip("pycrdt", reason="the extra documents is not installed")
        return node.document("SHOW", store=path)
    return node.eventlog("SHOW", order="agreed", size=1) if kind == "agreed" else node.eventlog("SHOW")


def write(kind, thing, text):
    if kind == "state":
        thing[text] = 1
    elif kind == "document":
        thing["text"] += text
    elif kind == "agreed":
        assert thing.append(text).wait_agreed(PATIENCE)
    else:
        thing.append(text)


def content(kind, thing):
    if kind == "state":
        return "".join(thing)
    return str(thing["text"]) if kind == "document" else "".join(record.text for record in thing.read().at_hand())


@pytest.fixture
def node(tmp_path):
    with zyre.Node("alice", interface="lo", port=0, store=tmp_path / "alice.db") as node:
        yield node


def in_use(folder):
    """The open files in a folder, and the threads that write files."""
    files = []
    for descriptor in os.listdir("/proc/self/fd") if os.path.isdir("/proc/self/fd") else ():
        with suppress(OSError):
            files.append(os.readlink(f"/proc/self/fd/{descriptor}"))
    threads = {thread.name for thread in threading.enumerate()} & {"zyre-content", "zyre-eventlog"}
    return [file for file in files if file.startswith(str(folder)) and "SHOW" in file] + list(threads)


@pytest.mark.parametrize("kind", KINDS)
def test_a_closed_object_frees_all_and_opens_again(kind, node, tmp_path):
    """Each had taken two descriptors and a thread until the node stopped."""
    path = tmp_path / "SHOW"
    for number in range(3):
        with opened(kind, node, path) as thing:
            write(kind, thing, str(number))
            assert in_use(tmp_path)
        assert in_use(tmp_path) == []
        assert node.groups == frozenset()
        assert repr(thing)
    assert content(kind, opened(kind, node, path)) == "012"


@pytest.mark.parametrize("kind", KINDS)
def test_a_closed_object_says_how_to_open_it_again(kind, node):
    thing, twin = opened(kind, node), opened(kind, node)
    parts = [thing.counter("visitors"), thing.map("votes")] if kind == "state" else []
    thing.close()
    assert all("closed" in repr(part) for part in parts)
    twin.close()
    for use in (lambda: write(kind, twin, "1"), lambda: content(kind, twin)):
        with pytest.raises(zyre.ObjectClosed, match=r"node\.\w+\('SHOW'\) was closed; the same call opens it again"):
            use()
    write(kind, opened(kind, node), "1")
    node.stop()
    twin.close()


def test_readers_and_waiting_calls_end(node):
    show, log = node.state("SHOW"), node.eventlog("SHOW")
    show["scene"] = 3
    receipt = log.append("one")
    changes, reading = show.changes(), log.read()
    with ThreadPoolExecutor() as pool:
        loops = pool.submit(list, changes), pool.submit(list, reading)
        waits = pool.submit(show.sync), pool.submit(receipt.wait, copies=2)
        until(lambda: len(show._content._waits) == len(log._bell.wakers) == 1, "both wait")
        show.close()
        log.close()
        assert [len(loop.result(PATIENCE)) for loop in loops] == [1, 1]
        assert [type(wait.exception(PATIENCE)) for wait in waits] == [zyre.ObjectClosed] * 2
    for reader in (changes, reading):
        with pytest.raises(zyre.ObjectClosed):
            reader.get()


def test_a_record_that_is_appended_during_the_close_is_refused(node, monkeypatch):
    """If another thread had appended one, too, the program got a receipt, and the record was lost."""
    log = node.eventlog("SHOW")

    def close():
        monkeypatch.undo()
        log.close()
        log._times.append(1)
        log._contents.append((b"by another thread",))

    monkeypatch.setattr(log, "require_running", close)
    with pytest.raises(zyre.ObjectClosed):
        log.append("one")


@pytest.mark.parametrize("kind", ["eventlog", "agreed"])
def test_a_record_that_another_thread_sends_with_the_end_of_a_log_is_kept_once(kind, node, monkeypatch):
    """The program got an exception although the record was in the log, and appended it again. With agreed order, the
    record was lost."""
    log = opened(kind, node)
    hand_over = log._flush_or_schedule

    def close_before(*arguments, **more):
        monkeypatch.undo()
        log.close()
        hand_over(*arguments, **more)

    monkeypatch.setattr(log, "_flush_or_schedule", close_before)
    log.append("one")
    again = opened(kind, node)
    write(kind, again, "two")
    assert content(kind, again) == "onetwo"


def test_the_node_stays_in_a_group_that_it_needs(node):
    joined, locked = node.state("JOINED"), node.state("LOCKED")
    node.join("JOINED")
    node.group("LOCKED").lock("door", lease=0.1).acquire(PATIENCE)
    show, log = node.state("BOTH"), node.eventlog("BOTH")
    for thing in (joined, locked, show):
        thing.close()
    assert node.groups == {"JOINED", "LOCKED", "BOTH"}
    log.close()
    assert node.groups == {"JOINED", "LOCKED"}


def test_other_members_go_on_without_a_closed_state(lan):
    """A member that is still in the group, but has closed the state, must not delay ``sync``. After it has opened the
    state again, the others must take neither its new writes for old ones, nor its old ones for deleted."""
    alice, bob = (lan.node(name, groups=["SHOW"]) for name in ("alice", "bob"))
    one, other = alice.state("SHOW"), bob.state("SHOW")
    lan.run_for(3)
    other["by bob"] = 1
    lan.run_for(1)
    other.close()
    lan.run_for(1)
    assert one.copy() == {"by bob": 1}
    assert one.sync(timeout=1) == 0
    assert not one._content._sync.partners
    again = bob.state("SHOW")
    again["by bob, too"] = 2
    lan.run_for(10)
    assert one.copy() == again.copy() == {"by bob": 1, "by bob, too": 2}
    assert one.sync(timeout=1) == 1


@pytest.mark.parametrize("kind", ["state", "eventlog", "document"])
def test_the_end_of_others_does_not_wait_for_a_member_that_has_closed(kind, lan):
    """It took half a second, as after meeting a new member."""
    alice, bob = (lan.node(name, groups=["SHOW"]) for name in ("alice", "bob"))
    one, other = opened(kind, alice), opened(kind, bob)
    write(kind, one, "one")
    lan.run_for(3)
    other.close()
    lan.run_for(0.1)
    end = lan.spawn(lambda node: one.close(), alice)
    lan.run_for(0.1)
    assert end.finished


@pytest.mark.parametrize("groups", [(), ("SCORES",)])
def test_a_log_that_is_opened_again_continues(lan, groups):
    alice, bob = (lan.node(name, groups=groups) for name in ("alice", "bob"))
    one, other = alice.eventlog("SCORES"), bob.eventlog("SCORES")
    lan.run_for(3)
    for number in range(5):
        other.append(f"{number}")
    other.close()
    lan.run_for(1)
    assert one.members == ()
    one.append("5")
    again = bob.eventlog("SCORES")
    again.append("6")
    lan.run_for(5)
    for log in (one, again):
        assert sorted(record.text for record in log.read().at_hand()) == list("0123456")
    assert one.members == (bob.uuid,)


def test_a_document_is_closed_between_transactions(node):
    pytest.importorskip("pycrdt", reason="the extra documents is not installed")
    notes, other = node.document("notes"), node.document("other")
    for document in (notes, other):  # the thread that ends one document may wait for the transaction of the other
        with pytest.raises(zyre.UsageError, match="within a transaction"), document.transaction():
            notes.close()
    begun, failed = threading.Event(), []

    def edit():
        try:
            while True:
                notes["text"] += "a"
                begun.set()
        except zyre.ObjectClosed:
            failed.append(True)

    thread = threading.Thread(target=edit)
    thread.start()
    assert begun.wait(PATIENCE)
    notes.close()
    thread.join(PATIENCE)
    assert failed


def test_edits_of_others_wait_until_a_document_is_open_again(lan):
    pytest.importorskip("pycrdt", reason="the extra documents is not installed")
    alice, bob = lan.node("alice"), lan.node("bob")
    one, other = alice.document("notes"), bob.document("notes")
    lan.run_for(3)
    other["text"] += "a"
    other.close()
    one["text"] += "b"
    lan.run_for(1)
    again = bob.document("notes")
    again["text"] += "c"
    lan.run_for(3)
    assert str(one["text"]) == str(again["text"])
    assert sorted(str(one["text"])) == ["a", "b", "c"]


def test_a_document_that_is_opened_while_its_node_stops_can_be_closed(node, tmp_path, monkeypatch):
    """Nothing ended the thread of its file, and ``close`` waited for it forever."""
    pytest.importorskip("pycrdt", reason="the extra documents is not installed")
    node.document("other")
    start = ContentFile.start

    def start_late(file):
        node.stop()
        until(lambda: runtime_of(node).services["documents"]._jobs.is_closed, "the end of all documents")
        start(file)

    monkeypatch.setattr(ContentFile, "start", start_late)
    notes = node.document("notes", store=tmp_path / "notes")
    closing = threading.Thread(target=notes.close, daemon=True)
    closing.start()
    closing.join(PATIENCE)
    assert not closing.is_alive()


def test_a_log_that_a_stopped_node_refuses_stays_unlocked(node):
    """Its folder was locked until the end of the process, so no later node could open the log."""
    opened("eventlog", node)
    node.stop()
    with pytest.raises(zyre.NodeStopped):
        node.eventlog("OTHER", order="agreed", size=1)
    with zyre.Node("alice", interface="lo", port=0, store=node._host._store_link.store.path) as again:
        assert again.eventlog("OTHER", order="agreed", size=1).append("one").wait_agreed(PATIENCE)


def test_tasks_close_objects():
    async def program():
        async with zyre.AsyncNode("alice", interface="lo", port=0) as node:
            async with node.state("SHOW") as show:
                show["scene"] = 1
            log = node.eventlog("SCORES")
            await log.close_async()
            return node.groups

    assert asyncio.run(program()) == frozenset()
