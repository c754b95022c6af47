"""The methods that ``Node`` and ``AsyncNode`` share. Only ``diagnose`` waits."""

from __future__ import annotations

import math
import os
import re
import sys
import weakref
from collections.abc import Callable, Iterable, Iterator, Mapping
from functools import partial
from numbers import Real
from typing import TYPE_CHECKING, Final, Literal, NoReturn, Self, cast

from zyre.config import DISCOVERY_PORT, NodeConfig
from zyre.core.host import Closed, Host, Lifecycle, identify, require_own_process, why_ended
from zyre.core.profile import NodeProfile
from zyre.endpoint import Endpoint
from zyre.engine.security.arguments_and_environment import chosen_secret, protect_if_asked, target_of
from zyre.engine.storage.identity import choose_identity
from zyre.errors import InvalidType, NodeNotStarted, UsageError, WouldBlock
from zyre.events import Event
from zyre.fates import Fates
from zyre.identity import PeerId, is_same_peer
from zyre.node.calling import Offering
from zyre.node.forks import Blueprint
from zyre.node.headers import Headers
from zyre.node.sending import Sends
from zyre.node.services import Services
from zyre.roster import Peer, Roster
from zyre.services.ending import End
from zyre.services.runtime import Runtime
from zyre.statistics import Statistics
from zyre.support.environment import with_trigger_mark
from zyre.support.hints import Hinting
from zyre.support.plain_text import safe
from zyre.support.system.callers import current_caller
from zyre.valid_names import check_collection, check_group
from zyre.waiting.handlers import Handlers, Registering

if TYPE_CHECKING:
    from zyre.diagnosis import Diagnosis
    from zyre.engine.gossip.endpoint_publisher import NodeGossip
    from zyre.engine.network.interfaces import Selection
    from zyre.engine.security.curve_protection import Protection
    from zyre.node.silent_groups import UnjoinedGroups
    from zyre.node.stuck_handlers import StuckHandlers
    from zyre.security.access_rules import Access
    from zyre.security.certificate import Certificate
    from zyre.streams.pipeline import NodeSource

__all__ = ["BaseNode"]


#: Matches a duration that was passed to ``diagnose`` as text by mistake. Text with more digits may be a uuid.
_NUMBER: Final = re.compile(r"[0-9]{1,6}(\.[0-9]*)?")
#: Wildcard endings of MQTT and NATS patterns. Joining a group with one of these endings logs a warning.
_FOREIGN_ENDINGS: Final = ("/#", "/+", ".>", "/>")


def _duration(seconds: object) -> float:
    if isinstance(seconds, bool) or not isinstance(seconds, Real):
        raise InvalidType(f"seconds is {seconds!r}; it must be a number, such as 2.0")
    if not 0 <= (duration := float(seconds)) < math.inf:
        raise UsageError(f"seconds is {seconds}; it must be 0 or more")
    return duration


def _lasting[T](argument: T) -> T:
    """Turn an iterator into a tuple, so that a forked process can read the argument again when it rebuilds the node."""
    return cast("T", tuple(argument)) if isinstance(argument, Iterator) else argument


def _with_new_identity(profile: NodeProfile, name: str | None) -> NodeProfile:
    life = choose_identity(None, None)
    name = life.identity.short if name is None else profile.name
    return profile._replace(identity=life.identity, incarnation=life.incarnation, name=name, groups=(), headers={})


def _refuse_async(statement: str) -> NoReturn:
    raise InvalidType(f"'{statement}' needs a zyre.AsyncNode, but this is a zyre.Node, which is for threads")


def _refuse_blocking(statement: str) -> NoReturn:
    raise InvalidType(f"a zyre.AsyncNode needs 'async {statement}'; for a plain '{statement}', use a zyre.Node")


