"""Finds the providers for each call of a node, and waits if there is none yet."""

from __future__ import annotations

import logging
import re
from collections.abc import Collection, Sequence
from typing import Final, NamedTuple

from zyre.core.host import Lifecycle, is_name, why_not
from zyre.errors import InvalidPeer, NoSuchFunction, NotPaired, SeveralProviders
from zyre.functions.directory import announced_in, lists_object, providers_in
from zyre.functions.wire import HEADER, KIND
from zyre.identity import NamedPeer, PeerId
from zyre.peer_versions import speaks_other_protocol, upgrade_advice
from zyre.requests.admission import choosable, may_go_by_name
from zyre.requests.balancing import Balancer
from zyre.roster import Peer, Roster, preferred
from zyre.services.knocking import knocking_of
from zyre.services.meeting.absence import has_met_private, why_absent
from zyre.services.runtime import ServiceNode, runtime_of
from zyre.services.trust import pairing_advice
from zyre.support.spelling import closest
from zyre.waiting.parkers import NewParker

__all__ = ["Providers", "Wanted"]

#: Seconds between two checks whether a provider has appeared.
_POLL_INTERVAL: Final = 0.02
_FIRST_POLL_INTERVAL: Final = 0.002
#: If no provider has appeared after this many seconds, and a function with a similar name is offered, the name is
#: considered misspelt. The delay gives a provider that started together with the caller time to appear.
_SPELLING_TIMEOUT: Final = 1.5
#: Seconds after which a call without a provider asks the strangers whether they have functions. It asks again whenever
#: the wait has doubled, because they may still be starting.
_KNOCK_DELAY: Final = 0.4
#: If a stranger has functions, and no paired provider has appeared after this many seconds, the call fails.
_PAIRING_TIMEOUT: Final = 1.2
#: If an object has several providers, and all but one seem to be gone for this many seconds, that one is called.
_TAKEOVER_DELAY: Final = 0.5
#: How similar the differing words of the two names must be, from 0 to 1. "mvoe" and "move" just reach this.
_MIN_SIMILARITY: Final = 0.75
#: Maximum number of function or provider names that an error message lists.
_MAX_NAMES: Final = 8

_log = logging.getLogger("zyre")


class Wanted(NamedTuple):
    """A function, and the providers that may run it."""

    name: str
    peer: str | None = None
    """The name of a peer, or a PeerId."""
    group: str | None = None
    may_be_misspelt: bool = True
    """False if the name was taken from a Python function, or if the program has given its own timeout. A suspected
    misspelling is then only logged, instead of ending the call."""
    is_open: bool = False
    """Whether strangers may run it."""
    has_timeout: bool = False
    """Whether the program has given its own timeout. The call then waits for so long, even if strangers are here."""
    is_object: bool = False
    """Whether the call comes from a proxy, so that a function must not get it."""


class _Index(NamedTuple):
    """The providers of all functions, and the roster and the node's own header from which they were read."""

    roster: Roster | None
    own_header: str
    providers: dict[str, list[Peer]]
    with_strangers: dict[str, list[Peer]]


