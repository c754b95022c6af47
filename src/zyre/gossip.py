"""Gossip services share key-value pairs (tuples) with each other. They are compatible with CZMQ's zgossip.

A service can be a hub, to which others connect, and a client of any number of hubs. The connections may have any shape,
even with cycles. Each service gets each tuple once, and in the end all have the same tuples. Use gossip for settings
and status that change slowly, and for nodes that cannot find each other by broadcast.
"""

from __future__ import annotations

import logging
import os
import weakref
from collections.abc import AsyncIterator, Iterator, Mapping
from copy import deepcopy
from sys import maxsize
from types import TracebackType
from typing import Self

import zmq

from zyre.config import GossipConfig
from zyre.core.gossip.effects import Delivery
from zyre.core.gossip.settings import Bind, Connect, Echo, Secure, Step, client_timeout, read_steps, wants_verbose
from zyre.core.host import Closed, Empty, Lifecycle
from zyre.endpoint import Endpoint
from zyre.engine.gossip.access import HubSecurity
from zyre.engine.gossip.host import FLUSH_POLL_INTERVAL, GossipHost
from zyre.engine.gossip.settings_file import load_settings
from zyre.engine.security.certificate_files import load_certificate
from zyre.engine.security.curve_protection import CertificateProtection
from zyre.engine.storage.zplfile import save_zpl
from zyre.errors import (
    GossipClosed,
    InternalError,
    InvalidConfig,
    InvalidEndpoint,
    RecvTimeout,
    UsageError,
    WouldBlock,
    ZyreError,
)
from zyre.security.access_rules import ANYONE, Access
from zyre.security.certificate import Certificate
from zyre.security.keys import decode_key
from zyre.support.closing import Closing
from zyre.support.deadline import require_seconds
from zyre.support.disk.textfiles import user_path
from zyre.valid_names import check_text
from zyre.waiting.waits import checkpoint, new_async_parker, take_in_task
from zyre.wire.zpl import Setting

__all__ = ["AsyncGossip", "BaseGossip", "Delivery", "Gossip"]

_log = logging.getLogger("zyre.gossip")


