"""zyre for MicroPython: makes a microcontroller a member of a cluster. A computer must run ``zyre devices``.

    bulb = zyre.Device("bulb", groups=["HOME"])
    bulb.on_message(lambda message: print(message.name, message.text))
    bulb.run()

The manual is docs/reference/devices.md, and docs/reference/protocol/page-protocol.md has the protocol.
License: MPL-2.0.

Code lies in the heap, where each function and each message takes about 100 bytes. So the host makes most checks.
"""

import errno
import gc
import json
import select
import socket
import sys
import time

import machine

if False:  # for editors: MicroPython's compiler skips annotations, and knows const
    from collections.abc import Awaitable, Callable, Generator

    from micropython import const

__version__ = "2.0.0"

#: The UDP port at which hosts answer, and the usual TCP port of a host.
_PORT = const(5667)
#: Free bytes of heap that messages of 512 bytes need, with their copies and the gaps between objects.
#: The heap also has this many bytes for each request that is under way.
_ROOMY = const(13_000)
#: Characters of an exception that its caller gets.
_LONGEST_ERROR = const(160)
#: Bytes of heap that a waiting record takes besides its own.
_OVERHEAD = const(256)
#: Bytes for records that wait for a host: about 40 short ones.
_QUEUE = const(12_000)
#: In a small heap, they take one of so many free bytes, so that the device can still connect.
_FREE_PER_QUEUED = const(6)
#: Hosts that have failed, and are skipped until no other one answers.
_MOST_AVOIDED = const(4)
#: Mbed TLS ends a handshake with this result: MBEDTLS_ERR_X509_FATAL_ERROR.
_FALSE_HOST = const(-0x3000)
#: The unix port lacks these names.
_IPPROTO_TCP = const(6)
_TCP_NODELAY = const(1)
#: The topic of ``sync`` and ``sleep``; see ``_Session.post``.
_MARK = const(-1)
_UNSENT = const("not sent: no host")

# Times in milliseconds. A pulled cable is noticed after _PING_MS and _ANSWER_MS.
_PING_MS = const(2000)
_ANSWER_MS = const(4000)
_CONNECT_MS = const(2000)
_HANDSHAKE_MS = const(12000)  # elliptic curves are slow on a board
_SEARCH_MS = const(500)
_BACKOFF_MS = const(100)  # added to the pause after each failed search, to spare radio and battery
_LONGEST_PAUSE_MS = const(2000)
_STEP_MS = const(10)

#: Bytes of a heap in which a collection is quick, and garbage would push small objects into the last large gap.
_SMALL_HEAP = const(100_000)
#: Free bytes of heap that records need, with the gaps between objects. With fewer, long lists and dicts are forgotten.
_RESERVE = const(8000)
_LONG_JSON = const(64)
_HEAP = gc.mem_free() + gc.mem_alloc()
_tidy_heap = gc.collect if _HEAP < _SMALL_HEAP else lambda: None


class Error(Exception):
    """A request has failed, or a state is not known yet."""


class Message:
    """A whisper, shout, request or answer. ``content`` has its frames, and ``name`` and ``peer`` tell the sender.
    ``group`` is None unless it is a shout."""

    def __init__(self, head: dict) -> None:
        self.name, self.peer, self.group = head.get("name"), head.get("peer"), head.get("group")
        self.content = head["content"]
        head.clear()  # frees its table while the program works on the message

    @property
    def text(self) -> str:
        """The first frame as text. Raises UnicodeError."""
        return self.content[0].decode() if self.content else ""

    def json(self) -> object:
        """Return the value in the first frame. Raises ValueError."""
        try:
            return json.loads(self.text)
        except (MemoryError, RuntimeError):  # short JSON can describe hundreds of nested lists
            pass
        raise ValueError("too large")


def _to_json(value: object) -> str:
    text = json.dumps(value)
    try:
        json.loads(text)  # MicroPython writes any object, and NaN, without an error
    except ValueError:
        raise ValueError("not JSON: " + text)  # noqa: B904 (MicroPython warns of "from")
    return text


def _to_frame(value: object) -> bytes:
    if isinstance(value, (bytes, bytearray, memoryview)):
        return bytes(value)  # copies only what can change
    return (value if isinstance(value, str) else _to_json(value)).encode()


