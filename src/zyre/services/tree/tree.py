"""Chooses the partners (replication peers) of one replica in a cluster that is or was large: a full mesh in a small
group, and a spanning tree in a large one.

The replica runs the same protocol in both cases. In a tree, it also forwards the updates from each neighbour to the
others, so each member receives a change only once. If a link of the tree breaks, the new neighbours compare their
digests, and this anti-entropy repairs whatever was missed.

A change crosses up to 20 hops. If many members open an object at once, their first read takes a few seconds, or up to
two minutes on overloaded computers.
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Collection, Iterable
from math import inf
from typing import Final

from zyre.core.timers import NEVER
from zyre.identity import PeerId
from zyre.services.meeting.answers import SyncProgress
from zyre.services.meeting.search import STALL_TIMEOUT
from zyre.services.tree.links import Link, Links
from zyre.services.tree.routes import ReplicaProtocol, Routes, Survey
from zyre.services.tree.uplink import Uplink
from zyre.services.tree.users import Users
from zyre.services.tree.uses import Use, Uses
from zyre.services.tree.waves import Waves
from zyre.services.tree.wire import CHILD, INFORMED, OPEN, Branch

__all__ = ["Tree"]

#: Minimum interval in seconds between two messages with forwarded changes. If a thousand members write at once, a link
#: of the tree then carries a few dozen batches instead of a thousand messages.
_FORWARD_INTERVAL: Final = 0.03
#: The forwarding interval on an overloaded computer, where an extra message costs far more than an extra change in a
#: message.
_OVERLOADED_FORWARD_INTERVAL: Final = 0.5
#: On an overloaded computer, updates to and from the parent are forwarded at this shorter interval. A change crosses
#: about a dozen members, so the long interval at each hop would add up to seconds. Batching also gains little here:
#: updates for the parent cost only one message, and updates from the parent are batched already. The long interval is
#: thus used only for updates from one child to the others.
_OVERLOADED_VERTICAL_INTERVAL: Final = 0.1
#: If several members open an object at the same time, their announcements take a while to spread. We expect to have the
#: first ones after ``_FIRST_USERS_DELAY`` seconds, and all of them after ``_ALL_USERS_DELAY``.
_FIRST_USERS_DELAY, _ALL_USERS_DELAY = 0.8, 3.0
#: Interval in seconds at which we send our digest to the parent. This keeps the connection open, which would be closed
#: after a minute without use.
_KEEPALIVE_INTERVAL: Final = 45.0
#: Seconds between two checks whether the cluster is small again.
_SIZE_POLL_INTERVAL: Final = 5.0
#: A survey (a check that all members have each other's changes) waits up to this many seconds for members that are
#: missing from the tree. With the default ``Timing``, unreachable members have been removed by then.
_SURVEY_TIMEOUT: Final = 35.0
#: We assume that a write has reached the whole tree after this many seconds, even if it had to be routed around a
#: silent member.
_MAX_SPREAD_TIME: Final = 15.0
#: A neighbour counts as late for this many seconds after ``on_late``. The node repeats that call every second while the
#: neighbour is unresponsive.
_LATE_PERIOD: Final = 1.5
#: Maximum number of departed tree neighbours that we remember, in case they come back.
_MAX_GONE_PARTNERS: Final = 64

_log = logging.getLogger("zyre")


class Tree(Routes):
    """Sits between a ``SharedMachine`` and one of its replicas, and decides which members the replica talks to.
    Implements ``GroupProtocol``."""

    def __init__(
        self,
        replica: ReplicaProtocol,
        uses: Uses,
        key: str,
        now: float,
        *,
        send: Callable[[PeerId, Branch], None],
        admits: Callable[[PeerId], bool],
    ) -> None:
        self._replica, self._uses, self._key, self._admits = replica, uses, key, admits
        self._users, self._links = Users(uses, key), Links(replica, send)
        self.branches = self._links.branches
        self._use: Use | None = None
        self._uncontacted: dict[PeerId, None] = {}
        """In a mesh, the members that we have not contacted yet. We wait because many more may follow, so that we would
        need a tree."""
        self._refusing: set[PeerId] = set()
        """The members that have refused a mesh link, because they use a tree while this node does not."""
        self._unnotified: set[PeerId] = set()
        """Members without support for trees that still regard this node as their partner, because they cannot be
        notified of the switch to a tree."""
        self._gone: dict[PeerId, None] = {}
        self._due_at = self._forward_at = self._forward_up_at = self._refresh_at = self._recheck_at = NEVER
        self._forwarded_at = self._forwarded_up_at = -NEVER
        self._is_listening = False
        """Whether we are delaying our first choice of partners, to hear of other nodes that open the object at the same
        time."""
        self._is_watching = False
        """Whether the tree is waiting for the replica to make progress, so that ``_advance`` must run after each
        message for the replica."""
        self._reset(now)

    def _reset(self, now: float) -> None:
        self._uplink = Uplink(self._uses.own, self._users, self._links, self._admits)
        self._waves = Waves(self._uses.own, self._replica, self._links, self._expected)
        self._switched_at = now
        self._first_survey: Survey | None = None
        self._last_survey: Survey | None = None

    def begin(self, members: Iterable[PeerId], now: float, *, is_replicating: bool) -> None:
        """Add the current members, and choose the first partners. ``is_replicating`` says that the replica has already
        contacted all of them."""
        for peer in members:
            self._users.add(peer, now)
            if is_replicating:
                self._links.all[peer] = Link(peer)
            else:
                self._uncontacted[peer] = None
        self._is_listening = not self._links.all
        self._users.debounce.reset()
        self._users.debounce.on_change(now)
        self._choose(now)
        self._advance(now)

    def close(self, now: float) -> Collection[PeerId]:
        """Close all links to tree neighbours. Returns the remaining partners, which are those of a mesh."""
        self._end_branches(now)
        self._announce(None)
        return self._links.all

    # -- members -----------------------------------------------------------------------------------------------------

    def enter(self, peer: PeerId, now: float) -> None:
        self._users.add(peer, now)
        # This former neighbour is back. It may not have noticed that we had dropped it, and would wait forever for
        # changes on the old link. So tell it that the link is closed.
        if peer in self._gone:
            del self._gone[peer]
            self._links.part(peer, now)
        if not self.is_tree:
            self._uncontacted[peer], self.is_informed, self._due_at = None, False, now

    def leave(self, peer: PeerId, now: float) -> None:
        self._users.remove(peer, now)
        self._uncontacted.pop(peer, None)
        self._refusing.discard(peer)
        self._unnotified.discard(peer)
        if peer in self.branches:
            self._gone = dict.fromkeys([*self._gone, peer][-_MAX_GONE_PARTNERS:])
        if peer in self._links.all:
            self._lose(peer, now)

    def _lose(self, peer: PeerId, now: float) -> None:
        self._links.drop(peer, now)
        self._uplink.on_lost(peer, now)
        self._due_at = now

    def read_uses(self, peers: Collection[PeerId], now: float) -> None:
        self._users.read(peers, now)
        # A member that has refused a link to us, because it is in a tree, will contact us when it leaves that tree. If
        # it has closed the object instead, it never will, so stop waiting for it.
        if self._refusing:
            self._refusing -= {peer for peer in peers if peer not in self._users.all}
        if not self.is_tree and self._users.needing:
            self._due_at = now

    def greet(self, peer: PeerId, now: float) -> None:
        if (link := self._links.all.get(peer)) is not None:
            self._links.resync(link, now)
            self._due_at = now
        elif not self.is_tree:
            self._open_mesh_link(peer, now)

    def on_circle(self, peer: PeerId, now: float) -> None:
        """Reset the link to a peer that was added to the object's circle, or removed from it."""
        if peer not in self._users.members:
            return
        if not self.is_tree:
            self._links.drop(peer, now)
            self._unnotified.add(peer)  # it may have noticed no change, and still regard this node as its partner
            self._open_mesh_link(peer, now)
        elif peer in self._links.all:
            self._links.part(peer, now)
        self._users.debounce.hurry(now)

    def on_late(self, peer: PeerId, now: float) -> None:
        if (link := self._links.branches.get(peer)) is not None:
            link.late_until, self._due_at = now + _LATE_PERIOD, now

    def _open_mesh_link(self, peer: PeerId, now: float) -> None:
        self._uncontacted.pop(peer, None)
        self._refusing.discard(peer)
        self._links.all[peer], self._due_at = Link(peer), now
        (self._replica.resume if peer in self._unnotified else self._replica.enter)(peer, now)
        self._unnotified.discard(peer)

    # -- messages ----------------------------------------------------------------------------------------------------

    def accepts(self, peer: PeerId, now: float) -> bool:
        """Whether a message for the replica should be accepted, because its sender is a partner. In a mesh, a member
        becomes a partner by sending one."""
        if self._is_watching:
            self._due_at = now
        if peer not in self._links.all and peer in self._users.members:
            if not self.is_tree:
                self._open_mesh_link(peer, now)
            elif peer not in self._users.without_tree:
                self._links.part(peer, now)
        return peer in self._links.all

    def receive(self, peer: PeerId, branch: Branch, now: float) -> None:
        is_member, self._due_at = peer in self._users.members, now
        if branch.flags & OPEN:
            if self.is_tree and is_member and self._admits(peer):
                self._links.receive(peer, branch, now)
                return
            self._links.part(peer, now)
        self._lose(peer, now)
        if is_member and not self.is_tree and (peer in self._users.all or self._uses.of(peer) is None):
            self._refusing.add(peer)

    # -- the replica's side --------------------------------------------------------------------------------------------

    @property
    def users(self) -> dict[PeerId, Use]:
        return self._users.all.copy()

    def is_leaf(self, peer: PeerId) -> bool:
        return peer in self._users.special and self._users.special[peer].is_leaf

    def upward(self, source: PeerId | None) -> Collection[PeerId]:
        if source is not None and not (source in self.branches and self._links.all[source].received.flags & CHILD):
            return ()
        parent = self._uplink.parent
        return self._uplink.voters if parent is None else (parent.peer,)

    def schedule_forwarding(self, now: float, source: PeerId | None = None) -> None:
        parent = self._uplink.parent
        if not self._uses.is_overloaded:
            pause = _FORWARD_INTERVAL
        elif source is None or parent is None:
            pause = _OVERLOADED_FORWARD_INTERVAL
        elif source == parent.peer:
            pause = _OVERLOADED_VERTICAL_INTERVAL
        else:
            pause = _OVERLOADED_FORWARD_INTERVAL
            self._forward_up_at = min(
                self._forward_up_at, max(now, self._forwarded_up_at + _OVERLOADED_VERTICAL_INTERVAL)
            )
        self._forward_at = min(self._forward_at, max(now, self._forwarded_at + pause))

    def review(self, now: float) -> None:
        self._users.debounce.hurry(now)

    def survey(self, now: float) -> Survey | None:
        if self.is_tree:
            self._last_survey, self._due_at = self._waves.survey(now, _SURVEY_TIMEOUT), now
        return self._last_survey

    def hand_over(self, now: float) -> None:
        wrote_at, last = self._replica.forwarder.wrote_at, self._last_survey
        if now < wrote_at + _MAX_SPREAD_TIME and (last is None or last.began < wrote_at):
            self.survey(now)

    def complete(self, answers: SyncProgress) -> SyncProgress:
        if not self.is_tree:
            is_early = not self.is_informed or (bool(self._refusing) and not self._has_mesh_partner())
            return answers._replace(is_fetching=answers.is_fetching or is_early, is_spreading=is_early)
        survey = self._last_survey
        return answers._replace(
            silent=(),
            has_content=self.is_informed,
            is_fetching=answers.is_fetching or not self.is_informed,
            was_taken=answers.was_taken
            or (survey is not None and survey.began >= self._replica.forwarder.wrote_at and survey.count > 0),
            is_spreading=survey is not None and not survey.is_done,
        )

    def _has_mesh_partner(self) -> bool:
        return any(map(self._replica.has_partner, self._links.all.copy()))

    def _expected(self, now: float) -> float:
        age, is_quiet = now - self._switched_at, self._users.debounce.due_at == NEVER
        if age < _ALL_USERS_DELAY and not (is_quiet and (age >= _FIRST_USERS_DELAY or self._has_informed_partner(now))):
            return inf
        return self._users.expected(self._admits)

    # -- time --------------------------------------------------------------------------------------------------------

    @property
    def next_timeout(self) -> float:
        own = min(self._due_at, self._forward_at, self._forward_up_at, self._refresh_at, self._recheck_at)
        return min(own, self._users.debounce.due_at, self._replica.next_timeout)

    def has_undelivered(self, now: float) -> bool:
        return self._forward_at != NEVER or self._replica.has_undelivered(now)

    def handle_timeout(self, now: float) -> None:
        if now >= self._replica.next_timeout:
            self._replica.handle_timeout(now)
            self._due_at = now if self._is_watching else self._due_at
        if now >= self._forward_at:
            self._forward_at, self._forwarded_at = NEVER, now
            self._replica.forward(now)
        if now >= self._forward_up_at:
            self._forward_up_at, self._forwarded_up_at = NEVER, now
            if (parent := self._uplink.parent) is not None:
                self._replica.forward_to(parent.peer)
        if now >= self._refresh_at:
            self._refresh_at = now + _KEEPALIVE_INTERVAL if self.is_tree else NEVER
            if (parent := self._uplink.parent) is not None:
                self._replica.greet(parent.peer, now)
        is_quiet = now >= self._users.debounce.due_at and not (self.is_tree and self._users.awaits_more(now))
        if is_quiet or now >= self._recheck_at or (now >= self._due_at and self._is_urgent(now)):
            self._choose(now)
        if now >= self._due_at:
            self._advance(now)

    # -- mesh or tree ------------------------------------------------------------------------------------------------

    def _is_urgent(self, now: float) -> bool:
        """Whether to choose the partners now, without waiting until the membership is stable. That applies only in a
        mesh: if the group has to switch to a tree, or if more connections cost little."""
        users, uses = self._users, self._uses
        is_cheap = len(users.members) <= uses.few or not uses.is_sparse
        return not self.is_tree and (is_cheap or users.needing > 0 or users.is_too_large(False, now))

    def _choose(self, now: float) -> None:
        users = self._users
        needs_tree = users.is_too_large(self._use is not None and self._use.needs_tree, now)
        if self._is_listening and needs_tree and not self.is_tree:
            # We are about to switch to a tree, so wait again for the membership to become stable. On an overloaded
            # computer, the first wait has passed while we were still reading the members. Without a new one, all nodes
            # would choose their parent among the first few members that they know.
            users.debounce.reset()
            users.debounce.on_change(now)
        self._is_listening &= now < users.debounce.due_at and self._uses.may_crowd(len(users.all))
        if not self._is_listening:
            users.debounce.reset()
        self._due_at, self._recheck_at = now, NEVER
        if self.is_tree != (needs_tree or users.needing > 0):
            (self._end_tree if self.is_tree else self._begin_tree)(now)
        if self.is_tree:
            use = self._replica.use._replace(needs_tree=needs_tree)
            self._announce(use)
            if not self._is_listening:
                self._uplink.choose(use, now)
            users.warn_of_excluded(self._replica.subject, now)
            is_passing = len(users.members) <= self._uses.mesh or not all(users.without_tree.values())
            self._recheck_at = min(users.order.retry_at, now + _SIZE_POLL_INTERVAL if is_passing else NEVER)
        else:
            for peer in () if self._is_listening else list(self._uncontacted):
                self._open_mesh_link(peer, now)
            self.is_informed = not self._uncontacted
        self._replica.follow(self, now)

    def _announce(self, use: Use | None) -> None:
        if use != self._use:
            self._use, self.vote = use, "" if use is None else use.vote
            self._uses.announce(self._key, use)

    def _begin_tree(self, now: float) -> None:
        """Switch from the mesh to a tree. Working links of the mesh stay open for a moment, until the other members
        have heard of the switch."""
        self._reset(now)
        self.is_informed, self.is_tree = False, True
        self._uncontacted.clear()
        self._refusing.clear()
        # Derive an offset from our identity, so that the members do not all send their keepalives at once.
        self._refresh_at = now + _KEEPALIVE_INTERVAL * (1 + int(self._uses.own[-2:], 16)) / 256
        for peer in list(self._links.all):
            if peer in self._users.without_tree:
                self._unnotified.add(peer)
            if peer in self._unnotified or not self._replica.has_partner(peer):
                self._replica.doubt(peer)
                self._links.drop(peer, now)

    def _end_tree(self, now: float) -> None:
        self._end_branches(now)
        for peer in list(self._links.all):
            self._links.part(peer, now)
        self._reset(now)
        self.is_informed = self.is_tree = self._is_watching = False
        self._announce(None)
        self._uncontacted = self._users.members.copy()

    def _end_branches(self, now: float) -> None:
        self._replica.forward(now)
        for peer in list(self.branches):
            self._links.part(peer, now)

    # -- the tree ----------------------------------------------------------------------------------------------------

    def _advance(self, now: float) -> None:
        self._due_at = NEVER
        if not self.is_tree:
            return
        links, uplink, waves = self._links, self._uplink, self._waves
        was = self.is_informed, uplink.parent
        works = uplink.check(now, is_overloaded=self._uses.is_overloaded)
        if self._replica.is_settled and (works or not self._users.all):
            self._release_former(now)
        waves.advance(uplink.parent, uplink.is_root, now)
        if not self.is_informed:
            self._inform(works, now)
        if waves.has_new_result or was != (self.is_informed, uplink.parent):
            waves.has_new_result = False
            self._replica.follow(self, now)
        has_sent_all = self._update_branches(now)
        is_attached = works and not uplink.spare() and len(links.all) == len(links.branches)
        self._is_watching = not (has_sent_all and is_attached and self.is_informed) or waves.is_busy(now)
        moments = self._switched_at + _FIRST_USERS_DELAY, self._switched_at + _ALL_USERS_DELAY
        later = (at for at in (*moments, *(link.late_until for link in links.branches.values())) if at > now)
        self._due_at = min(self._due_at, uplink.fails_at, waves.due_at, *later)

    def _release_former(self, now: float) -> None:
        former = self._uplink.spare()
        if now >= self._switched_at + _ALL_USERS_DELAY:
            former += [link for link in self._links.all.values() if not link.is_branch]
        for link in former:
            self._links.release(link, now)

    def _has_informed_partner(self, now: float) -> bool:
        branches = self._links.branches.values()
        return any(link.received.flags & INFORMED and self._links.works(link, now) for link in branches)

    def _inform(self, is_attached: bool, now: float) -> None:
        """Set ``is_informed`` if this node has the content of the running members.

        Syncing with a neighbour proves that only if the neighbour is informed itself, because it may be just as new as
        we are. If no neighbour is informed, we run a survey, which confirms that we have the changes of all members of
        the tree.
        """
        survey, has_waited = (
            self._first_survey,
            now >= self._switched_at + _FIRST_USERS_DELAY and not self._is_listening,
        )
        if self._has_informed_partner(now):
            self.is_informed = self._replica.is_settled
        elif (has_waited and not self._users.all) or (survey is not None and survey.is_done):
            self.is_informed = True
            if survey is not None and (lacking := self._users.expected(self._admits) - survey.count) > 0:
                _log.warning(
                    "%d of its members have not sent %s in time, so it may seem incomplete. 'zyre doctor' checks the "
                    "network",
                    lacking,
                    self._replica.subject,
                )
        elif survey is None and has_waited and (is_attached or self._uplink.target is None):
            ends_at = self._switched_at + (_SURVEY_TIMEOUT if self._uses.is_overloaded else STALL_TIMEOUT)
            self._first_survey, self._due_at = self._waves.survey(now, ends_at - now), now

    def _update_branches(self, now: float) -> bool:
        """Send each tree neighbour the number of the current wave (see ``waves``) and our flags.

        Such a message tells the neighbour that it has all our earlier changes, so it must not overtake them. Returns
        False if a message was held back because changes are still queued.
        """
        has_sent_all, informed = True, INFORMED * (self.is_informed and self._replica.forwarder.takes_changes)
        for link in self._links.branches.values():
            flags, wave, members = self._waves.message_for(link, now)
            view = Branch(flags | informed, wave, members)
            if wave != link.sent.wave or informed & ~link.sent.flags:
                self._replica.forward(now)
                if self._replica.is_sending(link.peer):
                    view, has_sent_all = link.sent, False
            self._links.send_if_changed(link, view)
        return has_sent_all
