"""The exceptions of zyre. Five base classes tell what kind of failure it is, and their subclasses give the details.

    ZyreError
    ├── UsageError                  the call is wrong, and has changed nothing
    │   ├── InvalidName             (ValueError)   a name, group or header that the protocol cannot carry
    │   ├── InvalidPeer             (ValueError)   a value that does not identify a peer
    │   ├── InvalidEndpoint         (ValueError)   not an endpoint, or not usable for this call
    │   ├── InvalidFrame            (TypeError)    content of a type that cannot be sent
    │   ├── InvalidType             (TypeError)    an argument of a wrong type, such as a timeout as text
    │   ├── InvalidPayload          (ValueError)   an object that the codec cannot encode
    │   ├── InvalidConfig           (ValueError)   settings that are invalid or contradict each other
    │   ├── InvalidKey              (ValueError)   not a key, or not the required one
    │   ├── NodeNotStarted                         a method that needs a running node
    │   └── ForkedNodeError                        a node of the parent process, used after a fork
    ├── Timeout                     it did not happen in time, and may happen later
    │   ├── RecvTimeout             (TimeoutError) no event arrived
    │   ├── PeerTimeout             (TimeoutError) a peer did not appear
    │   ├── GroupTimeout            (TimeoutError) a group did not reach the wanted size
    │   ├── BarrierBroken           (TimeoutError) not all nodes arrived at a barrier
    │   ├── LockTimeout             (TimeoutError) a lock, or a leader, was not available
    │   └── WouldBlock                             a call that never waits found no event, or a full queue
    ├── PeerError                   another node did not do what was asked
    │   ├── CallError                              a request got no answer
    │   │   ├── RequestTimeout      (TimeoutError) no answer in time; also a Timeout
    │   │   ├── PeerGone                           the peer is not here, or left before it answered
    │   │   ├── NoSuchService                      the peer offers no service of that name
    │   │   │   └── NoSuchFunction                 no node offers a function of that name
    │   │   │       └── NotPaired                  only a computer that is not paired could answer
    │   │   ├── ServiceBusy                        the peer has reached a limit on requests
    │   │   ├── ServiceError                       the service raised an exception; its text is included
    │   │   │   └── InvalidArguments (TypeError)   the arguments do not fit the function, which has not run
    │   │   ├── SeveralProviders                   more than one node offers an object of that name
    │   │   └── NoQuorum                           fewer members of a group answered than required
    │   ├── PlainPeer                              the peer does not support the requested mode
    │   ├── PayloadError            (ValueError)   a received frame is not valid for the codec; raised by ``decode``
    │   └── DecodeError             (ValueError)   a peer sent bytes that are not a message; counted, not raised
    ├── MessagesLost                a subscription has lost messages at this place, and can be read on
    ├── Conflict                    an update of shared data has lost against another one, made at the same time
    ├── LockLost                    a lock has ended before its holder's block did
    ├── ResourceError               (OSError)      the network or the disk cannot be used
    │   ├── NetworkError                           the network or the operating system refused
    │   │   ├── NoInterface                        no usable network interface
    │   │   ├── AddressInUse                       another socket uses the port or path
    │   │   └── IdentityInUse                      another running node uses the identity file
    │   └── StoreError                             a file is read-only or in use, or the disk is full
    ├── Closed                      the program has ended the object that it now uses
    │   ├── NodeStopped                            the node is stopped; no more events will come
    │   │   └── ObjectClosed                       this shared state, event log or document is closed
    │   └── GossipClosed                           the gossip service is closed
    ├── Unfinished                  the node has ended without finishing work that it had accepted
    └── InternalError               a bug in this package: please report it

A peer cannot raise an exception in the application, except in a call that decodes its payload, and by losing messages
of a subscription: protocol violations are counted in ``node.statistics()``. Every exception has its details as
attributes and can be pickled.
"""

from __future__ import annotations

from zyre.support.plain_text import safe