def _encode(head: dict, content: list) -> list:
    """Return the parts of a record. Joining them would need the memory twice."""
    if content:
        head["sizes"] = list(map(len, content))
    text = json.dumps(head).encode()
    content.insert(0, len(text).to_bytes(2, "big") + text)
    return content


def _listed(names: str | list) -> list:
    return [names] if isinstance(names, str) else list(names)


def _steps(milliseconds: float) -> Generator:
    """Yield True at least once, and until this time has passed. So ``any(steps)`` tells whether time is left."""
    began = time.ticks_ms()
    yield True
    while abs(time.ticks_diff(time.ticks_ms(), began)) < milliseconds:  # negative after days
        yield True


def _go_on(steps: Generator) -> None:
    if not any(steps):
        raise OSError(errno.ETIMEDOUT)


def _address(host: str, port: int | str = _PORT) -> object:
    return socket.getaddrinfo(host, int(port), socket.AF_INET)[0][-1]


class _Session:
    """Keeps a device connected to one of the hosts, and its records until a host has confirmed them. Its generators
    yield instead of waiting, so they serve with and without asyncio."""

    def __init__(self, hello: dict, hosts: list, pin: str) -> None:
        self.hello, self.hosts, self.pin = hello, hosts, pin
        self.queue = []  # (number, topic, record)
        self.answers = {}  # by the number of the request; None until the answer arrives
        self.number = self.seen = self.waiting = 0
        self.socket = self.host = None
        if pin:
            import tls

            # The context needs 3 kB in one piece, which a small heap has only at the start.
            self.tls = context = tls.SSLContext(tls.PROTOCOL_TLS_CLIENT)
            context.verify_mode, context.verify_callback = tls.CERT_OPTIONAL, self.verify
            context.set_ciphers(["TLS-ECDHE-ECDSA-WITH-AES-128-GCM-SHA256"])
        self.restart()

    def restart(self) -> None:
        self.close()
        self.error = None  # during the pause between two searches: the reason of the failure
        self.steps = self.run()

    def close(self) -> None:
        if self.socket:
            self.stream.close()
            self.socket.close()  # TLS forgets its socket after an error
        if self.host:
            self.answers.clear()
        self.socket = self.stream = self.host = self.delivery = None
        self.poll = select.poll()

    def open(self, kind: int) -> None:
        self.close()
        self.socket = self.stream = socket.socket(socket.AF_INET, kind)
        self.socket.setblocking(False)
        self.poll.register(self.socket, select.POLLIN)

    def post(self, head: dict, frames: tuple, topic: object) -> None:
        """Queue a record. It replaces one with the same topic, so only records without a topic can pile up."""
        _tidy_heap()
        content = list(map(_to_frame, frames))
        if sum(map(len, content)) > self.hello["longest"]:
            raise ValueError("too long; see longest=")
        head["n"] = self.number = self.number + 1
        record = _encode(head, content)
        self.remove(topic)
        self.queue.append((self.number, topic, record))

    def remove(self, topic: object) -> None:
        for item in self.queue:
            if topic and item[1] == topic:
                self.queue.remove(item)

    def run(self) -> Generator:
        avoided, pause = [], 0
        while True:
            host = was_connected = None
            try:
                host = yield from self.find(avoided)
                if host:
                    yield from self.connect(host)
                    yield from self.exchange(host)
                elif not avoided:
                    why = "no host answers; does 'zyre devices' run?"
            except Exception as error:  # also MemoryError, and any nonsense of a false host
                # After other errors, the host counts as failed, so the device pauses, and tells the reason.
                was_connected = self.host and isinstance(error, OSError)
                self.close()
                why = f"{host}: {error}"
                self.hosts = self.hosts[1:] + self.hosts[:1]  # a silent host must not cost a second timeout
            if was_connected:
                avoided, pause = [], 0
            elif host and len(avoided) < _MOST_AVOIDED:
                avoided.append(host)
            else:
                avoided, pause, self.error = [], min(pause + _BACKOFF_MS, _LONGEST_PAUSE_MS), why
                for _ in _steps(pause):
                    yield
                    if self.poll.poll(0):
                        break
                self.error = None
            yield

    def find(self, avoided: list) -> Generator:
        """Return the next of the given hosts, or else the first one that answers a broadcast; or None."""
        if self.hosts:
            return self.hosts[0] if len(avoided) < len(self.hosts) else None
        question = {"pin": self.pin}
        for name in ("name", "groups", "cluster", "port"):
            question[name] = self.hello[name]
        if not self.socket:  # it stays open between searches, because a busy host answers late
            self.open(socket.SOCK_DGRAM)
        self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_BROADCAST, 1)
        for everyone in ("255.255.255.255", "127.255.255.255"):
            try:
                # Boards take a tuple. An ESP8266 would ask DNS for the first address.
                is_board = isinstance(_address("127.0.0.1"), tuple)
                self.socket.sendto(_to_frame(question), (everyone, _PORT) if is_board else _address(everyone))
            except OSError:  # the Wi-Fi is not up yet, or the board has no loopback
                pass
        for _ in _steps(_SEARCH_MS):
            yield  # before the poll, so that an answer counts however late the program calls again
            if self.poll.poll(0):
                port, source = self.socket.recvfrom(5)
                # Boards give a tuple, and the unix port a struct sockaddr_in.
                ip = source[0] if isinstance(source, tuple) else ".".join(map(str, source[4:8]))
                if port.isdigit() and (host := ip + ":" + port.decode()) not in avoided:
                    return host

    def connect(self, host: str) -> Generator:
        self.open(socket.SOCK_STREAM)
        self.socket.setsockopt(_IPPROTO_TCP, getattr(socket, "TCP_NODELAY", _TCP_NODELAY), 1)
        try:
            self.socket.connect(_address(*host.split(":")))
        except OSError as error:
            if error.errno != errno.EINPROGRESS:
                raise
        self.poll.modify(self.socket, select.POLLOUT)
        patience = _steps(_CONNECT_MS)
        while not self.poll.poll(0):
            yield _go_on(patience)
        self.poll.modify(self.socket, select.POLLIN)
        if not self.pin:
            return
        _tidy_heap()
        self.is_proven, patience = False, _steps(_HANDSHAKE_MS)
        self.stream = self.tls.wrap_socket(self.socket, server_hostname=self.pin, do_handshake_on_connect=False)
        while not self.is_proven:  # only then may the host get the ticket
            self.stream.read(1)
            yield _go_on(patience)

    def verify(self, cert: bytes, depth: int) -> int:
        """Accept only the certificate that the key names. Its dates do not count, so no clock is needed."""
        import hashlib

        self.is_proven = not depth and hashlib.sha256(cert).digest()[:16].hex() == self.pin
        return 0 if self.is_proven else _FALSE_HOST

    def exchange(self, host: str) -> Generator:
        """Talk with a host, until an exception ends it."""
        self.hello["clock"] = time.ticks_ms()
        record, written, told, patience = _encode(self.hello, []), 0, 0, None
        while True:
            if record:
                yield from self.write(record)
                # Silence counts only after a record, because the program may not have called for a long time.
                record, patience = None, patience or _steps(_ANSWER_MS)
            if (start := self.stream.read(1)) is not None:
                yield from self.receive(host, start)
                quiet, patience = _steps(_PING_MS), None
            elif patience:
                _go_on(patience)
            if self.host:
                for item in self.queue:
                    if item[0] > written:
                        written, _, record = item
                        self.remove(written)  # a request is not sent again, because it could run twice
                        break
                else:
                    if told != self.seen or not (patience or any(quiet)):
                        told = self.seen
                        record = _encode({"type": "ack", "seen": told}, [])
            item = None  # frees a confirmed record
            if not record:
                yield

    def write(self, record: list) -> Generator:
        patience = _steps(_ANSWER_MS)
        for rest in map(memoryview, record):
            while len(rest):
                if count := self.stream.write(rest):
                    rest = rest[count:]
                else:
                    yield _go_on(patience)

    def read(self, size: int) -> Generator:
        data, patience = b"", _steps(_ANSWER_MS)
        while len(data) < size:
            try:
                more = self.stream.read(size - len(data))
            except MemoryError:  # the bytes stay in the socket until other tasks have finished with their messages
                more = None
            if more:
                data = data + more if data else more
            elif more is None:
                yield _go_on(patience)
            else:
                raise OSError(errno.ECONNRESET)
        return data

    def receive(self, host: str, start: bytes) -> Generator:
        """Read and process the record that begins with this byte."""
        _tidy_heap()
        head, sizes = None, [int.from_bytes(start + (yield from self.read(1)), "big")]
        for size in sizes:  # the head appends the sizes of the frames
            if sum(sizes) > 2 * self.hello["longest"]:
                raise Error("too large")
            if head:
                _tidy_heap()
                head["content"].append((yield from self.read(size)))
            else:
                head = json.loads((yield from self.read(size)))
                sizes += head.pop("sizes", ())
                head["content"] = []
        if "n" in head:  # the host sends the next delivery only after this one is confirmed
            self.delivery = head
        elif "got" in head:
            self.host, self.waiting = host, head["waiting"]
            self.hello["again"] = 1
            while self.queue and self.queue[0][0] <= head["got"]:
                topic, delivery = self.queue.pop(0)[1], self.delivery
                if delivery and topic == (delivery.get("group"), delivery.get("key")):
                    delivery["type"] = None  # a value from before this write
        elif "why" in head:
            raise Error(head["why"])
        elif head.get("id") in self.answers:
            self.answers[head["id"]] = head


