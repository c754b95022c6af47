"""A talk between a node of the test and one on another system. Each function of ``TOPICS`` checks both directions."""

import json
import os
import random
import subprocess
from contextlib import contextmanager
from pathlib import Path
from typing import NamedTuple

import numpy as np

import zyre
from tests.peers.harness import unused_port
from tests.support.nodes import expect, until
from tests.support.patience import PATIENCE

PROJECT = Path(__file__).resolve().parents[2]


class Talk(NamedTuple):
    node: zyre.Node
    folder: Path
    """Files arrive in its folders ``here`` and ``partner``."""

    def ask(self, service, *frames):
        return self.node.request("partner", service, *frames, timeout=PATIENCE)

    def echo(self, *frames, **options):
        self.node.whisper("partner", *frames, **options)
        return expect(self.node, zyre.Whisper).content

    def links(self):
        """The kind of the link, as each end sees it."""
        return {str(self.node.wait_for("partner", timeout=0).link), self.ask("about").json()["link"]}


@contextmanager
def talking(python, folder, env=None, **options):
    """Start the partner with the command ``python``, and wait for its beacon. Both nodes get the options."""
    options = {"port": unused_port(), "interface": "va", **options}
    command = [*python, "-m", "tests.systems.talk_partner", str(folder / "partner"), json.dumps(options)]
    with (
        zyre.Node("here", groups=["READY"], **options) as node,
        subprocess.Popen(command, cwd=PROJECT, env=env, stdin=subprocess.PIPE) as partner,
    ):
        try:
            node.files.receive(folder / "here", accept="always", keep_free=0)
            until(lambda: node.peers_in("READY") or partner.poll() is not None, "the partner's start", 3 * PATIENCE)
            assert partner.poll() is None
            yield Talk(node, folder)
            partner.stdin.close()
            expect(node, zyre.Exit, name="partner")
            assert partner.wait(PATIENCE) == 0
        finally:
            partner.kill()


def messages(talk):
    assert talk.node.wait_for("partner", timeout=0).headers["X-PLACE"] == "Küche"
    frames = ("Grüße\r\n".encode(), b"", bytes(range(256)))
    assert talk.echo(*frames) == frames
    assert talk.echo(*frames, mode="reliable") == frames
    texts = list(map(str, range(2000)))
    for text in texts:
        talk.node.shout("READY", text)
    assert [expect(talk.node, zyre.Shout).text for _ in texts] == texts


def direct_connection(talk):
    until(lambda: talk.echo(b"ping") and talk.links() <= {"direct", "shared memory"}, "a direct connection")


def large_frames(talk):
    for size in (65_535, 65_536, 1_000_003, 20_000_001):
        frame = random.Random(size).randbytes(size)
        is_equal = talk.echo(frame) == (frame,)  # pytest would take minutes to show a difference
        assert is_equal, size


def shared_memory(talk):
    """Both ends need Linux, and one user."""
    until(lambda: talk.echo(bytes(100_000)) and talk.links() == {"shared memory"}, "shared memory")
    large_frames(talk)


def arrays(talk):
    """The partner needs NumPy."""
    sent = {kind: np.arange(24).astype(kind).reshape(4, 6) for kind in ("u1", ">i2", "i4", "f2", "f8", "c16", "M8[s]")}
    sent["long"] = np.array([-(2**63), 2**40, 2**63 - 1])
    sent["unaligned"] = np.array([(1, 0.1), (2, 1e300)], "u1,f8")
    sent["image"] = np.random.default_rng(1).integers(256, size=(480, 640, 3), dtype="u1")
    received = talk.ask("reverse", sent).unpack()
    for name, array in sent.items():
        np.testing.assert_array_equal(received[name], array[::-1], strict=True)


def files(talk):
    contents = {"empty": b"", "Größe.txt": b"one\r\ntwo\n\x1a", "films/film": random.Random(1).randbytes(5_000_001)}
    for name, content in contents.items():
        path = talk.folder / "album" / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(content)
        os.utime(path, (1.7e9, 1.7e9))
    transfer = talk.node.files.send("partner", talk.folder / "album")
    assert transfer.wait(PATIENCE)
    assert transfer.results == {"partner": "done"}, transfer.reasons
    talk.ask("send", "album")
    for name, content in contents.items():
        path = talk.folder / "here/album" / name
        assert (path.read_bytes() == content, path.stat().st_mtime) == (True, 1.7e9), name


def shared_state(talk):
    value = {"large": 2**53 - 1, "negative": -(2**31) - 1, "fraction": 0.1, "text": "💡"}
    state = talk.node.state("SHOW")
    state["original"] = value
    state.counter("bytes").add(2**32)
    until(lambda: state.sync(PATIENCE), "the partner's membership")
    talk.ask("copy state")
    state.sync(PATIENCE)
    assert (state["copy"], state.counter("bytes").value) == (value, 2**40 + 2**32)


def event_log(talk):
    log = talk.node.eventlog("BILLS")
    log.append("bread")
    talk.ask("copy record")
    until(lambda: {record.text for record in log.read(since="beginning").at_hand()} == {"bread", "BREAD"}, "the copy")


TOPICS = [messages, direct_connection, large_frames, arrays, files, shared_state, event_log]