__all__ = [
    "ZyreError",
    "UsageError",
    "Timeout",
    "PeerError",
    "ResourceError",
    "Closed",
    "InvalidName",
    "InvalidPeer",
    "InvalidEndpoint",
    "InvalidFrame",
    "InvalidType",
    "InvalidPayload",
    "InvalidArguments",
    "InvalidConfig",
    "InvalidKey",
    "NodeNotStarted",
    "ForkedNodeError",
    "NodeStopped",
    "ObjectClosed",
    "GossipClosed",
    "WouldBlock",
    "MessagesLost",
    "Conflict",
    "LockLost",
    "PlainPeer",
    "RecvTimeout",
    "PeerTimeout",
    "BarrierBroken",
    "GroupTimeout",
    "LockTimeout",
    "CallError",
    "RequestTimeout",
    "PeerGone",
    "NoSuchFunction",
    "NotPaired",
    "NoSuchService",
    "ServiceBusy",
    "ServiceError",
    "SeveralProviders",
    "NoQuorum",
    "NetworkError",
    "NoInterface",
    "AddressInUse",
    "IdentityInUse",
    "StoreError",
    "PayloadError",
    "DecodeError",
    "Unfinished",
    "InternalError",
]


class ZyreError(Exception):
    """Base class of all exceptions of this package.

    An error message may quote a peer, so ``str(error)`` escapes control characters. The attributes of the exception
    keep the original values.
    """

    def __init_subclass__(cls, **options: object) -> None:
        super().__init_subclass__(**options)
        if describe := vars(cls).get("__str__"):
            cls.__str__ = lambda self: safe(describe(self))  # type: ignore[method-assign]

    def __str__(self) -> str:
        return safe(super().__str__())


class UsageError(ZyreError):
    """The call was wrong, and changed nothing."""


class Timeout(ZyreError):
    """The call did not complete in time. A later call may succeed."""


class PeerError(ZyreError):
    """Another node did not do what the call asked for, or sent something unusable."""


class ResourceError(ZyreError, OSError):
    """The network or the disk cannot be used."""


class Closed(ZyreError):
    """The program has stopped or closed the object that it now uses."""


def require_function(method: str, given: object) -> None:
    """Raise UsageError if ``given`` is not a function, for example because it is the result of a call."""
    if not callable(given):
        raise UsageError(f"{method} needs a function, not {given!r}: write its name without brackets")


class InvalidName(UsageError, ValueError):
    """A name, group or header that the protocol cannot carry.

    ``kind`` is the kind of text, such as a group, ``value`` is the text, and ``why`` is the rule that the text breaks.
    """

    def __init__(self, kind: str, value: object, why: str) -> None:
        super().__init__(kind, value, why)
        self.kind = kind
        self.value = value
        self.why = why

    def __str__(self) -> str:
        shown = repr(self.value)
        if len(shown) > 60:
            shown = shown[:57] + "..."
        return f"{self.kind} {shown} {self.why}"


class InvalidPeer(UsageError, ValueError):
    """``value`` does not identify a peer. For a name, ``why`` says whether no peer or several peers have it."""

    def __init__(self, value: object, why: str = "") -> None:
        super().__init__(value, why)
        self.value = value
        self.why = why

    def __str__(self) -> str:
        if self.why:
            return f"{self.value!r} {self.why}"
        return (
            f"{self.value!r} does not identify a peer: give an event's .peer, a Peer from node.peers, "
            "its name, a uuid.UUID, or its 32 hexadecimal digits"
        )


class InvalidEndpoint(UsageError, ValueError):
    """``value`` is not a usable endpoint; ``why`` gives the reason."""

    def __init__(self, value: object, why: str) -> None:
        super().__init__(value, why)
        self.value = value
        self.why = why

    def __str__(self) -> str:
        return (
            f"endpoint {self.value!r} {self.why}; "
            "endpoints look like 'tcp://192.168.1.7:5670', 'ipc:///tmp/node' or 'inproc://node'"
        )


