"""Reference peers: other implementations of ZRE that a test controls, each in its own process.

    with ReferencePeer("libzyre", name="one", port=port, groups=["G"]) as one, \\
         ReferencePeer("pyre", name="two", port=port) as two:
        two.wait_for("ENTER", peer=one)
        two.wait_for("JOIN", peer=one, group="G")
        one.whisper(two, b"hello")
        two.wait_for("WHISPER", peer=one, content=[b"hello"])

A peer in its own process can abort, hang or be killed without affecting the test, and has its own libzmq. It inherits
the private network (`tests.support.network`). Outside of a private network no peer is started, because its broadcasts
would reach real nodes.
"""

import importlib.util
import itertools
import json
import os
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import time
from pathlib import Path

import pytest

from tests.support.patience import PATIENCE, patience
from tests.systems.left_out import only_on_linux

from ..support.network import in_private_network
from . import libzyre, zyrejs_setup

ROOT = Path(__file__).resolve().parents[2]
_ELSEWHERE = "has no network namespaces, in which the reference peers run"


def _python(module):
    return [sys.executable, "-m", f"{__package__}.{module}"]


COMMANDS = {
    "libzyre": lambda: _python("libzyre_peer"),
    "zgossip": lambda: _python("zgossip_peer"),
    "pyre": lambda: _python("pyre_peer"),
    "zyre": lambda: _python("zyre_peer"),
    "zyrejs": lambda: ["node", str(Path(__file__).parent / "zyrejs" / "peer.js")],
}


def missing(kind):
    """The reason why peers of this kind cannot run here, or an empty string."""
    if not in_private_network():
        return "Reference peers run in a private network only, and this process is not in one."
    if kind in ("libzyre", "zgossip") and libzyre.find_library() is None:
        return "libzyre comes with the wheel ingescape, which is not installed."
    if kind == "pyre" and importlib.util.find_spec("pyre") is None:
        return "pyre comes with the package zeromq-pyre, which is not installed."
    if kind == "zyrejs":
        return zyrejs_setup.missing()
    return ""


def require(*kinds):
    """Skip the calling test unless peers of all these kinds can run here."""
    only_on_linux(_ELSEWHERE)
    for kind in kinds:
        if reason := missing(kind):
            pytest.skip(reason)


def ports_of(environment):
    """Ports outside the range that systems assign, so that no other program takes one before it is bound.

    They are used in turn, so that late packets of one test do not reach the next. A node uses one of the 64 TCP ports
    from the number of its UDP port on, so the ports are further apart than that. Each process of a parallel run has its
    own range: without private networks, two of them would find the same port unused, and their nodes would meet.
    """
    workers = int(environment.get("PYTEST_XDIST_WORKER_COUNT", 1))
    worker = int(environment.get("PYTEST_XDIST_WORKER", "gw0").removeprefix("gw")) % workers
    size = 22_700 // workers
    return (10_000 + worker * size + number * 67 % size for number in itertools.count())


_PORTS = ports_of(os.environ)


def unused_port():
    """Return an unused port for UDP and TCP, so that the nodes of a test meet only each other."""
    while True:
        port = next(_PORTS)
        if all(_is_free(port, kind) for kind in (socket.SOCK_DGRAM, socket.SOCK_STREAM)):
            return port


def _is_free(port, kind):
    with socket.socket(socket.AF_INET, kind) as probe:
        try:
            probe.bind(("", port))
        except OSError:
            return False
        return True


def meet(*peers, timeout=PATIENCE):
    """Wait until each of these peers has reported ENTER for all others."""
    for one in peers:
        for other in peers:
            if one is not other:
                one.wait_for("ENTER", timeout, peer=other)


#: The options of a peer's node, and their defaults.
OPTIONS = {
    "name": None,
    "port": None,
    "interface": "va",
    "headers": {},
    "groups": (),
    "evasive": None,
    "expired": None,
    "interval": None,
    "endpoint": None,
    "gossip_bind": None,
    "gossip_connect": None,
    "peer_port": None,
    "advertise": None,
    "contest": (),
    "certificate": None,
    "verbose": False,
}


