"""The list of a user's own computers, which all of these computers share.

When two computers pair, each signs a *voucher* for the other. A computer counts as one's own if a chain of vouchers
leads to it. A *removal* cancels the vouchers for a computer, and all vouchers of that computer that the remover has not
seen. So the computers that a lost laptop once introduced stay, but its thief can introduce no further ones.

Lists merge in any order with the same result. Specified in docs/reference/protocol/wire-pairing-lists.md.
"""

from __future__ import annotations

import json
import math
import struct
from binascii import a2b_base64, b2a_base64
from collections import deque
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field, replace
from typing import Any, Final, NamedTuple

from zyre.errors import DecodeError
from zyre.security.keys import decode_key, encode_key, is_key
from zyre.security.member_names import is_member_name

__all__ = ["MAX_CHAIN", "MAX_LIST_BYTES", "Computer", "Name", "OwnComputers", "Removal", "Voucher"]

#: The most vouchers in an introduction. Each makes a HELLO 221 bytes longer.
MAX_CHAIN: Final = 16
#: The size of the largest list, with about 700 computers. It bounds the time that a merge spends on signatures.
MAX_LIST_BYTES: Final = 400_000
_MAX_GENERATION: Final = (1 << 32) - 1
_VOUCHER: Final = struct.Struct(">32s32s32sI64s")
_SIGNATURE_SIZE: Final = 64
#: Precedes the signed bytes, so that a voucher's signature is valid for nothing else.
_PURPOSE: Final = b"zyre pairing 1"


class Computer(NamedTuple):
    """The public keys of a computer: for its connections (CURVE), and for its vouchers (Ed25519)."""

    key: str
    signing_key: bytes


class Voucher(NamedTuple):
    """Says that ``computer`` belongs to the same user as the owner of the signing key ``signer``."""

    signer: bytes
    computer: Computer
    generation: int
    """1, or one more than that of the computer's last removal."""
    signature: bytes = b""

    @property
    def signed(self) -> bytes:
        return _PURPOSE + self._pack()[:-_SIGNATURE_SIZE]

    def _pack(self) -> bytes:
        key, signing_key = self.computer
        return _VOUCHER.pack(self.signer, decode_key(key), signing_key, self.generation, self.signature)

    def encode(self) -> str:
        return b2a_base64(self._pack(), newline=False).decode()

    @classmethod
    def decode(cls, text: str) -> Voucher:
        """Raises DecodeError."""
        try:
            signer, key, signing_key, generation, signature = _VOUCHER.unpack(a2b_base64(text, strict_mode=True))
        except ValueError, TypeError, struct.error:
            raise DecodeError("that is no voucher") from None
        if not any(key):
            raise DecodeError("the voucher has no key")
        return cls(signer, Computer(encode_key(key), signing_key), generation, signature)


class Removal(NamedTuple):
    """Cancels the vouchers for a computer up to ``generation``. Of the vouchers that it has signed, only those with the
    signatures in ``kept`` still count."""

    generation: int
    kept: frozenset[bytes]

    def merged(self, other: Removal) -> Removal:
        if self.generation == other.generation:
            return Removal(self.generation, self.kept & other.kept)
        return self if self.generation > other.generation else other


class Name(NamedTuple):
    """The name of a computer, and the Unix time at which it got the name. In a merge, the later name wins."""

    since: float
    text: str


