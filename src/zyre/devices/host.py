"""Starts and stops a host for devices: its sockets, and the thread with its event loop.

The host sends a device only what fits into its memory, and no list of peers.

A device limits itself to one unanswered request for each 13 kB of heap. A heap of 32 KiB is enough for two tasks that
await replies, or for one if the device also has a shared state and services. 48 KiB is enough for six tasks. With a
key, and thus TLS, MicroPython on Linux needs 40 KiB. On a Pico W, TLS takes its memory from Python's heap; on an ESP32,
it takes most from the system's heap.
"""

from __future__ import annotations

import asyncio
import os
import socket
import time
from collections.abc import Iterable
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import Final

from zyre.core.host import require_started
from zyre.devices.admission import Admission
from zyre.devices.discovery import PORT, answer_queries
from zyre.devices.gateway import Gateway
from zyre.devices.keys import has_keys, open_keyring
from zyre.devices.listener import Listener
from zyre.devices.problems import Problems
from zyre.devices.state_folder import StateFolder
from zyre.engine.discovery.udp import open_udp
from zyre.engine.network.taken_ports import refuse_overlap
from zyre.errors import InvalidConfig, NetworkError, NodeStopped, ZyreError
from zyre.node.base import BaseNode
from zyre.services.closing import Closable
from zyre.services.runtime import runtime_of
from zyre.support.disk.textfiles import user_path
from zyre.support.system.loop_thread import LoopThread
from zyre.valid_names import check_collection, check_group

__all__ = ["DeviceHost", "serve"]

#: Seconds between checks for timeouts, for revoked keys, and whether the host must stop.
_POLL_INTERVAL: Final = 0.2
#: Seconds to wait before serving devices, so that a new node can discover its peers. Otherwise the first messages of a
#: device would reach no peer.
_DISCOVERY_DELAY: Final = 0.5
_KEY_CHECK_INTERVAL: Final = 1.0


def serve(
    node: BaseNode,
    groups: Iterable[str] | None = None,
    *,
    tcp_port: int | None = None,
    store: str | os.PathLike[str] | None = None,
) -> DeviceHost:
    """Let microcontrollers join the cluster through a started node, until the result is closed or the node stops.

    With ``groups``, devices may use only these. ``tcp_port`` is 5667 by default, or any port if that one is taken.
    ``store`` is a folder in which the states of the devices are kept.
    Raises NodeNotStarted, InvalidName, InvalidConfig, NetworkError, StoreError.
    """
    require_started(runtime_of(node).host, "devices.serve")
    served = None if groups is None else frozenset(map(check_group, check_collection("groups", groups)))
    if tcp_port is not None and tcp_port not in range(1 << 16):
        raise InvalidConfig(f"tcp_port must be a number from 0 to 65535, not {tcp_port!r}")
    return DeviceHost(node, served, tcp_port, None if store is None else StateFolder(Path(user_path(store)).absolute()))


class DeviceHost(Closable):
    """A running host; see ``serve``. Devices connect to ``tcp_port``, and need a key if it ``is_secured``."""

    def __init__(
        self, node: BaseNode, groups: frozenset[str] | None, tcp_port: int | None, folder: StateFolder | None
    ) -> None:
        with ExitStack() as resources:
            self._admission = Admission(node, open_keyring(node) if has_keys(node) else None, groups)
            resources.callback(self._close_keyring)
            try:
                self._tcp = resources.enter_context(_listen(tcp_port))
                self._udp = resources.enter_context(open_udp(socket.AF_INET))
                self._udp.bind(("", PORT))
            except OSError as error:
                ports = f"UDP port {PORT} and TCP port {tcp_port or PORT}"
                raise NetworkError(f"devices need {ports}: {error.strerror}") from error
            self._thread = LoopThread("zyre devices", self._main, on_end=resources.pop_all().close)
        self._node, self._folder = node, folder
        self.tcp_port: int = self._tcp.getsockname()[1]
        self.is_secured = self._admission.needs_key
        self._tcp.setblocking(False)
        self._thread.own(self._tcp)
        self._thread.own(self._udp)
        self._thread.start(at_exit=self.close)

    def close(self) -> None:
        """Stop the host. Called automatically when the program exits. A second call does nothing."""
        self._thread.stop()

    def _close_keyring(self) -> None:
        if self._admission.keyring is not None:
            self._admission.keyring.close()

    async def _await_first_key(self, problems: Problems) -> None:
        """Open the keyring as soon as ``zyre keys device`` has created its secret."""
        while self._admission.keyring is None:
            await asyncio.sleep(_KEY_CHECK_INTERVAL)
            try:
                if has_keys(self._node):
                    self._admission.keyring = open_keyring(self._node, waits=False)
            except ZyreError as error:
                problems.report("keys", str(error))

    async def _main(self) -> None:
        with suppress(NodeStopped):
            await self._serve()

    async def _serve(self) -> None:
        node, admission, problems = self._node, self._admission, Problems()
        gateway = Gateway(node, admission, problems, self._folder)
        await asyncio.sleep(_DISCOVERY_DELAY)
        tasks = (
            asyncio.create_task(Listener(gateway, admission, problems).accept(self._tcp)),
            asyncio.create_task(answer_queries(self._udp, self.tcp_port, node, admission, problems)),
            asyncio.create_task(self._await_first_key(problems)),
        )
        try:
            while not self._thread.stopping.is_set() and not runtime_of(node).host.lifecycle.over:
                gateway.look_after(time.monotonic())
                await asyncio.sleep(_POLL_INTERVAL)
        finally:
            for task in tasks:
                task.cancel()
            await asyncio.wait(tasks)
            self._tcp.close()
            await gateway.close()


def _listen(port: int | None) -> socket.socket:
    if port is None:
        with suppress(OSError):  # if another host on this computer has the port, take any free one
            return _listen(PORT)
    refuse_overlap("", port or 0)
    return socket.create_server(("", port or 0))
