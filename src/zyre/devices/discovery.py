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

__all__ = ["PORT", "answer_questions"]

#: The UDP port for questions, and the usual TCP port of a host. On the port of the beacons, this socket would take
#: datagrams away from the node.
PORT: Final = 5667
#: Seconds by which the host that has a device's session answers first.
_HEAD_START: Final = 0.15
#: Seconds between two questions, so that a flood leaves time for the devices.
_PAUSE: Final = 0.001
#: Bytes of a question: one Ethernet frame.
_LONGEST: Final = 1500


async def answer_questions(
    udp: socket.socket, tcp_port: int, node: BaseNode, admission: Admission, problems: Problems
) -> None:
    """Tell each device that belongs to this cluster the TCP port of this host, until the task is cancelled."""
    loop = asyncio.get_running_loop()

    def answer(source: tuple[str, int]) -> None:
        with suppress(OSError):  # the device asks again
            udp.sendto(str(tcp_port).encode(), source)

    while True:
        await asyncio.sleep(_PAUSE)
        try:
            datagram, source = await loop.sock_recvfrom(udp, _LONGEST)
            question = json_object(datagram)
            name = text_field(question, "name")
            if not admission.admits(source[0]):
                continue
            admission.check_wishes(question)
            admission.check_pin(text_field(question, "pin", ""))
        except (OSError, DecodeError):  # Windows reports undelivered answers here; other programs may use the port
            continue
        except UsageError as error:
            problems.report(name, f"ignored, because {error}")
            continue
        is_elsewhere = any(peer.via not in (None, node.uuid) for peer in node.peers.named(name))
        loop.call_later(_HEAD_START if is_elsewhere else 0, answer, source)