class InvalidFrame(UsageError, TypeError):
    """Frame number ``index`` of a message has a type that cannot be sent."""

    def __init__(self, index: int, value: object, remedy: str = "codec='json'", is_plain: bool = False) -> None:
        super().__init__(index, value, remedy, is_plain)
        self.index = index
        self.value = value
        self._remedy = remedy
        self._is_plain = is_plain

    def __str__(self) -> str:
        if isinstance(self.value, bytes):
            return f"a reliable or durable message has at most {self.index:,} frames: send several messages"
        # Plain sockets take neither codecs nor arrays.
        kinds = "bytes or str" if self._is_plain else "bytes, str, arrays or dicts"
        return (
            f"frame {self.index} is {type(self.value).__name__}, but frames must be {kinds}: "
            f"encode it, for instance with {self._remedy}"
        )


class InvalidType(UsageError, TypeError):
    """An argument has a wrong type, or is missing."""


class InvalidPayload(UsageError, ValueError):
    """The codec cannot encode object number ``index`` of a message; ``why`` is the codec's error message."""

    def __init__(self, codec: str, index: int, why: str) -> None:
        super().__init__(codec, index, why)
        self.codec = codec
        self.index = index
        self.why = why

    def __str__(self) -> str:
        return f"object {self.index} cannot be encoded as {self.codec}: {self.why}"


class InvalidConfig(UsageError, ValueError):
    """Settings that are invalid or contradict each other."""


class InvalidKey(UsageError, ValueError):
    """A value cannot be used as a key: ``what`` names it, and ``why`` is the reason. The value itself is not shown,
    because it may be secret.
    """

    def __init__(self, what: str, why: str) -> None:
        super().__init__(what, why)
        self.what = what
        self.why = why

    def __str__(self) -> str:
        return f"the {self.what} {self.why}"


class NodeNotStarted(UsageError):
    """A call needs a running node, but the node has not been started. ``verb`` names the call: either a method of the
    node, or a function with its module, such as ``zyre.web.serve``.
    """

    def __init__(self, verb: str) -> None:
        super().__init__(verb)
        self.verb = verb

    def __str__(self) -> str:
        call = self.verb if self.verb.startswith("zyre.") else f"node.{self.verb}"
        return (
            f"{call}() needs a running node: call node.start() first, or write 'with Node(...) as node:'. An AsyncNode "
            "needs 'await node.start()' or 'async with'"
        )


class ForkedNodeError(UsageError):
    """The method or property ``verb`` was used in a forked child process. The node belongs to the parent process, where
    it still runs.
    """

    def __init__(self, verb: str) -> None:
        super().__init__(verb)
        self.verb = verb

    def __str__(self) -> str:
        return (
            f"node.{self.verb} was used in a forked child process, but the node belongs to the parent: create "
            "a Node here, or start the node after the fork (multiprocessing: use the 'spawn' method)"
        )


class NodeStopped(Closed):
    """The node has stopped before or during a call of the method ``verb``."""

    #: True if we know that the node stopped because the program called ``stop``. It selects the error message, since a
    #: node also stops at the end of its ``with`` block or of the program.
    _follows_stop_call = False

    def __init__(self, verb: str) -> None:
        super().__init__(verb)
        self.verb = verb

    def __str__(self) -> str:
        if self._follows_stop_call:
            return f"node.{self.verb}() was called after node.stop(); a node runs only once: create a new Node"
        return (
            f"node.{self.verb}() was called after the node had stopped, or was waiting at that moment. A node stops at "
            "the end of its 'with' block or of the program, and runs only once: use it within the block, or create a "
            "new Node"
        )


class ObjectClosed(NodeStopped):
    """The program has used a shared state, an event log or a document after closing it. ``verb`` and ``name`` identify
    the call that opened the object: ``node.<verb>(name)``.
    """

    def __init__(self, verb: str, name: str) -> None:
        super().__init__(verb)
        self.args = (verb, name)
        self.name = name

    def __str__(self) -> str:
        return f"the result of node.{self.verb}({self.name!r}) was closed; the same call opens it again"


