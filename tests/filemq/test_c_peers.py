"""Peers that send the bytes of the C implementation, and treat ours as it does.

The frames are written out here, and not made by zyre's encoder. Their layout and the behavior of both sides follow the
sources of github.com/zeromq/filemq: ``fmq_msg.c``, ``fmq_client.c`` and ``fmq_server.c``.
"""

import os
import struct
from contextlib import contextmanager

import pytest
import zmq

import zyre.filemq
from tests.filemq.whole_files import put
from tests.support.disk import needs_links
from tests.support.nodes import until
from tests.support.patience import PATIENCE

OHAI = bytes.fromhex("aaa301 06 46494c454d51 0002")
OHAI_OK, ICANHAZ_OK, HUGZ, HUGZ_OK, KTHXBAI = (bytes((0xAA, 0xA3, number)) for number in (4, 6, 9, 10, 11))
RTFM = bytes.fromhex("aaa381 00")

#: Step of the C client's credit in bytes, and the credit that it keeps.
SLICE = 1_000_000
LEAST = 4 * SLICE + 1


def longstr(text):
    return struct.pack(">I", len(text.encode())) + text.encode()


def cheezburger(sequence, operation, name, offset, eof, chunk=b""):
    head = b"\xaa\xa3\x08" + struct.pack(">QB", sequence, operation) + longstr(name)
    return head + struct.pack(">QBII", offset, eof, 0, len(chunk)) + chunk


def nom(credit, sequence):
    return b"\xaa\xa3\x07" + struct.pack(">QQ", credit, sequence)


@pytest.fixture
def open_socket():
    """Opens plain sockets, which are closed after the test."""
    context = zmq.Context()
    sockets = []

    def open_one(kind):
        sockets.append(context.socket(kind))
        sockets[-1].rcvtimeo = round(1000 * PATIENCE)
        return sockets[-1]

    yield open_one
    context.destroy(linger=0)


