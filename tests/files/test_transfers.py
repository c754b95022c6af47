"""Transfers between real nodes, also when one of them is killed."""

import errno
import os
import sys
import threading
from pathlib import Path
from unittest.mock import Mock

import pytest

import zyre
from tests.cli.command import Command, halting
from tests.files.conftest import MIB, arrives, before_reading, content, deliver, send, write
from tests.peers.harness import unused_port
from tests.support.disk import files_up_to, needs_file_limit
from tests.support.loops import LOOPS, expect
from tests.support.nodes import meeting, until
from tests.support.patience import PATIENCE
from zyre.files.partial import PartialFile, remove_forgotten
from zyre.files.pieces import PIECE
from zyre.files.source import Source
from zyre.files.wire import Entry

pytestmark = pytest.mark.lan


@pytest.fixture
def folder(tmp_path):
    source = write(tmp_path / "source", **{"big.bin": os.urandom(3 * MIB + 1)})
    write(source / "many", **{f"größe {number}": os.urandom(number) for number in range(300)})
    write(source / "many" / "empty folder")
    return source


@pytest.mark.slow
def test_a_folder_arrives_whole_and_a_second_time_nothing_is_sent(a, inbox, folder, tmp_path):
    for _ in range(2):
        transfer = a.files.send("LAB", folder)
        assert transfer.wait(float("inf"))
        assert transfer.results == {"b": "done"}, transfer.reasons
        assert transfer.progress.percent == 100
        incoming = inbox.next(PATIENCE)
        assert incoming.wait(PATIENCE)
        assert content(tmp_path / "in" / "source") == content(folder)


@pytest.mark.slow
def test_nothing_is_written_without_a_yes_and_nothing_is_overwritten(a, b, tmp_path):
    file = tmp_path / "notes.txt"
    file.write_text("new")
    refused = send(a, "b", file)
    assert refused.results == {"b": "refused"}
    assert "receives no files" in refused.reasons["b"]
    b.files.receive(tmp_path / "in")
    (tmp_path / "in" / "notes.txt").write_text("mine")
    transfer = a.files.send("b", file)
    until(lambda: b.files.offers)
    (offer,) = b.files.offers
    assert (offer.name, offer.names, offer.files, offer.size) == ("a", ("notes.txt",), 1, 3)
    assert [path.name for path in (tmp_path / "in").iterdir()] == ["notes.txt"]
    b.files.accept_offer(offer)
    assert transfer.wait(PATIENCE)
    assert content(tmp_path / "in") == {"notes.txt": b"mine", "notes (2).txt": b"new"}


@pytest.mark.slow
def test_a_program_without_files_gets_no_messages_of_their_protocol(note):
    """Regression test: it got them after a restart with the same identity."""
    port, uuid = unused_port(), "B" * 32
    with zyre.Node("a", port=port, interface="lo") as a:
        for _ in range(2):
            with zyre.Node("b", port=port, interface="lo", uuid=uuid) as b:
                until(lambda b=b: "b" in a.peers and "a" in b.peers)
                assert a.files.send("b", note).wait(PATIENCE)
                a.whisper("b", "last")
                assert next(event for event in b if isinstance(event, zyre.Whisper)).text == "last"
            until(lambda: "b" not in a.peers)


def test_partly_received_files_are_deleted_after_a_month(a, inbox, tmp_path, monkeypatch):
    folder = inbox.folder
    PartialFile(folder / "film.mkv", Entry("film.mkv", 3 * MIB, 0)).close()
    assert len(os.listdir(folder)) == 2, "the content, and the list of its pieces"
    looked = []
    monkeypatch.setattr("zyre.files.incoming.remove_forgotten", lambda path: looked.append(remove_forgotten(path)))
    for limit, left in ((1, 3), (0, 2)):
        (tmp_path / str(limit)).write_text("new")
        with monkeypatch.context() as patch:
            patch.setattr("zyre.files.partial._MAX_IDLE_DAYS", limit)
            send(a, "b", tmp_path / str(limit))
            until(lambda: looked, "the search for old files, shortly after the transfer")
        looked.clear()
        assert len(os.listdir(folder)) == left


