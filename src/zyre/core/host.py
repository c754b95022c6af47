"""The interface between a node (``zyre.node``) and the I/O layer that connects its protocol to a network: the host.

Two classes implement it: NodeHost in the engine uses real sockets, and SimHost in the simulator uses virtual time. So
all code above this interface runs on both.
"""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Callable, Collection, Hashable, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, nullcontext, suppress
from enum import Enum, auto
from typing import TYPE_CHECKING, Any, Protocol, TypeGuard

from zyre.core.messaging.outcome import BEST_EFFORT, Care, Outcome
from zyre.errors import ForkedNodeError, InternalError, InvalidPeer, NodeNotStarted, NodeStopped, ZyreError
from zyre.identity import PeerId
from zyre.support.haste import is_in_haste

if TYPE_CHECKING:  # ``import zyre`` loads this module, but should not load the protocol itself
    from zyre.core.admission.trust import Item
    from zyre.core.driver import Driver, Sink
    from zyre.core.newest.slots import Slots
    from zyre.core.newest.subscription import NewestSubscription
    from zyre.core.node import NodeMachine
    from zyre.core.subscriptions import Subscriber
    from zyre.endpoint import Endpoint
    from zyre.events import Event
    from zyre.roster import Roster
    from zyre.statistics import Statistics
    from zyre.support.disk.file_threads import FileThreads
    from zyre.support.system.confirmations import Confirmations
    from zyre.wire.bundle import Content

__all__ = [
    "PEER_POLL_INTERVAL",
    "DISCOVERY_PERIOD",
    "STOP_TIMEOUT",
    "Closed",
    "Empty",
    "EventReader",
    "GroupSendBatch",
    "Host",
    "Inbox",
    "Interceptor",
    "Lifecycle",
    "Parker",
    "Place",
    "SendBatch",
    "Sender",
    "ThreadKilled",
    "Waker",
    "identify",
    "is_name",
    "wait_for_discovery",
    "require_started",
    "why_ended",
    "why_not",
]


Waker = Callable[[], object]

#: Seconds that a node gets for its goodbye and for closing its sockets and files, unless ``stop`` has a timeout.
STOP_TIMEOUT = 2.0
#: If a node has found no peer this many seconds after its start, it assumes that it is alone. It has sent four beacons
#: by then.
DISCOVERY_PERIOD = 0.8
#: Seconds between two checks while a program waits for peers or members.
PEER_POLL_INTERVAL = 0.005
#: A context manager that does nothing. ``working_turn`` and ``opening_turn`` return it if the thread need not wait.
AT_ONCE = nullcontext()


class Lifecycle(Enum):
    """The states of a node. A stopped node cannot be started again."""

    NEW = auto()
    RUNNING = auto()
    STOPPED = auto()
    FORKED = auto()
    """This process was forked, and the node runs in the parent process."""

    @property
    def over(self) -> bool:
        return self in (Lifecycle.STOPPED, Lifecycle.FORKED)


class ThreadKilled(BaseException):
    """Raised by a host in a thread that must end at once, because its simulated process has ended."""


class Empty(Exception):
    """No event arrived in time."""


class Closed(Exception):
    """There are no more events, because the node has stopped. ``defect`` is the exception that broke the node, if there
    is one."""

    def __init__(self, defect: BaseException | None = None) -> None:
        super().__init__(defect)
        self.defect = defect


def _stopped(method: str, has_stop_call: bool) -> NodeStopped:
    error = NodeStopped(method)
    error._follows_stop_call = has_stop_call
    return error


def why_not(lifecycle: Lifecycle, method: str, has_stop_call: bool = False) -> ZyreError:
    """Return the exception that explains why ``method`` cannot be called: the node has not started, has stopped, or
    belongs to the parent of this forked process."""
    if lifecycle is Lifecycle.NEW:
        return NodeNotStarted(method)
    return ForkedNodeError(method) if lifecycle is Lifecycle.FORKED else _stopped(method, has_stop_call)


def require_started(host: Host, method: str) -> Host:
    """Return the host. Raises NodeNotStarted."""
    if host.lifecycle is Lifecycle.NEW:
        raise NodeNotStarted(method)
    return host


