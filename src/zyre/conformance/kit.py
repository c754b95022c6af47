"""Runs tests of the protocol (probes) against a node. After each test, it checks whether the node still works."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from contextlib import closing
from enum import StrEnum
from typing import NamedTuple

from zyre.conformance.manual_peer import Actor, Deviation, Heard, local_address_toward
from zyre.conformance.probe import Noted, Probe, Severity
from zyre.conformance.rules import PROBES
from zyre.conformance.target import Stage
from zyre.endpoint import Endpoint
from zyre.errors import InvalidEndpoint, NetworkError

__all__ = ["Kit", "Outcome", "Result", "Unreachable"]


class Unreachable(NetworkError):
    """No node at ``endpoint`` answers a HELLO."""

    def __init__(self, endpoint: str, why: str) -> None:
        super().__init__(endpoint, why)
        self.endpoint = endpoint
        self.why = why

    def __str__(self) -> str:
        return f"no ZRE node answers at {self.endpoint}: {self.why}"


class Outcome(StrEnum):
    """The result of testing one rule."""

    RIGHT = "right"
    WRONG = "wrong"
    """The node breaks the rule. Not used for rules with the severity MAY."""
    NOTED = "noted"
    DIED = "died"
    """After the test, the node did not answer a new peer. The remaining tests were not run."""


class Result(NamedTuple):
    """The result of one test. ``detail`` is a text for the user."""

    probe: Probe
    outcome: Outcome
    detail: str = ""


class Kit:
    """Runs tests of the protocol (probes) against one node.

    Args:
        endpoint: the node's endpoint, ``tcp://host:port``.
        uuid: the expected UUID of the node; by default any node is accepted.
        beacon_port: the UDP port of the node's beacons; 0 leaves out the probes that send beacons.
        address: the local address to which the node can connect; by default the one that leads to the node.
        patience: timeout in seconds for answers of the node.
        deadly: include the probes that are known to crash some implementations.
    """

    def __init__(
        self,
        endpoint: str,
        *,
        uuid: bytes | None = None,
        beacon_port: int = 0,
        address: str | None = None,
        patience: float = 2.0,
        deadly: bool = False,
        probes: Iterable[Probe] = PROBES,
    ) -> None:
        target = Endpoint.parse(endpoint)
        if not target.is_tcp or not target.is_reachable:
            raise InvalidEndpoint(endpoint, "is not the TCP endpoint of a node; use tcp://host:port")
        self.endpoint = str(target)
        self.patience = patience
        self.probes = tuple(
            probe for probe in probes if (deadly or not probe.deadly) and (beacon_port or not probe.needs_beacons)
        )
        self._uuid = uuid
        self._beacon_port = beacon_port
        try:
            self._address = address or local_address_toward(target.host, target.port)
        except OSError as error:
            raise Unreachable(self.endpoint, error.strerror or str(error)) from error
        self.greeting: Heard | None = None
        """The node's first HELLO. None until ``meet`` was called."""

    def meet(self) -> Heard:
        """Connect to the node, exchange HELLO with it, and return its HELLO. Raises Unreachable."""
        try:
            self.greeting = self._greet()
        except Deviation as deviation:
            raise Unreachable(self.endpoint, str(deviation)) from None
        if self._uuid not in (None, self.greeting.identity[1:]):
            raise Unreachable(self.endpoint, f"{self.greeting.identity[1:].hex().upper()} answers there")
        return self.greeting

    def _greet(self) -> Heard:
        with closing(Actor(self.endpoint, self._address, self.patience)) as actor:
            return actor.greet()

    def run(self) -> Iterator[Result]:
        """Run all tests one after the other, until the node stops answering. Raises Unreachable."""
        greeting = self.greeting or self.meet()
        uuid = greeting.identity[1:]
        for probe in self.probes:
            with Stage(self.endpoint, self._address, self.patience, uuid, greeting, self._beacon_port) as stage:
                result = _play(probe, stage)
            if not self.is_alive():
                detail = "afterwards it answered no new peer"
                yield Result(probe, Outcome.DIED, f"{result.detail}; {detail}" if result.detail else detail)
                return
            yield result

    def is_alive(self) -> bool:
        """Whether the node still answers a new peer."""
        try:
            self._greet()
        except Deviation:
            return False
        return True


def _play(probe: Probe, stage: Stage) -> Result:
    try:
        probe.act(stage)
    except Noted as noted:
        return Result(probe, Outcome.NOTED, str(noted))
    except Deviation as deviation:
        outcome = Outcome.NOTED if probe.severity is Severity.MAY else Outcome.WRONG
        return Result(probe, outcome, str(deviation))
    return Result(probe, Outcome.RIGHT)
