"""The contestants: one module for each; each end runs in its own process (see `console.End`).

To measure zyre in another mode, add a line to CONTESTANTS: its options are the keyword arguments of zyre.Node.
"""

from __future__ import annotations

import importlib.util
from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from tests.peers.libzyre import find_library

__all__ = ["CONTESTANTS", "Contestant", "contestant", "missing"]

#: For contestants without comparable discovery or peers.
_TRAFFIC_ONLY = frozenset({"discovery", "present", "memory", "churn"})


@dataclass(frozen=True)
class Contestant:
    """An implementation and its options."""

    name: str
    module: str
    options: Mapping[str, Any] = field(default_factory=dict, hash=False)
    """JSON arguments for the constructor of the module's End."""
    pace: float = 1.0
    """Scales the number of messages, so that all contestants take about the same time."""
    skips: frozenset[str] = frozenset()
    """Measures in which it does not take part."""
    largest_group: int = 50
    """Largest group for shouts."""
    frame_readers: int = 0
    """Largest number of readers of camera frames; 0 if it does not send any."""
    face: str = "threads"
    secured: bool = False
    reliable: bool = False
    receiver: str = ""
    """The contestant that receives, if it is another one."""
    is_released: bool = False
    """Whether it runs the last release of zyre, from git."""


PLAIN: Mapping[str, Any] = {"extensions": ()}
_SECURED: Mapping[str, Any] = {"secured": True, "skips": _TRAFFIC_ONLY, "largest_group": 10}
_SECURED_PAIR: Mapping[str, Any] = {"secured": True, "skips": _TRAFFIC_ONLY | {"shout"}}
_SECRET: Mapping[str, Any] = {"secret": "correct horse battery staple"}
_WHISPERS: Mapping[str, Any] = {"skips": _TRAFFIC_ONLY | {"roundtrip", "two-way", "shout"}}

#: Contestants that differ from others in the way a program waits.
_ROUND_TRIPS: Mapping[str, Any] = {"skips": _TRAFFIC_ONLY | {"whisper", "two-way", "shout"}}
_FRAMES: Mapping[str, Any] = {"skips": _TRAFFIC_ONLY | {"whisper", "two-way", "shout", "roundtrip"}}
_SHOUT: Mapping[str, Any] = {"frames": "shout"}

CONTESTANTS = (
    Contestant("zyre", "zyre_threads", PLAIN),
    Contestant("zyre asyncio", "zyre_async", PLAIN, face="asyncio", skips=_TRAFFIC_ONLY, largest_group=10),
    Contestant("zyre trio", "zyre_async", PLAIN, face="trio", skips=_TRAFFIC_ONLY, largest_group=10),
    Contestant("zyre own kind", "zyre_threads", pace=5.0, skips=_TRAFFIC_ONLY),
    Contestant("zyre released", "zyre_threads", pace=5.0, skips=_TRAFFIC_ONLY, largest_group=10, is_released=True),
    Contestant("zyre own kind, TCP", "zyre_threads", {"tcp": True}, pace=5.0, skips=_TRAFFIC_ONLY | {"shout"}),
    Contestant("zyre own kind, asyncio", "zyre_async", face="asyncio", **_ROUND_TRIPS),
    Contestant("zyre own kind, trio", "zyre_async", face="trio", **_ROUND_TRIPS),
    *(
        Contestant(f"zyre by {way}", "zyre_threads", {"by": way}, pace=5.0, **_WHISPERS)
        for way in ("Peer", "event", "name")
    ),
    Contestant("zyre journal", "zyre_threads", {"journal": True}, **_ROUND_TRIPS),
    Contestant("zyre journal, ZeroMQ", "zyre_threads", {"journal": True, "direct": False}, **_ROUND_TRIPS),
    Contestant("zyre own kind, many", "zyre_threads", {"bulk": True}, pace=5.0, skips=_TRAFFIC_ONLY),
    Contestant("zyre secret, own kind", "zyre_threads", _SECRET, pace=5.0, **_SECURED),
    Contestant("zyre secret, TCP", "zyre_threads", {**_SECRET, "tcp": True}, pace=5.0, **_SECURED_PAIR),
    Contestant("zyre secret, CURVE", "zyre_threads", {**_SECRET, "direct": False}, pace=5.0, **_SECURED_PAIR),
    Contestant("zyre secret", "zyre_threads", {**PLAIN, **_SECRET}, **_SECURED),
    Contestant("zyre curve", "zyre_threads", {**PLAIN, "curve": True}, **_SECURED),
    Contestant("zyre to libzyre", "zyre_threads", receiver="libzyre", **_WHISPERS),
    Contestant("zyre whisper", "zyre_threads", frame_readers=1, **_FRAMES),
    Contestant("zyre shout", "zyre_threads", _SHOUT, frame_readers=4, **_FRAMES),
    Contestant("zyre secured", "zyre_threads", {**_SECRET, **_SHOUT}, frame_readers=1, secured=True, **_FRAMES),
    Contestant("zyre array", "zyre_threads", {"frames": "array"}, frame_readers=1, **_FRAMES),
    Contestant("libzyre", "libzyre"),
    Contestant("libzyre curve", "libzyre", {"curve": True}, **_SECURED),
    Contestant("pyre", "pyre", pace=0.3, skips=_TRAFFIC_ONLY - {"memory"}, largest_group=10),
    Contestant("zenoh", "zenoh_peer", pace=5.0, skips=_TRAFFIC_ONLY, frame_readers=4),
    Contestant("zenoh TLS", "zenoh_peer", {"tls": True}, pace=5.0, **_SECURED_PAIR),
    Contestant("iceoryx2", "iceoryx2_peer", frame_readers=4, **_FRAMES),
    Contestant("imagezmq", "imagezmq_peer", frame_readers=1, **_FRAMES),
    Contestant("imagezmq PUB", "imagezmq_peer", {"publish": True}, frame_readers=1, **_FRAMES),
    Contestant("ring", "bare_ring", frame_readers=4, **_FRAMES),
    Contestant("pyzmq", "bare", pace=3.0, skips=_TRAFFIC_ONLY),
    Contestant("socket", "bare_socket", **_WHISPERS),
    Contestant("socket, TCP", "bare_socket", {"tcp": True}, **_WHISPERS),
    Contestant("socket, TCP, AES", "bare_socket", {"tcp": True, "cipher": True}, secured=True, **_WHISPERS),
)


def contestant(name: str) -> Contestant:
    """The contestant of that name."""
    return next(one for one in CONTESTANTS if one.name == name)


#: The import that a module needs, and its package.
_NEEDS = {
    "pyre": ("pyre", "zeromq-pyre"),
    "zenoh_peer": ("zenoh", "eclipse-zenoh"),
    "iceoryx2_peer": ("iceoryx2", "iceoryx2"),
    "imagezmq_peer": ("imagezmq", "imagezmq"),
}


def missing(one: Contestant) -> str:
    """Return the reason why a contestant cannot run here, or an empty string."""
    if "libzyre" in (one.module, one.receiver) and find_library() is None:
        return "libzyre comes with the wheel ingescape, which is not installed."
    if one.is_released and not Path(__file__).parents[2].joinpath(".git").exists():
        return "the release comes with git's history, which is missing."
    needed, package = ("trio", "trio") if one.face == "trio" else _NEEDS.get(one.module, ("zmq", "pyzmq"))
    if importlib.util.find_spec(needed) is None:
        return f"{needed} comes with the package {package}, which is not installed."
    return ""