class State:
    """Chosen keys of a shared state; see ``Device.state``. Use it like a dict."""

    def __init__(self, device: "Device", group: str, keys: list, longest: int) -> None:
        self._device, self.group, self.longest = device, group, longest
        self._values = dict.fromkeys(keys)  # JSON as text, which is smaller than its objects; bytes; or None
        self._versions, self._reads = {}, {}  # a read is the version that the program got, and the time
        self._lent = {}  # for each key, the list or dict that the program has: [object, its JSON, source, version]
        self._untold = []  # the keys that have arrived so far; None when all have
        self._function = None

    def on_change(self, function: Callable) -> Callable:
        """Call ``function(key, value)`` for the present values, and for each change. A deleted key has None."""
        self._function = function
        for key, value in self._values.items():
            if value is not None and key not in (self._untold or ()):
                self._tell(key)
        return function

    def get(self, key: str, default: object = None) -> object:
        """Return the value of a key, or the default. The first read waits for a host, or raises Error."""
        if self._values.get(key) is None:
            self._load()
        if key in self._values and (self._untold is None or key in self._versions):
            self._reads[key] = self._versions.get(key, 0), time.ticks_ms()
        self._save()
        source, lent = self._values.get(key), self._lent.get(key)
        if lent and lent[2] == source:
            return lent[0]
        lent = None  # frees the old object before the new one is made
        self._lent.pop(key, None)
        value = self._decode(key, default)
        if source is not None and isinstance(value, (list, dict)):
            self._lent[key] = [value, json.dumps(value), source, self._versions.get(key, 0)]
        return value

    def _save(self, may_forget: bool = False) -> None:
        """Write the lists and dicts that the program has changed in place. In a full heap, forget the long ones."""
        for key in self._values:
            if not (lent := self._lent.get(key)):
                continue
            if (text := json.dumps(lent[0])) != lent[1]:
                lent[1] = lent[2] = text
                self._reads[key] = lent[3], time.ticks_ms()
                self._send(key, (_to_json(lent[0]),))
            if may_forget and len(text) > _LONG_JSON and gc.mem_free() < _RESERVE:
                gc.collect()
                if gc.mem_free() < _RESERVE:
                    self._lent.pop(key, None)
                    self._device._report("heap full: read " + key + " again to change it")

    def _decode(self, key: str, default: object) -> object:
        value = self._values.get(key)
        return default if value is None else json.loads(value) if isinstance(value, str) else value

    def _load(self) -> None:
        for _ in _steps(0 if self._device._running else _HANDSHAKE_MS):  # a handler holds up the deliveries
            if self._untold is None:
                return
            self._device._step(_STEP_MS)
        raise Error("state not known yet")

    def __iter__(self) -> Generator:
        self._load()
        for key, value in self._values.items():
            if value is not None:
                yield key

    def __getitem__(self, key: str) -> object:
        if (value := self.get(key, self)) is self:
            raise KeyError(key)
        return value

    def __setitem__(self, key: str, value: object) -> None:
        self._lent.pop(key, None)
        self._send(key, (bytes(value) if isinstance(value, (bytes, bytearray)) else _to_json(value),))

    def __delitem__(self, key: str) -> None:
        self._lent.pop(key, None)
        self._send(key, ())

    def _send(self, key: str, frames: tuple) -> None:
        value = frames[0] if frames else None
        if key not in self._values or len(_to_frame(value)) > self.longest:
            raise ValueError("not in keys=, or too long for room=")
        head = {"type": "write", "group": self.group, "key": key, "bytes": isinstance(value, bytes)}
        head["at"] = time.ticks_ms()
        if key in self._reads:
            head["base"], head["read"] = self._reads.pop(key)
        self._device._session.post(head, frames, (self.group, key))
        self._change(key, value)
        self._device._flush(False)

    def _change(self, key: str, value: str | bytes | None) -> None:
        before, self._values[key] = self._values[key], value
        if value != before:
            self._tell(key)

    def _tell(self, key: str) -> None:
        reads, self._reads = self._reads, {}  # the function's reads are not those of the code that it interrupts
        self._device._call(self._function, (key, self._decode(key, None)))
        self._reads = reads

    def _receive(self, head: dict, content: list) -> None:
        """Take a value. The program hears of the first ones together, because its function may read other keys."""
        untold = self._untold
        if (key := head.get("key")) is None:
            self._untold = None
            for key in untold or ():
                self._tell(key)
            return
        value = (content[0] if head["bytes"] else content[0].decode()) if content else None
        self._versions[key] = head["version"]
        if (lent := self._lent.get(key)) and lent[2] == value:
            lent[3] = head["version"]
        if untold is not None and value != self._values[key]:
            self._values[key] = value
            if key not in untold:
                untold.append(key)
        self._change(key, value)