def test_files_that_change_or_vanish_after_the_offer_arrive_in_their_last_state(a, b, tmp_path):
    notes = write(tmp_path / "notes", cache=b"cache", log=b"a" * 2 * MIB, text=b"text")
    b.files.receive(tmp_path / "in")
    transfer = a.files.send("b", notes)
    until(lambda: transfer.progress.why == "b has not accepted the files yet", "a reason why nothing is sent")
    (write(notes, log=b"b" * 3 * MIB) / "cache").unlink()
    b.files.accept_offer(b.files.offers[0], tmp_path / "new" / "folder")
    arrives(transfer)
    assert content(tmp_path / "new" / "folder" / "notes") == content(notes), "of the first version, nothing stays"


def test_a_file_may_vanish_while_its_folder_is_listed(tmp_path, monkeypatch):
    access = os.access

    def delete_the_next(path, mode):
        if Path(path).name == "1":
            (tmp_path / "2").unlink()
        return access(path, mode)

    write(tmp_path, **dict.fromkeys("123", b""))
    monkeypatch.setattr(os, "access", delete_the_next)
    assert [entry.name.rpartition("/")[2] for entry in Source([tmp_path]).listing()] == [tmp_path.name, "1", "3"]


@pytest.mark.skipif(sys.platform == "darwin", reason="there, both names are the same")
def test_names_that_differ_only_in_their_unicode_form_stay_apart(a, b, inbox, tmp_path):
    """If both files had one size and time, only one of them arrived. Otherwise, each transfer added a copy."""
    (tmp_path / "notes").mkdir()
    for name in ("\u00e4", "a\u0308", "u\u0308"):
        (tmp_path / "notes" / name).write_bytes(name.encode()[:1])
        os.utime(tmp_path / "notes" / name, (1, 1))
    send(a, "b", tmp_path / "notes")
    assert content(tmp_path / "in" / "notes") == {"\u00e4": b"\xc3", "a\u0308": b"a", "\u00fc": b"u"}


@pytest.mark.parametrize("accept", [sys.exit, lambda offer: offer.name != "a"])
def test_an_offer_is_refused_if_the_function_that_decides_fails_or_says_no(a, b, note, tmp_path, accept):
    """After SystemExit, as from argparse, the sender never got an answer."""
    b.files.receive(tmp_path / "in", accept=accept)
    assert send(a, "b", note).progress.state == "refused"


@pytest.mark.slow
def test_a_loop_over_an_inbox_ends_with_the_node(folder, tmp_path):
    with meeting("a", "b") as (a, b):
        inbox = b.files.receive(tmp_path / "in", accept="always")
        names = []
        thread = threading.Thread(target=lambda: names.extend(one.offer.name for one in inbox), daemon=True)
        thread.start()
        assert a.files.send("b", folder).wait(PATIENCE)
        unanswered = a.files.send("b", folder)
        a.stop(timeout=0)
    thread.join(PATIENCE)
    assert not thread.is_alive()
    assert names[0] == "a"
    assert unanswered.wait(PATIENCE), "the sender's node was stopped, too"
    assert inbox.next() is None


def test_ended_transfers_do_not_fill_the_memory(a, inbox, note):
    for _ in range(20):
        assert a.files.send("b", note).wait(PATIENCE)
    assert len(a.files._outgoing) < 20


def test_each_of_two_receivers_with_one_name_has_a_reason(note, tmp_path):
    """``zyre send`` printed no reason for them."""
    with meeting("a", "camera", "camera", groups=["LAB"]) as (a, b, c):
        b.files.receive(tmp_path / "b", accept="always", most_bytes=1)
        c.files.receive(tmp_path / "c", accept="always", most_bytes=2)
        transfer = send(a, "LAB", note)
        assert repr(transfer).startswith("<Outgoing refused, 0 of 8 bytes: receives at most ")
        limits = {f"camera ({node.uuid.short})": limit for node, limit in ((b, 1), (c, 2))}
        assert transfer.reasons == {name: f"receives at most {limit} bytes at a time" for name, limit in limits.items()}


