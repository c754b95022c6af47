"""A device of the LocalSend network: the class ``zyre.localsend.Device``."""

from __future__ import annotations

import logging
import os
import platform
import secrets
import selectors
import socket
import ssl
import threading
import time
from contextlib import ExitStack
from dataclasses import replace
from functools import partial
from http.client import HTTPException
from typing import Any, Final

from zyre.core.own_addresses import is_loopback, ranked
from zyre.engine.listening import is_in_use
from zyre.engine.network.interfaces import Selection, choose_interfaces, selection_words, without_carrier
from zyre.errors import AddressInUse, DecodeError, InvalidConfig, InvalidPeer, NetworkError
from zyre.files.source import FixedSource
from zyre.localsend.certificate import Identity
from zyre.localsend.discovery import Multicast
from zyre.localsend.http_client import Connection
from zyre.localsend.http_server import HttpServer, Refusal, Reply, Request, Route
from zyre.localsend.incoming import Accept, Inbox, Offer, PinGuard
from zyre.localsend.outgoing import Outgoing, tell_end
from zyre.localsend.sharing import Sharing
from zyre.localsend.wire import (
    API,
    OLD_PATHS,
    PORT,
    RemoteDevice,
    decode_device,
    decode_files,
    decode_object,
    split_address,
)
from zyre.support.background import Background
from zyre.support.deadline import require_seconds, wait_in_pieces

__all__ = ["Device"]

#: Times of the announcements of a new device, in seconds after its start. There are three, because datagrams get lost.
_ANNOUNCEMENTS: Final = (0.1, 0.5, 2.0)
_TIMER_INTERVAL: Final = 1.0
#: Seconds between two checks whether the network interfaces have changed.
_INTERFACE_POLL_INTERVAL: Final = 5.0
#: Timeout in seconds of the request ``register``, in which two devices describe themselves to each other.
_REGISTER_TIMEOUT: Final = 3.0
#: When another device announces itself, this one answers by HTTP, in a thread. If this many threads are already busy,
#: it answers by multicast.
_MAX_REPLY_THREADS: Final = 8
#: Largest number of other devices that are remembered. If there are more, the one that was silent for the longest time
#: is forgotten.
_MAX_DEVICES: Final = 1000

_log = logging.getLogger("zyre")