class GossipClosed(Closed):
    """The method ``verb`` was called after the program had closed the gossip service."""

    def __init__(self, verb: str) -> None:
        super().__init__(verb)
        self.verb = verb

    def __str__(self) -> str:
        return f"gossip.{self.verb}() was called after gossip.close(); a service runs only once: create a new Gossip"


class MessagesLost(ZyreError):
    """A subscription has lost messages of one publisher at this place. You can read on.

    ``sender`` is the publisher's name, and ``peer`` its identity. ``count`` is exact for lossless and reliable messages
    of zyre nodes. For other senders it is an estimate, or None if it is unknown.
    """

    def __init__(self, pattern: str, sender: str, peer: str, count: int | None) -> None:
        super().__init__(pattern, sender, peer, count)
        self.pattern, self.sender, self.peer, self.count = pattern, sender, peer, count

    def __str__(self) -> str:
        lost = "may have lost messages" if self.count is None else f"has lost {self.count:,} of the messages"
        return (
            f"the subscription to {self.pattern!r} {lost} of {self.sender!r}, because this program has read too slowly "
            "or was cut off for too long. Catch zyre.MessagesLost to read on, or subscribe with newest=True if only "
            "the latest value counts. If one value takes longer than 5 s to process, raise Timing.stall"
        )


class Conflict(ZyreError):
    """This program's update of ``key`` is lost, because the key was written after the read on which the update rests.
    ``subject`` names the shared data, as in "the state of 'HOME'".
    """

    def __init__(self, subject: str, key: str) -> None:
        super().__init__(subject, key)
        self.subject, self.key = subject, key

    def __str__(self) -> str:
        return (
            f"an update of {self.key!r} in {self.subject} is lost, because the key was changed after it was read: by "
            "another node or thread, or by this thread through another read or an assignment. Catch zyre.Conflict, "
            "read the key again and repeat the update, count with state.counter(name).add(1), or give each item a key "
            "of its own"
        )


class LockLost(ZyreError):
    """The lock ``lock`` of ``group`` has ended inside its ``with`` block, so another member may have held it, too."""

    def __init__(self, group: str, lock: str) -> None:
        super().__init__(group, lock)
        self.group, self.lock = group, lock

    def __str__(self) -> str:
        return (
            f"the lock {self.lock!r} of the group {self.group!r} was lost before the end of its block, so another "
            "member may have held it, too. The process was paused, did not reach a majority, or left the group. Check "
            "lock.held in long blocks, and let the resource refuse old tokens"
        )


class WouldBlock(Timeout):
    """A call that never waits found no event, or the queues to ``peers`` are full."""

    def __init__(
        self, message: str = "no event is waiting; recv(timeout=...) waits for one", peers: tuple[str, ...] = ()
    ) -> None:
        super().__init__(message, peers)
        self.peers = peers

    def __str__(self) -> str:
        return str(self.args[0])


class PlainPeer(PeerError):
    """Nothing was sent, because ``peer`` does not support the sending ``mode``. If the cause is the peer's version of
    zyre, ``advice`` says where to upgrade.
    """

    def __init__(self, peer: object, mode: str, advice: str = "") -> None:
        super().__init__(peer, mode, advice)
        self.peer = peer
        self.mode = mode
        self.advice = advice

    def __str__(self) -> str:
        if self.advice:
            return f"{self.peer} does not support {self.mode} messages{self.advice}"
        return (
            f"{self.peer} does not support {self.mode} messages: it is a device, a page, a plain 36/ZRE node or behind "
            "a bridge, has the extension disabled, or has no store for durable messages. Use node.request(), which "
            "is answered, or node.state(), which a device gets after each return. Or send with mode='best_effort', or "
            f"check first whether {self.mode!r} is in peer.extensions"
        )


class RecvTimeout(Timeout, TimeoutError):
    """No event arrived within ``timeout`` seconds."""

    def __init__(self, timeout: float) -> None:
        super().__init__(timeout)
        self.timeout = timeout

    def __str__(self) -> str:
        return f"no event within {round(self.timeout, 3):g} s"


