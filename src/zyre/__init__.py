"""Programs on one network find each other and exchange messages, without a broker or configuration.

Each program creates a ``Node``. This program subscribes to all topics that begin with ``climate/``:

    import zyre

    with zyre.Node() as node:
        for message in node.subscribe("climate/*"):
            print(message.topic, message.value)

While it runs, a program on any computer of the network can publish a value to it:

    import zyre

    with zyre.Node() as node:
        node.publish("climate/kitchen", 21.5)

For remote procedure calls (RPC), one program offers a function with ``@node.function``, and the others call it with
``node.call``. The nodes speak the ZeroMQ Realtime Exchange Protocol (36/ZRE).
"""

import sys as _sys

# ``python -m zyre`` imports this package first, and a Ctrl-C during that import should end the command without a
# traceback.
if _sys.orig_argv[1:3] == ["-m", "zyre"]:
    from zyre_command import end_quietly as _end_quietly

    _end_quietly()

import typing as _typing

from zyre.config import ClusterConfig, GossipConfig, Limits, NodeConfig, Timing
from zyre.errors import (
    AddressInUse,
    BarrierBroken,
    CallError,
    Closed,
    Conflict,
    DecodeError,
    ForkedNodeError,
    GossipClosed,
    GroupTimeout,
    IdentityInUse,
    InternalError,
    InvalidArguments,
    InvalidConfig,
    InvalidEndpoint,
    InvalidFrame,
    InvalidKey,
    InvalidName,
    InvalidPayload,
    InvalidPeer,
    InvalidType,
    LockLost,
    LockTimeout,
    MessagesLost,
    NetworkError,
    NodeNotStarted,
    NodeStopped,
    NoInterface,
    NoQuorum,
    NoSuchFunction,
    NoSuchService,
    NotPaired,
    ObjectClosed,
    PayloadError,
    PeerError,
    PeerGone,
    PeerTimeout,
    PlainPeer,
    RecvTimeout,
    RequestTimeout,
    ResourceError,
    ServiceBusy,
    ServiceError,
    SeveralProviders,
    StoreError,
    Timeout,
    Unfinished,
    UsageError,
    WouldBlock,
    ZyreError,
)
from zyre.events import (
    Away,
    Back,
    Collision,
    DurableShout,
    DurableWhisper,
    Enter,
    Evasive,
    Event,
    Exit,
    Gap,
    Join,
    Leader,
    Leaderless,
    Leave,
    NetworkChanged,
    Refused,
    ReliableShout,
    ReliableWhisper,
    Returned,
    Shout,
    Silent,
    Updated,
    Whisper,
)
from zyre.fates import Fate, Fates
from zyre.identity import PeerId
from zyre.node import Node
from zyre.roster import Leadership, Peer, Roster
from zyre.statistics import Statistics
from zyre.support.log_shield import shield_loggers as _shield_loggers
from zyre.version import VERSION as _VERSION
from zyre.waiting.handlers import HANDLED
from zyre.waiting.receipts import Receipt, Receipts

