"""The findings about the path between two nodes: for each code its severity, sentence and remedy.

``{peer}`` is the other end, ``{end}`` and ``{other}`` are the ends to which a finding applies. Sentences about lost
packets end with a cause that names every possible culprit; see ``cause_of``.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from typing import Final

from zyre.diagnosis import Complaint, Finding

__all__ = ["BETWEEN", "HERE", "OBSTACLES", "SENTENCES", "THERE", "WALLS", "cause_of", "finding_of", "listed"]

#: The possible culprits of a finding: this computer, the other one, or the network between them.
HERE: Final = "here"
THERE: Final = "there"
BETWEEN: Final = "between"

_OPEN_PORTS: Final = "zyre ports    # run it {where}: it prints the commands that open the ports"
_RUN_THERE: Final = "zyre doctor {me}    # run it on the other computer, too"
_JOIN: Final = "export ZYRE_JOIN={address}    # here; then restart the nodes"
_JOIN_ME: Final = "export ZYRE_JOIN={me} ZYRE_RELAY=auto    # on both computers; then restart the nodes"
_OPEN_RELAY: Final = "zyre ports    # run it on the nodes in between: a relay needs one more of these ports"
_RELAY_ON: Final = "export ZYRE_RELAY=on    # on {names}; then restart the nodes"
_PAIR: Final = "zyre pair    # on both computers"
_BRIDGE: Final = "zyre bridge --help    # a bridge connects groups without relays"

#: Codes of the findings about the network's topology ("walls"), such as a NAT or a missing route. Neither computer is
#: to blame for these.
WALLS: Final = (
    *("not-routed", "no-route", "isolated", "out-of-range", "behind-nat", "same-private-address", "vpn-between"),
    *("other-network", "only-vpn"),
)

#: The reasons why no node relays between two nodes that have no direct path. If several reasons apply, the user gets
#: the remedy of the one that comes first in this table.
OBSTACLES: Final[Mapping[str, Complaint]] = {
    "rules": Complaint("note", "Address rules forbid relays on {names}: see allow= and deny= there.", _BRIDGE),
    "scope": Complaint(
        "note",
        "A scope forbids relays on {names}.",
        "unset ZYRE_SCOPE ZYRE_RELAY    # on {names}; then restart the nodes",
    ),
    "large": Complaint("note", "The cluster of {names} is too large for relays.", _BRIDGE),
    "hops": Complaint(
        "note", "More than three relays would be needed for {names}: run a router such as babeld.", _BRIDGE
    ),
    "plain": Complaint(
        "note",
        "There is no answer from {names}: relays work only between nodes with the same major version of zyre.",
        _BRIDGE,
    ),
    "unpaired": Complaint(
        "note",
        "Only paired computers are relayed between two networks by {names}.",
        "zyre pair    # on the computers at both ends and in between; or export ZYRE_RELAY=on on all of them",
    ),
    "limit": Complaint(
        "note",
        "The limit of relayed pairs is reached on {names}: raise Limits.relayed_pairs, or add a relay.",
        "zyre listen RELAY    # on {names}: each further node is a relay, too",
    ),
    "vpn": Complaint(
        "note",
        "The cluster has no secret, so {names} will not relay into a VPN, or across a router, unless told to.",
        _RELAY_ON,
    ),
    "interface": Complaint(
        "note", "By interface= or ZYRE_INTERFACE, relayed peers of other networks are refused on {names}.", _RELAY_ON
    ),
    "off": Complaint(
        "note",
        "Relaying is off on {names}, by ZYRE_RELAY or relay=False.",
        "export ZYRE_RELAY=auto    # on {names}; then restart the nodes",
    ),
    "stranger": Complaint(
        "note",
        "The computer of {names} is not paired, or only for some names, so it answers no questions.",
        f"{_PAIR}, but only if both are yours: it grants everything",
    ),
}

SENTENCES: Final[Mapping[str, Complaint]] = {
    "paths-open": Complaint(
        "note", "This computer and {peer} reach each other: UDP and TCP work in both directions, and the nodes {state}."
    ),
    "same-computer": Complaint("note", "{peer} runs on this computer, and the nodes are connected."),
    "beacons-off": Complaint(
        "error",
        "The node of {end} uses no beacons (port=0), so it must connect by itself: see join= and connect().",
        "zyre peers --join HOST    # or Node(join=['HOST'])",
    ),
    "incoming-blocked": Complaint("error", "Nothing from {other} arrives at {what} of {end}: {cause}.", _OPEN_PORTS),
    "outgoing-blocked": Complaint(
        "error",
        "Nothing from {end} arrives at {what} of {other}: the firewall of {end} drops what it sends there.",
        _OPEN_PORTS,
    ),
    "tcp-refused": Complaint(
        "error",
        "{end} refuses connections from {other} at TCP port {port}: its firewall rejects them, or its node listens at "
        "another address.",
        _OPEN_PORTS,
    ),
    "one-direction": Complaint("error", "{other} hears {end}, but nothing passes from {other} to {end}: {cause}."),
    "isolated": Complaint(
        "error",
        "Nothing passes between this computer and {peer}, although both reach {third}: the network keeps them apart, "
        "or the firewalls of both drop everything. Wi-Fi routers call this client isolation; in a radio mesh, the two "
        "are out of range.",
        _OPEN_RELAY,
    ),
    "out-of-range": Complaint(
        "error",
        "{peer} is out of range: only a row of hops over {via} leads there, as in a radio mesh without routing.",
        _OPEN_RELAY,
    ),
    "not-routed": Complaint(
        "error",
        "{peer} is in another network ({theirs}) than this computer ({mine}). The way leads over {closed}, where two "
        "networks meet, but packets are not routed.",
        _OPEN_RELAY,
    ),
    "no-route": Complaint(
        "error",
        "{peer} is in another network ({theirs}) than this computer ({mine}), and no packet passes {via}: a route is "
        "missing, or the router keeps the networks apart.",
        _OPEN_RELAY,
    ),
    "behind-nat": Complaint(
        "error",
        "{end} ({address}) is behind a NAT, as in a container or a virtual machine: no broadcast gets out, and no "
        "connection gets in.",
        _OPEN_RELAY,
    ),
    "same-private-address": Complaint(
        "error",
        "This computer ({mine}) and {peer} ({theirs}) are in two private networks with the same addresses, as "
        "containers behind the NATs of two computers are. The way leads over {via}.",
        _OPEN_RELAY,
    ),
    "vpn-between": Complaint(
        "error", "The way to {peer} leads over {via} and a VPN, and no packet is routed along it.", _OPEN_RELAY
    ),
    "only-vpn": Complaint("error", "{peer} ({address}) is reached through a VPN, which carries no broadcasts.", _JOIN),
    "peer-beyond": Complaint("error", "This computer has not met {peer}, which is a peer of {via}."),
    "peers-apart": Complaint(
        "warning", "{end} and {other} both reach this computer, but not each other. The doctor there finds the cause."
    ),
    "hidden-node": Complaint(
        "error",
        "A node behind a NAT at {address}, as in a container, tries to join this computer. No connection gets in "
        "there, so both nodes need relaying, and the same cluster and secret.",
        "export ZYRE_RELAY=auto    # on both computers; then restart the nodes",
    ),
    "inside-nat": Complaint(
        "note",
        "No node on another computer was found. The gateway {gateway} is typical of a container or a virtual machine "
        "behind a NAT, which no broadcast leaves: this node must join a computer outside.",
        "export ZYRE_JOIN={address} ZYRE_RELAY=auto    # on both computers; then restart the nodes",
    ),
    "alone": Complaint(
        "note",
        "No node on another computer was found. A node in a container, behind a NAT or in another subnet must be told "
        "this address. A Wi-Fi with client isolation needs a node on a cable.",
        _JOIN_ME,
    ),
    "alone-in-vpn": Complaint(
        "note",
        "No node on another computer was found. {name} leads into a VPN, and most VPNs carry no broadcasts: a node "
        "there must be told this address.",
        _JOIN_ME,
    ),
    "relayed": Complaint("note", "Messages to {peer} are relayed by {relay}."),
    "broadcasts-lost": Complaint(
        "error",
        "No broadcast passes {direction}, but single datagrams do: {cause}.",
        _JOIN,
    ),
    "large-lost": Complaint(
        "error",
        "Large packets do not pass {direction}, but small ones do: a link in the network between carries only smaller "
        "packets (MTU).",
        "ip link set {interface} mtu 1280    # on both computers",
    ),
    "ipv6-blocked": Complaint(
        "error",
        "This computer and {peer} have only IPv6 in common, and {what}: {cause}.",
        _OPEN_PORTS,
    ),
    "netmasks-differ": Complaint(
        "error",
        "The netmasks differ: {mine} here, {theirs} at {peer}. One of them is wrong, so broadcasts or answers get "
        "lost.",
        "ip -4 address    # on both computers",
    ),
    "other-network": Complaint(
        "error",
        "{peer} is in another network ({theirs}) than this computer ({mine}), and broadcasts do not pass routers.",
        _JOIN,
    ),
    "other-port": Complaint(
        "error",
        "{peer} uses UDP port {theirs}, and this node {mine}: nodes meet only if they use one port.",
        "zyre peers --port {theirs}    # or Node(port={theirs})",
    ),
    "other-cluster": Complaint(
        "error",
        "{peer} is in {theirs}, and this node in {mine}: nodes meet only in one cluster.",
        "zyre peers --cluster {wanted}    # or Node(cluster={wanted!r}), ZYRE_CLUSTER",
    ),
    "secured-peer": Complaint(
        "error",
        "{peer} belongs to a secured cluster, and this node has no secret or certificate.",
        "export ZYRE_SECRET=...    # the secret of that cluster; or: zyre private join",
    ),
    "open-peer": Complaint(
        "error",
        "This node is secured, and {peer} is not: they do not connect.",
        "export ZYRE_SECRET=...    # on the other computer: the secret of this cluster; or: zyre private join",
    ),
    "wrong-secret": Complaint(
        "error",
        "{peer} and this node are both secured, but have different secrets or certificates that do not know each "
        "other.",
        "export ZYRE_SECRET=...    # the same secret on both computers",
    ),
    "secured-alike": Complaint(
        "note",
        "{peer} is secured, as this node is, and there is no connection over which it may tell more.",
        _RUN_THERE,
    ),
    "interface-unused": Complaint(
        "error",
        "The node of {end} does not use the interface {interface}, which leads to {other}: see interface= and "
        "ZYRE_INTERFACE there.",
        "unset ZYRE_INTERFACE    # {where}",
    ),
    "loopback-only": Complaint(
        "error",
        "The node of {end} uses only loopback, so no other computer finds it: see interface=, scope=, ZYRE_INTERFACE "
        "and ZYRE_SCOPE there.",
        "unset ZYRE_INTERFACE ZYRE_SCOPE    # {where}",
    ),
    "port-taken": Complaint(
        "error",
        "Another program on {end} uses UDP port {port} exclusively, so the node there receives no beacons.",
        "ss -ulpn 'sport = :{port}'    # {where}",
    ),
    "peer-unknown": Complaint(
        "error",
        "No node or host with the name {peer} was found: it is not there, the name is misspelt, or nothing passes "
        "between it and this computer.",
        _RUN_THERE,
    ),
    "peer-unnamed": Complaint(
        "error",
        "No node with the name {peer} answers. A node at {address} is heard here, but accepts nothing: if that is "
        "{peer}, a firewall there or between drops what this computer sends.",
        _RUN_THERE,
    ),
    "no-node": Complaint(
        "error",
        "The computer at {address} is there, but refuses connections: no node runs there, or it uses another port, "
        "another interface or only loopback.",
        _RUN_THERE,
    ),
    "no-answer": Complaint(
        "error",
        "{address} does not answer at all: the computer is off, the address is wrong, or a firewall there or between "
        "drops everything.",
        _RUN_THERE,
    ),
    "peer-blocked": Complaint(
        "error",
        "{peer} is heard here, but does not answer: a firewall there or between drops what this computer sends.",
        _RUN_THERE,
    ),
    "peer-frozen": Complaint(
        "error",
        "{peer} has stopped answering, although its computer accepts connections at {address}: its program is stopped "
        "or hangs.",
    ),
    "peer-left": Complaint(
        "warning",
        "{peer} has begun to examine the path, but its result did not arrive: it has ended, or the connection broke.",
        "zyre doctor -- {peer}    # once more",
    ),
    "peer-busy": Complaint(
        "warning",
        "{peer} has taken part in too many examinations during the last minute.",
        "zyre doctor -- {peer}    # in a minute",
    ),
    "plain-peer": Complaint(
        "note",
        "{peer} accepts connections, but answers no questions: it is another implementation, a node without "
        "extensions, or a program that is stopped or hangs. So only this end was examined.",
    ),
    "not-paired": Complaint(
        "warning",
        "{peer} is here but not paired, so it only exchanges messages with this computer, and takes no part in the "
        "examination. The nodes are {state}.",
        _PAIR,
    ),
    "partly-paired": Complaint(
        "warning",
        "{peer} is {only}, so it takes no part in the examination. The nodes are {state}.",
        "zyre pair --only NAME    # on both computers, to add a name; without --only, it would grant everything",
    ),
    "unpaired": Complaint("note", "{advice}. Until then, only messages pass.", _PAIR),
    "other-version": Complaint("warning", "{notice}."),
}


def listed(names: Iterable[str]) -> str:
    """Names as a part of a sentence: "a, b and c"."""
    *others, last = tuple(dict.fromkeys(names)) or ("",)
    return f"{', '.join(others)} and {last}" if others else last


def cause_of(culprits: Collection[str], label: str) -> str:
    """The part of a sentence that says what drops packets. ``label`` names the suspected computer."""
    firewall = f"the firewall of {label}"
    if BETWEEN not in culprits:
        return f"{firewall} drops it"
    if len(culprits) == 1:
        return "the network between drops it"
    return f"{firewall} or the network between drops it"


def finding_of(code: str, culprits: Collection[str], subject: str, **details: object) -> Finding:
    """Create the finding for a code. The details are inserted into its sentence and its command."""
    complaint = SENTENCES[code]
    sentence, remedy = complaint.fill(details)
    if sentence.startswith("this computer"):
        sentence = "T" + sentence[1:]
    order = [culprit for culprit in (HERE, THERE, BETWEEN) if culprit in culprits]
    return Finding(code, complaint.severity, sentence, remedy, subject, tuple(order))
