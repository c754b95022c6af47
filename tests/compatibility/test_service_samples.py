"""Everything that services stored with an earlier version opens, whole. See samples/README.md."""

import json
import os
import shutil
import sqlite3
import tarfile
import threading
from contextlib import closing

import pytest

import zyre
import zyre.bridge
import zyre.files
from tests.compatibility.make_service_samples import CENTURY, film
from tests.compatibility.test_samples import SAMPLES, samples_of, set_clock
from tests.compatibility.test_samples import expected as written
from tests.peers.harness import unused_port
from tests.share.hall import content as files_of
from tests.support.computers import Computer
from tests.support.nodes import PATIENCE, maker, until
from zyre.eventlog.history import NO_LIMIT
from zyre.eventlog.limits_file import Limits
from zyre.filemq.inbox import Inbox
from zyre.files.pieces import PIECE
from zyre.recording.playing import schedule
from zyre.recording.reading import Reader

pytestmark = pytest.mark.lan


@pytest.fixture(params=["eb1b977c", *samples_of("services")])
def stored(request, tmp_path, monkeypatch):
    """A copy of the samples, an hour after they were written."""
    set_clock(monkeypatch, written(SAMPLES / request.param)["time"] + 3600)
    return shutil.copytree(SAMPLES / request.param, tmp_path / "stored")


def test_a_state_has_its_content(stored, port):
    with zyre.Node("stage", port=port, interface="lo") as stage:
        show = stage.state("SHOW", store=stored / "state" / "show.state")
        assert dict(show) == written(stored)["state"]["plain"] | {"blob": b"\0\xff"}
        assert show.counter("visitors").value == written(stored)["state"]["visitors"]
        assert dict(show.map("question 7")) == {"voter 1": "a"}
        assert show.store_error == ""


def test_a_document_has_its_content(stored, port):
    pycrdt = pytest.importorskip("pycrdt", reason="the extra documents is not installed")
    with zyre.Node("alice", port=port, interface="lo") as alice:
        notes = alice.document("notes", initial="# Minutes\n", store=stored / "document" / "notes.document")
        cells = notes.get("cells", type=pycrdt.Array)
        assert {"text": str(notes["text"]), "cells": list(cells)} == written(stored)["document"]
        notes.close()


def test_event_logs_have_their_records_readers_and_votes(stored, port):
    expected = written(stored)["eventlog"]
    with zyre.Node("billing", port=port, interface="lo", store=stored / "eventlog" / "billing.db") as billing:
        scores = billing.eventlog("SCORES", keep_seconds=CENTURY)
        assert [record.text for record in scores.read(since="beginning").at_hand()] == expected["scores"]
        left = [record.text for record in scores.reader("invoices").at_hand()]
        assert left == [text for text in expected["scores"] if text not in expected["read"]]
        orders = billing.eventlog("ORDERS", order="agreed", keep_seconds=CENTURY)
        assert orders.append("table 6").wait_agreed(PATIENCE)
        reading = orders.read(since="beginning")
        assert [reading.get(PATIENCE).text for _ in range(3)] == [*expected["orders"], "table 6"]
        texts = billing.eventlog("ORDERS", str).read()
        assert [texts.get(PATIENCE).value for _ in range(3)] == [*expected["orders"], "table 6"]


@pytest.mark.parametrize("group", ["SCORES", "ORDERS"])
def test_event_logs_lose_only_the_limits_that_were_defaults(stored, port, group):
    with zyre.Node("billing", port=port, interface="lo", store=stored / "eventlog" / "billing.db") as billing:
        limits = Limits(None, None, None).complete(billing.eventlog(group).disk.folder)
    assert limits == (NO_LIMIT, NO_LIMIT, CENTURY)


def test_jobs_go_on(stored, port):
    expected = written(stored)["jobs"]
    with (
        zyre.Node("issuer", port=port, interface="lo", store=stored / "jobs" / "farm.db") as issuer,
        zyre.Node("worker", port=port, interface="lo") as worker,
    ):
        jobs = issuer.jobs("RENDER")
        assert {job.text: (job.id, job.state) for job in jobs.list()} == {
            "kitchen": (expected["kitchen"], "done"),
            "garden": (expected["garden"], "failed"),
            "hall": (expected["hall"], "waiting"),
        }
        assert jobs.ticket(expected["kitchen"]).result(PATIENCE).text == "picture of kitchen"
        assert "no plants" in jobs.ticket(expected["garden"]).info.reason
        threading.Thread(target=worker.jobs("RENDER").work, args=(lambda job: job.text.upper(),)).start()
        assert jobs.ticket(expected["hall"]).result(PATIENCE).text == "HALL"


