"""A member that uses only the public interface, and writes what it sees: ``member.py ROLE NAME FOLDER``.

It is active until the file ``quiet`` appears in the folder, and then only reads.
"""

import json
import os
import sys
import threading
import time
from contextlib import suppress
from itertools import count
from pathlib import Path

import zyre

role, name, folder = sys.argv[1], sys.argv[2], Path(sys.argv[3])
RUN = f"{name}{os.getpid()}"
LEASE = 2.0
_LOG = os.open(folder / "log", os.O_WRONLY | os.O_APPEND | os.O_CREAT)


def note(kind, **fields):
    os.write(_LOG, json.dumps({"kind": kind, "name": name, "run": RUN, **fields}).encode() + b"\n")


def steps(pause=0.02):
    for number in count():
        if (folder / "quiet").exists():
            note("quiet", steps=number)
            return
        yield number
        time.sleep(pause)


def in_thread(function):
    threading.Thread(target=function, daemon=True).start()


def leaders(node):
    groups = {group: node.group(group, include_self=True) for group in ("ALL", "MAJORITY")}
    groups["ALL"].contest()
    groups["MAJORITY"].contest(size=3, lease=LEASE)

    @in_thread
    def follow():
        for event in node.stream().of(zyre.Leader):
            note("term", group=event.group, term=event.term, leader=event.peer)

    @in_thread
    def lock():
        door = groups["MAJORITY"].lock("door", size=3, lease=LEASE)
        while True:
            with suppress(zyre.Timeout):
                note("token", token=door.acquire(timeout=5))
                time.sleep(0.2)
                door.release()
            time.sleep(0.2)

    for _ in steps(0.005):
        asked = time.monotonic()
        if groups["MAJORITY"].leader_now == node.uuid:
            note("leads", asked=asked)


def clocks(node):
    node.clock.wait()
    for _ in steps():
        timescale, now = node.clock.timescale, node.clock.now()
        if timescale == node.clock.timescale:
            note("time", timescale=timescale, now=now)


def documents(node):
    text = node.document("G", store=folder / name / "document" if name != "c" else None)

    @in_thread
    def show():
        while True:
            note("text", words=str(text["text"]).split())
            time.sleep(1)

    for number in steps(0.2):
        text["text"] += f"{RUN}.{number} "


def logs(node):
    free, agreed = node.eventlog("FREE"), node.eventlog("AGREED", order="agreed", size=3)

    def read(log):
        for record in log.read(since="beginning"):
            note("record", group=log.group, id=[record.writer, record.life, record.number], text=record.text)

    in_thread(lambda: read(free))
    in_thread(lambda: read(agreed))
    for number in steps(0.1):
        free.append(f"{RUN}.{number}")
        if agreed.append(f"{RUN}.{number}").wait_agreed(timeout=1):
            note("agreed", text=f"{RUN}.{number}")


def jobs(node):
    queue = node.jobs("G")
    in_thread(lambda: queue.work(lambda job: job.text))
    for number in steps(0.1):
        note("job", id=str(queue.put(f"{RUN}.{number}").id))


def messages(node):
    node.join("FRAMES", newest=True)
    node.service("run")(lambda request: note("request", text=request.text))

    @in_thread
    def read():
        for event in node.stream().of(zyre.Shout):
            note("shout", mode=event.mode, sender=event.text.split(".")[0], number=int(event.text.split(".")[1]))
            time.sleep(0.02 if event.mode == "best_effort" else 0)

    @in_thread
    def ask():
        for number in count():
            for peer in list(node.peers):
                with suppress(zyre.PeerError):
                    node.request(peer, "run", f"{RUN}.{number} {peer.name}", timeout=1, retry=True)
            time.sleep(0.1)

    node.group("FRAMES").wait_for(2)
    for number in steps():
        node.shout("FRAMES", f"{RUN}.{number}")
        if number % 5 == 0:
            node.shout("FRAMES", f"{RUN}.{number // 5}", mode="reliable")


with zyre.Node(name, groups=["ALL", "MAJORITY"], store=folder / name / "store") as started:
    note("started")
    globals()[role](started)
    sys.stdin.read()
