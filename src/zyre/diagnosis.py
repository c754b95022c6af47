"""The result of an examination of the network: each problem has a code, a sentence, and often a command that helps.

``node.diagnose()`` and ``zyre doctor`` return a Diagnosis. Programs may rely on the codes, whose meaning never changes.
The sentences are for people.
"""

from __future__ import annotations

import sys
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass
from typing import Final, Literal, NamedTuple, TypeAlias, get_args

from zyre.refusals import EXPLANATIONS, RefusalCode
from zyre.support.plain_text import safe
from zyre.support.system.command_lines import quote

__all__ = ["COMPLAINTS", "Complaint", "Diagnosis", "Finding", "Severity", "worst_first"]

#: ``error``: nodes cannot find each other or communicate. ``warning``: such a failure is possible. ``note``: good to
#: know.
Severity: TypeAlias = Literal["error", "warning", "note"]

#: Remedies with programs that only Linux has, and their equivalents.
_ON_MACOS: Final = {
    "ip link set NAME up; ip address": "ifconfig",
    "ip link set {subject} up": "sudo ifconfig {subject} up",
    "ip link show {subject}": "ifconfig {subject}",
    "ip link set {interface} mtu": "sudo ifconfig {interface} mtu",
    "ip -4 address": "ifconfig -a inet",
    "ss -ulpn 'sport = :{port}'": "sudo lsof -nP -iUDP:{port}",
    "timedatectl status": "sudo systemsetup -getusingnetworktime",
}


class Complaint(NamedTuple):
    """The template for one kind of network problem. ``sentence`` describes the problem and ``remedy`` is a shell
    command that helps. Both are format strings, which ``fill`` completes with details such as an address.
    """

    severity: Severity
    sentence: str
    remedy: str = ""

    def fill(self, details: Mapping[str, object]) -> tuple[str, str]:
        """Return the sentence and the remedy with the details filled in. Users paste the remedy into a shell, so each
        detail in the command is quoted as a single shell word.
        """
        command, mark, comment = self.remedy.partition("#")
        if sys.platform == "darwin":
            for of_linux, of_macos in _ON_MACOS.items():
                command = command.replace(of_linux, of_macos)
        command = command.format_map({name: quote(str(value)) for name, value in details.items()})
        return safe(self.sentence.format_map(details)), safe(command + mark + comment.format_map(details))


#: These refusals are often intended, so they are reported as notes.
_ON_PURPOSE: Final = ("other cluster", "out of scope")


def _severity(refusal: RefusalCode) -> Severity:
    return "note" if refusal in _ON_PURPOSE else "warning"


#: Extra advice for problems with certificates. Users of ``zyre private`` have never dealt with certificates or
#: authorities, so they need the remedy in terms of that command.
_IF_REMOVED: Final = (
    " If it was shut out with 'zyre private remove', run 'zyre private off' here, and join again with a code from "
    "'zyre private invite'. In other clusters, renew the certificate."
)

