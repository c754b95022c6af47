"""Shows a pairing code, takes a typed one, or does both at once."""

from __future__ import annotations

import asyncio
import os
import sys
import threading
from collections.abc import AsyncIterator, Collection, Coroutine
from contextlib import suppress
from dataclasses import dataclass
from typing import Any, Final

import zyre
from zyre.cli.common.line_wrapping import fit
from zyre.cli.common.output import Output
from zyre.cli.common.terminal import warn
from zyre.cli.security_and_network.invite_and_enroll import show_and_wait
from zyre.engine.network.interfaces import connected_interfaces
from zyre.engine.pairing.ceremony import Ceremony, Paired, PairingInvitation, Party
from zyre.engine.security.enrolling import calling_on, find_invitation, numbers_in_use
from zyre.engine.security.enrolment import Channel, EnrolmentFailed
from zyre.engine.security.open_invitation import ANNOUNCE_INTERVAL
from zyre.security.invitation_codes import read_code
from zyre.support.system.server_loop import run_server

__all__ = ["Dialogue"]

#: Seconds to search for the invitation of a code that was typed beside our own. The user may have mistyped the number.
_TYPED_TIMEOUT: Final = 5.0
#: If both users type the other's code at once, one exchange ends the other. The second one gets this many seconds.
_CROSSING_DELAY: Final = 1.0
_MAX_LINE_BYTES: Final = 4096


@dataclass(frozen=True)
class Dialogue:
    """One run of a command that pairs. ``place`` is the other computer's address and TCP port, if they are known."""

    party: Party
    output: Output
    port: int
    timeout: float
    interface: str | None = None
    place: tuple[str, int] | None = None
    command: str = "zyre pair"
    """What the user runs on the other computer."""

    def run[T](self, exchange: Coroutine[Any, Any, T]) -> T:
        """Run a coroutine that pairs. If Ctrl-C comes too late to prevent the pairing, say so."""
        try:
            return run_server(exchange)
        except KeyboardInterrupt, SystemExit:
            if self.party.effect:
                warn(fit(f"zyre: interrupted at the last moment. {self.party.effect}", sys.stderr))
            raise

    async def take(self, code: str, timeout: float, ignored: Collection[tuple[str, int]] = ()) -> Paired:
        """Pair with the computer that shows this code."""
        place = self.place or await find_invitation(read_code(code)[0], self.port, timeout, ignored)
        async with calling_on(code, *place, self.party.greeting()) as (channel, greeting):
            return await self.answer(channel, greeting)

    async def answer(self, channel: Channel, greeting: dict[str, Any]) -> Paired:
        """Go on with a pairing after the inviting computer's first message. If this side refuses, it tells the other
        one why."""
        try:
            return await Ceremony(self.party, channel, greeting).as_calling()
        except zyre.UsageError as error:
            with suppress(EnrolmentFailed):
                await channel.send({"refused": str(error)})
            raise

    async def show(self, *, takes_typed: bool = False) -> Paired:
        """Show a code, and wait for the computer that has it. With ``takes_typed``, the user can type the code of the
        other computer instead."""
        invitation = PairingInvitation(self.party, await numbers_in_use(self.port, 1.2 * ANNOUNCE_INTERVAL))
        hint = "You can also type the code of the other computer here." if takes_typed else ""
        shown = asyncio.create_task(
            show_and_wait(invitation, self.interface, self.port, self.timeout, self.output, self.command, hint)
        )
        if not takes_typed:
            return await shown
        typed = asyncio.create_task(self._take_typed(invitation))
        tasks = typed, shown
        try:
            done, _ = await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
            if all(task.exception() for task in done):
                await asyncio.wait(tasks, timeout=_CROSSING_DELAY)
            ended = [task for task in tasks if task.done()]
            return min(ended, key=lambda task: task.exception() is not None).result()
        finally:
            for task in tasks:
                task.cancel()
            await asyncio.gather(*tasks, return_exceptions=True)

    async def _take_typed(self, invitation: PairingInvitation) -> Paired:
        """At a terminal, the user can correct a wrong code. If the input ends, this waits for ever."""
        async for line in _typed_lines():
            try:
                if read_code(line)[1] == invitation.code:
                    raise zyre.InvalidConfig("that is the code of this computer: type it on the other one")
                addresses = ("127.0.0.1", *(one.address for one in connected_interfaces(self.interface)))
                return await self.take(line, _TYPED_TIMEOUT, [(address, invitation.port) for address in addresses])
            except (EnrolmentFailed, zyre.InvalidConfig, zyre.NetworkError) as error:
                if not sys.stdin.isatty():
                    raise
                warn(fit(f"zyre: {error}", sys.stderr))
        return await asyncio.Future[Paired]()


async def _typed_lines() -> AsyncIterator[str]:
    """The lines of standard input that are not blank."""
    loop, lines = asyncio.get_running_loop(), asyncio.Queue[bytes | None]()

    def read() -> None:
        # ``sys.stdin`` has a lock, which this thread would still hold when Python exits.
        rest = b""
        with suppress(RuntimeError):  # the loop has ended
            with suppress(AttributeError, OSError, ValueError):  # there is no standard input
                while len(rest) < _MAX_LINE_BYTES and (data := os.read(sys.stdin.fileno(), _MAX_LINE_BYTES)):
                    *complete, rest = (rest + data).split(b"\n")
                    for line in complete:
                        loop.call_soon_threadsafe(lines.put_nowait, line)
            loop.call_soon_threadsafe(lines.put_nowait, rest)
            loop.call_soon_threadsafe(lines.put_nowait, None)

    threading.Thread(target=read, name="zyre-typed-code", daemon=True).start()
    while (line := await lines.get()) is not None:
        if line.strip():
            yield line.decode("utf-8", "replace")
