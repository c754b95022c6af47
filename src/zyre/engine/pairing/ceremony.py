"""The messages by which two computers pair, after the key exchange of ``engine.security.enrolment``.

One computer shows the code (*inviting*), and the other one takes it (*calling*):

    inviting                               calling
                    <- its keys, its name, and the names of --only
    the same        ->
                    <- its list of own computers
    its list, and its voucher ->
                    <- its voucher, after it has checked that it can store the result
    stores, and sends "done" ->            stores

Friends get no list and no voucher.

An interruption changes nothing until the calling computer has sent its voucher. After that, only the inviting computer
may have stored the pairing, and no further message could rule that out. Both users have agreed by then, and the calling
computer grants nothing that it has not stored. Its command says what may have happened, and a second pairing mends it.
"""

from __future__ import annotations

import time
from collections.abc import Collection
from dataclasses import replace
from typing import Any, Final, NamedTuple

from zyre.engine.pairing.pairings import Pairings, is_genuine
from zyre.engine.security.enrolment import Channel, EnrolmentFailed
from zyre.engine.security.open_invitation import OpenInvitation
from zyre.engine.security.signing import signing_key_of
from zyre.errors import DecodeError, StoreError, UsageError
from zyre.security.keys import is_key
from zyre.security.member_names import is_member_name
from zyre.security.own_computers import MAX_LIST_BYTES, Computer, Name, OwnComputers, Voucher
from zyre.security.pairing_list import PairingList
from zyre.support.system.command_lines import quote

__all__ = ["Ceremony", "Paired", "PairingInvitation", "Party"]

_GREETING: Final = "pairing"
_SIGNING_KEY_BYTES: Final = 32


class Paired(NamedTuple):
    """The outcome of a pairing."""

    name: str
    key: str
    only: frozenset[str]
    """All names that the other computer may use now, if it is a friend. Otherwise empty."""
    added: tuple[str, ...]
    """The names of the further computers that the other one has brought along."""
    removed: tuple[str, ...]
    """The names of our computers that the other one knew as removed."""
    was_only: frozenset[str] = frozenset()
    """If the other computer was a friend and is now an own one, the names that it could use before."""


class Party:
    """This computer, as it offers to pair. Raises InvalidConfig if a library is missing, and StoreError.

    ``name`` replaces the computer's name, and ``default_name`` applies if it has none yet. With ``is_private``, the
    pairing also switches ``zyre private`` on.
    """

    def __init__(
        self, pairings: Pairings, name: str | None, default_name: str, only: Collection[str] = (),
        *, is_private: bool = False,
    ) -> None:  # fmt: skip
        self.signer = signing_key_of(pairings.keys)
        pairings.writable_folder()
        self.pairings, self.only, self.is_private = pairings, frozenset(only), is_private
        self.effect = ""
        """What the user must be told if the command is interrupted now. Empty while nothing has changed."""
        self.me = Computer(pairings.keys.public, self.signer.public)
        known = None if pairings.stored is None else pairings.stored.own.names.get(self.me.key)
        if known is not None and name in (None, known.text):
            self.name = known
        else:
            self.name = Name(max(time.time(), known.since + 1 if known else 0), name or default_name)

    def greeting(self) -> dict[str, Any]:
        """The first message. It tells nothing that a friend must not know."""
        key, signing_key = self.me
        return {_GREETING: [key, signing_key.hex(), self.name.text, sorted(self.only)]}

    def named(self, stored: PairingList | None) -> PairingList:
        """The stored list, with this computer's name."""
        stored = stored or PairingList(OwnComputers(self.me))
        names = {**stored.own.names}
        names[self.me.key] = max(self.name, names.get(self.me.key, self.name))
        return replace(stored, own=replace(stored.own, names=names))