class BaseGossip:
    """The methods that ``Gossip`` and ``AsyncGossip`` share. None of them waits."""

    def __init__(
        self,
        name: str = "gossip",
        *,
        certificate: Certificate | None = None,
        access: Access | None = None,
        config: GossipConfig | None = None,
        verbose: bool = False,
        context: zmq.Context[zmq.Socket[bytes]] | None = None,
    ) -> None:
        for argument, value, kind in (("config", config, GossipConfig), ("certificate", certificate, Certificate)):
            if value is not None and not isinstance(value, kind):
                raise InvalidConfig(f"Gossip({argument}=...) is a zyre.{kind.__name__}, not {type(value).__name__}")
        self._config = config or GossipConfig()
        if access is not None and certificate is None:
            raise InvalidConfig("access= needs a hub with a certificate: add Gossip(certificate=...)")
        self._access = access or Access(certificates=ANYONE)
        if context is not None and certificate is not None:
            raise InvalidConfig("context= is for inproc endpoints, which have no encryption: leave out certificate=")
        self._host = GossipHost(name, self._config, self._security(certificate), context=context)
        self._settings = Setting()
        self._file = ""
        self._done: list[Step] = []
        self._port = 0
        self._host.verbose = verbose
        self._finalizer = weakref.finalize(self, self._host.close_soon)
        self._finalizer.atexit = False  # at exit, the engine's background thread ends all services together

    def _security(self, certificate: Certificate | None) -> HubSecurity | None:
        if certificate is None:
            return None
        protection = CertificateProtection(certificate, self._access)
        return HubSecurity(protection, protection.judge, protection.judge_from_memory)

    # -- connections -------------------------------------------------------------------------------------------------

    def bind(self, endpoint: str) -> str:
        """Become a gossip hub: accept connections of other services at ``endpoint``. Call this once for each endpoint.

        ``tcp://192.168.1.7:*`` takes a free port. Returns the endpoint with its port, which is also in ``port``.

        Raises:
            InvalidEndpoint: if ``endpoint`` is not a tcp, ipc or inproc endpoint.
            AddressInUse, NetworkError: if the service cannot accept connections there.
        """
        bound = self._host.bind(Endpoint.parse(endpoint))
        self._port = bound.port
        return str(bound)

    @property
    def port(self) -> int:
        """The TCP port of the latest ``bind``. 0 before the first one, or if the endpoint was not a TCP endpoint."""
        return self._port

    def connect(self, endpoint: str, *, public_key: str | None = None) -> None:
        """Become a client of the gossip hub at ``endpoint``. The service retries until the hub answers, and reconnects
        if the connection is lost.

        ``public_key`` is the CURVE key of a secured hub, in Z85. It may also follow the endpoint after a ``|``. If the
        key of the hub has changed, call this again with the new one. Raises InvalidEndpoint, InvalidKey.
        """
        target = Endpoint.parse(endpoint)
        if not target.is_reachable:
            raise InvalidEndpoint(endpoint, "is a wildcard, which can be bound but not connected to")
        key = target.key or None if public_key is None else public_key
        if key is not None:
            decode_key(key)
        self._host.step(f"connect {target}", lambda machine, now: machine.connect(str(target), now, key))

    def disconnect(self, endpoint: str) -> None:
        """End the connection to a gossip hub. The key-value pairs from this hub stay. This has no effect if there is no
        connection."""
        target = str(Endpoint.parse(endpoint))
        self._host.step(f"disconnect {target}", lambda machine, now: machine.disconnect(target, now))

    @property
    def hubs(self) -> int:
        """Number of connected gossip hubs that have answered."""
        return self._host.ask(lambda machine: machine.hubs)

    # -- key-value pairs ----------------------------------------------------------------------------------------------

    def publish(self, key: str, value: str, *, ttl: float | None = None, lasting: bool = False) -> None:
        """Publish a key-value pair, or a new value for a key. All services get it, including this one.

        The key-value pair disappears when this service is closed, or ``GossipConfig.lease`` seconds after the service
        has died. With ``ttl``, it disappears after that many seconds, unless it is published again. With
        ``lasting=True``, it stays for good. (CZMQ's services never remove a key-value pair.)

        Raises:
            InvalidName: if the key is empty, contains a NUL, or takes more than 255 bytes; if the value contains a NUL.
            UsageError: if there are too many key-value pairs, or the value is longer than ``GossipConfig.value``.
        """
        check_text("key", key)
        check_text("value", value, least=0, most=maxsize)  # the table has a limit of its own
        if ttl is not None and (lasting or not isinstance(ttl, (int, float)) or not ttl > 0):
            raise UsageError(
                f"publish(ttl={ttl!r}, lasting={lasting!r}): ttl must be a number of seconds above 0, and not combined "
                "with lasting"
            )
        published = self._host.step(
            f"publish {key}", lambda machine, now: machine.publish(key, value, now, ttl=ttl or 0.0, lasting=lasting)
        )
        if not published:
            raise UsageError(
                f"cannot publish {key!r}: the table holds at most {self._config.tuples} tuples with values of up to "
                f"{self._config.value} bytes; to raise the limits, use Gossip(config=GossipConfig(tuples=..., "
                "value=...))"
            )

    def unpublish(self, key: str) -> bool:
        """Remove a key-value pair from all services of this package. CZMQ's services keep it. Returns False if there is
        no such pair.

        The key-value pair comes back if another service still publishes it. Raises InvalidName.
        """
        check_text("key", key)
        return self._host.step(f"unpublish {key}", lambda machine, now: machine.unpublish(key, now))

    def status(self) -> int:
        """Return the number of key-value pairs."""
        return self._host.ask(lambda machine: len(machine.table))

    @property
    def tuples(self) -> Mapping[str, str]:
        """A copy of all key-value pairs."""
        return self._host.ask(lambda machine: {record.key: record.value for record in machine.table.live()})

    def statistics(self) -> Mapping[str, int]:
        """Return counters since the start by name, such as losses and protocol violations."""
        return self._host.statistics()

    # -- settings ----------------------------------------------------------------------------------------------------

    @property
    def verbose(self) -> bool:
        """Whether to log all commands and changes, with the logger "zyre.gossip" at the level INFO."""
        return self._host.verbose

    @verbose.setter
    def verbose(self, verbose: bool) -> None:
        self._host.verbose = verbose

    @property
    def zap_domain(self) -> str:
        """The ZAP domain of the gossip hub. An authentication service can have different rules for each domain. Set it
        before ``bind``.
        """
        return self._host.zap_domain

    @zap_domain.setter
    def zap_domain(self, domain: str) -> None:
        self._host.zap_domain = domain

    def set(self, path: str, value: str) -> None:
        """Change a setting by its path. For example, after ``set("server/timeout", "10000")`` a gossip hub drops
        clients that are silent for 10 s.

        ``server/timeout`` and ``server/verbose`` take effect at once. Raises InvalidConfig.
        """
        settings = deepcopy(self._settings)
        settings.put(path, str(value))
        self._apply(settings)

    def load(self, path: str | os.PathLike[str]) -> None:
        """Load and apply all settings from a file in ZPL, the format of CZMQ; see ``zyre.core.gossip.settings``.

        After that, the file is watched, as CZMQ does. When it changes, it is read again within two seconds, and new
        entries are applied. Removed entries stay in effect. Errors in a changed file are logged.

        Raises OSError, InvalidConfig, and the exceptions of ``bind`` and ``connect``.
        """
        self._file = os.path.abspath(user_path(path))  # the program may change its working directory later
        settings = load_settings(path)
        try:
            self._apply(settings)
            steps = list(read_steps(settings))
        except InvalidConfig as error:
            raise InvalidConfig(f"{os.fspath(path)}: {error}") from None
        self._host.settings_file.begin(self._file, self._reload)
        self._done = steps
        for step in steps:
            self._take_step(step)

    def _reload(self) -> None:
        """Load the settings file again after it has changed. This runs in a thread of its own."""
        try:
            self._apply(load_settings(self._file))
            steps = list(read_steps(self._settings))
        except (OSError, ZyreError) as error:
            _log.warning("%s has changed, but cannot be read: %s", self._file, error)
            return
        done, self._done = self._done, []
        is_secured = True
        for step in steps:
            # Repeat this step even if it is unchanged, because new entries after it depend on it.
            if isinstance(step, Secure):
                is_secured = self._take_changed(step)
            elif step in done:
                self._done.append(step)
            elif is_secured:  # if the security step failed, skip new entries, which would run without encryption
                self._take_changed(step)
        _log.info("%s has changed and was read again", self._file)

    def _take_changed(self, step: Step) -> bool:
        try:
            self._take_step(step)
        except (OSError, ZyreError) as error:
            rest = ", so the new entries after it are left out" if isinstance(step, Secure) else ""
            _log.warning("%s has changed, but an entry cannot be applied%s: %s", self._file, rest, error)
            return False
        self._done.append(step)
        return True

    def _take_step(self, step: Step) -> None:
        match step:
            case Echo(text):
                _log.info("%s", text)
            case Secure(file, domain):
                beside = None if file is None else os.path.join(os.path.dirname(self._file), user_path(file))
                self._host.security = self._security(None if beside is None else load_certificate(beside))
                self.zap_domain = domain or "global"
            case Bind(endpoint):
                self.bind(endpoint)
            case Connect(endpoint, public_key):
                self.connect(endpoint, public_key=public_key)
            case _:
                self.publish(step.key, step.value, lasting=True)

    def save(self, path: str | os.PathLike[str]) -> None:
        """Write the settings from ``load`` and ``set`` to a file in ZPL. Raises OSError."""
        save_zpl(self._settings, path)

    def _apply(self, settings: Setting) -> None:
        """Use new settings. If they are invalid, the present ones stay. Raises InvalidConfig."""
        timeout = client_timeout(settings)
        self._settings = settings
        if self._settings.locate("server/verbose") is not None:
            self.verbose = wants_verbose(self._settings)
        self._host.step("set server/timeout", lambda machine, now: machine.expire_clients_after(timeout, now))

    # -- changes of key-value pairs -----------------------------------------------------------------------------------

    def recv_nowait(self) -> Delivery:
        """Return the next change of a key-value pair without waiting. Raises WouldBlock if there is none, and
        GossipClosed after the last change of a closed service.
        """
        try:
            return self._host.get_nowait()
        except Empty:
            raise WouldBlock from None
        except Closed as closed:
            raise _ended(closed) from closed.defect

    def fileno(self) -> int:
        """Return a file descriptor that is readable while changes of key-value pairs are waiting. Then call
        ``recv_nowait`` until it raises WouldBlock.
        """
        return self._host.fileno()

    def __repr__(self) -> str:
        state = "closed" if self._host.lifecycle is Lifecycle.STOPPED else f"{self.status()} tuples"
        return f"<{type(self).__name__} {self._host.name} {state}>"


