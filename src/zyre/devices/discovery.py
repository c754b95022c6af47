"""Answers the broadcasts of devices that search for a host."""

from __future__ import annotations

import asyncio
import socket
from contextlib import suppress
from typing import Final

from zyre.devices.admission import Admission
from zyre.devices.problems import Problems
from zyre.errors import DecodeError, UsageError
from zyre.guests.fields import text_field
from zyre.node.base import BaseNode
from zyre.support.event_json import json_object

__all__ = ["PORT", "answer_queries"]

#: The UDP port for discovery queries, and the default TCP port of a host. We don't share the node's beacon port,
#: because this socket would then take datagrams away from the node.
PORT: Final = 5667
#: If another host already has the device's session, we delay our reply by this many seconds, so that the device returns
#: to that host.
_OTHER_HOST_DELAY: Final = 0.15
#: Seconds to sleep between two queries, so that a flood of them can't starve the connected devices.
_QUERY_DELAY: Final = 0.001
#: Maximum size of a discovery query: one Ethernet frame.
_MAX_QUERY_BYTES: Final = 1500


async def answer_queries(
    udp: socket.socket, tcp_port: int, node: BaseNode, admission: Admission, problems: Problems
) -> None:
    """Reply to discovery queries with our TCP port, until the task is cancelled. Devices that this host wouldn't admit
    get no reply."""
    loop = asyncio.get_running_loop()

    def answer(source: tuple[str, int]) -> None:
        with suppress(OSError):  # the device asks again
            udp.sendto(str(tcp_port).encode(), source)

    while True:
        await asyncio.sleep(_QUERY_DELAY)
        try:
            datagram, source = await loop.sock_recvfrom(udp, _MAX_QUERY_BYTES)
            question = json_object(datagram)
            name = text_field(question, "name")
            if not admission.admits(source[0]):
                continue
            admission.check_target(question)
            admission.check_pin(text_field(question, "pin", ""))
        # Ignore datagrams of other programs. On Windows, receiving also fails if an earlier reply couldn't be
        # delivered.
        except OSError, DecodeError:
            continue
        except UsageError as error:
            problems.report(name, f"ignored, because {error}")
            continue
        is_elsewhere = any(peer.via not in (None, node.uuid) for peer in node.peers.named(name))
        loop.call_later(_OTHER_HOST_DELAY if is_elsewhere else 0, answer, source)
