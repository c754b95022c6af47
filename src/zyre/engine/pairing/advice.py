"""The sentence with which every error and command names the peers that are refused, and says how to admit them.

``zyre pair`` helps only between nodes of this version in one site. Each other kind of peer has its own remedy.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import TYPE_CHECKING, Final

from zyre.peer_versions import speaks_other_protocol, upgrade_notice
from zyre.support.friend_advice import friend_remedy, paired_only_for
from zyre.support.refusal_log import computer_of
from zyre.version import PROTOCOL
from zyre.wire.guests import BROKER, NO_NODE_HEADER, ROUTE_HEADER

if TYPE_CHECKING:
    from zyre.events import Enter
    from zyre.roster import Peer

__all__ = ["advice_on_members", "pairing_advice", "remedy_for"]

_FOR_NODES: Final = "run `zyre pair` on both computers"
_FOR_OTHER_PROTOCOLS: Final = "upgrade zyre on both computers"
_FOR_PLAIN_PEERS: Final = "use open=True or --open, because a peer that speaks plain ZRE cannot pair"
_FOR_GUESTS: Final = "give a device a key with `zyre keys device`, pair the computer of its gateway, or use open=True"
_FOR_FAR_NODES: Final = "pair the computer of each bridge with the others in its site, or use open=True"
_FOR_BROKERS: Final = "start the bridge to the broker with --open, if you trust all of the broker's clients"


def remedy_for(peer: Peer | Enter) -> str:
    """What the user must do so that a refused peer is admitted."""
    if peer.protocol not in (0, PROTOCOL):
        return _FOR_OTHER_PROTOCOLS
    if peer.paired_for:
        return friend_remedy(peer.paired_for)
    if peer.via is None:
        return _FOR_NODES if peer.protocol else _FOR_PLAIN_PEERS
    if peer.headers.get(NO_NODE_HEADER) == BROKER:
        return _FOR_BROKERS
    return _FOR_FAR_NODES if ROUTE_HEADER in peer.headers and NO_NODE_HEADER not in peer.headers else _FOR_GUESTS


def pairing_advice(peers: Iterable[Peer], name: str = "") -> str:
    """Say why these peers are refused, and what to do about it. ``name`` is that of the wanted item, if there is one.
    Empty without peers."""
    by_remedy: dict[str, list[Peer]] = {}
    friends: dict[frozenset[str], list[Peer]] = {}
    for peer in peers:
        if peer.paired_for and not speaks_other_protocol(peer):
            friends.setdefault(peer.paired_for, []).append(peer)
        else:
            by_remedy.setdefault(remedy_for(peer), []).append(peer)
    notice = upgrade_notice(by_remedy.pop(_FOR_OTHER_PROTOCOLS, ()))
    sentences = [_sentence(by_remedy[remedy], remedy) for remedy in sorted(by_remedy)]
    for only in sorted(friends, key=sorted):
        sentences.append(f"{_subject(friends[only])} {paired_only_for(only)}; {friend_remedy(only, name)}")
    return "; ".join(filter(None, (notice, *sentences)))


def advice_on_members(members: Iterable[Peer], refused: Iterable[Peer], name: str = "") -> str:
    """The end of an error: which ``members`` must be upgraded, and how to admit the ``refused`` ones. It is empty, or
    begins with a semicolon."""
    advice = pairing_advice(dict.fromkeys((*filter(speaks_other_protocol, members), *refused)), name)
    return advice and f"; {advice}"


def _subject(peers: Iterable[Peer]) -> str:
    """The start of a sentence about some peers, up to its verb."""
    names = sorted(set(map(_label, peers)))
    listed = ", ".join(names[:3]) + (f" and {len(names) - 3} more" if len(names) > 3 else "")
    return f"{listed} {'is' if len(names) == 1 else 'are'}"


def _sentence(peers: Iterable[Peer], remedy: str) -> str:
    if remedy == _FOR_NODES:
        from zyre.engine.pairing.pairings import known_problem  # only here, because it loads libzmq

        remedy = known_problem() or "run `zyre pair` on both"
    return f"{_subject(peers)} here but not paired; {remedy}"


def _label(peer: Peer) -> str:
    """The name of a peer. If it is just the start of the UUID, only the address tells the user which computer it is."""
    is_unnamed = peer.name == peer.uuid.short and peer.address.startswith("tcp://")
    return f"{peer.name!r} at {computer_of(peer.address)}" if is_unnamed else repr(peer.name)