def require_own_process(host: Host, used: str) -> Host:
    """Return ``host``, or raise ForkedNodeError if this is a forked child process. A child would only see the node's
    state as it was at the fork. ``used`` names the method or property that the application has used, for the error
    message."""
    if host.lifecycle is Lifecycle.FORKED:
        raise ForkedNodeError(used)
    return host


def why_ended(closed: Closed, method: str, has_stop_call: bool = False) -> ZyreError | SystemExit:
    """The exception to raise from ``method`` if it was waiting for an event and the node has stopped."""
    if closed.defect is None:
        return _stopped(method, has_stop_call)
    if isinstance(closed.defect, (ForkedNodeError, NodeStopped)):
        return type(closed.defect)(method)
    if isinstance(closed.defect, SystemExit):  # the program is exiting: end the waiting thread silently
        return closed.defect
    return InternalError(f"a defect of zyre broke this node, please report it: {closed.defect!r}")


# -- interfaces for receiving events -----------------------------------------------------------------------------------


class Interceptor(Protocol):
    """Filters new events: takes those that a component of the node handles itself, and leaves the others to the
    application."""

    def take(self, events: list[Any]) -> list[Any]:
        """Return the events for the application. A ReceivedBundle may stand for several, in both lists. Called with the
        node's lock held, so it must neither wait nor send."""

    def ended(self, defect: BaseException | None) -> None:
        """Called when the node has stopped. ``defect`` is the exception that broke the node, if there is one."""

    def abandon(self) -> None:
        """Called in a forked process, because the node keeps running only in the parent process."""


class Parker(Protocol):
    """Lets one thread wait until another thread wakes it. Can be used once."""

    @property
    def wake(self) -> Waker:
        """The function that wakes the waiting thread. Called once, from any thread."""

    def park(self, timeout: float | None) -> bool:
        """Wait until another thread calls ``wake``. Returns False if that does not happen within ``timeout``
        seconds."""


class Place(Protocol):
    """Something for which a thread can wait, such as the queue of a service."""

    def park(self, waker: Waker) -> bool:
        """Call ``waker`` once when there is an item. Returns False, and does not call it, if there is an item
        already."""

    def unpark(self, waker: Waker) -> None:
        """Undo ``park``."""


class EventReader(Protocol):
    """Gives a node's events to threads. A thread can wait for the next event."""

    def get(self, timeout: float | None) -> Event:
        """Return the next event. Waits for up to ``timeout`` seconds, or without a limit if it is None. Raises Empty,
        Closed."""


class Inbox(Protocol):
    newest: Slots | None
    """The slots for conflated messages. None until the first subscription to the newest messages, or the first shout of
    a live group."""
    confirmations: Confirmations
    has_backpressure: bool
    """Whether so many events are unread that senders are asked to slow down."""

    @property
    def was_read(self) -> bool:
        """Whether the program has read an event."""

    def poll(self) -> Event | None:
        """Return the next event, or None if there is none. Raises Closed."""

    def get_nowait(self) -> Event:
        """Return the next event. Raises Empty, Closed."""

    def at_hand(self) -> Iterator[Event]:
        """Iterate over the events that are already there, without waiting. Other threads may take some of them."""

    def park(self, waker: Waker) -> bool:
        """Call ``waker`` once when there is an event. Returns False, and does not call it, if there is an event
        already."""

    def poll_timeout(self, timeout: float | None) -> float | None:
        """Return the number of seconds after which a waiting reader must poll for events, even if its waker was not
        called; None if it can rely on the waker. ``timeout`` is the reader's own limit."""

    def unpark(self, waker: Waker) -> None:
        """Do not call ``waker`` any more."""

    def note_progress(self) -> None:
        """Count the program as reading, because it has taken an event from a buffer behind this queue."""

    def finish(self) -> None:
        """Confirm that the calling thread or task has processed its last durable message. Without this call, its next
        read of an event confirms it."""

    def fileno(self) -> int:
        """A file descriptor that is readable while there are events."""


# -- interfaces for sending messages -----------------------------------------------------------------------------------