class BaseNode(Offering, Registering, Sends, Services, Hinting):
    """The methods that ``Node`` and ``AsyncNode`` share. Only ``diagnose`` waits."""

    _hint_place = "node"
    _blueprint: Blueprint | None = None
    _is_real = False
    """False for the nodes of the simulator, which does not call the constructor."""
    #: True if ``stop`` is being called by the end of the node's ``with`` block, instead of explicitly by the program.
    _is_block_ending = False
    _unjoined: UnjoinedGroups | None = None
    _stuck_handlers: StuckHandlers | None = None
    _joined_patterns: frozenset[str] = frozenset()

    if not TYPE_CHECKING:  # hidden from type checkers, so that they still report these mistakes
        # Node overrides the blocking methods, and AsyncNode the async ones. The remaining stubs raise an error that
        # names the right class to use, which Python's own TypeError would not.

        def __enter__(self):
            _refuse_blocking("with")

        def __exit__(self, *_):
            _refuse_blocking("with")

        def __iter__(self):
            _refuse_blocking("for")

        def __aenter__(self):
            _refuse_async("async with")

        def __aexit__(self, *_):
            _refuse_async("async with")

        def __aiter__(self):
            _refuse_async("async for")

    def __init__(
        self,
        name: str | None = None,
        *,
        uuid: object = None,
        identity: str | os.PathLike[str] | None = None,
        store: str | os.PathLike[str] | None = None,
        port: int = DISCOVERY_PORT,
        cluster: str | None = None,
        scope: str | None = None,
        relay: bool | None = None,
        interface: Selection = None,
        headers: Mapping[str, str] | None = None,
        groups: Iterable[str] = (),
        join: str | Iterable[str] | None = None,
        remember: str | os.PathLike[str] | None = None,
        gossip_bind: str | Iterable[str] = (),
        gossip_connect: str | Iterable[str] = (),
        extensions: Iterable[str] | None = None,
        config: NodeConfig | None = None,
        secret: str | Iterable[str] | Literal[False] | None = None,
        certificate: Certificate | str | os.PathLike[str] | None = None,
        access: Access | str | os.PathLike[str] | None = None,
        membership: str | os.PathLike[str] | None = None,
        journal: str | os.PathLike[str] | None = None,
        journal_contents: bool = True,
        journal_limit: int | None = None,
        private: bool = False,
        open: bool | None = None,
    ) -> None:
        secret = chosen_secret(secret, open, is_secured=any(one is not None for one in (certificate, membership)))
        life = choose_identity(uuid, identity, store)
        try:
            profile = NodeProfile.make(
                life.identity,
                name,
                port=port,
                cluster=cluster,
                scope=scope,
                relay=relay,
                headers=with_trigger_mark(headers),
                groups=groups,
                extensions=extensions,
                config=config,
                incarnation=life.incarnation,
                durable=store is not None,
                private=private,
                is_open=secret is False,
                same_uuid=uuid is not None or life.kept is not None,
            )
            # these modules take time to load, so load them only when a program creates a node
            from zyre.engine.factory import JournalOptions, open_host

            secrets, seeds, interfaces = _lasting(secret), _lasting(join), _lasting(interface)

            def build(node: BaseNode, profile: NodeProfile) -> None:
                protection = protect_if_asked(profile, certificate, access, secrets, membership)
                if protection is not None:
                    profile = protection.introduce(profile)
                journal_wanted = JournalOptions(journal, journal_contents, journal_limit)
                host = open_host(profile, interfaces, seeds, journal_wanted, protection, store, remember, life.kept)
                node._attach(host, profile.config, protection)
                node._is_real = True
                if private:
                    node._hide_texts()

            build(self, profile)
            if uuid is None and life.kept is None and journal is None:
                self._blueprint = Blueprint(lambda node: build(node, _with_new_identity(profile, name)))
            self._begin_gossip(gossip_bind, gossip_connect)
        except BaseException:
            if life.kept is not None:
                life.kept.release()  # the traceback keeps this object alive, so the identity file would stay locked
            raise

    def _attach(self, host: Host, config: NodeConfig, protection: Protection | None = None) -> None:
        self._host = host
        host.owner = weakref.ref(self)
        self._node_runtime = Runtime(host, config, protection, is_async=self._has_loop)
        self._sending = host.sending
        self._peer_batches = self._sending.peer_batches
        self._prepare_on_demand()
        self._choose_modes(config)
        self._handlers = Handlers()
        self._starter = 0
        self._block_error: BaseException | None = None
        for group in sorted(host.machine.own_groups):
            self._check_wildcard(group)
        self._finalizer = weakref.finalize(self, host.stop_soon)
        self._finalizer.atexit = False  # at exit, the engine's background thread says goodbye for all nodes together

    def _hide_texts(self) -> None:
        from zyre.engine.receiving.recent_warnings import private_hosts  # ``import zyre`` does not load the engine

        self._node_runtime.hides_texts = True
        private_hosts.add(self._host)

    def _stand_in(self) -> BaseNode:
        """Return a minimal second object for this node, which has the members of ``ServiceNode``. A service can hold
        the stand-in without preventing garbage collection of the real node."""
        stand_in = BaseNode.__new__(BaseNode)
        stand_in._host, stand_in._node_runtime = self._host, self._node_runtime
        return stand_in

    def _begin_stop(self, timeout: float | None) -> tuple[End, Callable[[], None]]:
        """The part of ``stop`` that never waits, and is thus the same for threads and tasks. Returns the end, and
        the function that waits for it."""
        last_messages = self._node_runtime.last_messages
        # A block inside an ``except`` clause can end in order, although an exception is being handled.
        error, self._block_error = self._block_error if self._is_block_ending else sys.exception(), None
        end = last_messages.begin(timeout, error)
        self._finalizer.detach()
        if not self._is_block_ending and not self._host.lifecycle.over:
            self._host.sending.has_stop_call = True
        if self._unjoined is not None and self._unjoined.is_running:
            self._unjoined.check_at_stop()
        self._finish_reading()
        if self._host.roster:
            self._handlers.warn_if_unused(self.name)
        return end, partial(last_messages.stop_node, end, is_starter=self._is_starter())

    def _is_starter(self) -> bool:
        """Whether the calling thread or task has started the node. A simulation has started its nodes itself."""
        return self._starter in (0, id(current_caller()))

    def _watch_handlers(self) -> None:
        if self._host.lifecycle is not Lifecycle.RUNNING:
            return
        if self._unjoined is None:
            from zyre.node.silent_groups import UnjoinedGroups  # only programs with handlers need it

            self._unjoined = UnjoinedGroups(self._host, self._handlers)
        if self._is_real:
            from zyre.node.stuck_handlers import StuckHandlers

            watchdog = self._node_runtime.watchdog
            self._stuck_handlers = self._stuck_handlers or StuckHandlers(watchdog, self._handlers)
            self._unjoined.watch(watchdog)

    def _check_wildcard(self, group: str) -> None:
        """Warn once if the program joins a name that looks like a pattern."""
        if ("*" in group or group.endswith(_FOREIGN_ENDINGS) or "/+/" in group) and group not in self._joined_patterns:
            from zyre.node.silent_groups import warn_of_wildcard

            self._joined_patterns |= {group}
            warn_of_wildcard(group)

    def _note(self, step: Callable[[BaseNode], object]) -> None:
        if (blueprint := self._blueprint) is not None:
            blueprint.steps.append(step)

    def _start(self) -> None:
        """Start the node. If the process has forked and another copy of the node has started already, rebuild this copy
        with a new identity first; see ``zyre.node.forks``."""
        blueprint, self._blueprint = self._blueprint, None
        # A node that already uses services is not rebuilt, because their objects cannot move to a new host. It keeps
        # its identity, and the duplicate identity is reported as a clash.
        if (
            blueprint is not None
            and not blueprint.is_first()
            and self._host.lifecycle is Lifecycle.NEW
            and not self._node_runtime.services
        ):
            groups, headers, handlers = self.groups, dict(self.headers), self._handlers
            self._finalizer.detach()
            blueprint.build(self)
            self._handlers = handlers
            for step in blueprint.steps:
                step(self)
            for group in sorted(groups):
                self.join(group)
            self.headers.update(headers)
        self._host.start()
        self._resume_kept_jobs()
        self._starter = id(current_caller())
        if self._handlers.registered:
            self._watch_handlers()

    @classmethod
    def on_host(cls, host: Host, config: NodeConfig, *, has_files: bool = False) -> Self:
        """Create a node that does not use the real network. The simulator runs the real node classes in this way.
        ``has_files`` says that the host runs, and has the files of an earlier run."""
        node = cls.__new__(cls)
        node._attach(host, config)
        if has_files:
            node._resume_kept_jobs()
        return node

    # -- groups, connections and settings ------------------------------------------------------------------------

    def join(self, group: str, *, newest: bool | None = None) -> None:
        """Join a group, before or after the node has started. This has no effect if the node is already a member.

            node.join("CHAT")
            for event in node.stream().of(zyre.Shout):
                print(event.group, event.name, event.text)

        The name has no wildcards. ``subscribe`` takes patterns, such as ``"sensors/*"``.

        With ``newest=True``, a program that reads slowly gets only the newest best-effort shout of each sender, such as
        the latest frame of a camera. ``statistics().skipped`` counts the older shouts that were skipped. The setting
        lasts until you call ``leave``, or join again with ``newest=False``.

        Raises:
            InvalidName: if the group's name is empty, contains a NUL, or takes more than 255 bytes in UTF-8.
            InvalidConfig: if the node would have more groups than peers accept (``Limits.groups``).
        """
        self._check_wildcard(self._node_runtime.joinable(group))
        if newest is not None and not isinstance(newest, bool):
            raise InvalidType(f"newest is {newest!r}; it must be True or False")
        # Request conflation before the JOIN is sent, so that senders apply it from their first shout on.
        if newest:
            from zyre.core.newest.subscription import NewestSubscription

            self._host.want_newest(group, NewestSubscription(whispers=False, group=group))
        elif newest is False:
            self._end_conflation(group)
        self._host.join(group)
        self._note(lambda node: node.join(group, newest=newest))

    def _make_live(self, group: str, *, live: bool, keep_last: bool) -> None:
        for name, value in (("live", live), ("keep_last", keep_last)):
            if not isinstance(value, bool):
                raise InvalidType(f"{name} is {value!r}; it must be True or False")
        if not live and not keep_last:
            return
        self._host.make_live(check_group(group), keep_last=keep_last)
        self._group_modes[group] = "best_effort"
        if keep_last:
            self._node_runtime.last_messages.kept_groups.add(group)
        self._note(lambda node: node._make_live(group, live=live, keep_last=keep_last))

    def _end_conflation(self, group: str) -> None:
        if self._host.has_newest_subscription(group):
            self._host.want_newest(group, None)

    def leave(self, group: str) -> None:
        """Leave a group. This has no effect if the node is not a member. Raises InvalidName."""
        self._host.leave(check_group(group))
        if self._unjoined is not None:
            self._unjoined.note_leave(group)
        self._note(lambda node: node.leave(group))
        self._end_conflation(group)

    def contest(self, group: str, *, open: bool = False) -> None:
        """Join a group and become a candidate for its leader.

        All members get the result as a Leader event. The candidate with the lowest uuid wins. Only paired members take
        part. With ``open=True``, strangers do, too, such as nodes of libzyre (``set_contest_in_group``). To withdraw,
        leave the group. Raises InvalidName.
        """
        from zyre.core.elections.lease_state import LEADER
        from zyre.groups.votes import VoteLimit
        from zyre.services.group_admission import open_if_asked

        VoteLimit(self, "node.contest").require(self._node_runtime.joinable(group))
        open_if_asked(self._host, open, group, LEADER)
        self._host.contest(group)
        self._note(lambda node: node.contest(group, open=open))

    def connect(self, endpoint: str, peer: object = None, public_key: str | None = None) -> None:
        """Connect to the node at ``endpoint``, which this node cannot discover by itself, for example in another
        network.

        You may call this before ``start``. The connection is retried until a node answers, and again after it is
        lost.

        Args:
            endpoint: address of the other node, such as ``"tcp://10.0.0.7:49155"``.
            peer: uuid of the other node, if you know it. A node with another uuid is then not accepted. (libzyre has
                ``require_peer`` for this, which needs the uuid, and tries only once.)
            public_key: CURVE key of the other node in Z85, needed if this node has a certificate. It may also follow
                the endpoint after a ``|``.

        Raises InvalidEndpoint, InvalidPeer, InvalidKey.
        """
        target = target_of(endpoint, public_key, self._node_runtime.protection)
        self._host.connect(target, None if peer is None else PeerId.parse(peer))
        self._note(lambda node: node.connect(endpoint, peer, public_key))

    def set_access(self, access: Access | str | os.PathLike[str]) -> None:
        """Replace the rules that say which peers this node accepts. Peers that are no longer allowed are disconnected.

        Raises InvalidConfig for a node without a certificate.
        """
        from zyre.engine.security.factory import replace_access

        replace_access(self._node_runtime.protection, access)
        self._note(lambda node: node.set_access(access))

    def set_secret(self, secret: str | Iterable[str]) -> None:
        """Replace the shared secret while the node runs. Peers that know none of the new secrets are disconnected.

        With several secrets, the node sends with the first, and accepts peers that use any of them. To change the
        secret of a whole cluster, set ``[old, new]`` on all nodes, then ``[new, old]``, then ``new``. Before each step,
        wait until ``peers_by_other_secret`` is empty on all nodes.

        Raises InvalidConfig for a node without a secret.
        """
        from zyre.engine.security.factory import replace_secret

        replace_secret(self._node_runtime.protection, secrets := _lasting(secret))
        self._note(lambda node: node.set_secret(secrets))

    @property
    def peers_by_other_secret(self) -> tuple[Peer, ...]:
        """The peers that send with a different secret than this node, while the secret is being changed; see
        ``set_secret``."""
        require_own_process(self._host, "peers_by_other_secret")
        return () if self._node_runtime.protection is None else self._node_runtime.protection.lagging()

    def set_header(self, name: str, value: str) -> None:
        """Set a header that peers can see. ``node.headers[name] = value`` does the same. Raises InvalidName."""
        self.headers[name] = value

    def fileno(self) -> int:
        """Return a file descriptor that is readable while events are waiting, for ``select`` or the event loop of a
        GUI.

        When it is readable, call ``recv_nowait``, which can still raise WouldBlock. In a GUI, read only one event each
        time, because a fast sender could otherwise freeze the window.
        """
        return require_own_process(self._host, "fileno").event_queue.fileno()

    # -- gossip: discovery through a central service (hub) ------------------------------------------------------------

    def gossip_bind(self, endpoint: str) -> str:
        """Run a gossip hub in this node. All nodes that connect to the hub find each other, even if broadcasts do not
        reach them.

        You may call this before ``start``. Returns the endpoint, with its port if ``*`` was given. Raises
        InvalidEndpoint, AddressInUse, NetworkError.
        """
        self._blueprint = None  # the hub has a port and a thread, which a forked process cannot take over
        return str(self._gossip.bind(Endpoint.parse(endpoint)))

    def gossip_connect(self, endpoint: str, public_key: str | None = None, *, encrypted: bool = True) -> None:
        """Find all nodes that a gossip hub knows, directly or through other hubs.

        The hub is another node (see ``gossip_bind``), the command ``zyre gossip``, or CZMQ's zgossip. Call this once
        for each hub, also before the start.

        Args:
            endpoint: address of the hub, such as ``"tcp://10.0.0.7:5660"``.
            public_key: key of a secured hub in Z85. It may also follow the endpoint after a ``|``.
            encrypted: False lets a secured node use a hub without encryption, such as that of Debian's CZMQ. The hub
                then sees the addresses and public keys of the nodes, and can change them. The connections between the
                nodes stay secured.

        Raises InvalidEndpoint, InvalidKey, UsageError.
        """
        if not encrypted and (public_key is not None or "|" in endpoint):
            raise UsageError("gossip_connect(encrypted=False) uses no public key: leave out one of them")
        self._gossip.connect(
            target_of(endpoint, public_key, self._node_runtime.protection if encrypted else None), encrypted
        )
        self._note(lambda node: node.gossip_connect(endpoint, public_key, encrypted=encrypted))

    def gossip_unpublish(self, peer: object) -> bool:
        """Remove a dead node from the gossip hubs, so that other nodes no longer try to connect to it.

        This is needed only for nodes of other implementations. Nodes of this package remove themselves when they stop,
        and are removed a minute after they have died. Returns False if the hubs do not know the node. Raises
        InvalidPeer.
        """
        return self._gossip.unpublish(PeerId.parse(peer))

    @property
    def _gossip(self) -> NodeGossip:
        return self._node_runtime.real_host("gossip").gossip

    def _begin_gossip(self, bind: str | Iterable[str], connect: str | Iterable[str]) -> None:
        for endpoint in (bind,) if isinstance(bind, str) else check_collection("gossip_bind", bind):
            self.gossip_bind(endpoint)
        for endpoint in (connect,) if isinstance(connect, str) else check_collection("gossip_connect", connect):
            self.gossip_connect(endpoint)

    # -- state ----------------------------------------------------------------------------------------------------

    @property
    def uuid(self) -> PeerId:
        """The identity of this node. Unless you give one, each Node gets a new identity."""
        return self._host.machine.identity

    @property
    def name(self) -> str:
        """The name that peers see. By default, it is the first six digits of the uuid."""
        return self._host.machine.name

    @property
    def endpoint(self) -> str:
        """The address to which peers connect; empty before the start.

        If this computer is in several networks, each peer gets the address in its own network. This property is the
        first of these addresses.
        """
        return require_own_process(self._host, "endpoint").endpoint

    @property
    def public_key(self) -> str:
        """The CURVE public key, in Z85, that peers need to connect to this node. It is empty for a node without
        encryption.
        """
        return "" if self._node_runtime.protection is None else self._node_runtime.protection.public_key

    @property
    def private(self) -> bool:
        """True if other nodes can observe only the counters of this node, but none of its texts, such as log lines."""
        return self._node_runtime.hides_texts

    @property
    def headers(self) -> Headers:
        """The headers of this node: short texts that peers can see. Change them with ``node.headers["load"] =
        "0.7"``.
        """
        return Headers(require_own_process(self._host, "headers"), self._node_runtime.limits)

    @property
    def peers(self) -> Roster:
        """The other nodes that are present now.

            for peer in node.peers:
                print(peer.name, peer.address)

            printers = node.peers(role="printer")       # only the peers with this header

        Right after the start, a lookup such as ``node.peers["ben"]`` waits until the node has discovered the peers that
        are present.
        """
        return self._node_runtime.last_messages.seen(require_own_process(self._host, "peers").roster, are_all=True)

    @property
    def groups(self) -> frozenset[str]:
        """The groups that this node has joined."""
        return require_own_process(self._host, "groups").ask(lambda machine: machine.own_groups)

    @property
    def peer_groups(self) -> frozenset[str]:
        """The groups that at least one peer has joined."""
        return require_own_process(self._host, "peer_groups").ask(lambda machine: machine.peer_groups)

    def peers_in(self, group: str) -> Roster:
        """Return the peers in a group. This node is not included."""
        return self._node_runtime.last_messages.seen(
            require_own_process(self._host, "peers_in").roster.in_group(check_group(group))
        )

    def leader(self, group: str) -> PeerId | None:
        """Return the leader of a group, which may be this node. None if the group has no leader.

        This starts no election, unlike ``node.group(name).contest()``. Raises UsageError if the node is not in the
        group, because it would never hear of a leader.
        """
        name, host = check_group(group), require_own_process(self._host, "leader")
        leader = host.ask(lambda machine: machine.leases.leader(name, host.protocol_time()))
        if leader is None and host.lifecycle is Lifecycle.RUNNING and name not in self.groups:
            raise UsageError(
                f"node.leader({group!r}) only looks up the leader of a group that the node has joined; to stand for "
                f"election, use node.group({group!r}).contest()"
            )
        return leader

    def statistics(self) -> Statistics:
        """Return counters since the start: messages, losses, refusals, protocol violations, and more."""
        return self._count_calls(require_own_process(self._host, "statistics").statistics())

    def fates(self, peer: object) -> Fates | None:
        """Count what became of the messages to one peer since it entered. Returns None if the peer is not present.

        ``statistics().fates`` counts the messages to all peers since the start. Raises InvalidPeer.

        The counts of best-effort messages to a peer restart from zero when the connection to that peer is replaced.
        """
        target = identify(require_own_process(self._host, "fates"), peer, "fates")
        return self._host.ask(lambda machine: machine.newest_sender.fates(target))

    def diagnose(self, seconds: float | str | PeerId = 2.0, *, peer: object = None) -> Diagnosis:
        """Examine the network for ``seconds``, and report what prevents nodes from finding each other.

            node.diagnose()                         # tests only this computer
            node.diagnose("robot-7")                # together with this node: a name, a host or an address
            node.diagnose(4.0, peer="10.0.0.7")

        If you give a peer, both nodes test the path between them, and the first finding names the cause. The calling
        thread waits, while the node keeps running. Other nodes ignore the test datagrams. Raises NodeNotStarted,
        NodeStopped.
        """
        if isinstance(seconds, (str, PeerId)):
            if _NUMBER.fullmatch(text := seconds.strip()):
                raise InvalidType(
                    f"{text!r} is text: write diagnose({text}) for {text} seconds, or diagnose(peer={text!r}) for the "
                    f"node with this name"
                )
            seconds, peer = 2.0, seconds
        seconds = _duration(seconds)
        require_own_process(self._host, "diagnose")
        return self._diagnose_with(peer, seconds)

    # -- events ---------------------------------------------------------------------------------------------------

    def recv_nowait(self) -> Event:
        """Return the next event without waiting.

        Raises WouldBlock if no event is waiting, and NodeStopped after the last event of a stopped node.
        """
        event = self._next("recv_nowait")
        if event is None:
            raise WouldBlock
        if self._handlers.registered:
            self._handlers.dispatch(event)
        return event

    def _next(self, method: str, *, reads: bool = False) -> Event | None:
        """Return the next event, or None if none is waiting.

        ``method`` is the caller's name, for error messages. If ``reads`` is true and the queue is empty, the sockets
        are read once before giving up.
        """
        try:
            event = self._host.event_queue.poll()
            if event is None and reads:
                event = self._host.read_now()
        except Closed as closed:
            raise why_ended(closed, method, self._sending.has_stop_call) from closed.defect
        if event is None and self._host.lifecycle is Lifecycle.NEW:
            raise NodeNotStarted(method)
        return event

    def _take(self, *, reads: bool = False) -> tuple[Event, list[Callable[..., object]]] | None:
        """The next event, and the registered functions to call for it. None if no event is waiting."""
        event = self._next("recv_nowait", reads=reads)
        if event is None:
            return None
        return event, self._handlers.matching(event) if self._handlers.registered else []

    def source(self) -> NodeSource:
        """Return an object that reads the events without ever waiting. Use it to write another blocking or asynchronous
        interface.
        """
        from zyre.streams.pipeline import NodeSource

        return NodeSource(self._take, self._host)

    def __eq__(self, other: object) -> bool:
        """A node equals its own identity, so that ``event.peer == node`` tells whether an event is about this node."""
        if isinstance(other, BaseNode):
            return self is other
        return is_same_peer(self.uuid, self.name, other) or NotImplemented

    # The hash is not derived from the uuid, because the uuid changes if the node starts in a forked process.
    __hash__ = object.__hash__

    def __repr__(self) -> str:
        return f"<{type(self).__name__} {safe(self.name)} {self.uuid.short} {self._host.lifecycle.name.lower()}>"
