"""Forwards messages and peer changes between a node and the other sites that its bridge is connected to, and fails over
when a connection breaks. It uses no sockets and no clock, so simulated bridges can use it, too."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable
from typing import Final, NamedTuple

from zyre.bridge.own_node import OwnNode, Way
from zyre.bridge.route import STALLED, WEAKEST, Selection
from zyre.bridge.site import Site
from zyre.bridge.wire import COMPLETE, Bye, Hello, Message, Shout, Whisper
from zyre.guests.fields import is_internal
from zyre.identity import PeerId

__all__ = ["RECONNECT_TIMEOUT", "Crossed", "Link", "Relay", "SiteStatus"]

#: Seconds for which the peers of another site stay visible after the connection to the site broke. In this time,
#: messages for them wait for a new connection.
RECONNECT_TIMEOUT: Final = 30.0
#: When a connection to another site breaks, other bridges take over its peers only after this number of seconds,
#: because most connections are back by then.
_FAILOVER_DELAY: Final = 0.5
#: Delay in seconds before the nodes of this site are informed of a broken connection. If another bridge can reach the
#: peers behind the connection, it has taken them over by then.
_OUTAGE_REPORT_DELAY: Final = 2.0
#: Interval in seconds at which this bridge checks which peers of other sites it must represent. The check is periodic,
#: because there is no event when another bridge gives up a peer.
_CHECK_INTERVAL: Final = 0.5
#: A restarted bridge needs up to this many seconds to discover the peers of its own site. Until then, it doesn't send
#: COMPLETE, so the other site keeps the peers that it knew before.
_DISCOVERY_DELAY: Final = 3.0
#: When a connection recovers, its peers stay for this many seconds with the bridge that took them over. Delayed
#: messages still arrive on the recovered connection, and only that bridge knows which of them are duplicates.
_FAILBACK_DELAY: Final = 2.0
#: A connection can be cut without any error. If the other bridge confirms none of our pending messages for this many
#: seconds, the connection counts as stalled, and other routes are preferred. This is less than the 5 s during which
#: nodes can still retransmit their messages.
_STALL_TIMEOUT: Final = 3.0
#: When we take over the peers of a broken connection, its bridge forwards its queued messages to us. They are older
#: than the messages that nodes now send us directly. To restore the order, we hold all messages until that bridge has
#: forwarded its last one, and then sort them by sequence number. This is the longest wait, in seconds.
_HANDOVER_TIMEOUT: Final = 1.5


class SiteStatus(NamedTuple):
    """The connection to another site, and the peers there."""

    name: str
    """Name of the other bridge; empty before the first connection."""
    is_up: bool
    peers: int
    """Number of peers in the other site."""
    groups: tuple[str, ...]
    """Groups with members in the other site."""
    waiting: int
    """Bytes of messages that the other bridge has not confirmed."""
    dropped: int
    """Number of lost messages: the connection was too slow, or interrupted for too long."""
    sent: int = 0
    """Number of whispers and shouts that this bridge has sent there."""
    received: int = 0
    """Number of whispers and shouts from there."""
    patterns: tuple[str, ...] = ()
    """Patterns of the groups that the other bridge allows to cross between the sites."""
    bridge: str = ""
    """UUID of the other bridge, because several bridges may have the same name."""


class Crossed(NamedTuple):
    """Counts of the messages that a bridge has forwarded."""

    sent: int
    """Whispers and shouts to other sites."""
    received: int
    """Whispers and shouts from other sites."""
    waiting: int
    """Bytes of messages that the other bridges have not confirmed."""
    dropped: int
    """Number of lost messages: a connection was too slow, or interrupted for too long."""


class Link:
    """The connection to one other bridge. The object stays when the connection breaks, and the next connection to that
    bridge uses it again."""

    def __init__(self, site: Site) -> None:
        self.site = site
        self.is_up = False
        self.down_since = 0.0
        self.since = 0.0
        """Time from which shouts arrive on this connection. A shout that we received earlier can't have a duplicate on
        it."""
        self.recovers_until = 0.0
        self.is_stalled = False
        """Whether the other bridge has stopped confirming messages. While the connection is down, this keeps its last
        value."""
        self.is_used = False
        """Whether this node represents peers behind the connection."""
        self.has_lent = False
        """Whether this connection carries groups that no other one does (see ``loans``). If so, its queued messages
        aren't rerouted when it breaks."""
        self.was_weak = False
        """Whether the connection was broken or stalled at the last check, so that other bridges were free to take over
        its peers."""
        self.collects_until = 0.0
        """Time at which we stop holding back messages after a takeover, and send them; see ``_HANDOVER_TIMEOUT``."""
        self.confirmed = -1
        """The value of ``outbox.confirmed`` at the last call of ``check_progress``."""
        self._progress_at = 0.0
        self.is_reported = False
        """Whether the nodes of this site know that the connection is broken."""

    def check_progress(self, now: float) -> None:
        """Find out whether the connection is stalled."""
        if not self.is_up:
            return
        outbox = self.site.outbox
        if not outbox.size or outbox.is_collecting or outbox.confirmed != self.confirmed:
            self.confirmed, self._progress_at = outbox.confirmed, now
        self.is_stalled = now > self._progress_at + _STALL_TIMEOUT

    @property
    def status(self) -> SiteStatus:
        site, outbox = self.site, self.site.outbox
        groups = tuple(sorted({group for peer in tuple(site.peers.values()) for group in peer.groups}))
        dropped, crossed = outbox.dropped + outbox.lost, (site.sent, site.delivered)
        return SiteStatus(
            site.name, self.is_up, len(site.peers), groups, outbox.size, dropped, *crossed, site.patterns, site.bridge
        )


