"""Pairs computers with the messages of ``zyre pair``, but without a code or a network."""

import asyncio
import json
import os
from concurrent.futures import ThreadPoolExecutor

from zyre.engine.pairing.ceremony import Ceremony, Party
from zyre.engine.pairing.folder import PairingFolder
from zyre.engine.pairing.pairings import Pairings
from zyre.engine.security.enrolment import EnrolmentFailed


def pairings_in(folder):
    """The pairings in a folder, as a new process reads them."""
    pairings = Pairings(PairingFolder(str(folder)))
    pairings.refresh()
    return pairings


class _End:
    """One end of a connection, which breaks at the message with the number ``lost``."""

    def __init__(self, inbox, outbox, sent, lost):
        self._inbox, self.outbox, self._sent, self._lost = inbox, outbox, sent, lost

    async def send(self, message):
        self.outbox.put_nowait(None if len(self._sent) == self._lost else json.dumps(message))
        self._sent.append(message)

    async def receive(self):
        if (message := await self._inbox.get()) is None:
            raise EnrolmentFailed("the other machine has ended the exchange")
        return json.loads(message)


def pair(inviting, calling, only=(), *, lost=None, names=(None, None)):
    """Pair two ``Pairings``, and return all messages after the first. By default, their folders give the names."""
    sent, (first, second) = [], (asyncio.Queue(), asyncio.Queue())
    one, other = (
        Party(pairings, name, os.path.basename(pairings.folder.path)[-60:].lstrip("._-"), only)
        for pairings, name in zip((inviting, calling), names, strict=True)
    )

    async def invite(end):
        await Ceremony(one, end, other.greeting()).as_inviting()

    async def call(end):
        await Ceremony(other, end, await end.receive()).as_calling()

    async def side(play, end):
        try:
            await play(end)
        finally:
            end.outbox.put_nowait(None)

    async def both():
        sides = side(invite, _End(first, second, sent, lost)), side(call, _End(second, first, sent, lost))
        return await asyncio.gather(*sides, return_exceptions=True)

    with ThreadPoolExecutor(1) as pool:  # the test may run in an event loop
        errors = [error for error in pool.submit(asyncio.run, both()).result() if error is not None]
    if errors:
        raise min(errors, key=lambda error: isinstance(error, EnrolmentFailed))
    return sent