@pytest.mark.parametrize("loop", LOOPS)
def test_a_task_follows_a_transfer_without_blocking_its_loop(loop, note, tmp_path):
    async def main():
        place = {"port": unused_port(), "interface": "lo"}
        async with zyre.AsyncNode("a", **place) as a, zyre.AsyncNode("b", **place) as b:
            answer = threading.Event()
            b.files.receive(tmp_path / "in", accept=lambda offer: answer.wait(PATIENCE))
            await a.wait_for("b", timeout=PATIENCE)
            transfer = a.files.send("b", note)
            assert not await transfer.wait_async(0.001), "the offer waits for an answer"
            answer.set()
            assert [progress.state async for progress in transfer][-1] == "done"
            assert await transfer.wait_async(PATIENCE)

    loop.run(main)
    assert content(tmp_path / "in") == {"note": b"note"}


def test_a_node_that_stops_too_early_says_so(note, caplog):
    with meeting("a", "b") as (a, b):
        b.files.receive(note.with_name("in"))  # asks its program, which does not answer
        transfer = a.files.send("b", note)
        a.stop(timeout=0.2)
    assert transfer.results == {"b": "gone"}
    assert "without finishing the transfer of files to b" in caplog.text


@pytest.mark.slow
@pytest.mark.parametrize("loop", LOOPS)
def test_a_task_that_loops_over_an_inbox_ends_with_the_node(loop, folder, tmp_path):
    async def main():
        names = []
        place = {"port": unused_port(), "interface": "lo"}
        async with zyre.AsyncNode("a", **place) as a, zyre.AsyncNode("b", **place) as b:
            inbox = b.files.receive(tmp_path / "in", accept="always")
            await expect(a, zyre.Enter)

            async def follow():
                async for transfer in inbox:
                    names.append(transfer.offer.name)

            async def stop():
                async for _ in a.files.send("b", folder):
                    pass
                while not names:
                    await loop.pause(0.01)
                await b.stop()

            await loop.together(follow, stop)
        assert names == ["a"]
        assert list(inbox) == []

    loop.run(main)


@pytest.mark.full
@pytest.mark.parametrize("victim", ["receiver", "sender"])
def test_a_killed_program_continues_where_it_was(victim, tmp_path):
    """kill -9 in the middle. The part that was synced is not sent again."""
    file, inbox = tmp_path / "film", tmp_path / "in"
    file.write_bytes(os.urandom(150 * MIB))
    place = ["--port", unused_port(), "--interface", "lo"]
    commands = {
        "receiver": ["receive", "--into", inbox, "--yes", "--count", 1, "--name", "box", *place],
        "sender": ["send", file, "box", "--timeout", PATIENCE, *place],
    }
    halt = {
        "receiver": halting("zyre.files.partial:PartialFile", "write", 100),
        "sender": halting("zyre.files.source:Source", "read", 100),
    }
    killed = commands.pop(victim)
    (other,) = commands.values()
    with Command(*other) as living:
        with Command(*killed, first=halt[victim]):
            until(lambda: list(inbox.glob(".zyre-*.json")))
        (part,) = inbox.glob(".zyre-*.part")
        number = part.stat().st_ino
        with Command(*killed) as again:
            for command in (again, living):
                code, errors = command.end()
                assert code == 0, errors
    assert (inbox / "film").read_bytes() == file.read_bytes()
    assert (inbox / "film").stat().st_ino == number, "it began anew"


def test_guests_get_no_files(a, b, inbox, note):
    b.guests.add("Mia", groups=["LAB"])
    until(lambda: len(a.peers_in("LAB")) == 2)
    with pytest.raises(zyre.UsageError, match="guest without a node"):
        a.files.send("Mia", note)
    deliver(a, "LAB", note)


def test_a_receiver_may_start_after_its_node(a, b, monkeypatch, note, tmp_path):
    """A sender that waits for a node offers its files at the moment when the node appears."""
    monkeypatch.setattr("zyre.files.service._INBOX_TIMEOUT", PATIENCE)
    transfer = a.files.send("b", note)
    until(lambda: b.files.offers)
    b.files.receive(tmp_path / "in", accept="always")
    arrives(transfer)