def _crossed(link: Link) -> Crossed:
    status = link.status
    return Crossed(status.sent, status.received, status.waiting, status.dropped)


def _sum(parts: Iterable[Crossed]) -> Crossed:
    return Crossed(*map(sum, zip(*parts, strict=True)))


class Relay:
    """Connects a node with all other sites that its bridge is connected to."""

    def __init__(
        self,
        own_node: OwnNode,
        name: str,
        groups: Selection,
        new_session: Callable[[], bytes],
        *,
        prefix: str = "",
        joins: bool = False,
    ) -> None:
        """``new_session`` returns 16 random bytes."""
        self.links: dict[PeerId, Link] = {}
        """Links to the other bridges that are connected, or were connected in the last 30 seconds."""
        self._former = Crossed(0, 0, 0, 0)
        """Message counts of the links that were removed from ``links``."""
        self._own_node = own_node
        self._name = name
        self._groups = groups
        self._prefix = prefix
        self._new_session = new_session
        self._joins = joins
        self._away: set[str] = set()
        """Names of sites with a broken connection that was reported to the nodes of this site."""
        self._check_at = 0.0
        self._knows_all_at = float("inf")
        """Time at which the node should have found all peers of its site."""

    def statistics(self) -> Crossed:
        """Message counts since the start, for all other sites together."""
        own = Crossed(0, 0, 0, self._own_node.dropped)
        return _sum((self._former, own, *map(_crossed, tuple(self.links.values()))))

    def new_link(self) -> Link:
        return Link(self._new_site())

    def _new_site(self) -> Site:
        return Site(
            self._own_node.identity, self._name, self._groups, self._new_session, self._prefix, self._own_node.vanished
        )

    def link_to(self, hello: Hello) -> Link:
        """Return the Link for the bridge that has sent a HELLO: the earlier Link if that bridge was connected before,
        or else a new one."""
        return self.links.get(hello.bridge) or self.new_link()

    def connected(self, link: Link) -> None:
        """Record that a link is connected, and that the other bridge has sent its HELLO."""
        for former in [bridge for bridge, known in self.links.items() if known is link]:
            del self.links[former]  # a restarted bridge has a new identity
        self.links[link.site.bridge] = link
        link.is_up, link.is_stalled, link.confirmed = True, False, -1
        if not link.down_since and link.site.name in self._away:  # the other bridge was restarted, or away for long
            link.is_reported = True
        self._check_at = 0.0

    def disconnected(self, link: Link, now: float) -> None:
        link.is_up, link.down_since = False, now
        self._check_at = 0.0

    def receive(self, link: Link, encoded: bytes, now: float) -> bool:
        """Process a message of another bridge. Returns False if that bridge has said goodbye. Raises DecodeError,
        NodeStopped."""
        message = link.site.receive(encoded)
        if isinstance(message, Bye):
            link.site.peers.clear()
            return False
        if message is None:
            self._check_at = min(self._check_at, 0.0 if link.site.has_changed else now + _CHECK_INTERVAL)
            return True
        if isinstance(message, Whisper) and not self._may_reach(link, message):
            self._lose(1)
            return True
        # The sender's description has only just arrived. Add the sender as a guest before we deliver its message.
        if link.site.has_changed and self._own_node.guest(message.sender) is None:
            self._represent(now)
        if not self._own_node.deliver(message, link, link.since, now) and isinstance(message, Whisper):
            receiver = self._own_node.guest(message.receiver)
            # The route changed while the whisper was queued, so it has come back to this site. Send it along the new
            # route.
            if receiver is not None and receiver.is_far:
                self._own_node.pass_on(message, receiver.peer.via, message.receiver)
            else:
                self._lose(1)
        return True

    def _may_reach(self, link: Link, whisper: Whisper) -> bool:
        """Whether a whisper from another site may go to its receiver. Requests and files reach only the peers that we
        have described to that site, so the bridge's groups limit the rights of its peers."""
        if not is_internal(whisper.content) or link.site.has_described(whisper.receiver):
            return True
        receiver = self._own_node.guest(whisper.receiver)
        return receiver is not None and receiver.is_far  # the bridge of its own site decides

    def poll(self, now: float) -> None:
        """Process the events of the node since the last call. Raises NodeStopped."""
        self._knows_all_at = min(self._knows_all_at, now + _DISCOVERY_DELAY)
        heard = self._own_node.take(now)
        for message, towards, *_ in heard.passed_on:
            way = self._link_for(message, towards)
            if way is not None and isinstance(message, (Whisper, Shout)):
                way.site.send(message, self._own_node.peers_with)
            elif way is not None:
                way.collects_until = now
        for owner, sent in heard.messages:
            if isinstance(owner, Link):
                owner.site.send(sent, self._own_node.peers_with)
        for link in self.links.values():
            if link.site.outbox.is_collecting and now >= link.collects_until:
                link.site.send_collected()
        if heard.has_changed or now >= self._check_at:
            self._check_at = now + _CHECK_INTERVAL
            self._compare(now)

    def _link_for(self, message: Message, towards: PeerId | None) -> Link | None:
        """Return the link on which to send a message that another bridge has forwarded to us. That is the link through
        which we represent the peer ``towards``, or else the link that has lent the shout's group."""
        owner = self._own_node.owner_of(towards) if towards else None
        if isinstance(owner, Link) and (not isinstance(message, Shout) or owner.site.crossing.there(message.group)):
            return owner
        for link in self.links.values():
            if towards and isinstance(message, Shout) and self._own_node.is_lent(towards, link, message.group):
                link.has_lent = True
                return link
        return None

    def _compare(self, now: float) -> None:
        """For each link, represent the peers of the other site here, and describe the peers of this site to the other
        bridge."""
        self._represent(now)
        peers, unreached = self._own_node.peers(), self._own_node.with_claim(WEAKEST)
        for identity, link in list(self.links.items()):
            link.site.has_changed = False
            if link.is_up:
                link.site.describe(peers, unreached=unreached, are_all=now >= self._knows_all_at)
            elif now > link.down_since + RECONNECT_TIMEOUT:
                self._give_up(self.links.pop(identity))
            self._report(link, now)

    def _give_up(self, link: Link) -> None:
        """Forget the other site, because the connection has been down for too long.

        The next connection must start a new session. The other bridge may have noticed the outage later than we did; it
        would then resume the old session, and not describe its peers again.
        """
        self._lose(len(link.site.waiting_messages()))
        self._former = _sum((self._former, _crossed(link)))
        link.site = self._new_site()

    def _lose(self, messages: int) -> None:
        self._former = self._former._replace(dropped=self._former.dropped + messages)

    def _report(self, link: Link, now: float) -> None:
        """Notify the nodes of this site that the connection to another site has broken, or is back. If another bridge
        has taken over the peers of that site, there is nothing to report."""
        if link.is_up and link.is_reported:
            link.is_reported = False
            self._away.discard(link.site.name)
            self._own_node.tell_site(link.site.name, 0)
        elif not link.is_up and not link.is_reported and now > link.down_since + _OUTAGE_REPORT_DELAY:
            away = len(self._own_node.behind(link))
            if away:
                link.is_reported = True
                self._away.add(link.site.name)
                self._own_node.tell_site(link.site.name, away)

    def _represent(self, now: float) -> None:
        """Make the node represent the peers of the other sites in this site."""
        links = list(self.links.values())
        for link in links:
            link.check_progress(now)
        for owner in self._own_node.represent([self._way(link, now) for link in links], now):
            if isinstance(owner, Link) and not owner.site.outbox.is_collecting:
                owner.site.outbox.is_collecting, owner.collects_until = True, now + _HANDOVER_TIMEOUT
                owner.site.forget_sent()
        for link in links:
            link.site.lost.clear()
            self._catch_up(link, now)
            link.was_weak = self._is_weak(link, now)
            link.since = link.since or now
            if link.was_weak and not link.is_used:
                link.recovers_until = now + _FAILBACK_DELAY

    def _way(self, link: Link, now: float) -> Way:
        away = 0.0 if link.is_up else now - link.down_since
        ends = (str(link.site.bridge), str(self._own_node.identity))
        if away > RECONNECT_TIMEOUT:
            return Way(link, {}, ends, are_lost=True)
        claim = WEAKEST if away > _FAILOVER_DELAY else STALLED if link.is_stalled or now < link.recovers_until else None
        return Way(link, link.site.peers, ends, claim, admits=link.site.crossing.there, lost=link.site.lost)

    @staticmethod
    def _is_weak(link: Link, now: float) -> bool:
        """Whether any other bridge can take over the peers behind a connection."""
        return link.is_stalled or (not link.is_up and now > link.down_since + _FAILOVER_DELAY)

    def _catch_up(self, link: Link, now: float) -> None:
        """If a connection is broken, but other bridges reach its peers, send the waiting messages through those
        bridges."""
        held = self._own_node.behind(link)
        if link.site.peers and not held:  # the peers are all reached in another way now
            has_changed, link.is_used = link.is_used, False
            successors = {self._own_node.gateway_of(peer): peer for peer in link.site.peers}
            are_collected = link.was_weak and None not in successors
            if not link.is_up and not link.has_lent:
                self._reroute(link, link.site.waiting_messages())
            elif has_changed and are_collected:  # receivers drop the messages that arrive twice
                self._reroute(link, [message for message in link.site.unconfirmed_messages() if message.number])
            if has_changed and are_collected:
                for bridge, peer in successors.items():
                    if bridge is not None:
                        self._own_node.pass_on(COMPLETE, bridge, peer)
        elif held and not link.is_used:
            link.is_used, link.has_lent, link.since = True, False, now - _FAILOVER_DELAY
        if self._joins:
            self._own_node.join({group for peer in link.site.peers.values() for group in peer.groups})

    def _reroute(self, link: Link, messages: Collection[Whisper | Shout]) -> None:
        """Send messages of a broken connection by another way: through another connection of this bridge if it reaches
        the other site, or else through other bridges in this site."""
        peers = link.site.peers
        sites = {owner.site for owner in map(self._own_node.owner_of, peers) if isinstance(owner, Link)}
        bridges = {self._own_node.gateway_of(peer): peer for peer in peers}
        if not sites and not any(bridges):
            self._lose(len(messages))
        for site in sites if messages else ():
            site.forget_sent()
        for message in messages:
            for site in sites:
                site.introduce(message.sender, link.site)
                site.send(message, self._own_node.peers_with)
            receiver = None if isinstance(message, Shout) else self._own_node.gateway_of(message.receiver)
            for bridge, peer in bridges.items():
                known = self._own_node.guest(peer)
                has_it = isinstance(message, Shout) and known is not None and known.is_at_broker  # as a member
                if bridge is not None and receiver in (None, bridge) and not has_it:
                    self._own_node.pass_on(message, bridge, peer)