class CallError(PeerError):
    """A request to ``service`` got no answer. Subclasses say why. ``peer`` is the peer that was asked, or None if a
    whole group was asked.
    """

    def __init__(self, service: str, peer: object = None, *fields: object) -> None:
        super().__init__(service, peer, *fields)
        self.service = service
        self.peer = peer

    def __str__(self) -> str:
        return f"no answer to {self.service!r}"


class RequestTimeout(CallError, Timeout, TimeoutError):
    """``peer`` did not answer within ``timeout`` seconds."""

    def __init__(self, service: str, peer: object, timeout: float) -> None:
        super().__init__(service, peer, timeout)
        self.timeout = timeout
        self._remedy = (
            f"use a longer timeout, or check that its program offers the service (@node.service({service!r})), best "
            "before its node starts"
        )

    def __str__(self) -> str:
        return f"no answer from {self.peer} to {self.service!r} within {round(self.timeout, 3):g} s: {self._remedy}"


class PeerGone(CallError):
    """``peer`` is not present, or left before it answered. It may have executed the request."""

    def __init__(self, service: str, peer: object, reason: str = "") -> None:
        super().__init__(service, peer)
        self._reason = reason
        """The reason of the peer's Exit event, if there was one."""

    def __str__(self) -> str:
        why = {
            "replaced": "it was restarted, or a pairing has changed; `zyre peers` shows whether it is still paired",
            "revoked": "it is no longer admitted",
        }.get(self._reason, "it is not here, or left before it answered")
        return f"no answer to {self.service!r} from {self.peer}: {why}"


class NoSuchService(CallError):
    """``peer`` offers no service of this name. If its version is the cause, ``advice`` says where to upgrade zyre."""

    def __init__(self, service: str, peer: object, advice: str = "") -> None:
        super().__init__(service, peer)
        self.advice = advice

    def __str__(self) -> str:
        if self.advice:
            return f"{self.peer} cannot answer {self.service!r}{self.advice}"
        return (
            f"{self.peer} offers no service {self.service!r}: check the name, or add it to that program "
            f"(in Python, with @node.service({self.service!r}))"
        )


class NoSuchFunction(NoSuchService):
    """No suitable node offers the function named ``service``. ``why`` has the details, for example if the call was
    restricted to certain nodes.
    """

    def __init__(self, service: str, why: str) -> None:
        super().__init__(service, None)
        self.args = (service, why)
        self.why = why

    def __str__(self) -> str:
        return f"there is no function {self.service!r} {self.why}"


class NotPaired(NoSuchFunction):
    """A function or service was not called, because the computers are not paired. ``peer`` has refused the request; it
    is None if no request was sent, because only strangers could have answered it.
    """

    def __init__(self, service: str, why: str, peer: object = None) -> None:
        super().__init__(service, why)
        self.args = (service, why, peer)
        self.peer = peer

    def __str__(self) -> str:
        if self.peer is None:
            return f"No paired computer offers {self.service!r}. {self.why}"
        return f"{self.peer} has refused {self.service!r}. {self.why}"


class ServiceBusy(CallError):
    """``peer`` refused the request, because it has reached a limit, which ``why`` names. Nothing was executed, so try
    again later, or call ``node.request`` with ``retry=True``.
    """

    def __init__(self, service: str, peer: object, why: str) -> None:
        super().__init__(service, peer, why)
        self.why = why

    def __str__(self) -> str:
        return (
            f"{self.peer} refused the request {self.service!r}: it {self.why}; nothing was executed, so try again "
            "later, as request(..., retry=True) does"
        )


class ServiceError(CallError):
    """The service of ``peer`` raised an exception: ``kind`` is the name of its class, ``text`` its message.

    To get the exception as your own class, with its attributes, name that class in ``node.remote(..., raises=)``.
    """

    #: The encoded exception, if the caller has asked for it; see ``zyre.functions.own_exceptions``.
    _details = b""

    traceback = ""
    """The traceback at the peer, if its program allows that with ``@node.function(traceback=True)``."""

    def __init__(self, service: str, peer: object, kind: str, text: str) -> None:
        super().__init__(service, peer, kind, text)
        self.kind = kind
        self.text = text

    def __str__(self) -> str:
        return f"{self.service!r} raised {self.kind} at {self.peer}: {self.text}"


