"""The tables of the protocol: the states of a peer, the phases of a peer's silence, and the list of protocol
violations.

    ABSENT ──found──> PENDING ──hello──> READY ──hello──> READY (replaced after a restart, or resumed)
       └────────────────hello──────────────┘ └──goodbye, overdue──> ABSENT

TRANSITIONS has an entry for every pair of state and input; a test checks that. There are three intended differences
from libzyre: a wrong sequence number never removes a peer; a beacon counts as a heartbeat, as 36/ZRE demands; a peer
that never sent HELLO causes no events.
"""

from __future__ import annotations

from enum import Enum, IntEnum, StrEnum, auto
from typing import Final

from zyre.events import ExitReason

__all__ = [
    "ABSENT",
    "ADMIT",
    "ALIVE",
    "GREET",
    "ON_FOUND",
    "ON_HELLO",
    "PENDING",
    "READY",
    "REASONS",
    "REASONS_OF_SILENCE",
    "TRANSITIONS",
    "REASONS_WITHOUT_GOODBYE",
    "Action",
    "Input",
    "PeerState",
    "Phase",
    "Violation",
]


class _Key(Enum):
    """Enumeration with a fast hash. The hash function of Enum is written in Python, and each dictionary lookup calls
    it."""

    __hash__ = object.__hash__


class PeerState(_Key):
    """How far a node and its peer have introduced themselves with HELLO, the first message between them."""

    ABSENT = auto()
    """The peer is unknown."""
    PENDING = auto()
    """This node has connected to the peer and sent HELLO, but the peer has not sent HELLO yet."""
    READY = auto()
    """The peer has sent HELLO, so the application was told about it. Messages can be exchanged."""


# Shortcuts for code that runs for every message: a global is read faster than a member of an enumeration.
ABSENT: Final = PeerState.ABSENT
PENDING: Final = PeerState.PENDING
READY: Final = PeerState.READY


class Input(_Key):
    """What can happen to a peer."""

    FOUND = auto()
    """The peer's beacon was received, or the application connects to the peer."""
    HELLO = auto()
    HELLO_AGAIN = auto()
    """A second HELLO from the same process of a connected peer. The peer had removed this node, for example after an
    interruption of the network."""
    MESSAGE = auto()
    """Any message except HELLO and GOODBYE."""
    LAST_BEACON = auto()
    """The beacon that announces the end of the peer (port 0). Messages that were sent before it may still arrive."""
    GOODBYE = auto()
    """The message GOODBYE, after which the peer sends nothing. Also used some time after LAST_BEACON."""
    OVERDUE = auto()
    """The peer has sent nothing for the expiry timeout."""
    BEYOND = auto()
    """The peer has sent nothing for the much longer unreachable timeout, although other nodes receive its messages or
    its computer accepts connections."""
    REFUSED = auto()
    """The peer's connection has broken, and its computer refuses new connections, so its process has died."""


class Action(_Key):
    """What this node does when something happens to a peer."""

    GREET = auto()
    """Connect to the peer and send HELLO."""
    ADMIT = auto()
    """Take name, headers and groups from the peer's HELLO. The application gets Enter, and Join for each group."""
    DELIVER = auto()
    """Check the sequence number, then handle the message."""
    REFRESH = auto()
    """Record that the peer is alive."""
    REGREET = auto()
    """Send HELLO again if the peer has not answered the first one within the handshake timeout."""
    REPLACE = auto()
    """Close the connection and remove the peer, because a new process has its identity. Exit has the reason
    "replaced"."""
    RESUME = auto()
    """Reconnect and reply with HELLO. The peer's process is the same, so only changes of its groups and headers are
    applied."""
    LINGER = auto()
    """Wait for a moment, because messages may still arrive. Then remove the peer as after GOODBYE."""
    DISMISS = auto()
    """Close the connection and remove the peer. Exit has the reason "left"."""
    EXPIRE = auto()
    """Close the connection and remove the peer. Exit has the reason "expired"."""
    GIVE_UP = auto()
    """Close the connection and remove the peer. Exit has the reason "unreachable"."""
    MOURN = auto()
    """Close the connection and remove the peer. Exit has the reason "crashed"."""
    FORGET = auto()
    """Close the connection and remove the peer. The application was never told about it, so there is no event."""
    REFUSE = auto()
    """Drop the message, and count it as a message of an unknown sender."""
    IGNORE = auto()


