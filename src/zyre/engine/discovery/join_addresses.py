"""Finds peers that this node's broadcasts (beacons) do not reach, by the addresses in ``Node(join=[...])`` or
ZYRE_JOIN. Such addresses are also known as seed nodes or bootstrap nodes.

    "10.0.0.7"                   a host: it gets this node's beacons directly, and nodes there connect to this node
    "10.0.0.7:5680"              the TCP port of a node, to which this node connects
    "tcp://10.0.0.7:5680"        also the TCP port of a node
    "dns://nodes.lan"            all hosts with this name; with ``:port``, the TCP port of a node on each host
    "dns+srv://_zyre._tcp.lan"   all hosts and ports in the SRV records of a name (RFC 2782)

One node that answers is enough, because it introduces this node to all others. Names are looked up in the background,
first at the start and then every 30 s.
"""

from __future__ import annotations

import logging
import threading
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import Final, Protocol, TypeAlias

from zyre.core.timers import NEVER
from zyre.endpoint import Endpoint
from zyre.engine import clock
from zyre.engine.background_thread import Engine, EngineAlarm
from zyre.engine.network.dns_lookup import look_up, look_up_services
from zyre.errors import InvalidConfig, InvalidEndpoint, NodeStopped
from zyre.support.environment import from_environment
from zyre.support.system.command_lines import quote
from zyre.valid_names import check_collection

__all__ = ["JOIN_VARIABLE", "SeedHost", "Seed", "SeedName", "Seeds", "SeedServices", "parse_seeds"]

#: Environment variable with the addresses at which a node looks for other nodes, separated by commas. It applies to
#: nodes that are created without ``join=``.
JOIN_VARIABLE: Final = "ZYRE_JOIN"

#: Seconds until the names are looked up again: ``_REFRESH_INTERVAL`` if all of them resolved, otherwise
#: ``_RETRY_DELAY``.
_REFRESH_INTERVAL: Final = 30.0
_RETRY_DELAY: Final = 2.0
#: Largest number of nodes to connect to, and of hosts that get beacons, even if the names have more addresses.
_MAX_ENDPOINTS: Final = 64

_DNS: Final = "dns://"
_SRV: Final = "dns+srv://"

_log = logging.getLogger("zyre")


@dataclass(frozen=True, slots=True)
class SeedHost:
    """A host, by name or address, that gets this node's beacons directly."""

    host: str


@dataclass(frozen=True, slots=True)
class SeedName:
    """A name that may belong to several hosts. If ``port`` is given, each host has a node at this TCP port."""

    name: str
    port: int = 0


@dataclass(frozen=True, slots=True)
class SeedServices:
    """A name with SRV records (RFC 2782), which contain hosts and ports of nodes."""

    name: str


#: One address in ``join=``.
Seed: TypeAlias = Endpoint | SeedHost | SeedName | SeedServices


def parse_seeds(wanted: str | Iterable[str] | None) -> tuple[Seed, ...]:
    """Parse the argument ``join`` of a node, or the variable ZYRE_JOIN if the argument is None. Raises InvalidConfig,
    InvalidEndpoint.
    """
    if wanted is None:
        wanted = from_environment(JOIN_VARIABLE)
    texts = wanted.split(",") if isinstance(wanted, str) else check_collection("join", wanted)
    plain = [_unquoted(text) if isinstance(text, str) else text for text in texts]
    return tuple(_parse(text) if isinstance(text, str) else _refuse(text) for text in plain if text != "")


def _unquoted(text: str) -> str:
    """Remove blanks and quotes. Some programs that set environment variables from a file, such as ``docker
    --env-file``, keep the quotes around a value.
    """
    return text.strip().strip("\"'").strip()


def _refuse(word: object) -> Seed:
    raise InvalidConfig(f"join takes text such as '10.0.0.7' or 'dns://nodes.lan', not {word!r}")


def _parse(word: str) -> Seed:
    if word.startswith(_SRV):
        from importlib.util import find_spec

        from zyre.support.installation import how_to_install

        if find_spec("dns") is None:
            raise InvalidConfig(f"{word!r} needs dnspython; {how_to_install('dns')}")
        if ":" in (name := word.removeprefix(_SRV)):
            raise InvalidEndpoint(word, "has a port, but the SRV records contain the ports: leave it out")
        return SeedServices(_require_name(word, name))
    if word.startswith(_DNS):
        name, _, digits = word.removeprefix(_DNS).partition(":")
        return SeedName(_require_name(word, name), Endpoint.parse(f"tcp://{name}:{digits}").port if digits else 0)
    if "://" not in word and len(word.split()) > 1:
        raise InvalidEndpoint(word, "contains a blank: separate addresses with commas")
    # with several colons, the text is an IPv6 address
    if "://" not in word and not word.startswith("[") and word.count(":") != 1:
        return SeedHost(_require_name(word, word))
    endpoint = Endpoint.parse(word if "://" in word else f"tcp://{word}")
    if not endpoint.is_reachable:
        raise InvalidEndpoint(word, "is a wildcard, which works for bind only: give the address of a node")
    return endpoint


def _require_name(word: str, name: str) -> str:
    if not name or any(character.isspace() or character in "/[]" for character in name):
        raise InvalidEndpoint(word, "names no host")
    return name