if _typing.TYPE_CHECKING:  # many programs never use these names, so ``__getattr__`` imports them on first access
    from zyre import bridge as bridge
    from zyre import clock as clock
    from zyre import compute as compute
    from zyre import devices as devices
    from zyre import eventlog as eventlog
    from zyre import filemq as filemq
    from zyre import files as files
    from zyre import jobs as jobs
    from zyre import localsend as localsend
    from zyre import logs as logs
    from zyre import metrics as metrics
    from zyre import pyre as pyre
    from zyre import recording as recording
    from zyre import replicas as replicas
    from zyre import share as share
    from zyre import sockets as sockets
    from zyre import state as state
    from zyre import testing as testing
    from zyre import timeline as timeline
    from zyre import triggers as triggers
    from zyre import web as web
    from zyre.clock import Clock as Clock
    from zyre.diagnosis import Diagnosis, Finding
    from zyre.engine.earlier_nodes import stop_node
    from zyre.engine.security.certificate_files import load_certificate, new_certificate, save_certificate
    from zyre.eventlog import EventLog as EventLog
    from zyre.eventlog import Missed as Missed
    from zyre.eventlog import Record as Record
    from zyre.eventlog.agreed.log import NoMajority
    from zyre.files import Offer as Offer
    from zyre.gossip import AsyncGossip, Delivery, Gossip
    from zyre.groups import AsyncGroup, Group
    from zyre.jobs import CallTicket as CallTicket
    from zyre.jobs import FunctionJobs as FunctionJobs
    from zyre.jobs import Job as Job
    from zyre.jobs import Jobs as Jobs
    from zyre.jobs import Ticket as Ticket
    from zyre.jobs.values import JobCancelled, JobFailed, JobTimeout
    from zyre.node.async_node import AsyncNode
    from zyre.node.exactly_once import once
    from zyre.replicas import AsyncReplica as AsyncReplica
    from zyre.replicas import ReplicaError
    from zyre.replicas import Replicated as Replicated
    from zyre.requests.cancellation import cancelled
    from zyre.requests.values import Reply, Request
    from zyre.security.access_rules import Access
    from zyre.security.certificate import Certificate
    from zyre.share import SharedFolder as SharedFolder
    from zyre.sockets.errors import (
        AccessRefused,
        AddressNotAvailable,
        ContextTerminated,
        EndpointNotFound,
        HostUnreachable,
        InvalidMessage,
        InvalidOption,
        NoIOThread,
        NoSuchInterface,
        NotSupported,
        PathNotUsable,
        SocketClosed,
        SocketError,
        SocketTimeout,
        TooManySockets,
        TransportError,
        TransportNotCompatible,
        TransportNotSupported,
        UnexpectedMessage,
        WrongState,
        WrongUse,
    )
    from zyre.state import State as State
    from zyre.state.values import MapClosed, StateError
    from zyre.streams import AsyncStream as AsyncStream
    from zyre.streams import Stream as Stream
    from zyre.timeline import Timeline as Timeline
    from zyre.topics import AsyncSubscription as AsyncSubscription
    from zyre.topics import Message as Message
    from zyre.topics import Subscription as Subscription

__all__ = [
    "Node",
    "AsyncNode",
    "HANDLED",
    "Gossip",
    "AsyncGossip",
    "Delivery",
    "Group",
    "AsyncGroup",
    "Event",
    "Enter",
    "Exit",
    "Evasive",
    "Silent",
    "Returned",
    "Join",
    "Leave",
    "Updated",
    "Away",
    "Back",
    "Collision",
    "Whisper",
    "Shout",
    "ReliableWhisper",
    "ReliableShout",
    "DurableWhisper",
    "DurableShout",
    "Leader",
    "Leaderless",
    "Leadership",
    "Gap",
    "NetworkChanged",
    "Refused",
    "Diagnosis",
    "Finding",
    "Request",
    "Reply",
    "Peer",
    "PeerId",
    "Roster",
    "Receipt",
    "Receipts",
    "Fate",
    "Fates",
    "Statistics",
    "NodeConfig",
    "ClusterConfig",
    "GossipConfig",
    "Timing",
    "Limits",
    "Access",
    "Certificate",
    "load_certificate",
    "new_certificate",
    "save_certificate",
    "cancelled",
    "once",
    "stop_node",
    "ZyreError",
    "UsageError",
    "Timeout",
    "PeerError",
    "ResourceError",
    "Closed",
    "AddressInUse",
    "CallError",
    "DecodeError",
    "GossipClosed",
    "BarrierBroken",
    "GroupTimeout",
    "LockTimeout",
    "IdentityInUse",
    "ForkedNodeError",
    "Unfinished",
    "InternalError",
    "InvalidArguments",
    "InvalidConfig",
    "InvalidKey",
    "InvalidEndpoint",
    "InvalidFrame",
    "InvalidType",
    "InvalidName",
    "InvalidPayload",
    "InvalidPeer",
    "NetworkError",
    "NodeNotStarted",
    "NodeStopped",
    "ObjectClosed",
    "NoInterface",
    "NoQuorum",
    "NoSuchFunction",
    "NoSuchService",
    "NotPaired",
    "PayloadError",
    "PeerGone",
    "PeerTimeout",
    "PlainPeer",
    "RecvTimeout",
    "RequestTimeout",
    "ServiceBusy",
    "ServiceError",
    "SeveralProviders",
    "StoreError",
    "WouldBlock",
    "MessagesLost",
    "Conflict",
    "LockLost",
    "JobCancelled",
    "JobFailed",
    "JobTimeout",
    "MapClosed",
    "NoMajority",
    "ReplicaError",
    "StateError",
    "AccessRefused",
    "AddressNotAvailable",
    "ContextTerminated",
    "EndpointNotFound",
    "HostUnreachable",
    "InvalidMessage",
    "InvalidOption",
    "NoIOThread",
    "NoSuchInterface",
    "NotSupported",
    "PathNotUsable",
    "SocketClosed",
    "SocketError",
    "SocketTimeout",
    "TooManySockets",
    "TransportError",
    "TransportNotCompatible",
    "TransportNotSupported",
    "UnexpectedMessage",
    "WrongState",
    "WrongUse",
]

