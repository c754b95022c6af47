"""Make the samples of files that services store: run it in a checkout of the commit whose formats they are to show.

    cd CHECKOUT
    unshare -rn sh -c 'ip link set lo up; .venv/bin/python /path/to/make_service_samples.py FOLDER'

The folder must not exist. Only the public interface is used, on loopback.
"""

import json
import os
import shutil
import signal
import sqlite3
import subprocess
import sys
import tarfile
import threading
import time
from contextlib import closing
from pathlib import Path

import pycrdt

import zyre
import zyre.bridge
import zyre.files
import zyre.recording

PATIENCE = 60.0
CENTURY = 36500 * 86400.0
KILLED = """
import os, sys, time, zyre
with zyre.Node("hall", interface="lo") as node:
    for incoming in node.files.receive(sys.argv[1], accept="always", keep_free=0):
        print("begins", flush=True)
"""


def until(condition):
    deadline = time.monotonic() + PATIENCE
    while not condition():
        assert time.monotonic() < deadline
        time.sleep(0.002)


def node(name, store=None):
    return zyre.Node(name, interface="lo", store=store)


def film(size):
    """Content in which each MiB is another one."""
    return b"".join(bytes([number + 1]) * (1 << 20) for number in range(size >> 20))


def make_state(folder):
    with node("stage") as stage, node("hall") as hall:
        show, screen = stage.state("SHOW", store=folder / "show.state"), hall.state("SHOW")
        show.update(scene=3, title="Größe ✓", lights={"red": [0.5, None, True]}, blob=b"\0\xff", gone="soon")
        del show["gone"]
        show.counter("visitors").add(4)
        screen.counter("visitors").add(-1)
        show.map("question 7")["voter 1"] = "a"
        screen["answer"] = 42
        until(lambda: show.get("answer") == 42 and show.counter("visitors").value == 3)
        return {"plain": {key: value for key, value in show.items() if key != "blob"}, "visitors": 3}


def make_document(folder):
    with node("alice") as alice:
        notes = alice.document("notes", initial="# Minutes\n", store=folder / "notes.document")
        cells = notes.get("cells", type=pycrdt.Array)
        cells.append("first cell")
        notes["text"] += "Größe: 👩 ✓"
        del notes["text"][:2]
        return {"text": str(notes["text"]), "cells": list(cells)}


def make_eventlog(folder):
    """The logs of a node that was started twice, the place of a reader, and the vote of a single voter."""
    with node("billing", folder / "billing.db") as billing:
        log = billing.eventlog("SCORES", keep_seconds=CENTURY)
        for number in range(3):
            assert log.append(f"invoice {number}", b"\0\xff").wait_stored(PATIENCE)
        reader = log.reader("invoices")
        read = [reader.get(PATIENCE).text, reader.get(PATIENCE).text]
        reader.get(PATIENCE)  # the second one counts as read now
        time.sleep(1)
    with node("billing", folder / "billing.db") as billing:
        assert billing.eventlog("SCORES", keep_seconds=CENTURY).append("invoice 3").wait_stored(PATIENCE)
        orders = billing.eventlog("ORDERS", order="agreed", size=1, keep_seconds=CENTURY)
        assert orders.append("table 4").wait_agreed(PATIENCE)
        assert orders.append("table 5").wait_agreed(PATIENCE)
    return {"scores": [f"invoice {number}" for number in range(4)], "read": read, "orders": ["table 4", "table 5"]}


def make_jobs(folder):
    def render(job):
        if job.text == "garden":
            raise ValueError("no plants")
        return f"picture of {job.text}"

    with node("issuer", folder / "farm.db") as issuer:
        jobs = issuer.jobs("RENDER")
        with node("worker") as worker:
            threading.Thread(target=worker.jobs("RENDER").work, args=(render,)).start()
            kitchen, garden = jobs.put("kitchen"), jobs.put("garden", tries=1)
            assert kitchen.result(PATIENCE).text == "picture of kitchen"
            until(lambda: garden.info.state == "failed")
        waiting = jobs.put("hall", priority=2)
        return {"kitchen": kitchen.id, "garden": garden.id, "hall": waiting.id}