def test_a_program_without_an_inbox_refuses_at_once_and_sees_nothing(a, b, note, monkeypatch):
    """Its node did not know file transfers yet: the offer was an event of the program, and the sender waited."""
    monkeypatch.setattr("zyre.files.service._INBOX_TIMEOUT", 0.0)
    transfer = send(a, "b", note)
    assert "run 'zyre receive' there" in transfer.reasons["b"]
    a.whisper("b", "last")
    events = iter(b)
    assert next(event.text for event in events if isinstance(event, zyre.Whisper)) == "last"


def test_a_cancelled_transfer_ends_for_the_receiver_too(a, b, tmp_path, caplog):
    """While the receiver waits for room on its disk, it asks for nothing. It must not wait for an hour."""
    (tmp_path / "film").write_bytes(bytes(MIB))
    inbox = b.files.receive(tmp_path / "in", accept="always", keep_free=1 << 60)
    transfer = a.files.send("b", tmp_path / "film")
    until(lambda: transfer.progress.state == "paused")
    transfer.cancel()
    incoming = inbox.next(PATIENCE)
    assert incoming.wait(PATIENCE)
    assert incoming.progress.state == "cancelled"
    assert incoming.progress.why == transfer.reasons["b"] == "cancelled by the sender"
    assert not caplog.records, "this is no error of the program"


def test_an_offer_that_its_sender_has_cancelled_can_no_longer_be_accepted(a, b, note, tmp_path):
    """If the user said yes after the sender had ended, the receiver waited for an hour."""
    b.files.receive(tmp_path / "in")
    transfer = a.files.send("b", note)
    until(lambda: b.files.offers)
    (offer,) = b.files.offers
    transfer.cancel()
    a.stop()
    incoming = b.files.accept_offer(offer)
    assert incoming.wait(PATIENCE)
    assert incoming.progress[-2:] == ("cancelled", "cancelled by the sender")


@pytest.mark.parametrize("target", ["b", "LAB"])
@pytest.mark.parametrize("size", [1, 2 * MIB])
def test_a_file_that_always_changes_does_not_keep_others_from_arriving(a, inbox, tmp_path, monkeypatch, size, target):
    """A folder with a log that a program was writing did not arrive at all."""
    project = write(tmp_path / "project", a=b"a", b=os.urandom(2 * MIB), log=os.urandom(size), n=b"n", z=b"z")
    log = project / "log"
    before_reading(monkeypatch, "project/log", lambda: os.truncate(log, log.stat().st_size + 4))
    transfer = send(a, target, project)
    assert transfer.results == {"b": "failed"}
    assert transfer.reasons == {"b": "project/log changes again and again"}
    log.unlink()
    assert content(tmp_path / "in" / "project") == content(project)


@pytest.mark.parametrize("target", ["b", "LAB"])
@pytest.mark.parametrize("name", ["a", "b"])
def test_a_damaged_disk_does_not_keep_the_other_files_from_arriving(a, inbox, tmp_path, monkeypatch, name, target):
    photos = write(tmp_path / "photos", a=b"a", b=os.urandom(3 * MIB), c=b"c", d=os.urandom(3 * MIB), e=b"e")
    before_reading(monkeypatch, f"photos/{name}", Mock(side_effect=OSError(errno.EIO, "damaged", str(photos / name))))
    transfer = send(a, target, photos)
    assert transfer.results == {"b": "failed"}
    assert repr(str(photos / name)) in transfer.reasons["b"]
    (photos / name).unlink()
    visible = {path: data for path, data in content(tmp_path / "in" / "photos").items() if path[0] != "."}
    assert visible == content(photos)


def test_a_file_that_changes_after_it_has_arrived_is_replaced(a, b, inbox, tmp_path, monkeypatch):
    """If another file changed, too, both versions stayed: the new one as ``draft (2)``."""
    notes = write(tmp_path / "notes", film=os.urandom(2 * MIB), draft=b"1")
    read = Source.read

    def change_and_read(self, look, number, offset, length):
        if look == 0 and self.listing(0)[number].name == "notes/film":
            until((tmp_path / "in" / "notes" / "draft").exists)
            (notes / "draft").write_bytes(b"22")
            os.utime(notes / "film", (1, 1))
        return read(self, look, number, offset, length)

    monkeypatch.setattr(Source, "read", change_and_read)
    monkeypatch.setattr("zyre.files.landing._UNSYNCED_SECONDS", 0.0)
    deliver(a, "b", notes)
    assert content(tmp_path / "in" / "notes") == content(notes)