def test_bridges_know_each_other(stored):
    pytest.importorskip("spake2", reason="the extra security is not installed")
    one, other = unused_port(), unused_port()
    folder = stored / "bridge"
    for path in folder.rglob("*"):
        path.chmod(0o700 if path.is_dir() else 0o600)
    with (
        zyre.Node("office", port=one, interface="lo") as office,
        zyre.Node("home", port=other, interface="lo") as home,
        zyre.bridge.trunk(office, groups=["*"], port=0, keys=folder / "office") as listening,
        zyre.bridge.trunk(home, "localhost", groups=["*"], port=listening.port, keys=folder / "home") as calling,
    ):
        until(lambda: [site.is_up for site in calling.sites] == [True], "the bridge, without a new code")


def test_a_recording_is_read(stored):
    reader = Reader(stored / "recording" / "crash.jsonl")
    frames = [due.frames for due in schedule(reader, groups=["SENSORS"])]
    assert frames == [(text.encode(), b"\xff") for text in written(stored)["recording"]["degrees"]]
    assert reader.unreadable == 0


@pytest.mark.full  # without the partial file, a transfer would only start over
def test_half_a_film_is_continued(stored, tmp_path, port):
    """Both ends are of today. The receiver has the first half from a program that was killed."""
    expected, inbox = written(stored)["partial"], stored / "partial" / "inbox"
    content = film(expected["size"])
    source = tmp_path / "film.bin"
    source.write_bytes(content)
    os.utime(source, ns=(expected["time"], expected["time"]))
    (journal,) = inbox.glob(".*.json")
    with open(journal.with_suffix(".part"), "wb") as part:
        for begin, end in json.loads(journal.read_text("utf-8"))["written"]:
            part.seek(begin * PIECE)
            part.write(content[begin * PIECE : end * PIECE])
        part.truncate(len(content))
    with (
        zyre.Node("desk", port=port, interface="lo") as desk,
        zyre.Node("hall", port=port, interface="lo") as hall,
    ):
        hall.files.receive(inbox, accept="always", keep_free=0)
        desk.wait_for("hall", timeout=PATIENCE)
        transfer = desk.files.send("hall", source)
        assert transfer.wait(PATIENCE)
        assert transfer.results == {"hall": "done"}
        assert transfer.sent < 0.8 * len(content), "the first half was sent again"
    assert (inbox / "film.bin").read_bytes() == content


def test_shared_folders_remember_what_was_deleted_and_changed(stored, port):
    """The hall was switched off while the desk deleted one file and changed another one."""
    folder = stored / "share"
    with (
        zyre.Node("desk", port=port, interface="lo") as desk,
        zyre.Node("hall", port=port, interface="lo") as hall,
        desk.files.share(folder / "desk", "photos"),
        hall.files.share(folder / "hall", "photos"),
    ):
        until(lambda: files_of(folder / "hall").get("plan.txt") == b"second version\n", "the changed file")
        until(lambda: not (folder / "hall" / "old.txt").exists(), "the deletion")
    for name in ("desk", "hall"):
        found = {path.name: path.read_text("utf-8") for path in (folder / name).glob("*.txt")}
        assert found == written(stored)["share"], name


@pytest.mark.parametrize("stored", samples_of("services", since="480f5721"), indirect=True)
def test_a_trash_lists_and_restores_its_files(stored, tmp_path):
    expected, trash = written(stored)["known"], zyre.files.Trash(stored / "known" / "ann")
    assert {file.path: [file.kind, file.by, file.content.read_text("utf-8")] for file in trash.files()} == expected
    for file in trash.files():
        assert not trash.restore(file, to=tmp_path / "back").problems
    found = {path.name: path.read_text("utf-8") for path in (tmp_path / "back").rglob("*.txt")}
    assert found == {name.rpartition("/")[2]: text for name, (_, _, text) in expected.items()}


