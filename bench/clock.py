"""How closely programs act together: ``python -m bench.clock``.

Ten programs on this computer act at one moment, in three ways by turns: each gets a message ``at`` that moment, or is
told the moment before and waits for it with ``clock.sleep_until``, or with ``time.sleep`` by the clock that all
processes of a computer share. The result is the time from the first to the last one that acts. Other load on the
machine affects all ways. The clocks of the programs may differ by ``clock.error``, so the last column leaves that out.
"""

from __future__ import annotations

import argparse
import statistics
import time
from contextlib import ExitStack

import zyre
from bench.harness.children import python
from bench.harness.network import enter

GROUP = "WALL"


def player(port: int) -> None:
    """Act, and report when, by the clock of the computer."""
    with zyre.Node(port=port, interface="lo", groups=[GROUP]) as node:
        node.clock.wait()
        for event in node:
            if isinstance(event, zyre.Exit):
                return
            acted = time.monotonic()
            if isinstance(event, zyre.Shout):
                way, moment = event.json()
                if way == "sleep_until":
                    node.clock.sleep_until(moment)
                    acted = time.monotonic()
                elif way == "time.sleep":
                    time.sleep(max(0.0, moment - time.monotonic()))
                    acted = time.monotonic()
                node.whisper(event.peer, [acted, node.clock.error], codec="json")


def spread(node: zyre.Node, way: str, count: int) -> tuple[float, float]:
    """Let all players act once. Return the seconds from the first to the last, and the largest error of their
    clocks."""
    ahead = 0.3
    if way == "at=":
        node.shout(GROUP, [way, 0], codec="json", at=node.clock.now() + ahead)
    else:
        now = node.clock.now() if way == "sleep_until" else time.monotonic()
        node.shout(GROUP, [way, now + ahead], codec="json")
    answers: list[list[float]] = []
    while len(answers) < count:
        event = node.recv(30)
        if isinstance(event, zyre.Whisper):
            answers.append(event.json())
    acted, errors = zip(*answers, strict=True)
    return max(acted) - min(acted), max(errors)


def report(results: dict[str, list[tuple[float, float]]]) -> None:
    """Print the medians, and their ratios to that of ``time.sleep``."""
    usual = statistics.median(apart for apart, _ in results["time.sleep"])
    print(f"{'ms apart':12}{'median':>9}{'90 %':>9}{'ratio':>7}{'error':>9}{'ratio without it':>18}")
    for way, spreads in results.items():
        ordered = sorted(apart for apart, _ in spreads)
        middle, high = statistics.median(ordered), ordered[len(ordered) * 9 // 10]
        error = 0.0 if way == "time.sleep" else statistics.median(error for _, error in spreads)
        print(
            f"{way:12}{middle * 1e3:9.3f}{high * 1e3:9.3f}{middle / usual:7.2f}{error * 1e3:9.3f}"
            f"{max(0.0, middle - error) / usual:18.2f}"
        )


def main() -> None:
    """Run the players and the comparison."""
    options = argparse.ArgumentParser(description=__doc__)
    options.add_argument("--players", type=int, default=10)
    options.add_argument("--rounds", type=int, default=40)
    options.add_argument("--port", type=int, default=0, help=argparse.SUPPRESS)
    chosen = options.parse_args()
    if chosen.port:
        player(chosen.port)
        return
    enter()
    port = 5670
    with ExitStack() as stack:
        for _ in range(chosen.players):
            stack.enter_context(python("bench.clock", "--port", port))
        with zyre.Node("conductor", port=port, interface="lo") as node:
            node.group(GROUP).wait_for(chosen.players, timeout=60)
            node.clock.wait()
            time.sleep(3)  # until all clocks have settled
            results: dict[str, list[tuple[float, float]]] = {"at=": [], "sleep_until": [], "time.sleep": []}
            for _ in range(chosen.rounds):
                for way, spreads in results.items():
                    spreads.append(spread(node, way, chosen.players))
        report(results)


if __name__ == "__main__":
    main()
