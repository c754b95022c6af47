"""The requesting side of a path examination: asks the other node to take part, and retransmits this request until both
nodes (the two "ends") have finished.

We don't know yet which routes work, so the request takes all of them: an existing connection between the nodes, other
nodes that forward it, UDP datagrams to the beacon port, and a separate TCP connection.
"""

from __future__ import annotations

import os
import selectors
import socket
import threading
import time
from collections import deque
from collections.abc import Iterable, Iterator
from contextlib import suppress
from dataclasses import replace
from types import TracebackType
from typing import TYPE_CHECKING, Any, Final, Self

import zmq

from zyre.config import DISCOVERY_PORT, peer_ports
from zyre.core.own_addresses import is_address
from zyre.doctor.examination import Examination
from zyre.doctor.judgement import Contact
from zyre.doctor.messages import (
    ANYONE,
    Cookie,
    Knock,
    decode_letter,
    decode_small,
    encode_json,
    encode_knock,
    encode_letter,
    name_tag,
    read_json,
)
from zyre.doctor.proofs import is_proof
from zyre.doctor.report import EndReport, HostAddress, Reply
from zyre.endpoint import Endpoint
from zyre.engine.context import new_socket
from zyre.engine.doctor.doctor import reach
from zyre.engine.network.dns_lookup import look_up
from zyre.errors import DecodeError, InvalidEndpoint, NetworkError
from zyre.identity import PeerId
from zyre.support.system.selecting import ready_keys
from zyre.wire.discovery.knock import QUESTION

if TYPE_CHECKING:
    from zyre.doctor.service import RemoteDiagnosis

__all__ = ["Inquiry"]

#: Seconds between retransmissions of the request.
_RETRANSMIT_INTERVAL: Final = 0.3
#: Timeouts in seconds, each added to the duration of the examination. We wait ``_CONTACT_TIMEOUT`` for the other node's
#: first reply, and from then on ``_RESULT_TIMEOUT`` for its result.
_CONTACT_TIMEOUT: Final = 2.0
_RESULT_TIMEOUT: Final = 2.0
#: If the other node has not replied after this many seconds, we also send the request over a new TCP connection.
_TCP_DELAY: Final = 0.9
_MAX_ADDRESSES: Final = 4
_MAX_DATAGRAM_BYTES: Final = 8192
_MAX_SOCKETS: Final = 8
#: Number of copies of our result that we send to the other computer. Its nodes share one UDP port, and each copy
#: reaches only one of them.
_RESULT_COPIES: Final = 6
#: Maximum number of datagrams to read from a socket in one call.
_MAX_DATAGRAMS_PER_READ: Final = 16