class SendBatch(Protocol):
    """Collects messages to one peer or group, which are then sent together."""

    alias: object
    """The object with which the program names the peer, such as its name or an event."""
    care: Care
    capacity: int
    """Largest number of messages in the batch; 0 if the batch is closed."""

    def take_frames(self, frames: tuple[Any, ...]) -> bool:
        """Add a message to the batch, given as the objects that the program has passed, and not yet as bytes. Returns
        False if the caller must send the message in another way."""

    def take(self, content: Content) -> bool:
        """Add a message. Returns False if the caller must send the message with a method of ``Sender`` instead. Any
        thread may call this."""


class GroupSendBatch(SendBatch, Protocol):
    members: int
    """Number of peers that get the messages."""

    def take_for(self, group: str, content: Content) -> int | None:
        """Add a lossless shout to the batch for several groups, which is listed under "". Returns the number of its
        receivers, or None if the caller must send it with a method of ``Sender`` instead."""


class Sender(Protocol):
    """Sends the messages of one node. Any thread may call its methods.

    If a queue is full, methods with the suffix ``_nowait`` return at once and report the full queue. The other methods
    wait until there is space, unless they say otherwise.
    """

    has_stop_call: bool
    """Whether the program itself has called ``stop``. The message of NodeStopped depends on that."""

    @property
    def send_timeout(self) -> float:
        """Maximum time in seconds that sending waits for space in a full queue."""

    @property
    def peer_batches(self) -> Mapping[PeerId, SendBatch]:
        """The batches that are being filled now, each with messages to one peer."""

    @property
    def group_batches(self) -> Mapping[str, GroupSendBatch]:
        """The batches that collect messages to groups at present."""

    def join(self, peer: PeerId, group: str, parts: Sequence[bytes | memoryview]) -> bytes | memoryview:
        """Concatenate ``parts`` into one frame for a best-effort message to ``group``, or to ``peer`` if ``group`` is
        empty. The receivers matter because a large frame may be written straight into memory that is shared with
        them."""

    def whisper_nowait(self, peer: PeerId, content: tuple[bytes, ...], care: Care = BEST_EFFORT) -> Outcome:
        """Send a message to one peer."""

    def whisper(self, peer: PeerId, content: tuple[bytes, ...], care: Care = BEST_EFFORT) -> bool:
        """Send a message to one peer. Returns False if the message is dropped."""

    def tell(self, peers: Sequence[PeerId], content: tuple[bytes, ...]) -> list[PeerId]:
        """Send one message of a service to those of the peers that are connected. Returns the peers with full queues.
        Does not wait."""

    def shout_nowait(
        self, group: str, content: tuple[bytes, ...], care: Care = BEST_EFFORT
    ) -> tuple[int, tuple[PeerId, ...]]:
        """Send a message to a group. Returns the number of peers that get it, and the peers with full queues."""

    def shout_to_nowait(
        self, peer: PeerId, group: str, content: tuple[bytes, ...], care: Care = BEST_EFFORT
    ) -> Outcome:
        """Send a shout to one member of the group, after ``shout_nowait`` has reported that its queue is full."""

    def shout(self, group: str, content: tuple[bytes, ...], care: Care = BEST_EFFORT) -> int:
        """Send a message to a group. Returns the number of peers that get it."""

    def bundle_nowait(
        self, peer: PeerId, group: str, contents: Sequence[Content], care: Care = BEST_EFFORT
    ) -> tuple[int, int]:
        """Send many messages to one peer. ``Driver.bundle`` explains the result."""

    def shout_many_nowait(
        self, group: str, contents: Sequence[Content], care: Care = BEST_EFFORT
    ) -> tuple[int, list[tuple[PeerId, int]]]:
        """Send many messages to a group. ``Driver.shout_many`` explains the result."""

    def post_nowait(self, peer: PeerId, group: str, content: tuple[bytes, ...], sink: Sink) -> Outcome:
        """Send a reliable message to one peer: a whisper, or a shout to ``group``. ``sink`` is told the outcome."""

    def post(self, peer: PeerId, group: str, content: tuple[bytes, ...], sink: Sink) -> Outcome:
        """Like ``post_nowait``, but wait for space in the queue as long as the peer is connected."""

    def keep(self, peer: PeerId, group: str, content: tuple[bytes, ...], ttl: float, sink: Sink) -> Outcome:
        """Send a durable message to one peer. It is stored on disk for up to ``ttl`` seconds. Does not wait."""

    def has_unsent(self) -> bool:
        """Flush the batches, and return whether a message is still queued, or unconfirmed by a connected peer."""

    def start_dropping(self, peer: PeerId, group: str = "", care: Care = BEST_EFFORT) -> None:
        """See ``Driver.shed``."""

    def on_capacity(self, waker: Waker) -> None:
        """Call ``waker`` once when a full queue has space again, or when the node stops."""