@pytest.mark.slow
@pytest.mark.parametrize("stored", samples_of("services", since="480f5721"), indirect=True)
def test_a_folder_with_stored_approvals_is_shared_with_paired_computers_only(stored, port, tmp_path):
    ann, bob = (stored / "known" / name for name in ("ann", "bob"))
    (ann / "new.txt").write_text("new")
    with maker(port=port, interface="lo") as make, make("ann").files.share(ann, "photos") as shared:
        approved = Computer(tmp_path / "pairings of bob", make).node("bob", open=True)
        with approved.files.share(bob, "photos"):
            until(lambda: shared._members._node.peers.in_group(shared._members.group))
            assert shared.status.peers == ()
        with make("paired bob").files.share(bob, "photos"):
            until(lambda: files_of(bob) == {"new.txt": b"new", "plan.txt": b"second version\n"}, "the new file")


def modes_of(folder, *names):
    return [(folder / name).stat().st_mode & 0o777 for name in names]


@pytest.fixture
def papers(stored):
    """The folders of Ann and Bob, with their modes and empty subfolders. `make_modes` tells their story."""
    with tarfile.open(stored / "modes" / "folders.tar.xz") as archive:
        archive.extraction_filter = getattr(tarfile, "tar_filter", None)  # Debian 12's Python has no filters
        archive.extractall(stored / "modes")
    return stored / "modes" / "ann", stored / "modes" / "bob"


@pytest.mark.slow
@pytest.mark.only_on_linux("has other modes than the samples")
@pytest.mark.parametrize("stored", samples_of("services", since="b217c3594"), indirect=True)
def test_shared_folders_remember_private_files_and_empty_folders(papers, port):
    ann, bob = papers
    (ann / "new.txt").write_text("new")
    assert (bob / "dropped").is_dir()
    with (
        zyre.Node("ann", port=port, interface="lo") as first,
        zyre.Node("bob", port=port, interface="lo") as second,
        first.files.share(ann, "papers"),
        second.files.share(bob, "papers"),
    ):
        wanted = {"new.txt": b"new", "keys/door.txt": b"second version\n"}
        until(lambda: wanted.items() <= files_of(bob).items(), "the new file and the changed one")
        until(lambda: not (bob / "dropped").exists(), "the deletion of an empty folder")
    assert not (bob / "diary.txt").exists(), "it is kept back"
    assert modes_of(bob, "keys", "keys/door.txt") == [0o700, 0o600]
    for folder in papers:
        assert {path.name for path in folder.iterdir() if path.is_dir()} == {".zyre-share", "empty", "keys"}


@pytest.mark.only_on_linux("has other modes than the samples")
@pytest.mark.parametrize("stored", samples_of("services", since="b217c3594"), indirect=True)
def test_a_trash_restores_modes_and_empty_folders(papers):
    trash = zyre.files.Trash(ann := papers[0])
    assert {file.path: file.by for file in trash.files("taxes")} == {"taxes/2020.txt": "bob", "taxes/2021.txt": "bob"}
    assert not trash.restore("taxes").problems
    assert (ann / "taxes/2020.txt").read_text("utf-8") == "taxes/2020.txt, first version\n"
    assert modes_of(ann, "taxes", "taxes/2020.txt") == [0o700, 0o600]
    assert (ann / "taxes/empty").is_dir()


@pytest.mark.parametrize("stored", samples_of("services", since="b217c3594"), indirect=True)
def test_a_processed_message_is_not_processed_again(stored):
    last = written(stored)["once"]

    def is_fresh(number):
        event = zyre.DurableWhisper(zyre.PeerId(last["peer"]), "shop", (b"",), stream=last["stream"], number=number)
        with zyre.once(database, event) as fresh:
            return fresh

    with closing(sqlite3.connect(stored / "once" / "orders.db")) as database:
        assert [is_fresh(last["number"] + step) for step in (-1, 0, 1)] == [False, False, True]


def test_a_subscription_still_knows_the_files_of_its_server(tmp_path):
    folder = shutil.copytree(SAMPLES / "0dfd30be" / "filemq", tmp_path / "copy")
    with closing(Inbox(folder)) as inbox:
        inbox.save()
    assert not (folder / ".zyre-filemq.json").exists()
    with closing(Inbox(folder)) as inbox:
        assert inbox.delete("plan.txt") == folder / "plan.txt"