class Device(Background):
    """Appears in LocalSend's apps on the network, sends files to them and receives theirs.

        with zyre.localsend.Device("workshop") as device:
            device.receive("~/Inbox", accept=lambda offer: offer.size < 20e9)
            device.send("Nice Orange", "film.mkv").wait()

    ``interface`` selects network interfaces as for a node. Senders must know the ``pin``, if there is one.
    ``certificate`` is a file that keeps the identity of the device, and is created if missing; without this argument,
    apps see a new device after each start. ``encrypted=False`` uses plain HTTP. If another program uses the port, a
    free one is chosen.

    Raises InvalidConfig, NoInterface, AddressInUse, IdentityInUse, NetworkError.
    """

    def __init__(
        self,
        name: str | None = None,
        *,
        interface: Selection = None,
        port: int = PORT,
        pin: str = "",
        encrypted: bool = True,
        certificate: str | os.PathLike[str] | None = None,
        kind: str = "headless",
    ) -> None:
        self._interface = interface
        if not isinstance(pin, str):
            raise InvalidConfig(f"a PIN is a text: write pin='{pin}'")
        addresses, allowed = self._addresses()
        if not addresses:
            raise InvalidConfig("LocalSend needs an interface with an IPv4 address")
        self._pin = PinGuard(pin)
        self._inbox: Inbox | None = None
        self._sharing: Sharing | None = None
        self._outgoing: list[Outgoing] = []
        self._undecided: dict[socket.socket, Request] = {}
        """The offers that wait for the program's answer, and were not withdrawn."""
        self._devices: dict[str, tuple[RemoteDevice, float]] = {}
        self._changed = threading.Condition()
        self._answers = threading.BoundedSemaphore(_MAX_REPLY_THREADS)
        with ExitStack() as stack:  # if a step fails, the stack closes what the former steps have opened
            self._identity = Identity(certificate) if encrypted else None
            if self._identity:
                stack.callback(self._identity.close)
            self._server = self._listen(self._lasting_address(allowed or ()), port)
            stack.callback(self._server.close)
            self._server.addresses = allowed
            self._multicast = Multicast(PORT, addresses)
            stack.callback(self._multicast.close)
            self._resources = stack.pop_all()
        fingerprint = self._identity.fingerprint if self._identity else secrets.token_hex(32).upper()
        self._own = RemoteDevice(
            name or socket.gethostname(), "", self.port, encrypted, fingerprint, platform.system(), kind
        )
        super().__init__("zyre-localsend")
        self._start()

    def _addresses(self) -> tuple[tuple[str, ...], tuple[str, ...] | None]:
        """Return two results: the IPv4 addresses of the interfaces for multicast, and the addresses of this computer to
        which others may connect. If the program has not selected any interfaces, the second result is None, and all
        addresses are allowed."""
        interfaces, is_restricted = choose_interfaces(self._interface)
        allowed = tuple(one.address for one in interfaces) if is_restricted else None
        best_first = ranked(interfaces, without_carrier(interfaces))
        return tuple(one.address for one in best_first if not one.is_ipv6), allowed

    def _lasting_address(self, allowed: tuple[str, ...]) -> str:
        """Return the address to bind to. If only one address is allowed, and it can't change (it is loopback, or the
        user gave it literally), return that. Otherwise return an empty text, which means all addresses."""
        is_lasting = len(allowed) == 1 and (is_loopback(allowed[0]) or allowed == selection_words(self._interface))
        return allowed[0] if is_lasting else ""

    def _listen(self, address: str, port: int) -> HttpServer:
        routes: dict[tuple[str, str], Route] = {
            ("GET", "/"): lambda request: self._shared().page(request),
            ("GET", API + "info"): self._on_info,
            ("POST", API + "register"): self._on_register,
            ("POST", API + "prepare-upload"): self._on_prepare_upload,
            ("POST", API + "upload"): self._on_upload,
            ("POST", API + "cancel"): self._on_cancel,
            ("POST", API + "prepare-download"): lambda request: self._shared().prepare(request),
            ("GET", API + "download"): lambda request: self._shared().download(request),
            ("GET", OLD_PATHS["info"]): lambda request: Reply.json(self._own.fields(for_old=True)),
            ("POST", OLD_PATHS["register"]): self._on_register,
            ("POST", OLD_PATHS["prepare-upload"]): partial(self._on_prepare_upload, is_old=True),
            ("POST", OLD_PATHS["upload"]): partial(self._on_upload, is_old=True),
            ("POST", OLD_PATHS["cancel"]): self._on_cancel,
        }
        context = self._identity.server if self._identity else None
        try:
            return HttpServer((address, port), routes, context)
        except OSError as error:
            if is_in_use(error) and port == PORT:
                return HttpServer((address, 0), routes, context)
            where = f"tcp://{address or '*'}:{port}"
            if is_in_use(error):
                raise AddressInUse(where) from error
            raise NetworkError(f"{where} cannot be bound: {error.strerror}") from error

    @property
    def _context(self) -> ssl.SSLContext | None:
        return self._identity.client if self._identity else None

    @property
    def name(self) -> str:
        """The name that other devices show."""
        return self._own.name

    @property
    def port(self) -> int:
        """The TCP port on which the device receives requests."""
        return int(self._server.server_address[1])

    @property
    def fingerprint(self) -> str:
        """The digest of the certificate, by which other devices recognize this one."""
        return self._own.fingerprint

    # -- other devices -----------------------------------------------------------------------------------------------

    def devices(self, timeout: float = 2.0) -> tuple[RemoteDevice, ...]:
        """Ask all devices on the network, and return those that answer within ``timeout`` seconds, sorted by name."""
        require_seconds(timeout)
        began = time.monotonic()
        for _ in range(2):  # datagrams get lost
            self._multicast.say(self._own, announce=True)
            time.sleep(timeout / 2)
        with self._changed:
            found = [device for device, heard in self._devices.values() if heard >= began]
        return tuple(sorted(found, key=lambda device: (device.name.lower(), device.fingerprint)))

    def find(self, target: str, timeout: float = 5.0) -> RemoteDevice:
        """Return the device with this name, address or fingerprint. Raises InvalidPeer if there is none, or several.

        An address such as ``192.168.1.20``, ``192.168.1.20:53317`` or ``[fe80::1%eth0]:53317`` also works in networks
        without multicast.
        """
        require_seconds(timeout)
        deadline = time.monotonic() + timeout
        self._multicast.say(self._own, announce=True)
        with self._changed:
            is_known = self._changed.wait_for(lambda: self._matching(target), min(timeout, _TIMER_INTERVAL))
        if not is_known and (device := self._ask(target)):
            return device
        with self._changed:
            wait_in_pieces(partial(self._changed.wait_for, lambda: self._matching(target)), deadline - time.monotonic())
            found = self._matching(target)
            known = ", ".join(device.name for device, _ in self._devices.values()) or "none"
        if len(found) == 1:
            return found[0]
        if found:
            addresses = ", ".join(sorted(device.endpoint for device in found))
            raise InvalidPeer(target, f"stands for {len(found)} devices: give the address and port of one: {addresses}")
        raise InvalidPeer(target, f"is no device that answered within {timeout:g} s; there are: {known}")

    def _matching(self, target: str) -> list[RemoteDevice]:
        """Return the known devices with this name, address or fingerprint. Called with the lock ``_changed`` held."""
        wanted = target.lower()
        return [
            device
            for device, _ in self._devices.values()
            if wanted in (device.name.lower(), device.address, device.endpoint, device.fingerprint.lower())
        ]

    def _ask(self, target: str) -> RemoteDevice | None:
        """If ``target`` is an address, ask the device there to describe itself, and return the device. Returns None if
        it is no address, or if no other device answers there."""
        try:
            host, number = split_address(target)
        except ValueError:
            return None
        for encrypted in (True, False):
            device = self._register(RemoteDevice(target, host, number, encrypted))
            if device is not None and device.fingerprint != self._own.fingerprint:
                return device
        return None

    def _register(self, device: RemoteDevice, *, only_asks: bool = False) -> RemoteDevice | None:
        """Send the description of this device to another one, which answers with its own description. Returns the other
        device, or None if it does not answer."""
        connection = Connection(device, self._context, _REGISTER_TIMEOUT)
        try:
            own = self._own.fields(for_old=device.is_old)
            status, answer = (
                connection.post("info", method="GET") if only_asks else connection.post("register", fields=own)
            )
            if status == 404 and not device.is_old:
                return self._register(replace(device, is_old=True), only_asks=True)
            if status != 200:
                return None
            found = decode_device(decode_object(answer), device.address, device.port, device.encrypted)
            # The answer does not contain port and protocol. With HTTPS, the fingerprint in it could be false: the
            # digest of the certificate is used instead.
            fingerprint = connection.fingerprint or found.fingerprint
            found = replace(found, fingerprint=fingerprint, is_old=device.is_old and found.is_old)
            return replace(found, port=device.port, encrypted=device.encrypted)
        except OSError, HTTPException, DecodeError:
            return None
        finally:
            connection.close()

    def _note(self, device: RemoteDevice) -> None:
        if device.fingerprint in ("", self._own.fingerprint):
            return
        with self._changed:
            for fingerprint, (other, _) in list(self._devices.items()):
                if other.endpoint == device.endpoint:  # the same device, perhaps with a new certificate after a restart
                    del self._devices[fingerprint]
            self._devices.pop(device.fingerprint, None)
            self._devices[device.fingerprint] = device, time.monotonic()
            if len(self._devices) > _MAX_DEVICES:
                self._devices.pop(next(iter(self._devices)))
            self._changed.notify_all()

    # -- transfers ---------------------------------------------------------------------------------------------------

    def send(self, target: RemoteDevice | str, *paths: str | os.PathLike[str], pin: str = "") -> Outgoing:
        """Offer files and folders to a device, which is a result of ``devices()``, a name or an address. Returns at
        once, while the other device asks its user.

            for progress in device.send("Nice Orange", "film.mkv"):
                print(f"{progress.percent:.0f} %")

        Raises InvalidPeer if there is no such device, InvalidConfig for a path that cannot be read.
        """
        source = FixedSource(paths)
        receiver = self.find(target) if isinstance(target, str) else target
        self._outgoing = [one for one in self._outgoing if not one.ended]
        transfer = Outgoing(self._own, self._context, receiver, source, pin)
        self._outgoing.append(transfer)
        return transfer

    def receive(self, folder: str | os.PathLike[str], accept: Accept) -> Inbox:
        """Receive files into a folder. Nothing is written before an offer is accepted, and nothing is overwritten.

        ``accept`` is ``"always"``, or a function that gets an Offer, and returns whether to accept it, or the files to
        accept. A second call replaces the folder for new offers, and ends the loops over the former inbox. Raises
        InvalidConfig.
        """
        if not (accept == "always" or callable(accept)):
            raise InvalidConfig(f"accept is 'always', or a function that gets an Offer, not {accept!r}")
        try:
            inbox = Inbox(folder, accept, self._inbox)
        except OSError as error:
            raise InvalidConfig(f"files cannot be received into {folder}: {error.strerror}") from None
        former, self._inbox = self._inbox, inbox
        if former is not None:
            former.end()
        return inbox

    def share(self, *paths: str | os.PathLike[str]) -> str:
        """Let other devices download files, and return the address for browsers. A second call replaces the files.

        Browsers warn of the certificate: use Device(encrypted=False) for them. Raises InvalidConfig.
        """
        self._sharing = Sharing(FixedSource(paths), lambda: self._own, self._check_pin)
        self._own = replace(self._own, shares=True)
        return self.url

    @property
    def url(self) -> str:
        """The address for browsers. It follows the address of this computer."""
        return f"{'https' if self._own.encrypted else 'http'}://{self._multicast.addresses[0]}:{self.port}"

    # -- requests of other devices -----------------------------------------------------------------------------------

    def _check_pin(self, request: Request) -> None:
        self._pin.check(request.address, request.query.get("pin", ""), time.monotonic())

    def _on_info(self, request: Request) -> Reply:
        return Reply.json(self._own.fields())

    def _on_register(self, request: Request) -> Reply:
        device = decode_device(decode_object(request.body.read()), request.address, encrypted=self._own.encrypted)
        self._note(device)
        return Reply.json(self._own.fields(for_old=device.is_old))

    def _on_prepare_upload(self, request: Request, is_old: bool = False) -> Reply:
        self._check_pin(request)
        fields = decode_object(request.body.read())
        sender = decode_device(fields.get("info"), request.address, encrypted=self._own.encrypted)
        offer = Offer(replace(sender, is_old=is_old), decode_files(fields.get("files")))
        if self._inbox is None:
            raise Refusal(403, "this device receives no files now")
        self._undecided[request.connection] = request
        try:
            transfer = self._inbox.consider(offer)
        except Refusal, DecodeError:
            raise
        except BaseException:  # also SystemExit: otherwise the sender would get no answer
            _log.exception("the function accept= of receive() failed, so the offer is refused")
            raise Refusal(403, "refused by the receiver") from None
        finally:
            is_withdrawn = self._undecided.pop(request.connection, None) is None
        transfer.tell_sender = partial(tell_end, offer.device, self._context, transfer.session)
        if is_withdrawn or request.is_abandoned:
            transfer.end("cancelled", "cancelled by the sender")
        if is_old:
            return Reply.json(transfer.tokens)
        if not transfer.tokens:  # nothing to send: all files arrived in an earlier transfer that was interrupted
            return Reply(204)
        return Reply.json({"sessionId": transfer.session, "files": transfer.tokens})

    def _on_upload(self, request: Request, is_old: bool = False) -> Reply:
        try:
            session = "" if is_old else request.query["sessionId"]
            file, token = request.query["fileId"], request.query["token"]
        except KeyError:
            raise Refusal(400, "the session, the file or the token is missing") from None
        if self._inbox is None:
            raise Refusal(403, "there is no such session")
        self._inbox.find(session, request.address).take(file, token, request.body)
        return Reply()

    def _on_cancel(self, request: Request) -> Reply:
        session = request.query.get("sessionId", "")
        offers = [one for one in list(self._undecided.values()) if one.address == request.address]
        outgoing = next((one for one in self._outgoing if one.is_meant(session, request.address)), None)
        # A pending offer has no session id yet.
        if offers and not session:
            # If that computer has several pending offers, withdraw the one with a closed connection, or else the
            # latest.
            self._undecided.pop(next((one for one in offers if one.is_abandoned), offers[-1]).connection, None)
        elif outgoing is not None:
            outgoing.cancel_for_receiver()
        elif self._inbox is not None:
            self._inbox.find(session, request.address).end("cancelled", "cancelled by the sender")
        return Reply()

    def _shared(self) -> Sharing:
        if self._sharing is None:
            raise Refusal(403, "this device shares no files now")
        return self._sharing

    # -- in the thread -----------------------------------------------------------------------------------------------

    def _run(self) -> None:
        with self._resources:
            self._loop()

    def _loop(self) -> None:
        due = [time.monotonic() + seconds for seconds in _ANNOUNCEMENTS]
        look_at = time.monotonic() + _INTERFACE_POLL_INTERVAL
        with selectors.DefaultSelector() as selector:
            for source in (self._server, self._multicast, self._stopping):
                selector.register(source, selectors.EVENT_READ)
            while True:
                wait = min([_TIMER_INTERVAL, *(moment - time.monotonic() for moment in due[:1])])
                ready: list[Any] = [key.fileobj for key, _ in selector.select(max(0.0, wait))]
                now = time.monotonic()
                if self._stopping in ready:
                    return
                if self._server in ready:
                    self._server.handle_request()
                if self._multicast in ready:
                    self._hear()
                if now >= look_at:
                    look_at = now + _INTERFACE_POLL_INTERVAL
                    if self._has_moved():
                        due = [now + seconds for seconds in _ANNOUNCEMENTS]
                if due and now >= due[0]:
                    due.pop(0)
                    self._multicast.say(self._own, announce=True)
                if self._inbox is not None:
                    self._inbox.tick(now)

    def _has_moved(self) -> bool:
        """Check which network interfaces the computer has now, and use them for multicast. Returns whether they have
        changed, for example because a laptop has joined another network."""
        try:
            addresses, allowed = self._addresses()
        except NetworkError:  # no interface is up now
            return False
        if not addresses or addresses == self._multicast.addresses:
            return False
        self._multicast.use(addresses)
        self._server.addresses = allowed
        return True

    def _hear(self) -> None:
        for device, wants_answer in self._multicast.receive(self._own.encrypted):
            if device.fingerprint == self._own.fingerprint:
                continue
            self._note(device)
            if wants_answer and self._answers.acquire(blocking=False):
                threading.Thread(target=self._answer, args=(device,), name="zyre-localsend", daemon=True).start()
            elif wants_answer:
                self._multicast.say(self._own, announce=False)

    def _answer(self, device: RemoteDevice) -> None:
        """Answer the announcement of a device by HTTP, or by multicast if its HTTP server does not answer."""
        try:
            if self._register(device) is None:
                self._multicast.say(self._own, announce=False)
        finally:
            self._answers.release()

    def _before_close(self) -> None:
        for transfer in self._outgoing:
            transfer.cancel()
        if self._inbox is not None:
            self._inbox.close()
