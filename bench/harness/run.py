"""One benchmark run: the processes of the contestants, and their turns.

Each round runs all contestants one after the other and begins with another one, so that other load on the machine
affects all of them.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, field

from bench.harness.network import unused_port
from bench.harness.plan import Plan
from bench.harness.process import Failed, PeerProcess
from bench.harness.stats import Results
from bench.peers import Contestant, contestant

__all__ = ["Ends", "Progress", "Run", "cpu_of", "ends"]


class Progress:
    """Receives the progress of a run. This base class ignores it."""

    def begin(self, what: str, steps: int) -> None:
        """A phase of that many steps begins."""

    def step(self) -> None:
        """A step is done."""


@dataclass
class Ends:
    """The processes of one contestant."""

    sender: PeerProcess
    receivers: list[PeerProcess]

    @property
    def all(self) -> list[PeerProcess]:
        return [self.sender, *self.receivers]


def cpu_of(pair: Ends) -> float:
    """User and system time of all processes of a contestant, in seconds."""
    return sum(float(end.call("usage")["cpu"]) for end in pair.all)


@dataclass
class Run:
    """The parameters of a measure: contestants, amounts, and the place for results."""

    plan: Plan
    contestants: Sequence[Contestant]
    results: Results
    progress: Progress = field(default_factory=Progress)

    @contextmanager
    def ends(
        self, what: str, warm_up: Callable[[Ends], object], *, followers: int = 1, groups: Sequence[str] = ()
    ) -> Iterator[dict[Contestant, Ends]]:
        """Start the processes of all contestants: a sender, and one or more receivers."""
        taking_part = [one for one in self.contestants if what not in one.skips and followers <= one.largest_group]
        self.progress.begin(f"{what}: {len(taking_part) * (followers + 1)} processes", len(taking_part))
        with ExitStack() as stack:
            opened = {}
            for one in taking_part:
                try:
                    pair = stack.enter_context(ends(one, followers, groups))
                    warm_up(pair)
                except Failed as failure:
                    self.results.note(f"{one.name} does not take part in {what}: {failure}")
                    continue
                finally:
                    self.progress.step()
                opened[one] = pair
                if pair.sender.note:
                    self.results.note(f"{one.name}: {pair.sender.note}")
            yield opened

    def rounds(
        self,
        what: str,
        opened: Mapping[Contestant, Ends],
        step: Callable[[Contestant, Ends], None],
        number: int | None = None,
    ) -> None:
        """Run a step for each contestant in each round; ``number`` overrides the planned number of rounds."""
        rounds = self.plan.rounds if number is None else number
        alive = list(opened)
        self.progress.begin(what, rounds * len(alive))
        for round_ in range(rounds):
            turn = round_ % max(1, len(alive))
            for one in alive[turn:] + alive[:turn]:
                try:
                    step(one, opened[one])
                except Failed as failure:
                    alive.remove(one)
                    self.results.note(f"{one.name} gave up at {what}: {failure}")
                self.progress.step()


@contextmanager
def ends(one: Contestant, followers: int, groups: Sequence[str]) -> Iterator[Ends]:
    """Start a sender and some receivers, and wait until the sender and each receiver know each other."""
    with ExitStack() as stack:
        kinds = [one, *[contestant(one.receiver) if one.receiver else one] * followers]
        opened = [stack.enter_context(PeerProcess(kind)) for kind in kinds]
        port = unused_port()
        for end in opened:
            end.me = end.call("new", port=port, groups=list(groups)) | {"port": port}
        for end in opened:
            end.call("start")
        sender, *receivers = opened
        sender.call("meet", peers=[end.me for end in receivers])
        for end in receivers:
            end.call("meet", peers=[sender.me])
        yield Ends(sender, receivers)
