"""Computers whose only network is a modelled channel. Each is a network namespace with a tap device."""

from __future__ import annotations

import fcntl
import json
import os
import select
import struct
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from multiprocessing.connection import Connection
from pathlib import Path
from typing import Any, NamedTuple

from bench.air.channel import Channel, Profile
from bench.harness.children import Child, spawn

__all__ = ["Cost", "Room", "Station", "address_of", "open_room", "until"]

#: From linux/if_tun.h: TUNSETIFF, and IFF_TAP with IFF_NO_PI.
_ATTACH, _PLAIN_TAP = 0x400454CA, 0x1002
#: Shortest sleep of the channel in seconds, so that it handles several frames at once.
_TICK = 0.0003
#: Seconds after which a measurement is given up.
_PATIENCE = 180


class Cost(NamedTuple):
    """The use of the channel."""

    seconds: float
    frames: float
    bytes: float


def address_of(computer: int) -> str:
    return f"10.77.0.{computer + 1}"


def until(condition: Callable[[], object]) -> None:
    """Wait for a condition. Raises TimeoutError."""
    deadline = time.monotonic() + _PATIENCE
    while not condition():
        if time.monotonic() > deadline:
            raise TimeoutError(f"no result within {_PATIENCE} s")
        time.sleep(0.05)


class Station:
    """A process of ``bench.air.stations``."""

    def __init__(self, child: Child) -> None:
        self._child = child

    def call(self, method: str, *arguments: object) -> Any:
        self._child.tell(json.dumps([method, arguments], default=str))
        return json.loads(self._child.hear())


class Room:
    """All processes end with ``stack``."""

    def __init__(self, stack: ExitStack, holders: list[int], meter: Connection) -> None:
        self._stack, self._holders, self._meter = stack, holders, meter
        self._root = Path(stack.enter_context(tempfile.TemporaryDirectory(ignore_cleanup_errors=True)))

    def folder(self, computer: int, name: str = "") -> Path:
        """Return a folder in the home of a computer."""
        (path := self._root / str(computer) / name).mkdir(parents=True, exist_ok=True)
        return path

    def _on(self, computer: int, *command: object) -> list[str]:
        home = self.folder(computer)
        variables = "env", "-u", "ZYRE_INTERFACE", f"HOME={home}", f"TMPDIR={home}"
        return [*_within(self._holders[computer]), *variables, *map(str, command)]

    def run(self, computer: int, *command: object, check: bool = True) -> str:
        """Run a command to its end, and return its output."""
        words = self._on(computer, *command)
        return subprocess.run(words, input="", capture_output=True, text=True, timeout=_PATIENCE, check=check).stdout

    def serve(self, computer: int, *command: object) -> None:
        """Start a command, without its output."""
        nothing = subprocess.DEVNULL
        server = subprocess.Popen(self._on(computer, *command), stdin=nothing, stdout=nothing, stderr=nothing)
        self._stack.callback(server.wait, _PATIENCE)
        self._stack.callback(server.terminate)

    def stations(self, kind: str, count: int, *groups: str) -> list[Station]:
        """Start a station on the first computers, and let them meet. All but the first join the groups."""
        program = sys.executable, "-m", "bench.air.stations", kind
        commands = (self._on(computer, *program, *(groups if computer else ())) for computer in range(count))
        stations = [Station(self._stack.enter_context(Child(*command))) for command in commands]
        until(lambda: all(one.call("knows", count - 1) for one in stations))
        time.sleep(1)
        return stations

    def used(self, since: Cost | None = None) -> Cost:
        """Return the use of the channel since an earlier result."""
        self._meter.send(None)
        now: Cost = self._meter.recv()
        return now if since is None else Cost(*(late - early for late, early in zip(now, since, strict=True)))


@contextmanager
def open_room(computers: int, profile: Profile, seed: int) -> Iterator[Room]:
    """The caller must be in a private network, in which it may create devices."""
    with ExitStack() as stack:
        holders = [stack.enter_context(Child("unshare", "-n", "sh", "-c", "echo; exec cat")) for _ in range(computers)]
        for holder in holders:
            if not holder.hear():
                raise OSError("a network namespace cannot be created")
        pids = [holder.pid for holder in holders]
        process, meter = spawn(_carry, pids, profile, seed)
        stack.callback(process.join)
        stack.enter_context(meter)
        room = Room(stack, pids, meter)
        room.used()  # the answer comes when all devices exist
        yield room


def _within(holder: int) -> list[str]:
    return ["nsenter", f"--net=/proc/{holder}/ns/net"]


def _plug_in(computer: int, holder: int) -> int:
    """Give a computer its device, and return the descriptor of the other end."""
    tap = os.open("/dev/net/tun", os.O_RDWR | os.O_NONBLOCK)
    fcntl.ioctl(tap, _ATTACH, struct.pack("16sH", b"wlan0", _PLAIN_TAP).ljust(40, b"\0"))
    subprocess.run(["ip", "link", "set", "wlan0", "netns", str(holder)], check=True)
    steps = (
        f"link set wlan0 addrgenmode none address 02:77:00:00:00:{computer:02x}",
        f"address add {address_of(computer)}/24 broadcast + dev wlan0",
        "link set wlan0 up",
        "link set lo up",
        "route replace 10.77.0.0/24 dev wlan0 congctl cubic",  # the default of most systems, but not of all
        "route add 224.0.0.0/4 dev wlan0",  # zenoh finds peers by multicast
    )
    subprocess.run([*_within(holder), "ip", "-batch", "-"], input="\n".join(steps), text=True, check=True)
    return tap


def _carry(meter: Connection, holders: list[int], profile: Profile, seed: int) -> None:
    """Move frames between the devices, and answer ``Room.used``, until ``meter`` is closed."""
    taps = [_plug_in(computer, holder) for computer, holder in enumerate(holders)]
    with suppress(PermissionError):  # busy stations must not delay the channel
        os.nice(-10)
    channel, began = Channel(len(taps), profile, seed), time.monotonic()
    with suppress(EOFError, KeyboardInterrupt):
        while True:
            pause = min(max(began + channel.next_arrival - time.monotonic(), _TICK), 1.0)
            ready = select.select([*taps, meter.fileno()], [], [], pause)[0]
            now = time.monotonic() - began
            for computer, frame in channel.arrivals(now):
                os.write(taps[computer], frame)
            for descriptor in ready:
                if descriptor == meter.fileno():
                    meter.recv()
                    meter.send(Cost(now, channel.frames, channel.bytes))
                    continue
                with suppress(BlockingIOError):
                    for _ in range(profile.queue):
                        channel.offer(taps.index(descriptor), os.read(descriptor, 2048), now)