class Device:
    """A member of a cluster. It finds a host by itself, and goes on at another one if that fails.

    ``key`` comes from ``zyre keys device``. ``host`` is ``"IP"``, ``"IP:PORT"`` or a list of them, for networks without
    broadcasts. ``cluster`` and ``port`` are those of the nodes. ``longest`` limits each message, by default to 256, 512
    or 1,024 bytes, as the free heap allows. ``on_problem`` gets a sentence whenever something is lost or refused.
    """

    def __init__(
        self,
        name: str,
        groups: list = (),
        key: str = "",
        host: str | list = (),
        headers: dict | None = None,
        cluster: str = "",
        port: int = 5670,
        longest: int = 0,
        on_problem: Callable = print,
    ) -> None:
        import os  # one more global name would enlarge the table of the module

        pin, ticket = ((key or "").strip() + ".").split(".")[:2]  # an ESP8266 has no str.partition
        if key and (len(pin) != 32 or not ticket):
            raise ValueError("key= is not a device's key")
        gc.collect()
        longest = longest or 256 << min(gc.mem_free() // _ROOMY, 2)
        self.name, self.groups, self.longest, self.on_problem = name, _listed(groups), longest, on_problem
        hello = {
            "type": "hello",
            "name": name,
            "id": getattr(machine, "unique_id", bytes)().hex(),
            "life": os.urandom(8).hex(),
            "groups": self.groups,
            "headers": headers,
            "states": {},
            "longest": longest,
            "cluster": cluster,
            "port": port,
            "ticket": ticket,
            "float32": float(16777217) == 16777216,  # 32 bits cannot tell the two apart
        }
        self._session = _Session(hello, _listed(host or ()), pin)
        self._services, self._states = {}, {}
        self._function = self._reported = None
        self._tasks = 0  # tasks that wait in serve or request_async, and so drive the session
        self._delivered = 0  # the number of the last delivery
        self._running = 0  # functions of the program that have not returned yet

    @property
    def host(self) -> str | None:
        """The present host as ``IP:PORT``, or None without a connection."""
        return self._session.host

    def on_message(self, function: Callable) -> Callable:
        """Call ``function(message)`` for each whisper and shout."""
        self._function = function
        return function

    def service(self, name: str) -> Callable:
        """Return a decorator for ``function(request)``, which returns a frame, a tuple of frames, or nothing."""
        if callable(name):
            raise TypeError("use service(NAME)")

        def register(function: Callable) -> Callable:
            self._services[name] = function
            return function

        return register

    def state(self, group: str, keys: list, room: int = 0) -> State:
        """Follow these keys of a group's shared state. Their values share ``room`` bytes, or twice ``longest``."""
        keys = _listed(keys)
        if group in self._states or not keys:
            raise ValueError("name all keys in one state()")
        longest = min((room or 2 * self.longest) // len(keys), self.longest)
        self._states[group] = State(self, group, keys, longest)
        self._session.hello["states"][group] = {"keys": keys, "longest": longest}
        self._session.restart()
        return self._states[group]

    def join(self, group: str) -> None:
        """Join a group."""
        if group not in self.groups:
            self.groups.append(group)
        self._send({"type": "join", "group": group}, (), group)

    def leave(self, group: str) -> None:
        """Leave a group."""
        if group in self.groups:
            self.groups.remove(group)
        self._send({"type": "leave", "group": group}, (), group)

    def shout(self, group: str, *frames: object) -> bool:
        """Send bytes, text, or other values as JSON to a group. Returns False if too much waits for a host."""
        return self._send({"type": "shout", "group": group}, frames, None)

    def whisper(self, peer: str, *frames: object) -> bool:
        """Like ``shout``, to the peer with this name or uuid."""
        return self._send({"type": "whisper", "peer": peer}, frames, None)

    def request(self, peer: str, service: str, *frames: object, timeout: float = 10) -> Message:
        """Call a service of a peer, and return its answer. Raises Error."""
        return self._block(self._request(peer, service, frames, timeout))

    def request_async(self, peer: str, service: str, *frames: object, timeout: float = 10) -> Awaitable:
        """Like ``request``, for a task of asyncio."""
        _tidy_heap()
        return self._await(self._request(peer, service, frames, timeout))

    def run(self, seconds: float = sys.maxsize) -> None:
        """Call the program's functions for this time, by default without end."""
        self._block(_steps(seconds * 1000))

    def serve(self, seconds: float = sys.maxsize) -> Awaitable:
        """Like ``run``, for a task of asyncio. The program's functions may then be ``async``."""
        return self._await(_steps(seconds * 1000))

    def sync(self, timeout: float = 15) -> bool:
        """Wait until a host has all that was sent, and waiting messages and values are here. False at the timeout."""
        session = self._session
        self._save()
        session.post({"type": "sync"}, (), _MARK)
        for _ in _steps(timeout * 1000):
            self.run(0)
            if not session.queue and (self._running or not session.waiting):
                return True
        return False

    def sleep(self, seconds: float, timeout: float = 15) -> None:
        """``sync``, and go into deep sleep. The device stays a peer, and its host keeps its messages."""
        self.sync(timeout)
        self.close(seconds)
        getattr(machine, "deepsleep", time.sleep_ms)(max(1, int(seconds * 1000)))  # 0 would never end

    def close(self, seconds: float = 0) -> None:
        """Disconnect until the next call. The device leaves the cluster, unless it returns within ``seconds``."""
        session = self._session
        self._save()
        session.post({"type": "sleep", "seconds": seconds, "seen": self._delivered}, (), _MARK)
        self._flush(True)
        session.remove(_MARK)
        session.hello["again"] = seconds
        session.restart()
        if session.queue:
            self._report(_UNSENT)

    def _send(self, head: dict, frames: tuple, topic: object) -> bool:
        session = self._session
        size = 0
        for item in session.queue:
            size += sum(map(len, item[2])) + _OVERHEAD
        _tidy_heap()
        if not topic and size > (gc.mem_free() // _FREE_PER_QUEUED if _HEAP < _SMALL_HEAP else _QUEUE):
            self._flush(not self._reported)  # tasks do not wait for a host that is known to be missing
            if session.queue:
                self._report(_UNSENT)
                return False
        session.post(head, frames, topic)
        self._flush(False)
        return True

    def _flush(self, must_wait: bool) -> None:
        """Wait for the host's confirmation, because a blocking program may not call again for a long time."""
        session = self._session
        if self._tasks and not must_wait:
            return
        for _ in _steps(_HANDSHAKE_MS):
            self._advance()
            if "why" in (session.delivery or ()):  # a program that only sends must hear of refusals, too
                self._step(0)
            if not session.queue or session.error:
                return
            session.poll.poll(_STEP_MS)

    def _request(self, peer: str, service: str, frames: tuple, timeout: float) -> Generator:
        session, number = self._session, 0
        try:
            for _ in _steps(timeout * 1000):
                if not number and session.poll.poll(0):
                    self._advance()  # a request is sent only once, so first see whether the host has hung up
                    continue
                # Requests take turns, so that all answers fit. An earlier request may depend on that of a function.
                if not number and session.host and len(session.answers) < _HEAP // _ROOMY + self._running:
                    number = session.number + 1
                    head = {"type": "request", "id": number, "peer": peer, "service": service, "timeout": timeout}
                    session.post(head, frames, number)
                    session.answers[number] = head = None
                yield
                if number and (head := session.answers.get(number, {"error": "host lost"})):
                    if "error" in head:
                        raise Error(head["error"])
                    return Message(head)
            raise Error("no answer")
        finally:
            session.answers.pop(number, None)
            session.remove(number)

    def _block(self, steps: Generator) -> object:
        try:
            while True:
                next(steps)
                self._step(_STEP_MS)
        except StopIteration as end:
            return end.value
        finally:
            steps.close()

    async def _await(self, steps: Generator) -> object:
        import asyncio

        self._tasks += 1
        try:
            while True:
                next(steps)
                self._step(0)
                await asyncio.sleep_ms(_STEP_MS)  # its streams know neither UDP nor several readers
        except StopIteration as end:
            return end.value
        finally:
            self._tasks -= 1
            steps.close()

    def _save(self) -> None:
        for _, state in self._states.items():
            state._save(_HEAP < _SMALL_HEAP)

    def _advance(self) -> None:
        session = self._session
        if not self._running:
            session.seen = self._delivered
        try:
            next(session.steps)
        except (StopIteration, MemoryError):  # Ctrl-C or a full heap has ended the generator
            session.restart()
        if session.host:
            self._reported = None
        elif session.error and self._reported != _UNSENT:
            self._report(session.error)

    def _report(self, why: str) -> None:
        if why != self._reported:
            self._reported = why
            self._call(self.on_problem, (why,))

    def _step(self, milliseconds: int) -> None:
        """Deliver the next message, or wait for one. The functions of the last one must have ended, which bounds the
        memory."""
        session = self._session
        self._save()
        self._advance()
        head = session.delivery
        if self._running or not head:
            session.poll.poll(milliseconds)
            return
        session.delivery = None
        if head["n"] != self._delivered:
            self._delivered = head["n"]
            _tidy_heap()
            try:
                self._deliver(head)
            except Exception as error:  # nonsense of a false host, or the program has filled the heap
                sys.print_exception(error)
            self._advance()

    def _deliver(self, head: dict) -> None:
        kind, content = head["type"], head["content"]
        if kind in ("value", "loaded"):
            for item in self._session.queue:
                if item[1] == (head["group"], head.get("key")):
                    return  # the device's own write is newer
            self._states[head["group"]]._receive(head, content)
        elif kind == "request":
            function, request = self._services.get(head["service"]), head["id"]
            self._call(function, (Message(head),), request)
        elif "why" in head:
            self._call(self.on_problem, (head["why"],))
        elif "peer" in head:
            self._call(self._function, (Message(head),))

    def _call(self, function: Callable | None, args: tuple, request: int = 0) -> None:
        _tidy_heap()
        call = self._answer(function, args, request)
        if any(call):
            import asyncio

            asyncio.create_task(call)  # noqa: RUF006 (the loop of MicroPython keeps its tasks)

    def _answer(self, function: Callable | None, args: tuple, request: int) -> Generator:
        """Run a function of the program, and answer the request, if there is one. Yields True to become a task."""
        self._running += 1
        try:
            result = function and function(*args)
            if hasattr(result, "throw"):
                if not self._tasks:
                    raise TypeError("async needs serve()")
                yield True
                result = yield from result
            if request:
                head = {"type": "answer", "id": request}
                if not function:
                    head["error"] = ""
                frames = () if result is None else result if isinstance(result, tuple) else (result,)
                self._session.post(head, frames, None)
        except Exception as error:
            sys.print_exception(error)
            if request:
                self._session.post({"type": "answer", "id": request, "error": repr(error)[:_LONGEST_ERROR]}, (), None)
        finally:
            self._running -= 1
