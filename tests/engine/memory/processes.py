"""Scenes with several processes, which fork from this one. Needs a private network.

python -m tests.engine.memory.processes kills 500
"""

import multiprocessing.connection  # now, because another user may not be able to read it
import os
import random
import resource
import sys
import threading
import time
import zlib
from collections import deque
from contextlib import suppress
from itertools import count
from pathlib import Path

import zyre
from tests.engine.memory.helpers import SHARED, frame, mappings, place_of, shared_bytes
from tests.peers.harness import unused_port
from tests.support.nodes import expect, until
from tests.support.patience import PATIENCE

PORT = unused_port()
SIZES = (65536, 65536, 300_000, 1 << 20, 6_220_800)
NOBODY = 65533
forking = multiprocessing.get_context("fork")


def node_of(name):
    return zyre.Node(name, port=PORT, interface="lo", groups=["camera"] if name == "reader" else [])


def start(job, *arguments):
    """Run a function in a child, which ends with this process."""

    def run():
        watch = lambda: (multiprocessing.parent_process().join(), os._exit(1))  # noqa: E731
        threading.Thread(target=watch, daemon=True).start()
        job(*arguments)

    process = forking.Process(target=run, daemon=True)
    process.start()
    return process


def camera(pause=0.0):
    """Shout frames whose checksum is in their last four bytes, in floods of one size."""
    bodies = {size: [os.urandom(4096) * (size // 4096) for _ in range(7)] for size in SIZES}
    frames = {size: [body + zlib.crc32(body).to_bytes(4) for body in some] for size, some in bodies.items()}
    with node_of("camera") as node:
        while True:
            until(lambda: node.peers, "a reader", 3 * PATIENCE)
            size, kind = random.choice(SIZES), random.choice([bytes, memoryview])
            for _ in range(3 if pause else (20 << 20) // size):
                node.shout("camera", kind(random.choice(frames[size])))
                if pause:
                    time.sleep(pause)


def checksum(view):
    found = zlib.crc32(view[:-4])
    assert found.to_bytes(4) == view[-4:], "a frame is damaged"
    return found


def reader(checked, senders):
    """Check each frame, and some of them again after later ones have arrived."""
    held, seen = deque(), set()
    with node_of("reader") as node:
        for event in node.stream().of(zyre.Shout):
            (view,) = event.view
            found = checksum(view)
            checked.value += 1
            if event.peer not in seen and place_of(view):
                seen.add(event.peer)
                senders.value += 1
            if random.random() < 0.05:
                held.append((view, found))
            if len(held) > 8:
                view, found = held.popleft()
                assert checksum(view) == found, "a view has changed"


def kills(times):
    """Kill the camera or the reader at random moments. Each new pair must exchange frames through shared memory."""
    chance, checked, senders = random.Random(1), forking.RawValue("q"), forking.RawValue("q")
    jobs, files = [(camera,), (reader, checked, senders)], os.listdir("/dev/shm")
    running, most, before, victim = [start(*job) for job in jobs], 0, 0, 0
    for _ in range(int(times)):
        if chance.random() < 0.8:  # otherwise also while the nodes meet
            until(lambda known=before: senders.value > known, "frames in shared memory")
        time.sleep(chance.uniform(0, 0.15))
        assert all(process.is_alive() for process in running)
        most = max(most, *(shared_bytes(process.pid) for process in running))
        victim ^= chance.random() < 0.2
        running[victim].kill()
        running[victim].join()
        before, running[victim] = senders.value, start(*jobs[victim])
    until(lambda: senders.value > before, "frames in shared memory")
    running[1].kill()
    until(lambda: not mappings(running[0].pid), "the release of the camera's memory")
    assert not [name for name in os.listdir("/dev/shm") if name not in files and "zyre" in name]
    assert most <= 384 << 20
    print(f"{times} kills, {checked.value} frames intact, at most {most >> 20} MiB shared")


def forked_view():
    """A forked child keeps a view that its parent drops."""

    def numbered():
        with node_of("camera") as node:
            for number in count():
                node.whisper(expect(node, zyre.Whisper), frame(number, 3 << 20))

    def keep(views, go):
        before = bytes(views[0])
        go.wait(PATIENCE)
        go.wait(PATIENCE)
        assert bytes(views[0]) == before

    start(numbered)
    with node_of("reader") as node:
        peer, views, go = node.wait_for("camera", PATIENCE), [None], forking.Barrier(2)

        def fetch():
            node.whisper(peer, b"next")
            views[0] = expect(node, zyre.Whisper).view[0]
            return place_of(views[0])

        until(fetch)
        child = start(keep, views, go)
        go.wait(PATIENCE)
        assert all(fetch() for _ in range(40))
        go.wait(PATIENCE)
        child.join(PATIENCE)
        assert child.exitcode == 0


def read_with_link(node, link):
    until(lambda: checksum(expect(node, zyre.Shout).view[0]) >= 0 and node.peers["camera"].link == link)
    return [place_of(view) for _ in range(20) for view in expect(node, zyre.Shout).view if checksum(view) >= 0]


def other_user():
    """A process of another user gets its frames through the socket, and cannot open the memory of others."""

    def stranger(sender):
        os.setuid(NOBODY)
        with node_of("reader") as node:
            assert not any(read_with_link(node, "direct"))
        with suppress(PermissionError):
            assert not list(Path(f"/proc/{sender}/map_files").iterdir())

    sender = start(camera, 0.005)
    with node_of("reader") as node:
        until(lambda: any(read_with_link(node, SHARED)))
        child = start(stranger, sender.pid)
        until(lambda: expect(node, zyre.Shout) and not child.is_alive())
        assert child.exitcode == 0


def few_descriptors():
    """A reader that cannot take another descriptor still gets every frame."""

    def growing():
        with node_of("camera") as node:
            while event := expect(node, zyre.Whisper):
                node.whisper(event, frame(1, int(event.text)))

    start(growing)
    with node_of("reader") as node:
        peer = node.wait_for("camera", PATIENCE)
        fetch = lambda size: node.whisper(peer, str(size)) and expect(node, zyre.Whisper).view[0]  # noqa: E731
        until(lambda: place_of(fetch(65536)))
        limits = resource.getrlimit(resource.RLIMIT_NOFILE)
        resource.setrlimit(resource.RLIMIT_NOFILE, (3, limits[1]))
        assert all(bytes(fetch(size)) == frame(1, size) for size in SIZES)
        assert node.peers["camera"].link != SHARED
        resource.setrlimit(resource.RLIMIT_NOFILE, limits)


if __name__ == "__main__":
    node_of("loads the modules").stop()
    globals()[sys.argv[1]](*sys.argv[2:])