class InvalidArguments(ServiceError, TypeError):
    """``peer`` refused to run the function ``service``, because the arguments of the call do not match the function's
    parameters. ``text`` says which argument is wrong. ``peer`` is None if the caller's own stub has refused them.
    """

    def __str__(self) -> str:
        return f"{self.peer or 'the stub'} refused the call of {self.service!r}: {self.text}"


class SeveralProviders(CallError):
    """The object ``service`` was not called, because more than one node offers it. ``providers`` has their names."""

    def __init__(self, service: str, providers: tuple[str, ...]) -> None:
        super().__init__(service)
        self.args = (service, providers)
        self.providers = providers

    def __str__(self) -> str:
        return (
            f"{len(self.providers)} nodes offer the object {self.service!r}, so it was not called: "
            f"{', '.join(self.providers[:8])}. Give each object its own name, stop all but one, or name the peer"
        )


class NoQuorum(CallError):
    """A request to ``group`` got too few replies: ``quorum`` is the number that was required, and ``replies`` the
    number that arrived. ``advice`` names the members that must be upgraded or paired.
    """

    def __init__(self, service: str, group: str, quorum: int, replies: int, advice: str = "") -> None:
        super().__init__(service)
        self.args = (service, group, quorum, replies)
        self.group = group
        self.quorum = quorum
        self.replies = replies
        self.advice = advice

    def __str__(self) -> str:
        if self.replies == 0 and self.quorum == 1:
            return f"no other member of the group {self.group!r} has answered {self.service!r}{self.advice}"
        return (
            f"{self.replies} of the {self.quorum} required answers to {self.service!r} came from the group "
            f"{self.group!r}{self.advice}"
        )


class PeerTimeout(Timeout, TimeoutError):
    """The peer ``peer`` did not appear within ``timeout`` seconds. ``present`` has the names of some other peers."""

    def __init__(self, peer: str, timeout: float, present: tuple[str, ...]) -> None:
        super().__init__(peer, timeout, present)
        self.peer = peer
        self.timeout = timeout
        self.present = present

    def __str__(self) -> str:
        here = ", ".join(self.present) or "nobody; 'zyre doctor' finds out why"
        return f"{self.peer!r} did not appear within {round(self.timeout, 3):g} s; here: {here}"


class GroupTimeout(Timeout, TimeoutError):
    """``group`` did not reach ``wanted`` members before the timeout; it had only ``members``. ``missing`` has the names
    and addresses of the members that were not reached, if they are known. ``advice`` names the members on which zyre
    must be upgraded.
    """

    def __init__(self, group: str, wanted: int, members: int, missing: tuple[str, ...] = (), advice: str = "") -> None:
        super().__init__(group, wanted, members)
        self.group = group
        self.wanted = wanted
        self.members = members
        self.missing = missing
        self.advice = advice

    def __str__(self) -> str:
        names = f"; not reached: {', '.join(self.missing)}" if self.missing else ""
        return f"timeout: the group {self.group!r} has {self.members} of {self.wanted} members{names}{self.advice}"


class BarrierBroken(Timeout, TimeoutError):
    """Nodes of ``group`` waited for each other at the barrier ``barrier``, but only ``arrived`` of ``size`` came in
    time. ``missing`` has the names of the other members, and ``advice`` names those on which zyre must be upgraded.
    """

    def __init__(
        self, group: str, barrier: str, arrived: int, size: int, missing: tuple[str, ...], advice: str = ""
    ) -> None:
        super().__init__(group, barrier, arrived, size, missing)
        self.group = group
        self.barrier = barrier
        self.arrived = arrived
        self.size = size
        self.missing = missing
        self.advice = advice

    def __str__(self) -> str:
        where = f"{self.barrier!r} of {self.group!r}"
        if self.arrived >= self.size:
            return f"the nodes arrived at {where} too late for a common start within the timeout"
        names = ", ".join(self.missing) or "no other member of the group is here"
        return f"{self.arrived} of {self.size} nodes arrived at {where}; missing: {names}{self.advice}"