def _endpoints_of(seed: SeedHost | SeedName | SeedServices) -> tuple[Endpoint, ...]:
    """Resolve a name from ``join=`` to endpoints; the result is empty if the name is unknown. An endpoint with port 0
    stands for a host to which we send beacons, instead of connecting.
    """
    if isinstance(seed, SeedServices):
        return look_up_services(seed.name)
    name, port = (seed.host, 0) if isinstance(seed, SeedHost) else (seed.name, seed.port)
    return tuple(Endpoint("tcp", address, port) for address in look_up(name))


class _HasTargets(Protocol):
    targets: tuple[str, ...]


class _Finder(Protocol):
    """The methods of a node that ``Seeds`` calls."""

    def connect_seed(self, endpoint: Endpoint) -> None: ...

    def stop_connecting(self, endpoint: Endpoint) -> None: ...

    def set_unicast_hosts(self, addresses: Sequence[str]) -> None: ...


class Seeds:
    """Resolves the addresses in ``join=`` in a background thread.

    This object connects the node to each endpoint, and sets the hosts that get the node's beacons by unicast. After
    ``close``, it does nothing.
    """

    def __init__(
        self,
        seeds: tuple[Seed, ...],
        node: _Finder,
        beacons: Callable[[], _HasTargets | None],
        requested: set[Endpoint] | None = None,
    ) -> None:
        self.alarm = EngineAlarm(self._start_look_up)
        self._seeds = seeds
        self._node = node
        self._beacons = beacons
        self._lock = threading.Lock()
        self._connected_to: set[Endpoint] = set()
        self.requested = set() if requested is None else requested
        """Endpoints that the program itself has passed to ``connect``. The node stays connected to these, even if a
        name in ``join=`` stops resolving to them.
        """
        self._found: dict[Seed, tuple[Endpoint, ...]] = {}
        """The latest result for each name."""
        self._reported: set[str] = set()
        """Names and addresses about which a warning was logged."""
        self._open = False
        self._is_resolving = False

    def open(self, engine: Engine) -> None:
        """Connect to the endpoints in ``join=``, and start to resolve its host names.

        The caller must first pass ``alarm``, the timer for the next look-up, to ``Engine.acquire``.
        """
        self._open = True
        for seed in self._seeds:
            if isinstance(seed, Endpoint):
                self._connect(seed)
        if any(not isinstance(seed, Endpoint) for seed in self._seeds):
            engine.call_soon(self._start_look_up)

    def close(self) -> None:
        """Stop looking up addresses. If a look-up is running, its result is ignored."""
        with self._lock:
            self._open = False
        self.alarm.set(NEVER)

    def _start_look_up(self) -> None:
        """Look up all names in a new thread, because a look-up may block for seconds."""
        self.alarm.set(NEVER)
        if self._open and not self._is_resolving:
            self._is_resolving = True
            try:
                threading.Thread(target=self._look_up_all, name="zyre-resolve", daemon=True).start()
            except RuntimeError:  # the process has too many threads, or is exiting
                self._is_resolving = False
                self.alarm.set(clock.now() + _RETRY_DELAY)

    def _look_up_all(self) -> None:
        known = True
        for seed in self._seeds:
            if isinstance(seed, Endpoint):
                continue
            if found := _endpoints_of(seed):
                self._found[seed] = found
                for endpoint in found:
                    if endpoint.port:
                        self._connect(endpoint)
            else:  # the name server may be down, so keep the former result
                known = False
                self._report_unknown(seed.host if isinstance(seed, SeedHost) else seed.name)
        places = dict.fromkeys(place for found in self._found.values() for place in found)
        with self._lock:
            self._is_resolving = False
            if self._open:
                self._forget(self._connected_to - places.keys() - set(self._seeds))
                self._send_beacons_to(tuple(place.host for place in places if not place.port)[:_MAX_ENDPOINTS])
                self.alarm.set(clock.now() + (_REFRESH_INTERVAL if known else _RETRY_DELAY))

    def _report_unknown(self, name: str) -> None:
        """Log that a name has no address, once for each name."""
        if name not in self._reported:
            self._reported.add(name)
            _log.warning("join: %r has no address yet; 'zyre doctor --join %s' tells more", name, quote(name))

    def _connect(self, endpoint: Endpoint) -> None:
        with self._lock:
            if self._open and endpoint not in self._connected_to and len(self._connected_to) < _MAX_ENDPOINTS:
                self._connected_to.add(endpoint)
                try:
                    self._node.connect_seed(endpoint)
                except NodeStopped:  # the node was stopped during the look-up
                    pass

    def _forget(self, endpoints: set[Endpoint]) -> None:
        """Stop connecting to endpoints to which no name resolves any more, for example after a container was
        replaced.
        """
        self._connected_to -= endpoints
        for endpoint in endpoints - self.requested:
            with suppress(NodeStopped):  # the node was stopped during the look-up
                self._node.stop_connecting(endpoint)

    def _send_beacons_to(self, addresses: tuple[str, ...]) -> None:
        beacons = self._beacons()
        if beacons is None:
            if new := [address for address in addresses if address not in self._reported]:
                self._reported.update(new)
                _log.warning("join: add a TCP port to %s, because this node has no beacons", ", ".join(new))
            return
        if beacons.targets == addresses:
            return
        try:
            self._node.set_unicast_hosts(addresses)
        except NodeStopped:  # the node was stopped during the look-up
            return
        beacons.targets = addresses
