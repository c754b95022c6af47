"""What the flight recorder costs: ``python -m bench.recorder``.

One node sends to another, whose flight recorder works in every second turn. The turns are short, so other load on the
machine affects both kinds. It is the same node in all turns, because even two equal nodes of one process differ by some
percent. The result is the ratio of the messages per second, for streams of small messages, messages that are sent
together, large ones, and round trips.
"""

from __future__ import annotations

import argparse
import statistics
import time

import zyre
from bench.harness.children import python
from bench.harness.network import enter, unused_port

#: The turns of a round. The first turn after another way of sending is slower, so the order changes with each round.
TURNS = (("on", "off", "off", "on"), ("off", "on", "on", "off"))
#: Messages of one turn, for each way to send them.
AMOUNTS = {"stream": 20_000, "together": 50_000, "1 kB": 10_000, "round trips": 300}


def receive(port: int) -> None:
    """Count messages, and answer when a turn is complete."""
    with zyre.Node("receiver", port=port, interface="lo") as node:
        queue = node._host.event_queue
        recorder = queue.flight_recorder
        expected = 0
        for event in node:
            if isinstance(event, zyre.Exit):
                return
            if isinstance(event, zyre.Whisper):
                if event.content[0] == b"expect":
                    queue.flight_recorder = recorder if event.content[2] == b"on" else None
                    expected = int(event.content[1])
                    began = time.process_time()
                    node.whisper(event.peer, "ready")
                    continue
                expected -= 1
                if expected == 0:
                    node.whisper(event.peer, str(time.process_time() - began))
                elif event.content[0] == b"ping":
                    node.whisper(event.peer, "pong")


def next_message(node: zyre.Node) -> bytes:
    while not isinstance(event := node.recv(120), zyre.Whisper):
        pass
    return event.content[0]


def turn(node: zyre.Node, peer: zyre.Peer, way: str, recorder: str) -> tuple[float, float]:
    """Send messages in one of the ways. Returns how many arrived per second, and per second of the receiver's CPU
    time."""
    amount = AMOUNTS[way]
    node.whisper(peer, "expect", str(amount), recorder)
    next_message(node)
    began = time.perf_counter()
    if way == "round trips":
        for _ in range(amount):
            node.whisper(peer, b"ping")
            answer = next_message(node)
    else:
        content = b"x" * (1000 if way == "1 kB" else 20)
        if way == "together":
            node.whisper_many(peer, [content] * amount)
        else:
            send = node.whisper
            for _ in range(amount):
                send(peer, content)
        answer = next_message(node)
    return amount / (time.perf_counter() - began), amount / float(answer)


def main() -> None:
    """Run the receiver and the comparison."""
    options = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    options.add_argument("ways", nargs="*", metavar="WAY", help=f"ways to send; all by default: {', '.join(AMOUNTS)}")
    options.add_argument("--rounds", type=int, default=40)
    options.add_argument("--port", type=int, default=0, help=argparse.SUPPRESS)
    chosen = options.parse_args()
    if unknown := set(chosen.ways) - set(AMOUNTS):
        options.error(f"there is no way {unknown.pop()!r}")
    if chosen.port:
        receive(chosen.port)
        return
    enter()
    port = unused_port()
    with python("bench.recorder", "--port", port), zyre.Node("sender", port=port, interface="lo") as node:
        while not node.peers:
            node.recv(60)
        for way in chosen.ways or AMOUNTS:
            compare(node, node.peers.named("receiver")[0], way, chosen.rounds)


def compare(node: zyre.Node, peer: zyre.Peer, way: str, rounds: int) -> None:
    """Print the results for one way to send."""
    found: list[dict[str, list[tuple[float, float]]]] = []
    for number in range(rounds + 1):
        rates: dict[str, list[tuple[float, float]]] = {"on": [], "off": []}
        for recorder in TURNS[number % 2]:
            rates[recorder].append(turn(node, peer, way, recorder))
        found.append(rates)
    del found[0]  # the first round warms up
    for index, what in enumerate(("messages/s", "messages per CPU second of the receiver")):
        on, off = ([sum(rate[index] for rate in rates[recorder]) / 2 for rates in found] for recorder in ("on", "off"))
        ratios = sorted(one / other for one, other in zip(on, off, strict=True))
        quarter = len(ratios) // 4
        print(
            f"{way:12} on {statistics.median(on):10,.0f}   off {statistics.median(off):10,.0f}   "
            f"ratio {statistics.median(ratios):.3f} ({ratios[quarter]:.3f} to {ratios[-1 - quarter]:.3f})  {what}",
            flush=True,
        )


if __name__ == "__main__":
    main()