# -- the interface of a host -------------------------------------------------------------------------------------------


def identify(host: Host, peer: object, method: str = "whisper", *, waits: bool = False) -> PeerId:
    """Return the identity of a peer, which may be given as a UUID in any form or as the name of a connected peer.

    Raises InvalidPeer. For a name, it also raises NodeNotStarted or NodeStopped, because only a running node knows the
    names of peers. With ``waits``, a node that has just started first waits to discover a peer with that name; see
    ``wait_for_discovery``.
    """
    try:
        return PeerId.parse(peer)
    except InvalidPeer:
        if not isinstance(peer, str):
            raise
    if host.lifecycle is not Lifecycle.RUNNING:
        raise why_not(host.lifecycle, method)
    if peer == host.machine.name and not host.roster.named(peer):
        raise InvalidPeer(peer, "is the name of this node, and a node has no messages for itself")
    if waits:
        wait_for_discovery(host, lambda: host.roster.named(peer), peer)
    return host.roster.identify(peer)


def is_name(peer: object) -> TypeGuard[str]:
    """Whether a program has given a peer by its name, and not by its identity."""
    try:
        PeerId.parse(peer)
    except InvalidPeer:
        return isinstance(peer, str)
    return False


def wait_for_discovery(host: Host, found: Callable[[], object], name: str = "") -> None:
    """If the node has just started, wait until it has discovered a peer that the caller needs. The wait ends when
    ``found`` returns a true value, or after ``DISCOVERY_PERIOD``.

    This also waits for the handshakes with other peers that are already present, because a second peer may have the
    same ``name``. It never blocks in an event loop or a handler.
    """
    while not is_in_haste() and (host.expects_peers(name) or (host.is_new and not found())):
        host.new_parker().park(PEER_POLL_INTERVAL)


