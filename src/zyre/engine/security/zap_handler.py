"""Handles libzmq's authentication requests (ZAP, ZeroMQ RFC 27), which ask whether a peer may connect, for all nodes of
this process.

libzmq sends its requests to the fixed name inproc://zeromq.zap.01, so each libzmq context can have only one handler. A
context also owns two threads, so a separate context for each secured node would be expensive. Therefore, all nodes
share one context and one handler. Each node registers a name of its own, its ZAP domain, and a function that decides
about connections to its socket. Requests for unknown domains are refused. Domain names never leave this computer.

The program's own sockets belong to another context. So the program can have a handler of its own, such as pyzmq's
Authenticator.
"""

from __future__ import annotations

import logging
import threading
from collections.abc import Callable
from contextlib import suppress
from typing import TypeAlias

import zmq

from zyre.engine.background_thread import Engine, shared_engine
from zyre.engine.context import new_socket
from zyre.engine.network.dns_lookup import without_mapping
from zyre.errors import DecodeError
from zyre.process.forks import on_fork
from zyre.wire.security.zap import ALLOWED, DENIED, ZapRequest, decode_zap_request, encode_zap_reply

__all__ = ["Judge", "ZapHandler", "shared_zap_handler"]

#: A function that decides whether a peer may connect. It returns a name for the peer, which libzmq attaches to the
#: peer's messages, or None to refuse the peer.
Judge: TypeAlias = Callable[[ZapRequest], str | None]

_ZAP_ENDPOINT = "inproc://zeromq.zap.01"
#: Largest number of ZAP requests to handle before the engine's background thread does other work.
_MAX_REQUESTS_PER_CALL = 64
#: A high-water mark of 0 means no limit in libzmq. The queue of ZAP requests stays short anyway, because each handshake
#: waits for the reply to its request.
_NO_LIMIT = 0

_log = logging.getLogger("zyre")


class ZapHandler:
    """Replies to ZAP requests in the engine's background thread. Any thread may call ``register`` and
    ``unregister``.
    """

    def __init__(self) -> None:
        self._judges: dict[str, Judge] = {}
        self._socket: zmq.Socket[bytes] | None = None
        self._engine: Engine | None = None
        self._guard = threading.Lock()

    def register(self, domain: str, judge: Judge) -> None:
        """Let ``judge`` decide about connections to the sockets of ``domain``. Call this while the engine's background
        thread runs, and before the sockets are bound.
        """
        with self._guard:
            self._judges[domain] = judge
            if self._socket is None or self._socket.closed:
                self._socket = self._open()
                self._engine = shared_engine()
                self._engine.call_soon(self._attend)

    def unregister(self, domain: str) -> None:
        """Remove the function that decides for ``domain``, if there is one. When no function is left, the handler
        closes its socket.
        """
        with self._guard:
            known = self._judges.pop(domain, None) is not None
            engine = self._engine
        if known and engine is not None:
            engine.run_soon(self._close_if_idle)

    @staticmethod
    def _open() -> zmq.Socket[bytes]:
        socket = new_socket(zmq.ROUTER)
        socket.linger = 0
        socket.sndhwm = socket.rcvhwm = _NO_LIMIT
        socket.bind(_ZAP_ENDPOINT)
        return socket

    # -- in the engine's background thread ---------------------------------------------------------------------------

    def _attend(self) -> None:
        with self._guard:
            if self._socket is not None and not self._socket.closed and self._engine is not None:
                self._engine.watch(descriptor := int(self._socket.get(zmq.FD)), self._on_requests)
                # Give ZAP requests priority over other work, because a late reply makes the handshake time out and
                # start again.
                self._engine.urgent = descriptor

    def _close_if_idle(self) -> None:
        with self._guard:
            if self._judges or self._socket is None:
                return
            if not self._socket.closed and self._engine is not None:
                self._engine.unwatch(int(self._socket.get(zmq.FD)))
                # Unbind explicitly, so that a new handler can bind the endpoint at once. ``close`` frees it only later.
                self._socket.unbind(_ZAP_ENDPOINT)
                self._socket.close(0)
            self._socket = None

    def _on_requests(self) -> bool:
        socket = self._socket
        assert socket is not None
        requests = []
        with suppress(zmq.Again):
            for _ in range(_MAX_REQUESTS_PER_CALL):
                requests.append(socket.recv_multipart(zmq.NOBLOCK))
        # If a peer has replaced its connection, the one that is answered last gets the peer's identity, and libzmq
        # silently drops all messages of the other. So answer in the order of arrival, which the socket doesn't keep.
        # The envelopes are numbered in that order.
        for envelope, empty, *frames in sorted(requests):
            if reply := self._answer(frames):
                socket.send_multipart([envelope, empty, *reply], zmq.NOBLOCK)
        return bool(requests)  # a reply may have consumed the signal of a further request

    def _answer(self, frames: list[bytes]) -> list[bytes]:
        try:
            request = decode_zap_request(frames)
            request = request._replace(address=without_mapping(request.address))
        except DecodeError:  # not a valid ZAP request; without a reply, the peer cannot connect
            return []
        judge = self._judges.get(request.domain)
        try:
            user_id = None if judge is None else judge(request)
        except Exception:  # an error in this package must neither admit a peer nor stop the engine's background thread
            _log.exception("a defect of zyre: a connection was refused because its check failed")
            user_id = None
        if user_id is None:
            return encode_zap_reply(request.request_id, DENIED)
        return encode_zap_reply(request.request_id, ALLOWED, user_id)


_shared: ZapHandler | None = None
_shared_guard = threading.Lock()


def shared_zap_handler() -> ZapHandler:
    """The handler that all nodes of this process share."""
    global _shared
    with _shared_guard:
        if _shared is None:
            _shared = ZapHandler()
        return _shared


def _forget_after_fork() -> None:
    """In a forked child process, forget the handler, so that the child opens its own. The sockets belong to the parent
    process.
    """
    global _shared, _shared_guard
    _shared = None
    _shared_guard = threading.Lock()


on_fork(in_child=_forget_after_fork)