class Inquiry:
    """Examines the network path to the node ``peer``, with that node's help.

    ``peer`` is a node name, a UUID, a host name or an address. ``route`` lists the UUIDs of the nodes that can forward
    our request to it. ``hosts`` are addresses of computers on which it may be running.
    """

    def __init__(
        self, service: RemoteDiagnosis, peer: str, seconds: float, route: Iterable[str] = (), hosts: Iterable[str] = ()
    ) -> None:
        self.mine = service.describe()
        self.theirs: EndReport | None = None
        """The latest report of the other end."""
        self.is_busy = False
        """Whether the other end has refused, because it takes part in too many examinations."""
        self.has_result = False
        """Whether the other end has finished its examination."""
        self._service, self._peer, self._seconds = service, peer, seconds
        self._route, self._hosts = tuple(route), tuple(filter(is_address, hosts))[:_MAX_ADDRESSES]
        self._id = os.urandom(8)
        self._addresses: dict[str, int] = {}
        """Addresses of the other end, each with the TCP port of its node, or 0."""
        self._cookies: dict[str, bytes] = {}
        """The cookie that each address has sent us. A node accepts requests by UDP only if they carry its cookie, which
        proves that our source address is not forged; see ``messages``.
        """
        self._is_reached_by_tcp = False
        self._able: PeerId | None = None
        """The id of the other node, if it is a connected peer with the extension that examinations need."""
        self._is_host = False
        """Whether the user gave an address or the name of a host."""
        self._own: EndReport | None = None
        self._seen_by = ""
        self._is_secured = self._same_secret = self._is_unpaired = False
        self._proofs: dict[str, str] = {}
        """For each address or TCP endpoint at which a paired computer has proved itself: our proof for it."""
        self._tcp = ""
        self._dealers: dict[str, zmq.Socket[bytes]] = {}
        self._sockets: deque[socket.socket] = deque()
        """The UDP sockets from which the latest requests were sent, newest first. Replies arrive at these sockets."""
        self._selector = selectors.DefaultSelector()

    def __enter__(self) -> Self:
        with self._service.use() as machine:
            machine.answers[self._id] = []
        return self

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, at: TracebackType | None) -> None:
        with self._service.use() as machine:
            machine.answers.pop(self._id, None)
            machine.results.clear()
        self._selector.close()
        for one in self._sockets:
            one.close()
        for dealer in self._dealers.values():
            dealer.close(0)

    @property
    def contact(self) -> Contact:
        """What this end knows of the other end, even without a report from there."""
        found = [one for one in map(self._service.find, (self._peer, *self._addresses)) if one is not None]
        peer = self._service.host.roster.get(found[0]) if found else None
        return Contact(
            peer=self._peer,
            label=self._label,
            addresses=tuple(self._addresses),
            tcp=self._tcp,
            heard=bool(self.mine.heard) or self._is_heard(),
            unanswered=tuple(sorted(self._unanswered())),
            connected=bool(found),
            quiet=(able := self._able) is not None
            and self._service.host.ask(lambda machine: machine.directory.is_quiet(able)),
            seen_by=self._seen_by,
            secured=self._is_secured,
            same_secret=self._same_secret,
            unpaired=self._is_unpaired and not self._proofs,
            paired_for=frozenset() if peer is None else peer.paired_for,
        )

    @property
    def _label(self) -> str:
        """The name of the other end in findings: normally the text that the user gave. The node's name replaces a UUID,
        and is added to an address.
        """
        name = "" if self.theirs is None else self.theirs.name
        if self.theirs is not None and name and self._peer == self.theirs.uuid:
            return name
        return f"{name} ({self._peer})" if is_address(self._peer) and name and "@" not in name else self._peer

    def _is_heard(self) -> bool:
        acquaintances = self._service.host.ask(lambda machine: machine.directory.acquaintances())
        return any(Endpoint.parse(endpoint).host in self._addresses for _, _, endpoint, *_ in acquaintances)

    # -- the course of an examination --------------------------------------------------------------------------------

    def run(self) -> None:
        """Retransmit the request until both nodes have finished the examination, or until the timeout."""
        self._look_up()
        began = time.monotonic()
        deadline = began + _CONTACT_TIMEOUT + self._seconds
        self._service.station.keep_open(_CONTACT_TIMEOUT + self._seconds)  # to receive the other end's result
        next_at = began
        while (now := time.monotonic()) < deadline and not (self.has_result and self._own is not None):
            if error := self._service.station.error:
                raise NetworkError(f"this process cannot examine the network: {error}")
            if now >= next_at:
                next_at = now + _RETRANSMIT_INTERVAL
                self._ask(has_time=now > began + _TCP_DELAY)
            ready_keys(self._selector, 0.05)
            before, proven = self.theirs, len(self._proofs)
            self._collect()
            if len(self._proofs) > proven:
                next_at = now  # the proof has cost a round trip, so don't also wait for the next retransmission
            if before is None and self.theirs is not None:
                self._service.station.begin(Examination(self._id, 0, self.mine, self.theirs), self._seconds, self._keep)
                deadline = time.monotonic() + self._seconds + _RESULT_TIMEOUT
        if self.has_result and self._own is not None:
            assert self.theirs is not None
            self.mine = replace(self._own, connected=self._service.is_connected(self.theirs))
            self._send_result()
        elif not self._take_result() and self.theirs is None:
            self._examine_alone()
            self._take_result()

    def _send_result(self) -> None:
        """Send our result to the other computer.

        The user may be running ``zyre doctor`` there too. If that doctor gets no reply from this computer, it can still
        show our result.
        """
        assert self.theirs is not None
        message: dict[str, Any] = {"result": self._id.hex(), "there": self.mine.record(), "here": self.theirs.record()}
        letter = encode_letter(self._with_proof(message))
        for _ in range(_RESULT_COPIES):
            self._open_socket()
            for address in tuple(self._addresses)[:_MAX_ADDRESSES]:
                self._send(letter, address)

    def _take_result(self) -> bool:
        """Adopt the result that a ``zyre doctor`` on the other computer has sent us. Returns False if there is none."""
        with self._service.use() as machine:
            results = tuple(machine.results)
        wanted = {*self._addresses, *self._unanswered()}
        for theirs, mine in results:
            if self._peer in (theirs.name, theirs.uuid) or any(one.address in wanted for one in theirs.addresses):
                self.theirs, self.mine, self.has_result = theirs, mine, True
                return True
        return False

    def _unanswered(self) -> set[str]:
        """Return the addresses of nodes that this node has discovered, but is not connected to."""
        acquaintances = self._service.host.ask(lambda machine: machine.directory.acquaintances())
        return {Endpoint.parse(endpoint).host for _, _, endpoint, _, ready, *_ in acquaintances if not ready}

    def _keep(self, report: EndReport) -> None:
        self._own = report

    def _examine_alone(self) -> None:
        """Examine the path from this end only, because the other end has not answered."""
        ports = peer_ports(self.mine.port)
        endpoints = [
            str(Endpoint("tcp", address, port))
            for address, known in tuple(self._addresses.items())[:_MAX_ADDRESSES]
            for port in ((known,) if known else ports)
        ]
        found = set(reach(endpoints).values()) if endpoints else set()
        self._tcp = next((one for one in (Reply.ANSWERS, Reply.REFUSES, Reply.NOTHING) if one in found), "")
        places = tuple(self._addresses) or self._unanswered()
        addresses = tuple(HostAddress("", address, 32) for address in places if ":" not in address)
        done = threading.Event()

        def keep(report: EndReport) -> None:
            self._keep(report)
            done.set()

        other = EndReport(port=self.mine.port, addresses=addresses)
        self._service.station.begin(Examination(self._id, 0, self.mine, other), min(self._seconds, 1.0), keep)
        done.wait(self._seconds + _RESULT_TIMEOUT)
        self.mine = self._own or self.mine

    # -- ways to the other end ---------------------------------------------------------------------------------------

    def _look_up(self) -> None:
        """Find the addresses of the other end. ``peer`` may also contain its TCP port. A host name is resolved in
        another thread, because a name server may never answer.
        """
        host, port, has_scheme = self._peer, 0, "://" in self._peer
        if not is_address(host):
            with suppress(InvalidEndpoint):
                endpoint = Endpoint.parse(host if has_scheme else f"tcp://{host}")
                host, port = (endpoint.host, endpoint.port) if endpoint.is_tcp else (host, 0)
        if has_scheme or is_address(host):  # keep any other text as it is: it may be a node name that contains a colon
            self._peer = host
        if is_address(host):
            self._addresses[host], self._is_host = port, True
        else:
            threading.Thread(target=self._resolve, args=(host, port), name="zyre-resolve", daemon=True).start()

    def _resolve(self, name: str, port: int) -> None:
        for address in look_up(name)[:_MAX_ADDRESSES]:
            self._addresses.setdefault(address, port)
            self._is_host = True

    def _ask(self, *, has_time: bool) -> None:
        service = self._service
        question: dict[str, Any] = {"ask": self._id.hex(), "seconds": self._seconds, "end": self.mine.record()}
        if len(service.host.roster.nodes.named(self._peer)) > 1:
            service.host.roster.identify(self._peer)  # raises InvalidPeer, which lists the peers with this name
        peer = service.host.roster.get(known) if (known := service.find(self._peer)) is not None else None
        if peer is not None:
            self._able = peer.uuid if peer.extensions else None
            self._is_unpaired |= service.is_unpaired(peer)
            endpoint = Endpoint.parse(peer.address)
            if endpoint.is_tcp and is_address(endpoint.host):
                self._addresses[endpoint.host] = endpoint.port
        with service.use() as machine:
            if self._route:
                machine.send_along(self._route, question)
                return
            machine.ask(question, self._peer)
        tag = self._tag
        question["tag"] = tag.hex()
        self._open_socket()
        self._knock(tag)
        for address, cookie in tuple(self._cookies.items()):
            self._send(encode_letter(self._request_for(address, {**question, "cookie": cookie.hex()})), address)
        if has_time and not self.mine.security and (self.theirs is None or self._is_reached_by_tcp):
            self._ask_by_tcp(question)

    def _request_for(self, place: str, question: dict[str, Any]) -> dict[str, Any]:
        """Complete a request that travels without a connection. This computer's report is left out until the node at
        ``place`` has proved that it is paired."""
        proofs, proof = self._service.proofs, self._proofs.get(place, "")
        if proofs is None:
            return self._with_proof(question)
        request = {**question, "key": proofs.key, "proof": proof}
        if not self._is_trusted(place):
            del request["end"]
        return request

    def _is_trusted(self, place: str) -> bool:
        return self._service.proofs is None or self._service.host.machine.trust.is_open or place in self._proofs

    def _with_proof(self, message: dict[str, Any]) -> dict[str, Any]:
        """Add to a message the proof that this node has the secret of its cluster."""
        if self._service.prove is None:
            return message
        proven = b"question" + self._id + str(message.get("cookie", "")).encode()
        return {**message, "proof": self._service.prove(proven).hex()}

    def _open_socket(self) -> None:
        """Open a new UDP socket for the next request.

        If several nodes share the port on the other computer, our source port decides which of them gets a datagram. A
        new source port for each retransmission gives us a chance to reach the right node.
        """
        new = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        new.setblocking(False)
        new.setsockopt(socket.SOL_SOCKET, socket.SO_BROADCAST, 1)
        self._selector.register(new, selectors.EVENT_READ)
        self._sockets.appendleft(new)
        if len(self._sockets) > _MAX_SOCKETS:
            self._selector.unregister(self._sockets[-1])
            self._sockets.pop().close()

    @property
    def _tag(self) -> bytes:
        """The hashed name of the node that should reply. If the user gave an address or a host name, any node may
        reply.
        """
        if self.theirs is not None and self.theirs.uuid:
            return name_tag(self.theirs.uuid)
        return ANYONE if self._is_host and self._service.find(self._peer) is None else name_tag(self._peer)

    def _knock(self, tag: bytes) -> None:
        """Send "knocks", the small datagrams that make the other node open its beacon port for our request.

        The first knock fetches a cookie, and later knocks echo it. We also broadcast the knock, because a broadcast
        reaches all nodes on a computer, and a unicast datagram only one.
        """
        for address in {*self._addresses, *self._hosts}:
            if ":" not in address:
                self._send(encode_knock(Knock(self._id, tag, self._cookies.get(address, bytes(8)))), address)
        if tag != ANYONE:
            cookies = set(self._cookies.values()) or {bytes(8)}
            for one in (one for one in self.mine.addresses if one.used):
                for cookie in cookies:
                    self._send(encode_knock(Knock(self._id, tag, cookie)), one.broadcast)

    def _send(self, data: bytes, address: str) -> None:
        for port in dict.fromkeys((self._service.port, DISCOVERY_PORT)) if self._service.port else ():
            try:
                self._sockets[0].sendto(data, (address, port))
            except OSError:  # the request is also sent by other routes
                pass

    def _ask_by_tcp(self, question: dict[str, Any]) -> None:
        """Send the request over a separate TCP connection to the other node's port. If we don't know that port, try the
        first few ports of the range in which nodes listen.
        """
        ports = peer_ports(self._service.port)[:_MAX_ADDRESSES]
        for address, known in tuple(self._addresses.items())[:_MAX_ADDRESSES]:
            for port in (known,) if known else ports:
                place = str(Endpoint("tcp", address, port))
                dealer = self._dealers.get(place)
                if dealer is None:
                    dealer = self._dealers[place] = new_socket(zmq.DEALER)
                    dealer.linger, dealer.sndhwm, dealer.ipv6 = 0, 2, ":" in address
                    dealer.connect(place)
                try:
                    dealer.send_multipart((QUESTION, encode_json(self._request_for(place, question))), zmq.DONTWAIT)
                except zmq.ZMQError:  # not connected yet
                    pass

    # -- answers -----------------------------------------------------------------------------------------------------

    def _collect(self) -> None:
        """Process the replies that have arrived through peers, by UDP and by TCP."""
        with self._service.use() as machine:
            answers, machine.answers[self._id] = machine.answers[self._id], []
        for data, source in self._received():
            try:
                if (letter := decode_letter(data)) is not None:
                    self._on_letter(letter, source[0])
                elif isinstance(cookie := decode_small(data), Cookie) and cookie.examination == self._id:
                    self._on_cookie(cookie, source)
            except DecodeError:
                continue
        for place, dealer in self._dealers.items():
            try:
                self._on_letter(read_json(dealer.recv_multipart(zmq.DONTWAIT)[-1]), place)
            except zmq.ZMQError, DecodeError:
                continue
            self._is_reached_by_tcp = True
        for answer in answers:
            if answer.get("answer") == self._id.hex():
                self._on_answer(answer)

    def _on_letter(self, answer: dict[str, Any], place: str) -> None:
        """Handle a reply that has come without a connection, from an address or a TCP endpoint."""
        proofs, key, state = self._service.proofs, answer.get("key"), answer.get("state")
        if answer.get("answer") != self._id.hex():
            return
        if state == "closed" or (state != "unpaired" and self._is_trusted(place)):
            self._on_answer(answer)
        elif proofs is not None and is_proof(answer.get("proof"), proofs.prove(key, b"answer", self._id)):
            with suppress(ValueError):
                cookie = bytes.fromhex(str(answer.get("cookie")))
                self._proofs[place] = proofs.prove(key, b"question", self._id + cookie)
        else:
            self._is_unpaired = True

    def _received(self) -> Iterator[tuple[bytes, tuple[str, int]]]:
        for one in self._sockets:
            for _ in range(_MAX_DATAGRAMS_PER_READ):
                try:
                    yield one.recvfrom(_MAX_DATAGRAM_BYTES)
                except OSError:
                    break

    def _on_cookie(self, cookie: Cookie, source: tuple[str, int]) -> None:
        if len(self._cookies) < _MAX_ADDRESSES or source[0] in self._cookies:
            self._cookies[source[0]] = cookie.cookie
            self._addresses.setdefault(source[0], 0)
        self._is_secured |= cookie.secured
        if cookie.secured and self._service.prove is not None:
            self._same_secret |= cookie.proof == self._service.prove(b"cookie" + self._id)[:16]

    def _on_answer(self, answer: dict[str, Any]) -> None:
        state = answer.get("state")
        if state == "seen":
            self._seen_by = str(answer.get("by"))[:64]
        elif state == "busy":
            self.is_busy = True
        elif state == "closed":
            self._is_secured = True
        elif state in ("working", "done"):
            try:
                theirs = EndReport.parse(answer.get("end"))
            except DecodeError:
                return
            if self.theirs is not None and theirs.uuid != self.theirs.uuid:
                return  # the answer of another node on the same computer
            if not self.has_result:
                self.theirs, self.has_result = theirs, state == "done"
