"""A million reliable messages while connections break every two seconds: none lost, no duplicate, all in order.

    python -m bench.messages.reliable [--messages 1000000] [--every 2.0] [--seed 1]

It runs in the simulator, so the history is the same on any machine. There are ``messages / rate / every`` breaks.
"""

from __future__ import annotations

import argparse
import time

from zyre.events import ReliableWhisper
from zyre.sim.world import World

_STEP = 0.01


class Soak:
    """A sender, and a receiver that checks the number in each message."""

    def __init__(self, messages: int, every: float, seed: int, rate: int) -> None:
        self.world = World(seed, trace=False)
        self.alice, self.bob = self.world.node("alice"), self.world.node("bob")
        self.messages, self.every = messages, every
        self.burst = round(rate * _STEP)
        self.sent = self.seen = self.resets = self.wrong = 0
        self.world.run_until(lambda: len(self.alice.peers) == len(self.bob.peers) == 1, 10)

    def run(self) -> float:
        """Run until all messages are acknowledged; return the virtual seconds."""
        began = self.world.now()
        self._pump()
        self.world.after(self.every, self._reset)
        while self.alice.host.statistics().fates.delivered < self.messages:
            self.world.run_for(1.0)
            if self.world.now() - began > 3600:
                break
        return self.world.now() - began

    def _pump(self) -> None:
        for _ in range(min(self.burst, self.messages - self.sent)):
            if not self.alice.post(self.bob, b"%d" % self.sent):
                break
            self.sent += 1
        self._read()
        self.world.after(_STEP, self._pump)

    def _read(self) -> None:
        while len(self.bob.host.event_queue):
            event = self.bob.host.event_queue.get_nowait()
            if isinstance(event, ReliableWhisper):
                self.wrong += int(event.content[0]) != self.seen
                self.seen += 1
        self.bob.events.clear()

    def _reset(self) -> None:
        self.resets += 1
        self.world.reset(self.alice, self.bob)
        self.world.after(self.every, self._reset)


def main() -> None:
    """Run, and print the result in one line."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--messages", type=int, default=1_000_000)
    parser.add_argument("--every", type=float, default=2.0)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--rate", type=int, default=20_000)
    options = parser.parse_args()
    soak = Soak(options.messages, options.every, options.seed, options.rate)
    began = time.monotonic()
    seconds = soak.run()
    print(
        f"{soak.seen} of {options.messages} arrived, {soak.wrong} out of order or duplicated, {soak.resets} resets in "
        f"{seconds:.0f} virtual seconds ({time.monotonic() - began:.0f} s); {soak.alice.host.statistics().fates}"
    )


if __name__ == "__main__":
    main()