class Providers:
    """The providers that one node knows. Threads share this object without a lock."""

    def __init__(self, node: ServiceNode) -> None:
        self._runtime, self._host = runtime_of(node), runtime_of(node).host
        self._index = _Index(None, "", {}, {})
        self.balancer = Balancer(runtime_of(node).calls)
        self.is_early = True
        """Whether the node may still hold back calls until it has discovered its peers."""
        self.called: set[str] = set()
        """The names for which a call has found a provider."""

    def _all(self, with_strangers: bool = False) -> dict[str, list[Peer]]:
        machine, roster, index = self._host.machine, self._host.roster, self._index
        own_header = machine.headers.get(HEADER, "")
        if roster is not index.roster or own_header != index.own_header:
            tables = providers_in(roster, self._host), announced_in(roster, self._host)
            for name in own_header.split():
                for table in tables:
                    table.setdefault(name, []).append(self._own())
            index = self._index = _Index(roster, own_header, *tables)
        return index.with_strangers if with_strangers else index.providers

    def _own(self) -> Peer:
        return Peer(self._host.machine.identity, self._host.machine.name, "", {}, frozenset(), "", paired=True)

    def present(self, wanted: Wanted) -> Sequence[Peer]:
        """The providers that are present now. Raises InvalidPeer if several have the wanted name."""
        found: Sequence[Peer] = self._all(wanted.is_open or wanted.peer is not None).get(wanted.name, ())
        if wanted.peer is not None:
            found = [one for one in found if _is_meant(one, wanted.peer)] or self._guests(wanted.peer)
            if not all(one.paired for one in found):
                meant = self._meant_by(wanted.peer)
                found = [one for one in found if one.paired or (one in meant and not self._only_has_name(wanted, one))]
            if len(found) > 1:  # after a restart, the crashed process may still be listed under the same name
                found = [one for one in found if not self.balancer.seems_gone(one.uuid)] or found
            if len(found) > 1:
                which = ", ".join(one.uuid.short for one in found[:_MAX_NAMES])
                raise InvalidPeer(wanted.peer, f"is the name of {len(found)} providers: {which}; give the uuid of one")
        if wanted.group is not None:
            found = [one for one in found if wanted.group in self._groups_of(one)]
        return found

    def _only_has_name(self, wanted: Wanted, peer: Peer) -> bool:
        """Whether the call must not go to a peer that it names, because only a pairing would prove who that is."""
        return is_name(wanted.peer) and not may_go_by_name(self._host, peer, wanted.name, wanted.is_open)

    def _meant_by(self, peer: str) -> Sequence[Peer]:
        """The peers that the program means with a name or identity, whether or not they offer the function."""
        own = [self._own()] if self._host.machine.headers.get(HEADER) else []
        return preferred(one for one in (*self._host.roster, *own) if _is_meant(one, peer))

    def _guests(self, peer: str) -> list[Peer]:
        """Return the guests (peers without a node of their own) that ``peer`` names. They count as providers although
        they lack the header that lists functions: a device does not list its services, and a long header does not cross
        a bridge."""
        return [one for one in self._host.roster if _is_unlisted_guest(one) and _is_meant(one, peer)]

    def _groups_of(self, provider: Peer) -> Collection[str]:
        is_own = provider.uuid == self._host.machine.identity
        return self._host.ask(lambda machine: machine.own_groups) if is_own else provider.groups

    async def wait(self, wanted: Wanted, deadline: float, new_parker: NewParker) -> Sequence[Peer]:
        """Wait until there is a provider, and return all that are present. Raises NoSuchFunction, NodeStopped."""
        host = self._host
        began, has_checked_spelling, has_warned, knock_at = host.now(), False, False, _KNOCK_DELAY
        while not (found := self.present(wanted)):
            if host.lifecycle is not Lifecycle.RUNNING:
                raise why_not(host.lifecycle, "call")
            waited = host.now() - began
            if host.now() >= deadline or self._needs_upgrade(wanted, waited):
                raise self._not_paired(wanted, began) or NoSuchFunction(wanted.name, self._why_none(wanted, waited))
            if waited >= knock_at:
                knock_at = 2 * waited
                knocking_of(self._runtime).ask(self._candidates(wanted), KIND, wanted.name)
            # If the function has had a provider before, that one may be restarting.
            is_due = waited >= _PAIRING_TIMEOUT and not has_warned and wanted.name not in self.called
            if is_due and (error := self._not_paired(wanted, began)) is not None:
                if not wanted.has_timeout:
                    raise error
                has_warned = True
                _log.warning("a call still waits for a provider: %s", error)
            if waited >= _SPELLING_TIMEOUT and not has_checked_spelling:
                has_checked_spelling = True
                self._check_spelling(wanted, waited)
            host.attend()
            # A running provider answers a new node within a few milliseconds.
            interval = min(_POLL_INTERVAL, max(_FIRST_POLL_INTERVAL, waited / 4))
            await new_parker().park(min(interval, max(0.0, deadline - host.now())))
        return found

    def is_object(self, provider: Peer, name: str) -> bool:
        """Whether a provider offers an object under this name."""
        machine = self._host.machine
        return lists_object(machine.headers if provider.uuid == machine.identity else provider.headers, name)

    async def choices(self, wanted: Wanted, deadline: float, new_parker: NewParker) -> Sequence[Peer]:
        """Like ``wait``, but an object has exactly one provider. After a restart or move, its former node may still be
        listed, so we wait for that one to go. Also raises SeveralProviders."""
        host, survivor, since = self._host, None, 0.0
        while True:
            found = self.present(wanted) or await self.wait(wanted, deadline, new_parker)
            if not any(self.is_object(one, wanted.name) for one in found):
                break
            if len(found) == 1 and not (host.now() < deadline and self._may_find_another(found[0])):
                break
            alive = [one for one in found if not self.balancer.seems_gone(one.uuid)]
            if len(alive) != 1 or alive[0].uuid != survivor or len(found) == 1:
                survivor, since = alive[0].uuid if len(alive) == 1 else None, host.now()
            elif host.now() >= since + _TAKEOVER_DELAY:
                found = alive
                break
            if host.lifecycle is not Lifecycle.RUNNING:
                raise why_not(host.lifecycle, "call")
            if host.now() >= deadline and len(found) > 1:
                raise SeveralProviders(wanted.name, tuple(sorted(str(NamedPeer(one.uuid, one.name)) for one in found)))
            host.attend()
            await new_parker().park(min(_POLL_INTERVAL, max(0.0, deadline - host.now())))
        if wanted.is_object and not (self.is_object(found[0], wanted.name) or _is_unlisted_guest(found[0])):
            raise NoSuchFunction(wanted.name, f"that is an object: {found[0].name!r} has a plain function of this name")
        return found

    def _may_find_another(self, provider: Peer) -> bool:
        """Whether this node is new, and may not have discovered a second provider of an object yet."""
        first = self._runtime.last_messages.first_messages()
        return first is not None and provider.uuid != self._host.machine.identity and first.peers.expects_more()

    def _candidates(self, wanted: Wanted) -> list[Peer]:
        """The peers that the call could be meant for, if they had its function."""
        peers = self._host.roster if wanted.peer is None else self._meant_by(wanted.peer)
        return [
            one
            for one in peers
            if not speaks_other_protocol(one) and (wanted.group is None or wanted.group in one.groups)
        ]

    def _not_paired(self, wanted: Wanted, began: float) -> NotPaired | None:
        """The error for a call, if a stranger may have its function. None if a better explanation is likely."""
        if not self._host.roster and has_met_private(violations := self._host.statistics().violations):
            return NotPaired(wanted.name, f"This node has no peers, and {why_absent(violations)}")
        candidates = self._candidates(wanted)
        announcing = self._all(with_strangers=True).get(wanted.name, ())
        if offering := [
            one for one in candidates if one in announcing and not choosable(self._host, [one], wanted.name)
        ]:
            remedy = (
                f"It offers {wanted.name!r} to everybody; to call it without pairing, use node.remote(..., open=True)"
            )
            return NotPaired(wanted.name, f"{pairing_advice(offering, wanted.name)}. {remedy}")
        if candidates and all(self._only_has_name(wanted, one) for one in candidates):
            return NotPaired(wanted.name, pairing_advice(candidates, wanted.name))
        refusing = knocking_of(self._runtime).refusing(candidates, KIND, wanted.name, began)
        if not refusing or any(_is_misspelling(wanted.name, name) for name in self._all() if name != wanted.name):
            return None
        return NotPaired(wanted.name, pairing_advice(refusing, wanted.name))

    def _other_protocols(self, wanted: Wanted) -> list[Peer]:
        """The nodes that could be meant as providers, but speak another protocol."""
        peers = self._host.roster if wanted.group is None else self._host.roster.in_group(wanted.group)
        others = filter(speaks_other_protocol, peers)
        return [one for one in others if wanted.peer is None or _is_meant(one, wanted.peer)]

    def _needs_upgrade(self, wanted: Wanted, waited: float) -> bool:
        """Whether to stop waiting, because the call is meant for a node with another protocol. If the function has had
        a provider before, we keep waiting, because that one may be restarting."""
        if wanted.name in self.called and wanted.peer is None:
            return False
        others = self._other_protocols(wanted)
        if wanted.peer is not None:
            return bool(others)
        return waited >= _SPELLING_TIMEOUT and any(wanted.name in one.headers.get(HEADER, "").split() for one in others)

    def _check_spelling(self, wanted: Wanted, waited: float) -> None:
        names = self._all()
        if wanted.name in names or wanted.name in self.called:
            return
        if not any(_is_misspelling(wanted.name, name) for name in names):
            return
        error = NoSuchFunction(wanted.name, self._why_none(wanted, waited))
        if wanted.may_be_misspelt:
            raise error
        _log.warning("a call still waits for a provider: %s", error)

    def _why_none(self, wanted: Wanted, waited: float) -> str:
        """The cause and the remedy, for an error message."""
        # A node with another protocol tells only the functions that it had when it connected. So we name it even if its
        # header lacks this function.
        advice = upgrade_advice(self._other_protocols(wanted))
        if self._needs_upgrade(wanted, waited):
            return f"that this node can call{advice}"
        refusal = why_absent(self._host.statistics().violations)
        if refusal and not self._host.roster:
            return f"here: this node has no peers, and {refusal}"
        return self._describe_search(wanted, waited) + advice + (refusal and f"; {refusal}")

    def _describe_search(self, wanted: Wanted, waited: float) -> str:
        names, roster = self._all(wanted.is_open), self._host.roster
        longer = f"If its provider starts later, wait longer than {waited:.2g} s with node.remote(..., timeout=60)"
        if wanted.peer is None and any(map(_is_unlisted_guest, roster)):
            longer = f"If a device or a page offers it, name that guest with node.remote(..., peer=NAME). {longer}"
        if wanted.name in names:
            offering = ", ".join(sorted({repr(one.name) for one in names[wanted.name]})[:_MAX_NAMES])
            peer = repr(wanted.peer) if is_name(wanted.peer) else wanted.peer
            where = [] if wanted.peer is None else [f"at the peer {peer}"]
            if wanted.group is not None:
                where.append(f"in the group {wanted.group!r}")
            return f"{' '.join(where)}; it is offered by {offering}. {longer}"
        if (nearest := closest(wanted.name, names, 0.6)) is not None:
            return f"in the network; did you mean {nearest!r}? {longer}"
        if names:
            return f"in the network, which has {', '.join(map(repr, sorted(names)[:_MAX_NAMES]))}. {longer}"
        nodes = [one for one in roster if "services" in one.extensions]
        if nodes and not choosable(self._host, nodes, wanted.name, wanted.is_open):
            return f"at a paired computer; {pairing_advice(nodes, wanted.name)}. {longer}"
        if roster:
            method = "node.object" if wanted.is_object else "@node.function"
            return f"at any of the {len(roster)} peers; a program offers it with {method}. {longer}"
        return f"here, and this node has no peers ('zyre doctor' finds out why). {longer}"


def _is_unlisted_guest(peer: Peer) -> bool:
    """Whether a peer is a guest that doesn't list its functions."""
    return peer.via is not None and HEADER not in peer.headers


def _is_meant(provider: Peer, peer: str) -> bool:
    return provider.uuid == peer if isinstance(peer, PeerId) else provider.name == peer


def _is_misspelling(typed: str, offered: str) -> bool:
    """Whether two names differ by a typing error. Related functions have similar names, too, but those differ by a
    number, a whole word or a prefix: "motor1" and "motor2", "get_speed" and "set_speed", "lock" and "unlock"."""
    if _without_digits(typed) == _without_digits(offered):
        return False
    typed_words, offered_words = re.split(r"[\W_]", typed), re.split(r"[\W_]", offered)
    wrong = "".join(word for word in typed_words if word not in offered_words).casefold()
    right = "".join(word for word in offered_words if word not in typed_words).casefold()
    return wrong[:1] == right[:1] and closest(wrong, [right], _MIN_SIMILARITY) is not None


def _without_digits(name: str) -> str:
    return re.sub(r"\d+", "0", name)