__version__ = _VERSION

#: Names that are imported on first access, each with its module.
_LATER: _typing.Final = {
    "AsyncNode": "node.async_node",
    "cancelled": "requests.cancellation",
    "Reply": "requests.values",
    "Request": "requests.values",
    "Diagnosis": "diagnosis",
    "Finding": "diagnosis",
    "load_certificate": "engine.security.certificate_files",
    "new_certificate": "engine.security.certificate_files",
    "save_certificate": "engine.security.certificate_files",
    "AsyncGossip": "gossip",
    "Delivery": "gossip",
    "Gossip": "gossip",
    "AsyncGroup": "groups",
    "Group": "groups",
    "Access": "security.access_rules",
    "Certificate": "security.certificate",
    "once": "node.exactly_once",
    "stop_node": "engine.earlier_nodes",
    "NoMajority": "eventlog.agreed.log",
    "ReplicaError": "replicas",
    # Types for annotations. They are not in __all__, because "import *" would replace a program's own State or Job.
    "Clock": "clock",
    "AsyncReplica": "replicas",
    "Replicated": "replicas",
    "EventLog": "eventlog",
    "Missed": "eventlog",
    "Record": "eventlog",
    "Offer": "files",
    "CallTicket": "jobs",
    "FunctionJobs": "jobs",
    "Job": "jobs",
    "Jobs": "jobs",
    "Ticket": "jobs",
    "SharedFolder": "share",
    "State": "state",
    "AsyncStream": "streams",
    "Stream": "streams",
    "Timeline": "timeline",
    "AsyncSubscription": "topics",
    "Message": "topics",
    "Subscription": "topics",
    # errors
    **dict.fromkeys(("JobCancelled", "JobFailed", "JobTimeout"), "jobs.values"),
    **dict.fromkeys(("MapClosed", "StateError"), "state.values"),
    **dict.fromkeys(
        (
            "AccessRefused",
            "AddressNotAvailable",
            "ContextTerminated",
            "EndpointNotFound",
            "HostUnreachable",
            "InvalidMessage",
            "InvalidOption",
            "NoIOThread",
            "NoSuchInterface",
            "NotSupported",
            "PathNotUsable",
            "SocketClosed",
            "SocketError",
            "SocketTimeout",
            "TooManySockets",
            "TransportError",
            "TransportNotCompatible",
            "TransportNotSupported",
            "UnexpectedMessage",
            "WrongState",
            "WrongUse",
        ),
        "sockets.errors",
    ),
}

#: Modules that are imported on first access, so that ``zyre.web.serve`` works after ``import zyre``.
_MODULES: _typing.Final = frozenset(
    {
        *("bridge", "clock", "compute", "devices", "eventlog", "filemq", "files", "jobs", "localsend", "logs"),
        *("metrics", "pyre", "recording", "share", "sockets", "state", "testing", "timeline", "triggers", "web"),
        "replicas",
    }
)


if not _typing.TYPE_CHECKING:  # a type checker that sees this function accepts every name, also misspelt ones

    def __getattr__(name: str) -> object:
        if name not in _LATER and name not in _MODULES:
            raise AttributeError(f"module 'zyre' has no attribute {name!r}")
        from importlib import import_module

        if name in _MODULES:
            return import_module(f"{__name__}.{name}")
        value: object = getattr(import_module(f"{__name__}.{_LATER[name]}"), name)
        globals()[name] = value  # later accesses find the name without calling this function
        return value


def __dir__() -> list[str]:
    # ``_MODULES`` is left out: ``help(zyre)`` would import every listed module, and some of them need optional
    # dependencies.
    return sorted({*globals(), *_LATER})


def _load_before_a_loop_runs() -> None:
    """Import the modules of AsyncNode now if the program has imported asyncio or trio. The import takes 0.1 s, so doing
    it on first use would block the program's running event loop.
    """
    if "asyncio" in _sys.modules or "trio" in _sys.modules:
        from importlib import import_module

        import_module("zyre.node.async_node")


_shield_loggers()
_load_before_a_loop_runs()