class Gossip(BaseGossip, Closing):
    """A gossip service: it shares key-value pairs (tuples) with other services.

        with zyre.Gossip("settings") as gossip:
            gossip.bind("tcp://*:5671")
            gossip.publish("colour", "blue", lasting=True)
            for delivery in gossip:
                print(delivery.key, delivery.value)

    Args:
        name: name in log messages.
        certificate: certificate with its secret key. Clients must then encrypt their connections to this service.
        access: clients that a service with a certificate accepts; by default all that know its public key.
        config: timing and limits; see GossipConfig.
        verbose: log all commands and changes.
        context: libzmq context for the sockets of this service. ``inproc`` endpoints connect only sockets of one
            context, so give the context of your own sockets. Close the service before you terminate it.

    The service runs from its creation until it is closed. Every method may be called from any thread.
    """

    def recv(self, timeout: float | None = None) -> Delivery:
        """Wait for the next change of a key-value pair, and return it. By default, there is no time limit.

        Raises RecvTimeout after ``timeout`` seconds, and GossipClosed after the last change of a closed service.
        """
        try:
            return self._host.get(timeout)
        except Empty:
            raise RecvTimeout(timeout or 0.0) from None
        except Closed as closed:
            raise _ended(closed) from closed.defect

    def __iter__(self) -> Iterator[Delivery]:
        """Iterate over changes of key-value pairs until the service is closed."""
        try:
            while True:
                yield self.recv()
        except GossipClosed:
            return

    def close(self, timeout: float = 2.0) -> None:
        """Stop the service within ``timeout`` seconds. Its key-value pairs are removed everywhere, except those that
        are lasting. Changes that arrived before can still be read.

        If no hub has received the lasting key-value pairs yet, this first waits until one answers.
        """
        require_seconds(timeout)
        self._finalizer.detach()
        try:
            self._host.flush(timeout)
        finally:  # stop the service even if Ctrl-C has interrupted the wait
            self._host.close(timeout)