class Ceremony:
    """One side of one pairing. ``greeting`` is the other computer's first message. Raises DecodeError, and UsageError
    if the two computers cannot pair."""

    def __init__(self, party: Party, channel: Channel, greeting: dict[str, Any]) -> None:
        self._party, self._channel = party, channel
        if _GREETING not in greeting:
            raise UsageError("this code pairs two computers: give it to 'zyre pair'")
        self._other, self._name, only = _read_greeting(greeting[_GREETING])
        if self._other.key == party.me.key:
            raise UsageError(
                "both commands have the same key, so their programs are paired already. If one computer is a copy of "
                "the other, delete its folder ~/.zyre-pairings, and pair again"
            )
        if only and party.only and only != party.only:
            raise UsageError("the two commands have different names after --only: give the same, or give them once")
        self._only = only or party.only
        party.pairings.refresh()
        self._before = party.named(party.pairings.stored)
        if self._only and self._other.key in self._before.own.keys:
            raise UsageError(
                f"{party.name.text} counts {self._name} among its own computers, which may use everything: first run "
                f"'zyre pair remove {quote(self._name)}' on {party.name.text}"
            )
        self._theirs = OwnComputers(party.me)

    async def as_inviting(self) -> Paired:
        """Raises EnrolmentFailed, DecodeError, UsageError, OSError."""
        await self._channel.send(self._party.greeting())
        self._take_list(await self._receive())
        await self._channel.send(self._own_list() | self._voucher())
        self._take_voucher(await self._receive())
        paired = self._store()
        try:
            await self._channel.send({"done": True})
        except EnrolmentFailed:
            raise EnrolmentFailed(f"{paired.name} has gone at the last moment. {self._party.effect}") from None
        return paired

    async def as_calling(self) -> Paired:
        """Raises EnrolmentFailed, DecodeError, UsageError, OSError."""
        await self._channel.send(self._own_list())
        self._take_list(message := await self._receive())
        self._take_voucher(message)
        voucher = self._voucher()
        self._party.pairings.change(self._edit, is_trial=True)
        effect = self._party.effect = (
            f"{self._name} may have stored the pairing. To complete it, pair again. To undo it, use "
            "'zyre pair remove' there"
        )
        try:
            await self._channel.send(voucher)
            await self._receive()
        except UsageError:
            self._party.effect = ""  # the other computer has said that it has stored nothing
            raise
        except EnrolmentFailed, DecodeError:
            raise EnrolmentFailed(f"the exchange has ended at the last moment. {effect}") from None
        try:
            return self._store()
        except OSError as error:
            raise StoreError(f"the pairing cannot be stored here ({error.strerror or error}). {effect}") from error

    async def _receive(self) -> dict[str, Any]:
        message = await self._channel.receive()
        if isinstance(refused := message.get("refused"), str):
            raise UsageError(refused)
        return message

    def _own_list(self) -> dict[str, Any]:
        return {} if self._only else {"list": self._before.own.record()}

    def _take_list(self, message: dict[str, Any]) -> None:
        if not self._only:
            self._theirs = OwnComputers.from_record(self._party.me, message.get("list"))

    def _voucher(self) -> dict[str, Any]:
        if self._only:
            return {}
        unsigned = self._before.own.voucher_for(self._other, self._theirs)
        voucher = unsigned._replace(signature=self._party.signer.sign(unsigned.signed))
        self._add(voucher)
        return {"voucher": voucher.encode()}

    def _take_voucher(self, message: dict[str, Any]) -> None:
        if not self._only:
            self._add(Voucher.decode(message.get("voucher", "")))

    def _add(self, voucher: Voucher) -> None:
        self._theirs = replace(self._theirs, vouchers=self._theirs.vouchers | {voucher})

    def _edit(self, stored: PairingList | None) -> PairingList:
        named = self._party.named(stored)
        if self._only:
            return named.with_friend(self._other.key, self._name, self._only).with_settled_names()
        merged = named.own.merged(self._theirs, is_genuine)
        if self._other not in merged.members:
            raise UsageError(f"{self._name} was removed in the meantime: pair again")
        if len(merged.encode()) > MAX_LIST_BYTES:
            raise UsageError("there are too many paired computers: give a fleet one secret ('zyre keys secret')")
        return named.with_own(merged).with_settled_names()

    def _store(self) -> Paired:
        pairings, key = self._party.pairings, self._other.key
        pairings.change(self._edit)
        if self._party.is_private:
            pairings.set_private(True)
        stored = pairings.stored
        assert stored is not None
        before, now = self._before.own.keys, stored.own.keys
        names, former_names = stored.names(), self._before.names()
        self._party.effect = (
            f"This computer has stored the pairing. If {names[key]} has not, pair again. To undo it, run "
            f"'zyre pair remove {quote(names[key])}'"
        )
        friend = None if self._only else self._before.friends.get(key)
        return Paired(
            names[key],
            key,
            stored.friends[key].only if self._only else frozenset(),
            added=tuple(sorted(names[one] for one in now - before - {key})),
            removed=tuple(sorted(former_names[one] for one in before - now)),
            was_only=frozenset() if friend is None else friend.only,
        )


def _read_greeting(fields: Any) -> tuple[Computer, str, frozenset[str]]:
    try:
        key, signing_key, name, only = fields
        computer = Computer(key, bytes.fromhex(signing_key))
        are_names = isinstance(only, list) and all(one and isinstance(one, str) for one in only)
        if is_key(key) and len(computer.signing_key) == _SIGNING_KEY_BYTES and is_member_name(name) and are_names:
            return computer, name, frozenset(only)
    except TypeError, ValueError:
        pass
    raise DecodeError("the other computer has sent no valid keys or names")


class PairingInvitation(OpenInvitation[Paired]):
    """Waits for a computer to pair with."""

    def __init__(self, party: Party, in_use: Collection[int] = ()) -> None:
        super().__init__(in_use)
        self._party = party

    async def _serve(self, channel: Channel, request: dict[str, Any]) -> None:
        try:
            ceremony = Ceremony(self._party, channel, request)
        except (DecodeError, UsageError) as error:
            self._taken = False
            await channel.send({"refused": str(error)})
            return
        outcome: Paired | Exception = EnrolmentFailed("the other machine has ended the exchange")
        try:
            outcome = await ceremony.as_inviting()
        except (DecodeError, EnrolmentFailed) as error:
            outcome = EnrolmentFailed(str(error))
        except (OSError, UsageError) as error:
            outcome = error
            why = error.strerror if isinstance(error, OSError) else None
            await channel.send({"refused": f"{self._party.name.text} cannot store the pairing: {why or error}"})
        finally:
            self._end(outcome)