def test_a_folder_gets_a_number_if_a_file_has_its_name(a, b, inbox, tmp_path):
    write(tmp_path / "trip" / "day 1", photo=b"1")
    write(tmp_path / "in", trip=b"mine")
    for _ in range(2):  # the second time, nothing is sent
        deliver(a, "b", tmp_path / "trip")
    files = {"trip": b"mine", "trip (2)": None, "trip (2)/day 1": None, "trip (2)/day 1/photo": b"1"}
    assert content(tmp_path / "in") == files


@pytest.mark.parametrize(
    "offers", [[["first", "common"], ["common", "last"]], [["left/take"], ["right/take"], ["left/take"]]]
)
def test_transfers_may_have_a_file_or_a_name_in_common(a, inbox, tmp_path, offers):
    """Both wrote the same hidden file, or the second one cancelled the first one as if its sender had restarted."""
    files = {name: os.urandom(4 * MIB) for names in offers for name in names}
    write(tmp_path, **files)
    for transfer in [a.files.send("b", *(tmp_path / name for name in names)) for names in offers]:
        arrives(transfer)
    assert set(content(tmp_path / "in").values()) == set(files.values())
    assert len(content(tmp_path / "in")) == len(files)


@needs_file_limit
def test_a_usb_drive_gets_all_files_that_it_can_store(a, b, inbox, tmp_path, monkeypatch):
    """Its file system allows no colon in names, and no files of 4 GiB. One such file ended the transfer."""
    touch, trip = Path.touch, write(tmp_path / "trip", **{"12:30.jpg": b"\0"}, film=bytes(3 * MIB), last=b"\0")

    def touch_on_drive(self, *arguments, **options):
        if ":" in self.name:
            raise OSError(errno.EINVAL, os.strerror(errno.EINVAL))
        touch(self, *arguments, **options)

    monkeypatch.setattr(Path, "touch", touch_on_drive)
    with files_up_to(2 * MIB):
        transfer = send(a, "b", trip)
    assert transfer.reasons == {"b": "b cannot write trip/film: File too large"}
    assert content(tmp_path / "in" / "trip") == {"12%3A30.jpg": b"\0", "last": b"\0"}


def test_a_disk_that_is_full_at_the_end_does_not_lose_the_file(a, inbox, tmp_path, monkeypatch):
    """On a network drive, only the last sync reports it. The result was ``done``, but the file kept its hidden name."""
    (tmp_path / "film").write_bytes(os.urandom(MIB))
    complete, full = PartialFile.complete, [OSError(errno.ENOSPC, "full")]

    def complete_later(self):
        if full:
            raise full.pop()
        return complete(self)

    monkeypatch.setattr(PartialFile, "complete", complete_later)
    monkeypatch.setattr("zyre.files.receiving.sender._DISK_RETRY_DELAY", 0.05)
    deliver(a, "b", tmp_path / "film")
    assert content(tmp_path / "in") == {"film": (tmp_path / "film").read_bytes()}


@pytest.mark.parametrize("ends", [False, True])
def test_a_file_that_another_program_receives_into_the_folder_arrives_once(a, b, tmp_path, monkeypatch, ends):
    """The second program reported an error. Now it waits, and continues the file if the first one ends early."""
    folder, film = tmp_path / "in", tmp_path / "film"
    film.write_bytes(os.urandom(2 * PIECE))
    monkeypatch.setattr("zyre.files.receiving.sender._DISK_RETRY_DELAY", 0.05)
    b.files.receive(folder, accept="always")
    other = PartialFile(folder / "film", Source([film]).listing()[0])
    other.write(0, film.read_bytes()[:PIECE])
    transfer = a.files.send("b", film)
    until(lambda: "b waits for another program, which receives film" in transfer.progress.why)
    if ends:
        other.close()
    else:
        other.write(1, film.read_bytes()[PIECE:])
        other.complete()
    arrives(transfer)
    assert transfer.sent == (PIECE if ends else 0)
    assert content(folder) == {"film": film.read_bytes()}