def make_bridge(folder):
    """The keys of two bridges that know each other."""
    with zyre.Node("office", port=5001, interface="lo") as office, zyre.Node("home", port=5002, interface="lo") as home:
        listening = zyre.bridge.trunk(office, groups=["*"], port=0, keys=folder / "office")
        calling = zyre.bridge.trunk(
            home, "localhost", groups=["*"], port=listening.port, keys=folder / "home", code=listening.code
        )
        until(lambda: [site.is_up for site in calling.sites] == [True])
    return {}


def make_recording(folder):
    with node("witness") as witness, node("sensor") as sensor:
        witness.join("SENSORS")
        sensor.join("SENSORS")
        until(lambda: witness.peers_in("SENSORS"))
        until(lambda: sensor.peers_in("SENSORS"))
        for number in range(3):
            sensor.shout("SENSORS", f"{20 + number} °C", b"\xff")
            witness.recv()
        time.sleep(0.5)
        zyre.recording.collect(witness, folder / "crash.jsonl", following=0)
    return {"degrees": ["20 °C", "21 °C", "22 °C"]}


def make_partial(folder):
    """The journal of a film whose receiver was killed. The film and its half can be made again."""
    size = 64 << 20
    source, inbox = folder / "film.bin", folder / "inbox"
    inbox.mkdir()
    source.write_bytes(film(size))
    os.utime(source, ns=(10**18, 10**18))
    with node("desk") as desk, subprocess.Popen([sys.executable, "-c", KILLED, str(inbox)], stdout=-1) as hall:
        desk.wait_for("hall", timeout=PATIENCE)
        transfer = desk.files.send("hall", source)
        until(lambda: transfer.progress.bytes > size // 4)
        hall.send_signal(signal.SIGSTOP)
        time.sleep(1.5)  # the next write comes late enough to be synced
        hall.send_signal(signal.SIGCONT)
        until(lambda: [path for path in inbox.glob(".*.json") if json.loads(path.read_text())["pieces"]])
        hall.kill()
        hall.wait()
        transfer.cancel()
    (journal,) = inbox.glob(".*.json")
    journal.with_suffix(".part").unlink()
    source.unlink()
    return {"size": size, "time": 10**18}


def make_share(folder):
    """Two copies of a shared folder. One was switched off when a file was deleted and another one changed."""
    for name in ("desk", "hall"):
        (folder / name).mkdir()
    for name in ("old.txt", "plan.txt", "größe ✓.txt"):
        (folder / "desk" / name).write_text(f"{name}, first version\n")

    def share(*names):
        nodes = [node(name) for name in names]
        for one in nodes:
            one.start()
        return [one.files.share(folder / one.name, "photos") for one in nodes] + nodes

    both = share("desk", "hall")
    until(lambda: len(list((folder / "hall").glob("*.txt"))) == 3)
    time.sleep(2)
    for shared in both[:2]:
        shared.close()  # a node that stops releases its folders a moment later
    for one in both[2:]:
        one.stop()
    (shared, desk) = share("desk")
    time.sleep(2)
    (folder / "desk" / "old.txt").unlink()
    (folder / "desk" / "plan.txt").write_text("second version\n")
    changes = {shared.next(PATIENCE).path for _ in range(2)}
    assert changes == {"old.txt", "plan.txt"}, changes
    time.sleep(2)
    shared.close()
    desk.stop()
    return {"plan.txt": "second version\n", "größe ✓.txt": "größe ✓.txt, first version\n"}


def make_known(folder):
    """Bob has deleted one of Ann's files, and replaced another."""
    ann, bob = folder / "ann", folder / "bob"
    trash = ("day 1/größe ✓.txt", "plan.txt")
    (ann / "day 1").mkdir(parents=True)
    bob.mkdir()
    for name in trash:
        (ann / name).write_text(f"{name}, first version\n")
    with node("ann") as owner, owner.files.share(ann, "photos"), node("bob") as peer, peer.files.share(bob, "photos"):
        until(lambda: all((bob / name).exists() for name in trash))
        (bob / "day 1/größe ✓.txt").unlink()
        (bob / "plan.txt").write_text("second version\n")
        until(lambda: len(zyre.files.Trash(ann).files()) == len(trash))
        time.sleep(2)
    return {file.path: [file.kind, file.by, file.content.read_text()] for file in zyre.files.Trash(ann).files()}


def make_modes(folder):
    """Two copies of a shared folder with private files and empty folders, in an archive, because git keeps neither.

    Bob has deleted the ignore file, so Ann keeps her diary back, and he has sent a private folder to her trash. Then
    he was switched off, and Ann has deleted an empty folder and changed a private file.
    """
    ann, bob = folder / "ann", folder / "bob"
    for name in ("ann/empty", "ann/dropped", "ann/keys", "ann/taxes/empty", "bob"):
        (folder / name).mkdir(parents=True)
    (ann / ".zyreignore").write_text("diary.txt\n")
    for name in ("diary.txt", "keys/door.txt", "taxes/2020.txt", "taxes/2021.txt"):
        (ann / name).write_text(f"{name}, first version\n")
        (ann / name).chmod(0o600)
    for name in ("keys", "taxes"):
        (ann / name).chmod(0o700)
    with node("ann") as first, first.files.share(ann, "papers"):
        with node("bob") as second, second.files.share(bob, "papers"):
            shared = (".zyreignore", "empty", "dropped", "keys/door.txt", "taxes/empty", "taxes/2020.txt")
            until(lambda: all((bob / name).exists() for name in shared))
            time.sleep(2)
            (bob / ".zyreignore").unlink()
            shutil.rmtree(bob / "taxes")
            until(lambda: (ann / ".zyre-share/kept-back").exists() and not (ann / "taxes").exists())
            time.sleep(2)
        (ann / "dropped").rmdir()
        (ann / "keys/door.txt").write_text("second version\n")
        time.sleep(6)
    with tarfile.open(folder / "folders.tar.xz", "x:xz") as archive:
        for copy in (ann, bob):
            archive.add(copy, copy.name, filter=lambda file: file.replace(uid=0, gid=0, uname="", gname="", deep=False))
            shutil.rmtree(copy)
    return {}


def make_once(folder):
    """The database of a program that has processed two durable messages with ``zyre.once``."""
    (stores := folder / "stores").mkdir()
    with (
        node("shop", stores / "shop.db") as shop,
        node("billing", stores / "billing.db") as billing,
        closing(sqlite3.connect(folder / "orders.db")) as database,
    ):
        peer = shop.wait_for("billing", timeout=PATIENCE)
        for text in ("first", "second"):
            shop.whisper(peer, text, mode="durable")
            event = next(iter(billing.stream().of(zyre.DurableWhisper).timeout(PATIENCE)))
            with zyre.once(database, event) as is_fresh:
                assert is_fresh
    shutil.rmtree(stores)
    return {"peer": event.peer, "stream": event.stream, "number": event.number}


def main(folder):
    folder.mkdir(parents=True)
    expected = {"time": time.time()}
    for step in (
        *(make_state, make_document, make_eventlog, make_jobs),
        *(make_bridge, make_recording, make_partial, make_share, make_known, make_modes, make_once),
    ):
        name = step.__name__.removeprefix("make_")
        (folder / name).mkdir()
        expected[name] = step(folder / name)
        print(name, flush=True)
    for lock in folder.rglob("*lock"):
        lock.unlink()
    (folder / "expected.json").write_text(json.dumps(expected, ensure_ascii=False, indent=1) + "\n")


if __name__ == "__main__":
    main(Path(sys.argv[1]))
