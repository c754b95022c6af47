"""Published dataclasses beside zenoh with ``json``, and typed calls beside plain requests, between two computers.

    python -m bench.messages.values [--rounds 5] [--messages 100000] [--calls 5000]

The computers are two network namespaces. Each subscriber builds the dataclass from every message, and the rate is that
at which it does so. zenoh's publisher blocks when the network is full, and writes ``vars(reading)``, which is quicker
than ``dataclasses.asdict``. The request carries the same two numbers as the call, as JSON.
"""

from __future__ import annotations

import argparse
import json
import sys
import threading
import time
from collections.abc import Callable
from dataclasses import dataclass
from statistics import median
from typing import Any

from tests.lan.lab import Host, Lab

import zyre
from bench.harness.children import Child
from bench.harness.network import enter_or_exit

_TOPIC = "climate/kitchen"
_ZENOH_PORT = 7447
#: Seconds without a message after which a subscriber takes the rest for lost.
_SILENCE = 3.0


@dataclass
class Reading:
    sensor: str
    number: int
    celsius: float
    is_valid: bool


def add(x: float, y: float) -> float:
    return x + y


class _Counter:
    """Counts the readings that a subscriber gets, and the time from the first to the last."""

    def __init__(self, expected: int) -> None:
        self._expected, self._count = expected, 0
        self._first = self._last = 0.0
        self._is_complete = threading.Event()

    def take(self, reading: Reading) -> None:
        self._last = time.perf_counter()
        self._first = self._first or self._last
        self._count += 1
        if self._count == self._expected:
            self._is_complete.set()

    def report(self) -> None:
        print("ready", flush=True)
        while not self._is_complete.wait(_SILENCE) and (not self._count or time.perf_counter() < self._last + _SILENCE):
            pass
        print(self._count / (self._last - self._first), self._expected - self._count, flush=True)


def _zenoh_session(role: str, address: str) -> Any:
    import zenoh

    config = zenoh.Config()
    config.insert_json5("scouting/multicast/enabled", "false")
    config.insert_json5("transport/shared_memory/enabled", "false")  # the namespaces share their memory
    config.insert_json5(f"{role}/endpoints", json.dumps([f"tcp/{address}:{_ZENOH_PORT}"]))
    return zenoh.open(config)


def _subscribe_with_zenoh(count: int, address: str) -> None:
    counter = _Counter(count)
    with _zenoh_session("listen", address) as session:
        session.declare_subscriber("climate/*", lambda got: counter.take(Reading(**json.loads(got.payload.to_bytes()))))
        counter.report()


def _publish_with_zenoh(count: int, address: str) -> None:
    import zenoh

    with _zenoh_session("connect", address) as session:
        publisher = session.declare_publisher(_TOPIC, congestion_control=zenoh.CongestionControl.BLOCK)
        time.sleep(1.0)  # zenoh sends nothing until it knows the subscriber
        for number in range(count):
            publisher.put(json.dumps(vars(Reading("kitchen", number, 21.5, True))))
        sys.stdin.read()


def _subscribe_with_zyre(count: int, address: str) -> None:
    counter = _Counter(count)
    with zyre.Node() as node:
        node.subscribe("climate/*", Reading)(counter.take)
        counter.report()


def _publish_with_zyre(count: int, address: str) -> None:
    with zyre.Node() as node:
        time.sleep(1.0)  # as for zenoh
        for number in range(count):
            node.publish(_TOPIC, Reading("kitchen", number, 21.5, True))
        sys.stdin.read()


def _provide(count: int, address: str) -> None:
    with zyre.Node("provider") as node:
        node.function(add)
        node.service("plain", codec="json")(lambda request: add(*request.json()))
        print("ready", flush=True)
        sys.stdin.read()


def _call(count: int, address: str) -> None:
    def rate(call: Callable[[], object]) -> float:
        call()
        began = time.perf_counter()
        for _ in range(count):
            call()
        return count / (time.perf_counter() - began)

    with zyre.Node() as node:
        provider, typed = node.wait_for("provider", 10), node.remote(add)
        plain = rate(lambda: node.request(provider, "plain", [1.5, 2.5], codec="json").json())
        print(rate(lambda: typed(1.5, 2.5)), plain, flush=True)


_ROLES = {
    role.__name__: role
    for role in (_subscribe_with_zenoh, _publish_with_zenoh, _subscribe_with_zyre, _publish_with_zyre, _provide, _call)
}


def _run(hosts: tuple[Host, Host], first: Callable[..., None], second: Callable[..., None], count: int) -> list[float]:
    """Run two roles on the two computers, and return the numbers that the measuring one prints."""

    def start(host: Host, role: Callable[..., None]) -> Child:
        return Child(*host.prefix, sys.executable, "-m", __spec__.name, role.__name__, count, hosts[0].address)

    with start(hosts[0], first) as receiver:
        receiver.hear()
        with start(hosts[1], second) as sender:
            return [float(word) for word in (sender if second is _call else receiver).hear().split()]


def _show(title: str, names: tuple[str, str], pairs: list[tuple[float, float]]) -> None:
    ratios = [ours / theirs for ours, theirs in pairs]
    ours, theirs = (median(rates) for rates in zip(*pairs, strict=True))
    print(f"{title}: {names[0]} {ours:,.0f}/s, {names[1]} {theirs:,.0f}/s")
    print(f"  ratio {median(ratios):.2f} ({min(ratios):.2f} to {max(ratios):.2f})")


def main() -> None:
    """Measure in turns, and print the medians."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--messages", type=int, default=100_000)
    parser.add_argument("--calls", type=int, default=5000)
    options = parser.parse_args()
    enter_or_exit()
    published, called, lost = [], [], 0.0
    with Lab() as lab:
        hosts = lab.host("one", "lan"), lab.host("two", "lan")
        for _ in range(options.rounds):
            ours, missing = _run(hosts, _subscribe_with_zyre, _publish_with_zyre, options.messages)
            theirs, _ = _run(hosts, _subscribe_with_zenoh, _publish_with_zenoh, options.messages)
            typed, plain = _run(hosts, _provide, _call, options.calls)
            published.append((ours, theirs))
            called.append((typed, plain))
            lost += missing
    _show("dataclasses", ("zyre", "zenoh with json"), published)
    print(f"  zyre lost {lost:,.0f} of {options.rounds * options.messages:,}")
    _show("calls", ("typed", "request"), called)


if __name__ == "__main__":
    if sys.argv[1:2] and sys.argv[1] in _ROLES:
        _ROLES[sys.argv[1]](int(sys.argv[2]), sys.argv[3])
    else:
        main()