class Host(ABC):
    """Connects one node to a real or simulated network."""

    __slots__ = ()

    endpoint: str
    owner: Callable[[], object]
    """A weak reference to the node. Each object that is handed to the program calls it and stores the result, which
    keeps the node alive; see ``zyre.services.handles``."""
    machine: NodeMachine
    """The state machine of the protocol. Without the node's lock, only its constant attributes may be read; see
    ``ask``."""
    sending: Sender
    event_queue: Inbox
    event_reader: EventReader
    driver: Driver
    """Without the node's lock, only ``recognise`` and ``flooded`` may be used; see ``calling``."""
    _store_path: object = None
    choose_folder: Callable[[str, str], str | None] = staticmethod(lambda ending, name: None)
    """May answer ``folder_for``. A site replaces it, to keep the data of each page with that page."""
    started_at: float
    """The ``unadjusted_time`` of the start."""
    stopped_at: float
    """The ``unadjusted_time`` at which the node stopped; infinity while it runs."""
    doubted_at: dict[PeerId, float]
    """For each present peer: the ``unadjusted_time`` at which services were last notified that messages from or to that
    peer may have been lost."""
    before_exit: Callable[[], bool]
    """Finishes the node's work if the program exits or drops the node without stopping it. Returns False if the program
    has failed, because some work was lost."""
    expects_peers: Callable[[str], bool]
    """Returns whether a node that has just started may still discover a running peer with the given name; see
    ``FirstPeers``."""
    stop_with_services: Callable[[], object]
    """Stops the node and its services, like ``Node.stop``."""

    # -- start and stop of the node ------------------------------------------------------------------------------

    @property
    @abstractmethod
    def lifecycle(self) -> Lifecycle:
        """Whether the node is new, running or stopped."""

    @property
    def has_siblings(self) -> bool:
        """Whether this program has run several nodes at the same time. Always False in a simulation, where each node
        stands for a separate program."""
        return False

    @property
    def is_hidden(self) -> bool:
        """Whether the node has no way to find peers, and no fixed address at which they could find it."""
        return False

    @property
    def admits_all(self) -> bool:
        """Whether the node accepts every node of its cluster as a peer. False if the program has set access rules."""
        return True

    def allow_namesakes(self) -> None:  # noqa: B027  (simulated nodes do not warn)
        """Do not warn if a peer has the name of this node, because the program has not chosen that name."""

    @property
    def is_new(self) -> bool:
        """Whether the node has just started, and may not have discovered its peers yet."""
        return (
            self.lifecycle is Lifecycle.RUNNING
            and self.unadjusted_time() < self.started_at + DISCOVERY_PERIOD
            and not self.is_hidden
        )

    @abstractmethod
    def start(self) -> None:
        """Start the node. Raises NetworkError."""

    @abstractmethod
    def stop(self, timeout: float, drain: float = 0.0) -> None:
        """Stop the node within ``timeout`` seconds. The caller has waited for the messages in the node's own queues.
        Those in the sockets are still sent in the background, for up to ``drain`` seconds."""

    @abstractmethod
    def stop_soon(self) -> None:
        """Stop the node in the background, without waiting."""

    def new_overtime(self) -> Callable[[Sequence[PeerId] | None, Sequence[PeerId]], bool]:
        """Return a function that decides whether a wait should be extended, because data is still moving. Create a new
        function for each wait.

        The function takes two arguments. It returns True if bytes are still being transferred to one of the peers in
        the first argument, or to any peer if that is None. The second argument lists peers that are busy with other
        nodes; for these, it is enough that they are alive.
        """
        return lambda peers, busy: False

    # -- clocks and threads --------------------------------------------------------------------------------------

    @abstractmethod
    def now(self) -> float:
        """The time in seconds by which timeouts are measured."""

    def is_held_up(self, idle: float) -> bool:
        """Whether a reader that has made no progress for ``idle`` seconds may be waiting for a slow receiver."""
        return self.machine.lossless.waits.explains(idle, self.protocol_time())

    @abstractmethod
    def unadjusted_time(self) -> float:
        """Time in seconds by a clock of this computer that is never set or corrected. It drifts, and continues while
        the computer sleeps."""

    @abstractmethod
    def protocol_time(self) -> float:
        """The time in seconds by the clock of the state machine's timers."""

    @abstractmethod
    def new_parker(self) -> Parker:
        """An object with which the calling thread can wait once."""

    @abstractmethod
    def spawn(self, job: Callable[[], object]) -> bool:
        """Run a function in the background; it may wait. Returns False if the program is about to exit. Never waits for
        the node's lock."""

    def working_turn(self) -> AbstractContextManager[None]:
        """Return a context manager that a service's background thread enters for each step of its work. If a process
        with many nodes is overloaded, it lets only one such thread run at a time."""
        return AT_ONCE

    def opening_turn(self) -> AbstractContextManager[None]:
        """Return a context manager that a thread of the program enters while it opens a service or shared object, which
        means going through all peers. In a process with many nodes, it lets only one thread do that at a time. It never
        waits for the background threads of services."""
        return AT_ONCE

    def close_at_kill(self, close: Callable[[], None]) -> None:
        """Register the function that closes a real file. When a simulated process is killed, the simulation calls it,
        because no operating system closes the files of that process."""
        return

    def call_in_own_loop(self, job: Callable[[], object]) -> None:
        """Call a function in the event loop of a simulated process. A real ``AsyncNode`` has no loop of its own, but
        takes the one that starts it."""
        return

    def note_raised(
        self, error: BaseException, place: str, awaited_as: Hashable = None, cause: Hashable = None
    ) -> None:
        """Note an exception of the program's own code that zyre has caught. In a simulation, it fails the test.

        ``place`` names that code. If a caller may still get the exception, pass a key ``awaited_as``; ``note_handled``
        withdraws the exception on any node. If ``error`` only reports an earlier one, ``cause`` is that one's key.
        """
        return

    def note_handled(self, awaited_as: Hashable) -> None:
        """Note that the outcome of a call or job has reached its caller; see ``note_raised``."""
        return

    # -- receivers of events --------------------------------------------------------------------------

    @abstractmethod
    def attend(self) -> None:
        """Keep receiving messages although no thread waits for the node's events. Needed while a thread waits for
        something else that arrives in a message, such as the answer to a request."""

    def read_for(self, place: Place, timeout: float | None) -> bool | None:
        """Read the network in the calling thread while it waits for ``place``. This saves two thread switches for each
        message.

        Returns True when messages have arrived or ``place`` has something, False after ``timeout`` seconds, and None at
        once if the thread must wait in another way, because the network is read elsewhere.
        """
        return None

    def new_reading_parker(self) -> Parker:
        """Like ``new_parker``, for a thread that expects a message soon. It may read the network while it waits."""
        return self.new_parker()

    def extend_burst(self, after_burst: Callable[[], object]) -> None:
        """Note that several requests or replies have arrived together. ``after_burst`` is called in the background when
        that has not happened for a moment. The caller may hold the node's lock."""
        self.call_soon(after_burst)

    def read_now(self) -> Event | None:
        """For a task that waits for an event: receive the messages that have already arrived, and return the next
        event. Returns None if there is none, or if the event loop of the task cannot read the network."""
        return None

    async def wait_in_task(self, parker: Any, timeout: float | None) -> bool:
        """Suspend the calling asyncio or trio task until a message may have arrived, for up to ``timeout`` seconds. The
        task should then call ``read_now``. ``parker`` is the object through which the task is woken.

        Returns False at once if this task cannot read the network itself, and must wait on the event queue instead.
        """
        return False

    def answer_doctor(self, load: Callable[[], object]) -> None:  # noqa: B027  (simulated nodes have no real network)
        """Register the function that loads the code for replying to the command ``zyre doctor``. It is called when the
        first query arrives from a ``zyre doctor`` that is not a peer of this node."""

    @abstractmethod
    def intercept(self, interceptor: Interceptor) -> None:
        """Pass all new events to an interceptor before the application gets them. Several interceptors get them
        in the order in which they were added."""

    @abstractmethod
    def subscribe[T](self, subscriber: Subscriber[T], question: Callable[[NodeMachine], T]) -> None:
        """Add a subscriber, which first gets the result of ``question``, a function of the state machine, and then all
        later events. Only a weak reference to the subscriber is kept."""

    @abstractmethod
    def unsubscribe[T](self, subscriber: Subscriber[T]) -> None:
        """Stop passing events to a subscriber."""

    # -- state of the node ---------------------------------------------------------------------------------------

    @property
    @abstractmethod
    def roster(self) -> Roster:
        """All connected peers."""

    def beside_store(self, ending: str) -> str | None:
        """The path at which a service keeps its files: the path of the node's store with ``ending`` appended. None if
        the node has no store."""
        return None if self._store_path is None else f"{self._store_path}{ending}"

    def folder_for(self, ending: str, name: str) -> str | None:
        """The path at which a service keeps jobs, or the log, state or document with this name."""
        return self.choose_folder(ending, name) or self.beside_store(ending)

    @property
    def file_threads(self) -> FileThreads:
        """Runs the threads that write the files of services."""
        from zyre.support.disk.file_threads import REAL_THREADS  # most nodes have no store

        return REAL_THREADS

    @abstractmethod
    def statistics(self) -> Statistics:
        """The node's counters."""

    @abstractmethod
    def ask[T](self, question: Callable[[NodeMachine], T]) -> T:
        """Call the function ``question`` with the state machine, and return its result. The function must not change
        the machine. Example: ``host.ask(lambda machine: machine.own_groups)``."""

    # -- calls of the application --------------------------------------------------------------------------------

    @abstractmethod
    def calling(self, method: str) -> AbstractContextManager[Driver]:
        """Hold the node's lock while a method of the driver is called. Works before the start, too. Raises NodeStopped,
        with ``method`` in its message."""

    def join(self, group: str, user: str = "", item: Item | None = None) -> None:
        """Join a group. ``user`` is the service that needs it, or "" for the program. With ``item``, only the peers
        that are admitted to this item see the membership, unless another user shows it to more peers."""
        with self.calling("join") as driver:
            driver.join(group, user, item)

    def join_seen(self, group: str, user: str) -> None:
        """Join a group because a peer has joined it. That peer may hide the group from strangers, so this node shows
        it to them only if one of them is a member. Call this again when a further peer joins."""
        with self.calling("join") as driver:
            driver.join_seen(group, user)

    def make_private(self, group: str, item: Item = ("", "")) -> None:
        """Keep a group from the peers that are not admitted to ``item``; by default, to the whole node. They do not see
        it, whoever joins it, and no shout passes in either direction. Call this before anything joins the group."""
        with self.calling("join") as driver:
            driver.make_private(group, item)

    def restrict_header(self, name: str, kind: str = "", item: str | None = "") -> None:
        """Show a header only to the peers that are admitted to an item; by default, to the whole node. If ``item`` is
        None, the header lists the names of items, separated by spaces, and each peer sees those that it may use. Call
        this before the header is set."""
        with self.calling("set_header") as driver:
            driver.restrict_header(name, kind, item)

    def restrict_name(self) -> None:
        """Show strangers this node's name only up to its "@", which a host name follows. Call this before the start."""
        with self.calling("restrict_name") as driver:
            driver.restrict_name()

    def leave(self, group: str) -> None:
        with self.calling("leave") as driver:
            driver.leave(group)

    def want_newest(self, owner: object, subscription: NewestSubscription | None) -> None:
        """Conflate the messages that ``subscription`` selects, so that the program gets only the newest. Each ``owner``
        has one subscription, and None ends it."""
        with self.calling("join") as driver:
            subscriptions = self._slots().subscriptions
            if subscription is None:
                subscriptions.pop(owner, None)
            else:
                subscriptions[owner] = subscription
            self._apply_subscriptions()
            driver.want_newest(tuple(subscriptions.values()))

    def make_live(self, group: str, *, keep_last: bool) -> None:
        with self.calling("group") as driver:
            driver.make_live(group, keep_last)

    def _skip_unread(self) -> None:
        """Perform the effect SkipUnread. The caller holds the node's lock."""
        if not self._slots().has_live:
            self._slots().has_live = True
            self._on_first_live()

    def _on_first_live(self) -> None:  # noqa: B027  (a simulated node always reads its network)
        """Called when the first shout arrives for a live group, in which new shouts replace unread ones. The caller
        holds the node's lock."""

    def has_newest_subscription(self, owner: object) -> bool:
        return self.event_queue.newest is not None and owner in self.event_queue.newest.subscriptions

    def unsubscribe_newest_soon(self, owner: object) -> None:
        """End the subscription of ``owner`` to the newest messages. The senders are notified in the background, because
        the garbage collector calls this, possibly in a thread that already holds the node's lock."""

        def tell_senders() -> None:
            with suppress(NodeStopped):
                self.want_newest(owner, None)

        self._slots().subscriptions.pop(owner, None)
        if not self.lifecycle.over:
            self._call_soon(tell_senders)

    def call_soon(self, job: Callable[[], object]) -> None:
        """Call a function that does not wait, in the background. The caller may hold the node's lock."""
        self._call_soon(job)

    @abstractmethod
    def _call_soon(self, job: Callable[[], object]) -> None:
        """Schedule a function to run later in the background, when the caller no longer holds the node's lock. The
        function must not block."""

    @abstractmethod
    def _slots(self) -> Slots:
        """Return ``event_queue.newest``, which the first call creates."""

    @abstractmethod
    def _apply_subscriptions(self) -> None:
        """Apply changed subscriptions to the events that are already in the queue. The caller holds the node's lock."""

    def release_group(self, group: str, user: str) -> None:
        """Leave a group that the service ``user`` does not need any more, unless another service or the program needs
        it."""
        with self.calling("leave") as driver:
            driver.release_group(group, user)

    def contest(self, group: str) -> None:
        """Join a group and become a candidate for its leadership."""
        with self.calling("contest") as driver:
            driver.contest(group)

    def connect(self, endpoint: Endpoint, peer: PeerId | None) -> None:
        """Connect to the node at ``endpoint``, and reconnect whenever the connection is lost. ``peer`` is the node's
        identity, if known."""
        with self.calling("connect") as driver:
            driver.connect(endpoint, peer)

    def set_header(self, name: str, value: str) -> None:
        with self.calling("set_header") as driver:
            driver.set_header(name, value)

    def remove_header(self, name: str) -> None:
        with self.calling("remove_header") as driver:
            driver.remove_header(name)

    def claim(self, group: str, name: str, seconds: float, size: int) -> None:
        """Try to acquire a lock, or the leadership of a group (``LEADER``), and keep it until ``unclaim`` is called."""
        with self.calling("claim") as driver:
            driver.claim(group, name, seconds, size)

    def unclaim(self, group: str, name: str) -> None:
        """Release a lock or a leadership, or stop trying to acquire it."""
        with self.calling("unclaim") as driver:
            driver.unclaim(group, name)

    def set_unicast_hosts(self, addresses: Sequence[str]) -> None:
        """Set the hosts to which beacons are sent by unicast, in addition to the broadcast."""
        with self.calling("join") as driver:
            driver.set_unicast_hosts(addresses)

    def stop_connecting(self, endpoint: Endpoint) -> None:
        """Make no further attempts to connect to ``endpoint``. A peer that is connected stays."""
        with self.calling("join") as driver:
            driver.stop_connecting(str(endpoint))

    def connect_earlier_peers(self, places: Sequence[Sequence[str]]) -> None:
        """Connect to peers that were stored in an earlier run, as pairs of UUID and endpoint."""
        with self.calling("connect") as driver:
            driver.connect_earlier_peers(places)

    def on_gossip(self, key: str, contact: str) -> None:
        """Handle a key-value pair from a gossip service, which may contain the endpoint of a peer."""
        with self.calling("gossip_connect") as driver:
            driver.on_gossip(key, contact)

    def receivers(self, group: str) -> Roster:
        """The peers that get the shouts to a group: its members, and the peers with a pattern that matches it."""
        if not self.machine.may_have_followers and not self.machine.is_private(group):
            return self.roster.in_group(group)
        return self._find_receivers(group)

    def _find_receivers(self, group: str) -> Roster:
        """Ask the driver for the ``receivers``, under the node's lock."""
        return self.ask(lambda machine: self.driver.receivers(group))

    def begin_shout(self, group: str) -> Roster:
        """Return the ``receivers`` of a group, for a caller that sends a shout to each of them separately. The shout is
        counted as missed by members that this node has removed, so they get a Gap event if they return."""
        if self.machine.gaps.absences.may_miss(group):
            with self.calling("shout") as driver:
                driver.miss_shouts(group, 1)
        return self.receivers(group)

    def begin_reliable_shout(self, group: str, content: Content) -> Roster:
        """See ``Driver.begin_reliable_shout``."""
        if not self.machine.lossless.absent.peers:
            return self.receivers(group)
        with self.calling("shout") as driver:
            return driver.begin_reliable_shout(group, content)

    def cut_off_members(self, group: str, mode: str, keep: float) -> list[PeerId]:
        """Return the members of a group that stopped responding in the last ``keep`` seconds, and that support
        ``mode``. Durable shouts are stored for them."""
        if not self.machine.gaps.absences.may_miss(group):
            return []
        return self.ask(lambda machine: machine.gaps.awaited(group, mode, self.protocol_time() - keep))

    def shout_to_guests(self, group: str, content: Content, served: Collection[PeerId]) -> None:
        """Send a durable shout as a lossless one to the guests of present and absent gateways. The nodes in ``served``
        get the durable shout, and pass it on themselves."""
        if self.machine.guests.is_used:
            with self.calling("shout") as driver:
                for gateway in driver.machine.guests.messages.present_and_absent_gateways(group, content):
                    if gateway not in served:
                        driver.shout_to_guests(gateway, group, content, Care.FORCED)

    def refuse(self, messages: int) -> None:
        """Count messages that were not sent, because their receivers do not support reliable or durable messages."""
        with self.calling("shout") as driver:
            driver.refuse(messages)