class ReferencePeer:
    """A node of another implementation, in its own process.

    Args:
        kind: "libzyre", "pyre", "zyrejs", or "zyre" for a node of this package. "zgossip" is CZMQ's gossip service,
            which is not a node and has its own commands.
        name: the node's public name; None for the implementation's default.
        port: the UDP beacon port. Each test needs its own, from `unused_port`.
        interface: the name or address of the interface for beacons.
        headers, groups: the contents of its HELLO.
        evasive, expired: timeouts in milliseconds; None for the implementation's default.
        start: False leaves `start()` to the test.
        prefix: a command that runs the peer's command elsewhere, for example in another namespace.

    The other options exist for libzyre, and for nodes of this package as far as they support them. `endpoint` binds to
    an endpoint and turns beacons off, like `gossip_bind` and `gossip_connect`. `peer_port` sets the TCP port in beacon
    mode, `advertise` the endpoint that other peers get. `contest` lists the groups in which the node is a candidate.
    `certificate` is a pair of Z85 keys (public, secret), and enables CURVE. `interval` is the time between beacons in
    milliseconds. `verbose` logs to standard error. Only nodes of this package accept several endpoints for
    `gossip_connect`.
    """

    def __init__(self, kind, *, start=True, prefix=(), **options):
        if unknown := options.keys() - OPTIONS.keys():
            raise TypeError(f"a reference peer has no options {unknown}")
        only_on_linux("has no network namespaces, in which the reference peers run")
        only_on_linux(_ELSEWHERE)
        if not in_private_network():
            raise RuntimeError("a reference peer would broadcast on a real network; call enter_private_network() first")
        if options.get("port") is None and not any(map(options.get, ("endpoint", "gossip_bind", "gossip_connect"))):
            raise ValueError("give the peer a beacon port of its own: port=unused_port()")
        self.kind = kind
        self.port = options.get("port")
        self.events = []
        """Dictionaries with the type, the peer (32 upper-case hex digits), its name, and further fields of the type."""
        self._options = OPTIONS | options
        self._start = start
        self._prefix = tuple(prefix)
        self._changed = threading.Condition()
        self._pending = []
        self._replies = {}
        self._ready = None
        self._ended = False
        self._last_words = ""
        self._last_id = 0

    def __repr__(self):
        return f"<{self.kind} {self._options['name']}>" if self._options["name"] else f"<{self.kind}>"

    # start and end

    def __enter__(self):
        self.open()
        return self

    def __exit__(self, kind, error, at):
        self.close()

    def open(self):
        """Start the process and, by default, its node. If the implementation is missing, skip the calling test."""
        require(self.kind)
        self._errors = tempfile.TemporaryFile()  # noqa: SIM115 - open for as long as the process may write
        command = [*self._prefix, *COMMANDS[self.kind](), json.dumps(self._options)]
        paths = [str(ROOT / "src"), *filter(None, [os.environ.get("PYTHONPATH")])]
        self._process = subprocess.Popen(
            command,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=self._errors,
            cwd=ROOT,
            env=os.environ | zyrejs_setup.environment() | {"PYTHONPATH": os.pathsep.join(paths)},
        )
        self._reader = threading.Thread(target=self._read, name=f"reader of {self!r}", daemon=True)
        self._reader.start()
        try:
            with self._changed:
                self._wait(lambda: self._ready is not None, PATIENCE, "did not come up")
            if self._start:
                self.start()
        except BaseException:
            self.kill()
            raise

    def close(self, *, stop=True):
        """Stop the node, so that its peers see it leave, and end the process. With `stop=False` there is no goodbye.

        Closing never fails: a peer that does not end in time is killed.
        """
        if self._process.poll() is None:
            try:
                self.resume()
                self._send({"cmd": "close", "id": 0, "stop": stop})
                self._process.wait(patience(5.0))
            except OSError, subprocess.TimeoutExpired:
                pass
        self.kill()

    def kill(self):
        """Kill the process without a goodbye, as in a crash."""
        if self._process.poll() is None:
            self._process.send_signal(signal.SIGKILL)
            self._process.wait()
        self._reader.join()
        self._last_words = self.errors()
        for stream in (self._process.stdin, self._process.stdout, self._errors):
            try:
                if stream is not None:
                    stream.close()
            except BrokenPipeError:
                pass

    def pause(self):
        """Suspend the process: other nodes hear nothing from it, but its sockets stay open."""
        self._process.send_signal(signal.SIGSTOP)

    def resume(self):
        """Resume a suspended process."""
        self._process.send_signal(signal.SIGCONT)

    # state

    @property
    def uuid(self):
        """The node's UUID: 32 upper-case hex digits."""
        return str(self._identity["uuid"])

    @property
    def name(self):
        """The node's public name, given or default."""
        return str(self._identity["name"])

    @property
    def pid(self):
        return self._process.pid

    @property
    def returncode(self):
        """The exit status after the process has ended. Negative numbers are signals: -6 is an abort."""
        return self._process.poll()

    @property
    def _identity(self):
        assert self._ready is not None, f"{self!r} has not been opened"
        return self._ready

    # commands

    def command(self, cmd, *, timeout=PATIENCE, **arguments):
        """Run a command in the peer, and return its answer. Raises AssertionError if it failed."""
        with self._changed:
            self._last_id += 1
            number = self._last_id
        self._send({"cmd": cmd, "id": number, **arguments})
        with self._changed:
            self._wait(lambda: number in self._replies, timeout, f"did not answer {cmd!r}")
            reply = self._replies.pop(number)
        if "error" in reply:
            raise AssertionError(f"{self!r} could not {cmd}: {reply['error']}")
        return reply["value"]

    def start(self):
        self.command("start")

    def stop(self):
        """Stop the node. The process continues, to report further events."""
        self.command("stop")

    def join(self, group):
        self.command("join", group=group)

    def leave(self, group):
        self.command("leave", group=group)

    def whisper(self, peer, *frames):
        """Send a message of one or more frames to a peer."""
        self.command("whisper", peer=_uuid(peer), content=[frame.hex() for frame in frames])

    def shout(self, group, *frames):
        """Send a message of one or more frames to a group."""
        self.command("shout", group=group, content=[frame.hex() for frame in frames])

    def contest(self, group):
        """Become a candidate for the leader of a group (libzyre)."""
        self.command("contest", group=group)

    def require_peer(self, peer, endpoint, key=""):
        """Connect to a peer explicitly (libzyre). `key` is its public CURVE key in Z85."""
        self.command("require_peer", peer=_uuid(peer), endpoint=endpoint, key=key)

    def peers(self):
        """The sorted UUIDs of all peers that the node knows."""
        return list(self.command("peers"))

    def links(self):
        """The kinds of its links to all peers, sorted; only for our nodes."""
        return list(self.command("links"))

    def peers_in(self, group):
        """The sorted UUIDs of the known peers in a group."""
        return list(self.command("peers_in", group=group))

    def own_groups(self):
        """The sorted groups that the node is in."""
        return list(self.command("own_groups"))

    def peer_groups(self):
        """The sorted groups of all known peers."""
        return list(self.command("peer_groups"))

    def address(self, peer):
        """The endpoint of a peer, as the node knows it."""
        return str(self.command("address", peer=_uuid(peer)))

    # many messages

    def flood(self, peer, count, size=32, *, first=0, timeout=3 * PATIENCE):
        """Whisper `count` numbered messages in a loop inside the peer. Returns the seconds that it took.

        The number is in the first eight bytes of a message, big-endian, followed by zeros.
        """
        arguments = {"peer": _uuid(peer), "count": count, "size": size, "first": first}
        return float(self.command("flood", timeout=timeout, **arguments))

    def count(self, until=None):
        """Count messages from now on instead of reporting each. A COUNTED event reports that `until` messages have
        arrived."""
        self.command("count", until=until)

    def counted(self):
        """The counts: received, first, last, in_order, and broken_at (expected and found number) or None."""
        return dict(self.command("counted"))

    # events

    def wait_for(self, type, timeout=PATIENCE, **fields):
        """Remove and return the first pending event of this type with these fields.

        Other events stay pending, so calls need not follow the order of events. A peer can be given as a ReferencePeer,
        content as a list of bytes. On timeout, raises AssertionError with a list of all events.
        """
        wanted = {"type": type.upper()} | {key: _plain(value) for key, value in fields.items()}
        found = []

        def arrived():
            found[:] = [event for event in self._pending if _matches(event, wanted)][:1]
            return bool(found)

        with self._changed:
            self._wait(arrived, timeout, f"never reported {wanted}")
            self._pending.remove(found[0])
        return found[0]

    def never(self, type, within, **fields):
        """Check that no such event is pending, and that none arrives within this many seconds."""
        wanted = {"type": type.upper()} | {key: _plain(value) for key, value in fields.items()}
        deadline = time.monotonic() + within
        with self._changed:
            while True:
                for event in self._pending:
                    assert not _matches(event, wanted), f"{self!r} reported {event}"
                if (left := deadline - time.monotonic()) <= 0:
                    return
                self._changed.wait(left)

    def forget(self):
        """Clear the list of pending events; `events` keeps all of them."""
        with self._changed:
            self._pending.clear()

    def errors(self):
        """The last lines of the peer's standard error."""
        if self._errors.closed:
            return self._last_words
        # pread does not move the file position, which the peer's process shares for writing.
        size = os.fstat(self._errors.fileno()).st_size
        return os.pread(self._errors.fileno(), 2000, max(0, size - 2000)).decode(errors="replace")

    # internals

    def _send(self, message):
        try:
            self._process.stdin.write(json.dumps(message).encode() + b"\n")
            self._process.stdin.flush()
        except (OSError, ValueError) as error:  # a pipe without a reader; a pipe that we closed ourselves
            raise AssertionError(f"{self!r} is gone (status {self.returncode}): {self.errors()}") from error

    def _read(self):
        for line in self._process.stdout:
            message = json.loads(line)
            with self._changed:
                self._take(message)
                self._changed.notify_all()
        with self._changed:
            self._ended = True
            self._changed.notify_all()

    def _take(self, message):
        if "ready" in message:
            self._ready = message["ready"]
        elif "reply" in message:
            self._replies[message["reply"]] = message
        else:
            event = message["event"]
            if "content" in event:
                event["content"] = [bytes.fromhex(frame) for frame in event["content"]]
            self.events.append(event)
            self._pending.append(event)

    def _wait(self, condition, timeout, complaint):
        """Wait for a condition while holding the lock. The wait also ends when the peer ends."""
        self._changed.wait_for(lambda: condition() or self._ended, timeout)
        if condition():
            return
        if self._ended:
            complaint += f"; its process ended with status {self._process.wait()}"
        else:
            complaint += f" within {timeout} s"
        arrived = "\n  ".join(map(str, self.events[-50:])) or "nothing"
        raise AssertionError(f"{self!r} {complaint}. It reported:\n  {arrived}\nIts standard error:\n{self.errors()}")


def _uuid(peer):
    return peer if isinstance(peer, str) else peer.uuid


def _plain(value):
    """Convert an expected field to its form in events."""
    if isinstance(value, ReferencePeer):
        return value.uuid
    return list(value) if isinstance(value, tuple) else value


def _matches(event, wanted):
    return all(event.get(key) == value for key, value in wanted.items())