@dataclass(frozen=True)
class OwnComputers:
    """A list of computers, as the computer ``me`` sees it. All of its vouchers are genuine."""

    me: Computer
    vouchers: frozenset[Voucher] = frozenset()
    removals: Mapping[str, Removal] = field(default_factory=dict)
    names: Mapping[str, Name] = field(default_factory=dict)

    @property
    def members(self) -> frozenset[Computer]:
        """The user's computers, including this one."""
        return frozenset([self.me, *(voucher.computer for voucher in self.vouchers if self._admits(voucher))])

    @property
    def keys(self) -> frozenset[str]:
        return frozenset(computer.key for computer in self.members)

    def _admits(self, voucher: Voucher) -> bool:
        removal = self.removals.get(voucher.computer.key)
        return removal is None or voucher.generation > removal.generation

    def merged(self, other: OwnComputers, is_genuine: Callable[[Voucher], bool]) -> OwnComputers:
        """Add the records of another list. ``is_genuine`` verifies a signature; it is asked only about new vouchers to
        whose signer a chain leads."""
        removals, names = dict(self.removals), dict(self.names)
        for key, removal in other.removals.items():
            removals[key] = removal.merged(removals.get(key, removal))
        for key, name in other.names.items():
            names[key] = max(name, names.get(key, name))
        whole = OwnComputers(self.me, self.vouchers | other.vouchers, removals, names)
        return whole._reachable(lambda voucher: voucher in self.vouchers or is_genuine(voucher))

    def _reachable(self, is_genuine: Callable[[Voucher], bool]) -> OwnComputers:
        """Drop the vouchers to which no chain leads from this computer, and the names of former members."""
        by_signer: dict[bytes, list[Voucher]] = {}
        for voucher in self.vouchers:
            by_signer.setdefault(voucher.signer, []).append(voucher)
        reached: set[Voucher] = set()
        # Each signer comes with the signatures to which its removal limits it, or with None if it is a member.
        waiting: list[tuple[bytes, frozenset[bytes] | None]] = [(self.me.signing_key, None)]
        while waiting:
            signer, kept = waiting.pop()
            for voucher in by_signer.get(signer, ()):
                if voucher not in reached and (kept is None or voucher.signature in kept) and is_genuine(voucher):
                    reached.add(voucher)
                    key, signing_key = voucher.computer
                    waiting.append((signing_key, None if self._admits(voucher) else self.removals[key].kept))
        pruned = replace(self, vouchers=frozenset(reached))
        keys = pruned.keys
        return replace(pruned, names={key: name for key, name in self.names.items() if key in keys})

    def without(self, key: str) -> OwnComputers:
        """Remove a member. The computers that it has introduced stay."""
        for_it = [voucher for voucher in self.vouchers if voucher.computer.key == key]
        signers = {voucher.computer.signing_key for voucher in for_it}
        kept = frozenset(voucher.signature for voucher in self.vouchers if voucher.signer in signers)
        removal = Removal(max(voucher.generation for voucher in for_it), kept)
        return replace(self, removals={**self.removals, key: removal})._reachable(lambda voucher: True)

    def notice_for(self, key: str) -> OwnComputers:
        """The list that tells a removed computer of its removal, and of nothing else."""
        return OwnComputers(self.me, removals={key: self.removals[key]})

    def after_own_removal(self) -> OwnComputers:
        """Drop all other members if they have removed this computer. It then reports them as not paired, instead of
        waiting for services that they hide from it."""
        key = self.me.key
        if key not in self.removals or any(one.computer.key == key and self._admits(one) for one in self.vouchers):
            return self
        return replace(self, vouchers=frozenset())._reachable(lambda voucher: True)

    def voucher_for(self, computer: Computer, other: OwnComputers) -> Voucher:
        """An unsigned voucher that no removal in this list or in ``other`` cancels."""
        removals = (one.removals.get(computer.key) for one in (self, other))
        last = max((removal.generation for removal in removals if removal is not None), default=0)
        return Voucher(self.me.signing_key, computer, min(last + 1, _MAX_GENERATION))

    def chains(self) -> list[Voucher]:
        """The vouchers that other members may need to recognise this computer, the nearest first."""
        members = self.members
        for_signer: dict[bytes, list[Voucher]] = {}
        for voucher in sorted(self.vouchers):
            if self._admits(voucher) or voucher.computer not in members:
                for_signer.setdefault(voucher.computer.signing_key, []).append(voucher)
        # Search backwards from this computer, for the first voucher of each signer's shortest chain.
        first: dict[bytes, Voucher] = {}
        waiting = deque([self.me.signing_key])
        while waiting:
            for voucher in for_signer.get(waiting.popleft(), ()):
                if voucher.signer not in first and voucher.signer != self.me.signing_key:
                    first[voucher.signer] = voucher
                    waiting.append(voucher.signer)
        # A member has its own vouchers, and needs only the rest of its chain. But a voucher that undoes a removal is
        # news for all who know of the removal.
        needed = {voucher for voucher in first.values() if voucher.generation > 1}
        for member in members:
            step = first.get(member.signing_key)
            while step is not None and (step := first.get(step.computer.signing_key)) is not None:
                needed.add(step)
        return [voucher for voucher in first.values() if voucher in needed][:MAX_CHAIN]

    def record(self) -> dict[str, Any]:
        """The list as a JSON object. Equal lists give equal objects, in the same order."""
        return {
            "vouchers": sorted(voucher.encode() for voucher in self.vouchers),
            "removals": {
                key: [generation, sorted(signature.hex() for signature in kept)]
                for key, (generation, kept) in sorted(self.removals.items())
            },
            "names": {key: list(name) for key, name in sorted(self.names.items())},
        }

    def encode(self) -> bytes:
        return json.dumps(self.record()).encode()

    @classmethod
    def decode(cls, me: Computer, data: bytes) -> OwnComputers:
        """The reverse of ``encode``; see ``from_record``."""
        try:
            return cls.from_record(me, json.loads(data[:MAX_LIST_BYTES]))
        except RecursionError, ValueError:
            raise DecodeError("that is no list of computers") from None

    @classmethod
    def from_record(cls, me: Computer, record: Any) -> OwnComputers:
        """The reverse of ``record``. It verifies no signature, so pass a peer's list only to ``merged``. Raises
        DecodeError."""
        try:
            vouchers = frozenset(map(Voucher.decode, record["vouchers"]))
            removals = {
                key: Removal(int(generation), frozenset(map(bytes.fromhex, kept)))
                for key, (generation, kept) in record["removals"].items()
            }
            names = {key: Name(float(since), text) for key, (since, text) in record["names"].items()}
            _check(removals, names.values())
        except AttributeError, KeyError, OverflowError, TypeError, ValueError:
            raise DecodeError("that is no list of computers") from None
        return cls(me, vouchers, removals, names)


def _check(removals: Mapping[str, Removal], names: Iterable[Name]) -> None:
    if not all(is_key(key) and 0 < removal.generation <= _MAX_GENERATION for key, removal in removals.items()):
        raise ValueError
    if not all(0 <= name.since < math.inf and is_member_name(name.text) for name in names):
        raise ValueError