class CClient:
    """Subscribes like ``fmq_client``: one open file for all parts, no truncation, credit in steps."""

    def __init__(self, open_socket, endpoint, path, inbox):
        self.socket = open_socket(zmq.DEALER)
        self.socket.connect(endpoint)
        self.path, self.inbox = path, inbox
        self.credit = 0
        self.file = None
        assert self.ask(OHAI) == OHAI_OK
        assert self.ask(b"\xaa\xa3\x05" + longstr(path) + bytes(8)) == ICANHAZ_OK
        self.refill(0)

    def ask(self, frame):
        self.socket.send(frame)
        return self.socket.recv()

    def refill(self, sequence):
        steps = max(0, -(-(LEAST - self.credit) // SLICE))
        if steps:
            self.credit += steps * SLICE
            self.socket.send(nom(steps * SLICE, sequence))

    def next(self):
        """Take messages until a file is complete or deleted, and return what the C client tells its program."""
        while True:
            frame = self.socket.recv()
            assert frame[:3] == b"\xaa\xa3\x08"
            sequence, operation, length = struct.unpack_from(">QBI", frame, 3)
            name = frame[16 : 16 + length].decode()
            offset, _, headers, size = struct.unpack_from(">QBII", frame, 16 + length)
            chunk = frame[33 + length :]
            assert (headers, len(chunk)) == (0, size)
            assert name.startswith(self.path), "the C client hangs if it gets other files"
            name = name.removeprefix(self.path).removeprefix("/")
            if operation == 2:
                (self.inbox / name).unlink(missing_ok=True)
                return f"FILE DELETED {name}"
            self.file = self.file or self.inbox / name
            self.file.parent.mkdir(parents=True, exist_ok=True)
            self.file.touch()
            with open(self.file, "r+b") as file:
                file.seek(offset)
                file.write(chunk)
            self.credit -= size
            self.refill(sequence)
            if not chunk:
                self.file = None
                return f"FILE UPDATED {name}"


def test_the_c_client_gets_new_shorter_and_deleted_files(open_socket, tmp_path):
    source, copy = tmp_path / "source", tmp_path / "copy"
    source.mkdir()
    with zyre.filemq.publish(source, "tcp://127.0.0.1:*", "/shared", interval=0.02) as publisher:
        client = CClient(open_socket, publisher.endpoint, "/shared", copy)
        assert client.ask(HUGZ) == HUGZ_OK
        content = os.urandom(7_300_000)  # more than the first credit
        (source / "trip").mkdir()
        put(source / "trip" / "größe", content)
        assert client.next() == "FILE UPDATED trip/größe"
        assert (copy / "trip" / "größe").read_bytes() == content
        put(source / "trip" / "größe", b"short")
        assert [client.next(), client.next()] == ["FILE DELETED trip/größe", "FILE UPDATED trip/größe"]
        assert (copy / "trip" / "größe").read_bytes() == b"short"
        (source / "empty").touch()
        assert client.next() == "FILE UPDATED empty"
        (source / "trip" / "größe").unlink()
        assert client.next() == "FILE DELETED trip/größe"
        assert [path.name for path in copy.rglob("*") if path.is_file()] == ["empty"]
        client.socket.send(KTHXBAI)
        until(lambda: publisher.clients == 0)


@contextmanager
def accepting(open_socket, folder, path):
    """Accept a subscription like ``fmq_server``. Yields it, the server's socket and the identity of the client."""
    server = open_socket(zmq.ROUTER)
    port = server.bind_to_random_port("tcp://127.0.0.1")
    with zyre.filemq.subscribe(f"tcp://127.0.0.1:{port}", folder, path) as subscriber:
        client, frame = server.recv_multipart()
        assert frame == OHAI
        server.send_multipart([client, OHAI_OK])
        assert server.recv_multipart()[1].startswith(b"\xaa\xa3\x05" + longstr(path.rstrip("/") + "/"))
        kind, credit, _ = struct.unpack(">3sQQ", server.recv_multipart()[1])
        assert kind == b"\xaa\xa3\x07"
        assert credit % SLICE == 0, "the C server hangs if the credit is not enough for the next part"
        server.send_multipart([client, ICANHAZ_OK])
        yield subscriber, server, client


def test_files_of_the_c_server_arrive(open_socket, tmp_path):
    """A deletion has the offset of the last message. If a file vanishes before it is sent, the server repeats its last
    message with the name of that file."""
    with accepting(open_socket, tmp_path, "/root") as (subscriber, server, client):
        content = os.urandom(1_200_000)
        for answer in (
            cheezburger(0, 1, "/root/a.txt", 0, 0, b"hello"),
            cheezburger(1, 1, "/root/a.txt", 5, 1),
            cheezburger(2, 2, "/root/a.txt", 5, 0),
            cheezburger(3, 1, "/root/trip/b", 0, 0, content[:SLICE]),
            cheezburger(4, 1, "/root/trip/b", SLICE, 0, content[SLICE:]),
            cheezburger(5, 1, "/root/trip/b", len(content), 1),
            cheezburger(5, 1, "/root/vanished", len(content), 1),
            cheezburger(5, 1, "/root/vanished", len(content), 1),
            cheezburger(6, 1, "/root/empty", 0, 1),
            cheezburger(6, 1, "/root/vanished", 0, 1),
            cheezburger(7, 2, "/root/vanished", 0, 0),
            cheezburger(8, 1, "/root/last", 0, 1),
        ):
            server.send_multipart([client, answer])
        changes = [subscriber.next(PATIENCE) for _ in range(5)]
        assert [(change.kind, change.name) for change in changes if change] == [
            ("updated", "a.txt"),
            ("deleted", "a.txt"),
            ("updated", "trip/b"),
            ("updated", "empty"),
            ("updated", "last"),
        ]
        assert (tmp_path / "trip" / "b").read_bytes() == content
        assert subscriber.statistics()["stale"] == 3
        server.send_multipart([client, RTFM])
        until(lambda: server.recv_multipart()[1] == OHAI)


@needs_links
def test_names_that_leave_the_folder_are_refused(open_socket, tmp_path):
    copy = tmp_path / "copy"
    (copy / "taken").mkdir(parents=True)
    (copy / "out").symlink_to(tmp_path)
    (copy / "loop").symlink_to(copy / "loop")
    names = ("../a", "x/../../a", "/etc/a", ".bashrc", "x/.ssh/keys", "out/a", "..", "", "loop/a", "taken", "a")
    with accepting(open_socket, copy, "/") as (subscriber, server, client):
        for number, name in enumerate(names):
            server.send_multipart([client, cheezburger(2 * number, 1, f"/{name}", 0, 0, b"content")])
            server.send_multipart([client, cheezburger(2 * number + 1, 1, f"/{name}", 7, 1)])
        # A loop of links is noticed only when the file is written.
        expected = [("damaged", "loop/a"), ("damaged", "taken"), ("updated", "a")]
        changes = [subscriber.next(PATIENCE) for _ in expected]
        assert [(change.kind, change.name) for change in changes] == expected
        assert subscriber.statistics()["refused names"] == len(names) - len(expected)
        server.send_multipart([client, cheezburger(30, 2, "/../keep", 0, 0)])
        server.send_multipart([client, cheezburger(31, 2, "/a", 7, 0)])
        assert subscriber.next(PATIENCE).kind == "deleted"
        assert not [path for path in tmp_path.rglob("*") if path.is_file() and path.name[0] != "."]