class AsyncGossip(BaseGossip):
    """A gossip service for asyncio and trio: it shares key-value pairs (tuples) with other services.

        async with zyre.AsyncGossip("settings") as gossip:
            gossip.connect("tcp://192.168.1.7:5671")
            async for delivery in gossip:
                print(delivery.key, delivery.value)

    The arguments are those of ``zyre.Gossip``.
    """

    async def recv(self, timeout: float | None = None) -> Delivery:
        """Wait for the next change of a key-value pair, and return it. By default, there is no time limit.

        Raises RecvTimeout after ``timeout`` seconds, and GossipClosed after the last change of a closed service.
        """
        await checkpoint()
        return await take_in_task(self.recv_nowait, self._host, self._host.now, timeout)

    def __aiter__(self) -> AsyncIterator[Delivery]:
        """Iterate over changes of key-value pairs until the service is closed."""
        return _Deliveries(self)

    async def close(self, timeout: float = 2.0) -> None:
        """Stop the service. Its key-value pairs are removed everywhere, except those that are lasting. Changes that
        arrived before can still be read.

        If no hub has received the lasting key-value pairs yet, this first waits up to ``timeout`` seconds until one
        answers.
        """
        require_seconds(timeout)
        self._finalizer.detach()
        deadline = self._host.now() + timeout
        try:
            while self._host.has_unsent and self._host.now() < deadline:
                await new_async_parker().park(FLUSH_POLL_INTERVAL)
        finally:
            self._host.close(timeout)
        await checkpoint()

    async def __aenter__(self) -> Self:
        await checkpoint()
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None
    ) -> None:
        await self.close()


class _Deliveries:
    """An async iterator over the changes of key-value pairs. It is a class rather than an async generator, because
    Python warns about an async generator that a ``break`` leaves unclosed.
    """

    def __init__(self, gossip: AsyncGossip) -> None:
        self._gossip = gossip

    def __aiter__(self) -> AsyncIterator[Delivery]:
        return self

    async def __anext__(self) -> Delivery:
        try:
            return await self._gossip.recv()
        except GossipClosed:
            raise StopAsyncIteration from None


def _ended(closed: Closed) -> BaseException:
    if closed.defect is None:
        return GossipClosed("recv")
    if isinstance(closed.defect, SystemExit):
        return closed.defect
    return InternalError(f"a bug in zyre ended this gossip service, please report it: {closed.defect!r}")
