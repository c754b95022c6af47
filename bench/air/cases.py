"""The situations that are measured. Each function takes the name of a contestant, and returns its figures."""

from __future__ import annotations

import random
import sys
import time
from collections.abc import Callable
from contextlib import AbstractContextManager, suppress
from functools import partial
from pathlib import Path
from typing import NamedTuple, TypeAlias

from bench.air.channel import Profile
from bench.air.room import Room, address_of, open_room, until
from bench.air.syncthing import share_by_syncthing

__all__ = ["CASES", "Figures", "Setting"]

Figures: TypeAlias = dict[str, float]
_ZYRE = sys.executable, "-m", "zyre"


class Setting(NamedTuple):
    profile: Profile
    seed: int
    scale: float
    """The part of the usual amounts."""

    def room(self, computers: int) -> AbstractContextManager[Room]:
        return open_room(computers, self.profile, self.seed)

    def scaled(self, amount: float) -> int:
        return max(1, round(amount * self.scale))


def large(setting: Setting, contestant: str) -> Figures:
    """One shout of 3 MB to 19 members."""
    with setting.room(count := 1 + setting.scaled(19)) as room:
        sender, *readers = room.stations(contestant, count, "photos")
        before = room.used()
        sender.call("publish", "photos", 3_000_000)
        until(lambda: all(reader.call("ages", "photos") for reader in readers))
        cost = room.used(before)
        return {"s": max(reader.call("ages", "photos")[0] for reader in readers), "MB": cost.bytes / 1e6}


def robot(setting: Setting, contestant: str) -> Figures:
    """Control messages at 50 Hz, beside frames of 200 kB at 30 Hz."""
    seconds = setting.scaled(20)
    with setting.room(2) as room:
        sender, reader = room.stations(contestant, 2, "control", "camera")
        sender.call("publish", "camera", 200_000, 30 * seconds, 1 / 30)
        sender.call("publish", "control", 64, 50 * seconds, 1 / 50)
        time.sleep(seconds + 2)
        ages, frames = sorted(reader.call("ages", "control")), len(reader.call("ages", "camera"))
    arrived = len(ages) / (50 * seconds)
    return {"ms, p99": 1000 * ages[int(0.99 * len(ages))], "% arrive": 100 * arrived, "frames/s": frames / seconds}


def shell(setting: Setting, contestant: str) -> Figures:
    """``zyre shout`` to six members, each time from a computer that has just joined the network."""
    tries = setting.scaled(20)
    with setting.room(7 + tries) as room:
        members = room.stations(contestant, 7, "LAB")[1:]
        before = room.used()
        for computer in range(7, 7 + tries):
            room.run(computer, *_ZYRE, "shout", "LAB", "a message", check=False)
        seconds = room.used(before).seconds
        return {"missed": sum(tries - len(one.call("ages", "LAB")) for one in members), "s each": seconds / tries}


def _copy(setting: Setting, contestant: str, content: bytes, *options: str) -> Figures:
    with setting.room(2) as room:
        source, inbox = room.folder(0) / "file", room.folder(1, "inbox")
        source.write_bytes(content)
        if contestant == "rsync":
            (config := room.folder(1) / "rsyncd.conf").write_text(
                f"reverse lookup = no\n[inbox]\npath = {inbox}\nread only = no\nuid = 0\ngid = 0\n"
            )
            room.serve(1, "rsync", "--daemon", "--no-detach", "--config", config)
            send = partial(room.run, 0, "rsync", *options, source, f"{address_of(1)}::inbox")
        else:
            sender, receiver = room.stations(contestant, 2)
            receiver.call("receive_files", inbox)
            send = partial(sender.call, "send_file", source)
        time.sleep(1)
        before = room.used()
        send()
        cost = room.used(before)
        assert _has(inbox / "file", content)
    return {"s": cost.seconds, "MB": cost.bytes / 1e6}


def file(setting: Setting, contestant: str) -> Figures:
    """A file of 60 MB that cannot be compressed."""
    return _copy(setting, contestant, random.Random(setting.seed).randbytes(setting.scaled(60e6)))


def text(setting: Setting, contestant: str) -> Figures:
    """20 MB of measurements as CSV."""
    chance = random.Random(setting.seed)
    rows = (f"{1_800_000_000 + n},room {n % 12},{chance.gauss(21, 2):.2f}\n" for n in range(setting.scaled(830_000)))
    return _copy(setting, contestant, "".join(rows).encode(), "-z")


def share(setting: Setting, contestant: str) -> Figures:
    """Changes of 1 kB in a shared file of 30 MB."""
    chance, size, figures = random.Random(setting.seed), setting.scaled(30e6), {}
    content = bytearray(chance.randbytes(size))
    changes = {"changed": slice(size // 2, size // 2 + 1000), "appended": slice(size, None), "inserted": slice(0, 0)}
    with setting.room(2) as room:
        here, there = folders = [room.folder(computer, "shared") for computer in (0, 1)]
        (here / "file").write_bytes(content)
        if contestant == "syncthing":
            share_by_syncthing(room, folders)
        else:
            for computer, folder in enumerate(folders):
                room.serve(computer, *_ZYRE, "share", folder, "shared")
        until(has_arrived := partial(_has, there / "file", content))
        for name, place in changes.items():
            time.sleep(2)
            content[place], before = chance.randbytes(1000), room.used()
            (here / "file").write_bytes(content)
            until(has_arrived)
            figures[f"kB, {name}"] = room.used(before).bytes / 1000
    return figures


def _has(path: Path, content: bytes | bytearray) -> bool:
    with suppress(FileNotFoundError):
        return path.read_bytes() == content
    return False


def state(setting: Setting, contestant: str) -> Figures:
    """Each of 20 members writes to a shared state once a second."""
    seconds = setting.scaled(16)
    with setting.room(count := 1 + setting.scaled(19)) as room:
        members = room.stations(contestant, count)
        for member in members:
            member.call("read")
        time.sleep(12)  # clocks are compared more often at first
        before = room.used()
        time.sleep(seconds)
        idle, before = room.used(before), room.used()
        for number in range(writes := seconds * count):  # few writes would vanish in the variation of idle traffic
            members[number % count].call("write", number)
            time.sleep(1 / count)
        busy = room.used(before)
        until(lambda: all(member.call("read") == writes - 1 for member in members))
    return {"frames a write": (busy.frames - idle.frames * busy.seconds / idle.seconds) / writes}


class Case(NamedTuple):
    measure: Callable[[Setting, str], Figures]
    profile: str
    rival: str = ""


CASES = {
    "large": Case(large, "home", "TCP"),
    "robot": Case(robot, "home", "zenoh"),
    "shell": Case(shell, "crowded"),
    "file": Case(file, "far", "rsync"),
    "text": Case(text, "home", "rsync"),
    "share": Case(share, "home", "syncthing"),
    "state": Case(state, "home"),
}