COMPLAINTS: Final[Mapping[str, Complaint]] = {
    "no-network": Complaint(
        "warning",
        "No network interface leads out of this computer, so only nodes on this computer can be found.",
        "ip link set NAME up; ip address",
    ),
    "interface-down": Complaint("warning", "The interface {subject} is down.", "ip link set {subject} up"),
    "interface-alone": Complaint(
        "warning",
        "The interface {subject} has no carrier: the cable is unplugged, or the wireless network is not connected.",
        "ip link show {subject}",
    ),
    "no-broadcast": Complaint(
        "note",
        "{subject} ({address}) cannot broadcast, because it is a point-to-point link or a tunnel. Name a host to join.",
        'zyre peers --join HOST    # or Node(join=["HOST"])',
    ),
    "bridge-unreachable": Complaint("error", "The bridge {subject} cannot be reached: {reason}."),
    "bridge-answers": Complaint("note", "The bridge {subject} answers. It lets these groups cross: {detail}"),
    "port-taken": Complaint(
        "error",
        "Another program uses UDP port {port} exclusively, so this node receives no beacons.",
        "ss -ulpn 'sport = :{port}'",
    ),
    "beacon-not-sent": Complaint(
        "error",
        "Beacons cannot be sent on {subject} ({address}): {detail}.",
        "zyre ports    # prints what a firewall must allow",
    ),
    "local-network-denied": Complaint(
        "error",
        'macOS refuses broadcasts with "No route to host", so this program probably lacks the permission for the local '
        "network. In System Settings > Privacy & Security > Local Network, allow Python or the app that has started "
        "it. Programs in Apple's Terminal need no permission: there, look for a VPN or a firewall.",
    ),
    "beacon-not-heard": Complaint(
        "error",
        "Beacons sent on {subject} ({address}) are not received back: a firewall on this computer drops UDP port "
        "{port}, or the interface does not support broadcasts.",
        "zyre ports    # prints the commands that open it",
    ),
    "peer-unreachable": Complaint(
        "error",
        "Beacons of {subject} arrive, but {address} does not answer: a firewall there drops TCP, or the node has "
        "another address.",
        "zyre ports    # run it there",
    ),
    "peer-refuses": Complaint(
        "error",
        "Beacons of {subject} arrive, but its computer refuses connections at {address}: the program has just ended, "
        "or a firewall there rejects TCP.",
        "zyre ports    # run it there",
    ),
    "peer-frozen": Complaint(
        "error",
        "{subject} sends nothing any more, although its computer accepts connections at {address}: its program is "
        "stopped or hangs.",
    ),
    "peer-lost": Complaint(
        "error",
        "{subject} sends nothing any more, and nothing answers at {address}: its computer is off or asleep, or has "
        "lost the network.",
    ),
    "peer-one-way": Complaint(
        "error",
        "{subject} has connected to this node, but nothing answers at {address}, the address that it tells: messages "
        "to it are lost. In a container or behind a NAT, it must publish its ports and tell the address for them.",
        "NodeConfig(endpoint='tcp://*:5680', paired_port=5681, advertise='tcp://ADDRESS-OF-ITS-HOST:5680')    # there",
    ),
    "peer-silent": Complaint(
        "error",
        "{subject} accepts connections at {address}, but sends no HELLO: it cannot connect to this computer.",
        "zyre ports    # prints the commands that admit TCP here",
    ),
    "paired-port-blocked": Complaint(
        "error",
        "{subject} answers at {address}, but not at TCP port {port}, where it encrypts for paired computers. A "
        "firewall or a port mapping lets only its first port through. NodeConfig(paired_port=...) sets the second one.",
        "zyre ports    # run it there",
    ),
    "pairings-unusable": Complaint("warning", "This node cannot use its pairings: {detail}."),
    "certificate-invalid": Complaint(
        "error",
        "The certificate of this machine {detail}, so the other members of its cluster refuse it." + _IF_REMOVED,
        "zyre enroll --renew    # with a code from the authority's machine: zyre invite --renew",
    ),
    "certificate-refused": Complaint(
        "error",
        "The node at {address} accepts connections, but refuses the certificate of this machine: it was revoked, has "
        "expired by the clock there, or is not known there." + _IF_REMOVED,
        "zyre enroll --renew    # with a code from 'zyre invite --renew'; without an authority, see access= there",
    ),
    "one-way": Complaint(
        "warning",
        "{subject} has found this node, but its beacons do not arrive here: broadcasts pass in one direction only, or "
        "it sends none on this port.",
        "zyre ports    # prints the commands that admit UDP here",
    ),
    "no-direct-link": Complaint(
        "note",
        "{subject} is reached over ZeroMQ only, which is slower: no direct connection was possible in either "
        "direction. The cause is a firewall or, in a secured cluster, a node without the extra 'security'.",
        "zyre ports    # prints the commands that admit TCP here",
    ),
    "no-security-extra": Complaint("note", "The extra '{subject}' is missing or too old: {detail}."),
    "address-mismatch": Complaint(
        "warning",
        "{subject} is connected at {address}, but its beacons come from {detail}: there is a NAT in between, "
        "or the node advertises an address of another network.",
        "",
    ),
    "netmask": Complaint(
        "warning",
        "Beacons come from {address}, which is in no network of this computer: the netmask here or there is wrong.",
        "ip -4 address",
    ),
    "other-interface": Complaint(
        "note",
        "Beacons come from {address}, which belongs to none of the selected interfaces.",
        "",
    ),
    "identity-clash": Complaint(
        "error",
        "Two nodes have the identity {subject}: at {address} and {detail}. It was copied with a machine image or a "
        "file.",
        "",
    ),
    "address-shared": Complaint(
        "error",
        "Two nodes announce {address} in turn, and so replace each other: two computers have the IP address {subject}, "
        "or share it by NAT.",
        "",
    ),
    "clock-jumped": Complaint(
        "warning",
        "The clock of this computer was changed by {detail} while the node was running: peers may reject its signed "
        "beacons as too old.",
        "timedatectl status",
    ),
    "few-descriptors": Complaint(
        "warning",
        "This process may open {detail} file descriptors, enough for about {subject} peers.",
        "ulimit -n 4096",
    ),
    "loopback-only": Complaint(
        "note",
        "This node uses only loopback, so it finds only nodes on this computer: see interface= or ZYRE_INTERFACE.",
        "unset ZYRE_INTERFACE",
    ),
    "scope-host": Complaint(
        "note",
        "This node meets only nodes on this computer: its scope is 'host', by scope= or ZYRE_SCOPE.",
        "unset ZYRE_SCOPE",
    ),
    "join-unknown": Complaint(
        "error",
        "{subject}, which this node is to join, has no address: the name is misspelt, or no name server knows it.",
        "getent hosts {subject}",
    ),
    "join-refused": Complaint(
        "error",
        "No node listens at {subject}, which this node is to join: the computer is there and refuses the connection.",
        "zyre peers    # run it there: it prints the address of each node",
    ),
    "join-unreachable": Complaint(
        "error",
        "{subject}, which this node is to join, does not answer: the address is wrong, the computer is off, or a "
        "firewall drops TCP.",
        "zyre ports    # run it there",
    ),
    "join-silent": Complaint(
        "warning",
        "No node at {subject}, which this node is to join, has answered: none runs there, a firewall drops UDP port "
        "{port}, or it cannot connect back to this computer, as to a container or behind a NAT.",
        "zyre ports    # run it there",
    ),
    "join-without-port": Complaint(
        "error",
        "{subject}, which this node is to join, has no TCP port, and a node without beacons (port=0) cannot find it.",
        "zyre peers    # run it there: it prints the address of each node",
    ),
    "join-one-way": Complaint(
        "error",
        "{subject} accepts connections, but no node there can connect back to this one. In a container or behind a "
        "NAT, publish a port and tell the address by which it is reached from outside.",
        "NodeConfig(endpoint='tcp://*:5680', advertise='tcp://ADDRESS-OF-THE-HOST:5680')    # docker run -p 5680:5680",
    ),
    "peers-full": Complaint(
        "error", "Peers are refused: the limit NodeConfig(limits=Limits(peers=...)) is reached.", ""
    ),
    "beacons-off": Complaint(
        "note", "This node uses no beacons (port=0), so it must connect by itself: see join= and connect()."
    ),
    "nobody": Complaint(
        "note",
        "No beacons of other nodes arrived on UDP port {port} within {detail} seconds.",
        "zyre doctor --seconds 10    # listens longer",
    ),
} | {
    code.replace(" ", "-"): Complaint(_severity(code), "A node at {address} was refused. " + text, "")
    for code, text in EXPLANATIONS.items()
}