class LockTimeout(Timeout, TimeoutError):
    """The lock ``lock`` of ``group`` was not available within ``timeout`` seconds. An empty ``lock`` means that the
    caller waited for the group to have a leader. If waiting longer cannot help, the exception is raised at once, and
    ``why`` is the reason. ``advice`` names the members on which zyre must be upgraded.
    """

    def __init__(self, group: str, lock: str, timeout: float, why: str = "", advice: str = "") -> None:
        super().__init__(group, lock, timeout, why)
        self.group = group
        self.lock = lock
        self.timeout = timeout
        self.why = why
        self.advice = advice

    def __str__(self) -> str:
        if self.why:
            return f"the lock {self.lock!r} is not available in the group {self.group!r}: {self.why}{self.advice}"
        if self.lock:
            what = f"the lock {self.lock!r} was not available"
            why = "another member has it, or a majority did not vote yet; nodes vote after they have run for one lease"
        else:
            what, why = "no leader was elected", "candidates call contest(), and with size= a majority must be here"
        return f"{what} in the group {self.group!r} within {self.timeout:g} s: {why}{self.advice}"


class NetworkError(ResourceError):
    """The network or the operating system refused what the call needs."""


class NoInterface(NetworkError):
    """There is no usable network interface. ``wanted`` is the interface that was asked for, ``found`` are the names
    that exist.
    """

    def __init__(self, wanted: str | None, found: tuple[str, ...]) -> None:
        super().__init__(wanted, found)
        self.wanted = wanted
        self.found = found

    def __str__(self) -> str:
        have = ", ".join(self.found) or "none"
        if self.wanted is None:
            return (
                f"no usable network interface (this machine has: {have}); Node(interface='lo') works without a network"
            )
        return f"no usable interface matches {self.wanted!r}; this machine has: {have}"


class AddressInUse(NetworkError):
    """Another socket uses ``endpoint``."""

    def __init__(self, endpoint: str) -> None:
        super().__init__(endpoint)
        self.endpoint = endpoint

    def __str__(self) -> str:
        return f"{self.endpoint} is in use by another program, or by another node of this program: choose another port"


class PayloadError(PeerError, ValueError):
    """Frame number ``frame`` of a message from ``peer`` cannot be decoded with ``codec``. ``why`` is the codec's error
    message.
    """

    def __init__(self, codec: str, frame: int, peer: object, why: str) -> None:
        super().__init__(codec, frame, peer, why)
        self.codec = codec
        self.frame = frame
        self.peer = peer
        self.why = why

    def __str__(self) -> str:
        return f"frame {self.frame} of a message from {self.peer} is not valid {self.codec}: {self.why}"


class IdentityInUse(NetworkError):
    """Another running node uses the identity in the file ``path``."""

    def __init__(self, path: str) -> None:
        super().__init__(path)
        self.path = path

    def __str__(self) -> str:
        return f"{self.path} is the identity file of another running node: stop that node first, or use another file"


class StoreError(ResourceError):
    """A file in which a node stores data cannot be used; the text says why. The file's content is kept."""


class DecodeError(PeerError, ValueError):
    """Bytes that are not a message of the protocol; ``why`` names the invalid field."""

    def __init__(self, why: str) -> None:
        super().__init__(why)
        self.why = why


class Unfinished(ZyreError):
    """The node ``node`` has stopped, but could not finish all work that it had accepted. ``work`` describes each part
    that was given up.
    """

    def __init__(self, node: str, work: tuple[str, ...]) -> None:
        super().__init__(node, work)
        self.node = node
        self.work = work

    def __str__(self) -> str:
        more = f"; and {len(self.work) - 5} more" if len(self.work) > 5 else ""
        return f"{self.node!r} has ended without finishing {'; '.join(self.work[:5])}{more}"


class InternalError(ZyreError):
    """A bug in this package. Please report it, with the traceback."""