GREET: Final = Action.GREET
ADMIT: Final = Action.ADMIT


TRANSITIONS: Final[dict[tuple[PeerState, Input], tuple[Action, ...]]] = {
    (PeerState.ABSENT, Input.FOUND): (Action.GREET,),
    (PeerState.ABSENT, Input.HELLO): (Action.GREET, Action.ADMIT),
    (PeerState.ABSENT, Input.HELLO_AGAIN): (Action.GREET, Action.ADMIT),
    (PeerState.ABSENT, Input.MESSAGE): (Action.REFUSE,),
    (PeerState.ABSENT, Input.LAST_BEACON): (Action.IGNORE,),
    (PeerState.ABSENT, Input.GOODBYE): (Action.IGNORE,),
    (PeerState.ABSENT, Input.OVERDUE): (Action.IGNORE,),
    (PeerState.ABSENT, Input.BEYOND): (Action.IGNORE,),
    (PeerState.ABSENT, Input.REFUSED): (Action.IGNORE,),
    (PeerState.PENDING, Input.FOUND): (Action.REGREET,),
    (PeerState.PENDING, Input.HELLO): (Action.ADMIT,),
    (PeerState.PENDING, Input.HELLO_AGAIN): (Action.ADMIT,),
    (PeerState.PENDING, Input.MESSAGE): (Action.REFUSE,),
    (PeerState.PENDING, Input.LAST_BEACON): (Action.FORGET,),
    (PeerState.PENDING, Input.GOODBYE): (Action.FORGET,),
    (PeerState.PENDING, Input.OVERDUE): (Action.FORGET,),
    (PeerState.PENDING, Input.BEYOND): (Action.FORGET,),
    (PeerState.PENDING, Input.REFUSED): (Action.IGNORE,),
    (PeerState.READY, Input.FOUND): (Action.REFRESH,),
    (PeerState.READY, Input.HELLO): (Action.REPLACE, Action.GREET, Action.ADMIT),
    (PeerState.READY, Input.HELLO_AGAIN): (Action.RESUME,),
    (PeerState.READY, Input.MESSAGE): (Action.DELIVER,),
    (PeerState.READY, Input.LAST_BEACON): (Action.LINGER,),
    (PeerState.READY, Input.GOODBYE): (Action.DISMISS,),
    (PeerState.READY, Input.OVERDUE): (Action.EXPIRE,),
    (PeerState.READY, Input.BEYOND): (Action.GIVE_UP,),
    (PeerState.READY, Input.REFUSED): (Action.MOURN,),
}


def _of(what: Input) -> dict[PeerState, tuple[Action, ...]]:
    return {state: actions for (state, given), actions in TRANSITIONS.items() if given is what}


#: The entries of TRANSITIONS for the two most frequent inputs: each maps the state of a peer to the action.
ON_FOUND: Final = _of(Input.FOUND)
ON_HELLO: Final = _of(Input.HELLO)


#: The reason in the Exit event, for each action that removes a peer.
REASONS: Final[dict[Action, ExitReason]] = {
    Action.REPLACE: "replaced",
    Action.DISMISS: "left",
    Action.EXPIRE: "expired",
    Action.GIVE_UP: "unreachable",
    Action.MOURN: "crashed",
    Action.FORGET: "left",
}

#: Reasons of Exit events for peers that have sent no goodbye. Such a peer may still run, and not know that it was
#: removed.
REASONS_WITHOUT_GOODBYE: Final = ("expired", "unreachable", "crashed")
#: Reasons of Exit events for peers that may be on the other side of a network partition.
REASONS_OF_SILENCE: Final = ("expired", "unreachable")


class Phase(IntEnum):
    """How long a connected peer has been silent. The timeouts are in ``zyre.Timing``."""

    ALIVE = 0
    EVASIVE = 1
    SILENT = 2
    EXPIRED = 3


#: A shortcut for code that runs for every message.
ALIVE: Final = Phase.ALIVE


