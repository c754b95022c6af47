"""``Node``: a node of the network for programs that use threads, or no concurrency at all."""

from __future__ import annotations

from collections.abc import Iterator
from types import TracebackType
from typing import TYPE_CHECKING, Any, Final, Never, Self, overload

from zyre.core.host import Closed, Empty, Lifecycle, identify, require_started, why_ended
from zyre.errors import NodeNotStarted, NodeStopped, RecvTimeout
from zyre.events import Event
from zyre.identity import NOBODY, PeerId
from zyre.node.base import BaseNode
from zyre.node.bulk import Bulk
from zyre.node.calling import Caller
from zyre.node.functions import Functions
from zyre.node.running import Run
from zyre.node.services import Replicating
from zyre.node.topics import Topics
from zyre.payload import Codec, Frame
from zyre.roster import Peer
from zyre.support.deadline import deadline_of, seconds_until
from zyre.support.hints import refuse_keywords
from zyre.valid_names import check_group
from zyre.waiting.receipts import REFUSED, TAKEN, Receipt, Receipts, taken_by

if TYPE_CHECKING:
    from zyre.groups import Group
    from zyre.streams import Stream

__all__ = ["Node"]

#: Cached for speed: looking up a member of an Enum would take measurable time for every event.
_NEW: Final = Lifecycle.NEW