@dataclass(frozen=True, slots=True)
class Finding:
    """A problem of the network, or a fact that is good to know. ``code`` is a key of COMPLAINTS."""

    code: str
    severity: Severity
    sentence: str
    remedy: str = ""
    """A shell command that helps; may be empty."""
    subject: str = ""
    """The interface, peer or port that has the problem."""
    culprits: tuple[str, ...] = ()
    """Where the cause lies, if two nodes were examined together: ``here`` (at this node), ``there`` (at the other
    node), or ``between`` them. If the tuple has several items, the cause may be at any of these places.
    """

    @classmethod
    def of(cls, code: str, subject: str = "", **details: object) -> Finding:
        """Create the finding for a code. The details are inserted into its sentence and its command."""
        complaint = COMPLAINTS[code]
        sentence, remedy = complaint.fill({"subject": subject, **details})
        return cls(code, complaint.severity, sentence, remedy, subject)


def worst_first(findings: Iterable[Finding]) -> tuple[Finding, ...]:
    """Sort findings by severity."""
    return tuple(sorted(findings, key=lambda finding: get_args(Severity).index(finding.severity)))


@dataclass(frozen=True, slots=True)
class Diagnosis:
    """What an examination of the network has found. The most severe problems come first."""

    findings: tuple[Finding, ...]
    interfaces: tuple[tuple[str, str, str], ...] = ()
    """``(name, address, why)`` for every address of this computer. ``why`` says whether the node uses the address."""
    heard: int = 0
    """Number of other nodes whose broadcasts (beacons) arrived."""
    peers: int = 0
    """Number of connected peers."""
    versions: tuple[tuple[str, str], ...] = ()
    """``(name, version)`` for each node among the peers, or for the examined peer. The version is a text for people."""

    @property
    def healthy(self) -> bool:
        """Whether there are no errors or warnings."""
        return all(finding.severity == "note" for finding in self.findings)

    @property
    def codes(self) -> frozenset[str]:
        """The codes of all findings, such as ``port-taken``."""
        return frozenset(finding.code for finding in self.findings)

    def __iter__(self) -> Iterator[Finding]:
        return iter(self.findings)