class Violation(StrEnum):
    """Mistakes of peers and unknown senders. These are all keys of ``statistics().violations``."""

    BEACON_MALFORMED = "beacon_malformed"
    """A datagram on the beacon port was not a beacon."""
    BEACON_SECURED = "beacon_secured"
    """A beacon came from a node that requires encryption, but this node does not use it."""
    BEACON_OPEN = "beacon_open"
    """A beacon came from a node without encryption, but this node requires it."""
    BEACON_FORGED = "beacon_forged"
    """A beacon had no valid proof that its sender knows the cluster's secret."""
    BEACON_REPLAYED = "beacon_replayed"
    """A signed beacon was older than a beacon that had already arrived from its sender."""
    BEACON_REDIRECTED = "beacon_redirected"
    """A signed beacon came from an address that does not belong to its node."""
    BEACON_STALE = "beacon_stale"
    """The timestamp of a signed beacon was too far from the present time."""
    BEACON_ELSEWHERE = "beacon_elsewhere"
    """A beacon came from outside of the networks that this node uses."""
    FRAME_MALFORMED = "frame_malformed"
    """A message did not have the format of 36/ZRE."""
    DIRECT_ALTERED = "direct_altered"
    """Encrypted data on a direct connection were altered or withheld on their way. The messages came over ZeroMQ."""
    IDENTITY_MALFORMED = "identity_malformed"
    """The identity frame of a message was not the byte 01 and a UUID."""
    MESSAGE_UNKNOWN = "message_unknown"
    """A message had an unknown message id."""
    KEY_UNKNOWN = "key_unknown"
    """A peer used a key that is not among the allowed keys."""
    KEY_REVOKED = "key_revoked"
    """A peer used a key that the certificate authority has revoked."""
    KEY_EXPIRED = "key_expired"
    """A peer used an expired certificate."""
    STRANGERS_FULL = "strangers_full"
    """A node with an unknown key was refused, because too many such nodes were connected."""
    TRIED_TOO_OFTEN = "tried_too_often"
    """A connection came from an address that was refused too often before."""
    KEY_WRONG = "key_wrong"
    """The key in a beacon or HELLO differed from the sender's known key, or from the key with which the sender
    encrypts."""
    DOMAIN_OTHER = "domain_other"
    """A peer's certificate is valid for certain ZAP domains only, and this node belongs to another one (see
    ``zyre.Access``)."""
    ADDRESS_DENIED = "address_denied"
    """A connection came from an address that is not allowed."""
    CLUSTER_OTHER = "cluster_other"
    """A beacon or HELLO came from a node of another cluster."""
    OUT_OF_SCOPE = "out_of_scope"
    """A beacon or HELLO came from an address that is farther away than this node's ``scope`` permits, or contained such
    an address."""
    STRANGER = "stranger"
    """A peer sent a message before its HELLO."""
    HELLO_REFUSED = "hello_refused"
    """A HELLO exceeded a limit, or had an unreachable endpoint."""
    SEQUENCE_BACKWARDS = "sequence_backwards"
    """A sequence number was repeated or went back. The peer stays connected, and its next number is expected to follow
    this one."""
    VOTES_ENDLESS = "votes_endless"
    """A node of another implementation sent endless election messages. They were ignored."""
    STATUS_WRONG = "status_wrong"
    """A JOIN or LEAVE contained a wrong count of group changes. The change was applied nevertheless."""
    GROUP_REFUSED = "group_refused"
    """A JOIN had an invalid group name, or the peer was in too many groups."""
    ACK_WRONG = "ack_wrong"
    """A peer acknowledged messages that were never sent to it. Ignored."""
    CREDIT_EXCEEDED = "credit_exceeded"
    """A peer sent more reliable messages than this node had allowed. Dropped."""
    TALLY_WRONG = "tally_wrong"
    """A peer's report about received messages contained impossible numbers. Ignored."""
    SUPERSEDED = "superseded"
    """A HELLO came from an earlier process of a peer, while a later process was connected."""
    HEADERS_REFUSED = "headers_refused"
    """A peer changed its headers, and they exceeded a limit. The previous headers stay."""
    GROUP_FORBIDDEN = "group_forbidden"
    """A peer joined a group that its certificate does not allow, or sent a message to such a group."""
    GUEST_REFUSED = "guest_refused"
    """A message about a guest came from a node that does not represent the guest, or exceeded a limit."""
    PEERS_FULL = "peers_full"
    """A new peer was refused, because the maximum number of peers was connected."""