class Node(BaseNode, Bulk, Caller, Topics, Functions, Replicating):
    """Connects your program to the network: it finds the other nodes, which are its peers, and talks to them.

        with zyre.Node() as node:
            messages = node.subscribe("climate/*")
            node.publish("climate/kitchen", 21.5)
            for message in messages:
                print(message.topic, message.value)

    Most programs need only these methods:

    - ``publish`` sends a value to a topic, and ``subscribe`` receives the values of a topic.
    - ``function`` offers a function to other nodes, and ``call`` and ``remote`` call their functions.
    - ``run`` keeps the program running, so that its functions and callbacks can be called.

    To share data, work and files, use ``state``, ``jobs`` and ``files``. To address peers and groups directly, use
    ``whisper``, ``join`` and ``shout``, and read what arrives with ``for event in node``.

    You may call every method from any thread. The ``with`` block starts and stops the node. A stopped node cannot be
    started again. All arguments are optional.

    Args:
        name: name that peers see, up to 255 bytes; by default the first six digits of the uuid.
        uuid: identity of the node, to keep it across restarts; by default a new one.
        identity: file that keeps the identity; created if missing. While the node runs, no other node can use the file
            (IdentityInUse).
        store: file that keeps durable messages, both sent and received; created if missing. Unless you give
            ``identity`` or ``uuid``, the identity is kept in a second file beside it (``.identity``).
        port: UDP port on which nodes find each other by broadcasts (beacons); the same for all nodes of a network. 0
            turns this off.
        cluster: name of a cluster. Its nodes find only each other, even if other clusters use the same port. By default
            the value of ZYRE_CLUSTER, or else the unnamed cluster, to which programs without this package belong.
        scope: how far away peers may be: ``"any"``, ``"link"`` for the networks that this computer is connected to, or
            ``"host"`` for this computer. By default the value of ZYRE_SCOPE, or else ``"any"``.
        relay: with False, the node forwards nothing for peers that cannot reach each other, and uses no such relay
            itself. With True, it also relays into a VPN, and between networks for strangers. By default ZYRE_RELAY.
        interface: network interfaces to use: names, addresses, networks or patterns, such as ``"eth*"`` or
            ``"192.168.1.0/24"``. A leading ``!`` excludes: ``["!docker*", "!veth*"]``. By default all interfaces that
            can broadcast.
        headers: short texts about the node that peers see, such as ``{"role": "printer"}``.
        groups: groups to join at the start.
        join: where to find nodes that broadcasts do not reach: hosts (``"10.0.0.7"``), nodes (``"10.0.0.7:5680"``),
            names with many addresses (``"dns://nodes.lan"``) or SRV records (``"dns+srv://_zyre._tcp.lan"``). A node
            that answers introduces this node to all others. By default the value of ZYRE_JOIN, separated by commas.
        remember: file that keeps the addresses of peers. At the next start, the node tries them if broadcasts do not
            reach the peers. By default the value of ZYRE_REMEMBER; without either, nothing is kept.
        gossip_bind: addresses at which this node is a gossip hub: a meeting point for nodes that broadcasts do not
            reach.
        gossip_connect: addresses of gossip hubs through which this node finds others.
        extensions: extensions of the protocol 36/ZRE to use with nodes of this package; ``()`` for none. By default the
            value of ZYRE_EXTENSIONS, or else all.
        config: timing, limits and addresses; see NodeConfig.
        secret: text that all nodes of the network share. All traffic is encrypted, and nodes without the secret are
            refused. By default the value of ZYRE_SECRET, or the content of the file ZYRE_SECRET_FILE; ``""`` for none.
            False is the same as ``open=True``. With several secrets, the node sends with the first and accepts all; see
            ``set_secret``.
        certificate: certificate, or the path of its files, that proves the identity of this node. All connections are
            then encrypted and authenticated (CURVE). See docs/reference/security.md.
        access: peers that a node with a certificate accepts: a directory of public certificates, ``"*"`` for any peer
            that encrypts, or an Access.
        membership: directory that makes this machine a member of a secured cluster; ``zyre enroll`` creates it. The
            node then accepts only other members. By default the value of ZYRE_MEMBERSHIP or, without any security
            variable, the directory of ``zyre private``.
        journal: file that records all inputs of this node, so that ``zyre replay`` can reproduce its events. Each node
            needs its own file. Older inputs move to a second file, whose name ends in ``.1``.
        journal_contents: False records only the length of messages, not their contents.
        journal_limit: maximum size of the two files of the journal together, in bytes; by default 64 MiB.
        private: True lets other nodes observe only the counters of this node, and no text, such as log lines. It
            keeps no peer out: for that, give ``secret``, or run ``zyre private on``.
        open: True serves and chooses every computer in the network as if it were paired. Use it only in a network that
            you trust. With False, computers that are not paired only exchange messages with this node. By default the
            value of ZYRE_OPEN, or else False.
    """

    # -- lifecycle -------------------------------------------------------------------------------------------------

    def start(self) -> None:
        """Start the node, so that it finds its peers. A ``with`` block calls this for you. A second call does nothing.

            node = zyre.Node("sensor")
            node.start()
            node.publish("climate/kitchen", 21.5)
            node.stop()

        Raises:
            StoreError: if the store cannot be opened.
            NoInterface: if no network interface matches.
            AddressInUse: if a fixed TCP port or the UDP port is taken.
            NodeStopped: if the node was stopped.
        """
        self._start()

    def stop(self, timeout: float | None = None) -> None:
        """Finish the node's work, tell the peers that it is leaving, and stop it. The end of a ``with`` block calls
        this for you. A second call does nothing.

        The call waits for messages, callbacks, running calls, transfers, jobs without a store, scheduled messages, and
        writes to shared data, as long as they make progress. With a ``timeout``, it returns within that many seconds.
        After Ctrl-C, or while an exception is being handled, it waits only briefly. In these cases, a warning names
        the work that is left.

        You can still read the events that arrived before the call. After the last one, ``recv`` raises NodeStopped.

        Raises:
            Unfinished: if some work cannot be finished. The node is stopped nevertheless.
        """
        _, wait = self._begin_stop(timeout)
        wait()

    def __enter__(self) -> Self:
        self._start()
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None
    ) -> None:
        self._is_block_ending, self._block_error = True, error
        self.stop()

    # -- messages --------------------------------------------------------------------------------------------------

    @overload
    def whisper(
        self,
        peer: object,
        *frames: Frame,
        codec: None = None,
        mode: str | None = None,
        ttl: float | None = None,
        at: float | None = None,
    ) -> Receipt: ...

    @overload
    def whisper(
        self,
        peer: object,
        *frames: Any,
        codec: str | Codec,
        mode: str | None = None,
        ttl: float | None = None,
        at: float | None = None,
    ) -> Receipt: ...

    def whisper(
        self,
        peer: object,
        *frames: Any,
        codec: str | Codec | None = None,
        mode: str | None = None,
        ttl: float | None = None,
        at: float | None = None,
        **unknown: Never,
    ) -> Receipt:
        """Send a message to one peer, which gets it as a Whisper event.

            robot = node.wait_for("robot-7", timeout=10)
            node.whisper(robot, "stop")

        Messages from one thread to one peer arrive once and in order, even if the connection breaks for a while. If the
        peer reads too slowly, the call waits.

        Frames are bytes, str, arrays or dicts. The peer gets arrays and dicts from ``event.unpack()``; you may change
        yours once the call returns. With a ``codec`` ("json", "msgpack", or your own), frames can be any objects that
        it can encode.

        Returns a receipt. It is false if the message was refused: the peer is not present. This is not an error,
        because peers come and go. ``statistics().dropped`` counts these messages.

        Args:
            mode: by default that of NodeConfig, ``"lossless"``. With ``"reliable"``, ``receipt.wait()`` returns the
                outcome. So it does with ``"durable"``, which keeps the message on disk until the peer's program has
                processed it; this needs a ``store``. ``"best_effort"`` sends the message once, and drops it rather than
                deliver it late.
            ttl: seconds until a durable message expires; by default ``Timing.ttl``.
            at: a time of ``node.clock`` at which the peer's program shall get the message. If the message arrives
                later, the event's attribute ``late`` has the delay in seconds.

        Raises:
            PlainPeer: if the peer does not support the mode.
            WouldBlock, StoreError: if the store or the disk is full; for durable messages only.
            InvalidPeer: if ``peer`` is not an identity, an event or a Peer.
            InvalidFrame: if a frame is not bytes, str, an array or a dict.
            InvalidPayload: if an array, a dict or an object for the codec cannot be encoded.
            NodeNotStarted, NodeStopped: if the node is not running.
        """
        if unknown:
            refuse_keywords("send", self.whisper, unknown)
        # Fast path for many whispers to one peer: the first message of the batch has passed the checks below.
        batch = self._host.driver.flooded
        if batch and codec is mode is None and ttl is at is None and peer is batch.alias and batch.take_frames(frames):
            return TAKEN
        if self._is_early and (early := self._early(peer)) is not None:
            return early.whisper(early.prepare(peer, "", frames, codec, mode, ttl, at))
        target = peer.uuid if type(peer) is Peer else peer
        if type(target) is not PeerId:
            target = self._host.driver.recognise(peer) or identify(self._host, peer, waits=True)
        if codec is None and len(frames) == 1 and type(frames[0]) is bytes:  # fast path for the most common message
            content: tuple[bytes, ...] = frames
        else:
            content = self._encode(frames, codec, target, "", mode)
        if at is not None:
            return TAKEN if self._send_at((target,), "", content, at, (mode, ttl)) else REFUSED
        care = self._default_care if mode is None else self._care(mode)
        if ttl is None and care is not None:
            if mode is None and (batch := self._peer_batches.get(target)) is not None and batch.care is care:
                if batch.take(content):
                    return TAKEN
                if self._host.driver.flooded is None and len(self._peer_batches) == 1:
                    with self._host.calling("whisper") as driver:  # also sends the full batch
                        driver.note_flood(batch, target, peer)
            return TAKEN if self._sending.whisper(target, content, care) else REFUSED
        return self._assured(self._sending.post, target, "", content, self._mode(mode), ttl)

    @overload
    def shout(
        self,
        group: str,
        *frames: Frame,
        codec: None = None,
        mode: str | None = None,
        ttl: float | None = None,
        at: float | None = None,
    ) -> Receipts: ...

    @overload
    def shout(
        self,
        group: str,
        *frames: Any,
        codec: str | Codec,
        mode: str | None = None,
        ttl: float | None = None,
        at: float | None = None,
    ) -> Receipts: ...

    def shout(
        self,
        group: str,
        *frames: Any,
        codec: str | Codec | None = None,
        mode: str | None = None,
        ttl: float | None = None,
        at: float | None = None,
        **unknown: Never,
    ) -> Receipts:
        """Send a message to all members of a group except this node, which need not be a member.

            node.shout("CHAT", "hello")

        The arguments are those of ``whisper``. Returns the number of peers for which the message was accepted. If the
        message was reliable or durable, the result also has their ``receipts``.

        The first shout of a new node waits until the node has discovered the members that are present, usually for less
        than a second. Inside a handler that was registered with ``on``, the shout does not wait: the node queues the
        message and sends it later, as ``shout_nowait`` does.

        Raises InvalidName, and the exceptions of ``whisper``. Members that do not support the ``mode`` count as
        refused; PlainPeer is raised only if no member supports it.
        """
        if unknown:
            refuse_keywords("send", self.shout, unknown)
        # A group gets a batch only after its name was validated, so the check can be skipped if there is one.
        send_batch = self._sending.group_batches.get(group) if type(group) is str else None
        if send_batch is None and group is not self._checked_group:
            self._checked_group = check_group(group)
        if self._is_early and (early := self._early(NOBODY)) is not None:
            return early.shout(early.prepare(NOBODY, group, frames, codec, mode, ttl, at))
        if codec is None and len(frames) == 1 and type(frames[0]) is bytes:
            content: tuple[bytes, ...] = frames
        else:
            content = self._encode(frames, codec, NOBODY, group, mode)
        if at is not None or ttl is not None:
            return self._shout_now(group, content, mode, ttl, at)
        care = self._default_care if mode is None and not self._group_modes else self._care(mode, group)
        if care is None:
            return self._assured_to_all(self._sending.post, group, content, self._mode(mode, group), None)
        if send_batch is not None and send_batch.care is care and send_batch.take(content):
            return taken_by(send_batch.members)
        if care and (mixed := self._sending.group_batches.get("")) and (members := mixed.take_for(group, content)):
            return taken_by(members)
        sent = self._sending.shout(group, content, care)
        self._node_runtime.last_messages.count_receivers(group, sent)
        return taken_by(sent)

    def group(
        self, name: str, *, include_self: bool = False, live: bool = False, keep_last: bool = False, open: bool = False
    ) -> Group:
        """Return a group as an object. It shows the members and their changes, and can wait for them. The node need not
        be a member.

            workers = node.group("WORKERS")
            for peer in workers.wait_for(1, timeout=10):
                print(peer.name)

        With ``include_self``, this node counts as a member if it has joined. Raises InvalidName.

        With ``live=True``, this node's shouts to the group never wait, and a slow member gets only the newest one, such
        as the latest frame of a camera. ``keep_last=True`` does the same, and also gives the last shout to members that
        join later. Both last until the node stops, and apply to ``node.shout(name, ...)``, too.

        With ``open=True``, strangers take part in the group's elections, locks and barriers, until the node stops.
        """
        from zyre.groups import Group  # imported only here, because most programs do not use it

        self._make_live(name, live=live, keep_last=keep_last)
        return Group(self, name, include_self=include_self, open=open)

    def wait_for(self, peer: object, timeout: float | None = None) -> Peer:
        """Wait until a peer is present, and return it.

            robot = node.wait_for("robot-7", timeout=10)
            print(robot.address)

        ``peer`` is its name or uuid. The events of the node are not read. If the peer comes and goes during the
        call, it is returned, too. Raises PeerTimeout, NodeNotStarted, NodeStopped, and InvalidPeer if several peers
        have this name.

        A node that stops before it has connected, as in ``with Node("x"): pass``, never becomes a peer, so it is
        missed. To be seen, such a short program can send a message, or wait for this node.
        """
        from zyre.node.peer_watch import wait_in_thread

        self._node_runtime.last_messages.on_wait()
        return wait_in_thread(self._host, peer, timeout)

    # -- events ----------------------------------------------------------------------------------------------------

    def recv(self, timeout: float | None = None) -> Event:
        """Wait for the next event, and return it. By default, there is no time limit.

            event = node.recv(timeout=10)

        To read all events until the node stops, iterate over the node:

            for event in node:
                if isinstance(event, zyre.Shout):
                    print(event.name, event.text)

        Raises:
            RecvTimeout: if no event arrives within ``timeout`` seconds.
            NodeStopped: after the last event of a stopped node.
            NodeNotStarted: before the start, when no event can arrive.
        """
        try:
            if self._host.lifecycle is _NEW:
                raise NodeNotStarted("recv")
            event = self._host.event_reader.get(timeout)
        except Empty:
            raise RecvTimeout(timeout or 0.0) from None
        except Closed as closed:
            raise why_ended(closed, "recv", self._sending.has_stop_call) from closed.defect
        except KeyboardInterrupt as interrupt:  # omit the inner frames of this package from the traceback
            raise interrupt.with_traceback(None) from None
        if self._handlers.registered:
            self._handlers.dispatch(event)
        return event

    def __iter__(self) -> Iterator[Event]:
        """Iterate over events until the node is stopped."""
        handlers = self._handlers
        try:
            while True:
                yield self.recv()
                for event in self._host.event_queue.at_hand():
                    if handlers.registered:
                        handlers.dispatch(event)
                    yield event
        except NodeStopped:
            if not self._host.lifecycle.over:  # the exception came from a handler that used another, stopped node
                raise

    def stream(self) -> Stream[Event]:
        """Return the events as a stream, with methods to filter and combine them; see ``zyre.streams``."""
        from zyre.streams import Stream

        return Stream.over(self)

    def run(self, timeout: float | None = None) -> None:
        """Keep the program running, so that its functions and callbacks can be called.

            @node.subscribe("climate/*")
            def show(celsius: float):
                print(celsius)

            node.run()

        Returns when the node is stopped, or after ``timeout`` seconds. Until then, the call reads the node's events,
        and passes them to the handlers that were registered with ``on``. If something fails in the background, for
        example because a callback cannot get its messages, the call raises that error.

        If SIGTERM arrives while the main thread is in this call, and the program has no handler for it, the call
        raises SystemExit. The node then finishes its work, and the program ends with status 0.
        """
        deadline, run = deadline_of(require_started(self._host, "run").now, timeout), Run(self._node_runtime)
        with run.catching_sigterm(is_real=self._is_real):
            self._dispatch_until(deadline, run)
        if run.is_terminated:
            raise SystemExit
        run.check()

    def _dispatch_until(self, deadline: float | None, run: Run) -> None:
        host, dispatch = self._host, self._handlers.dispatch
        while not run.is_terminated and (deadline is None or host.now() < deadline):
            run.check()
            try:
                if (event := self._next("run")) is None:
                    run.wait(seconds_until(host.now, deadline))
                    continue
                dispatch(event)
                # Dispatch the rest of the batch directly, which is faster. With a timeout, we must read the clock
                # after each handler.
                for event in host.event_queue.at_hand() if deadline is None else ():
                    dispatch(event)
            except NodeStopped:
                if not host.lifecycle.over:  # the exception came from a handler that used another, stopped node
                    raise
                return
