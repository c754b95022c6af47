"""All pairings of one computer: the user's own computers, and friends that may use some names."""

from __future__ import annotations

import json
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from typing import NamedTuple

from zyre.errors import DecodeError
from zyre.security.grants import PAIRED, Grant
from zyre.security.member_names import free_name
from zyre.security.own_computers import Computer, Name, OwnComputers

__all__ = ["Friend", "PairingList"]

#: The name of a computer that has introduced itself, until its list arrives.
_UNNAMED = Name(float("inf"), "unnamed")


class Friend(NamedTuple):
    """Another person's computer, and the names of the items that it may use."""

    name: str
    only: frozenset[str]


@dataclass(frozen=True)
class PairingList:
    """The contents of the file with the pairings. Only ``own`` is passed on to other computers."""

    own: OwnComputers
    friends: Mapping[str, Friend] = field(default_factory=dict)

    def grants(self) -> dict[str, Grant]:
        """The rights of computers, by their public keys."""
        limited = {key: Grant(everything=False, names=friend.only) for key, friend in self.friends.items()}
        return limited | dict.fromkeys(sorted(self.own.keys), PAIRED)

    def names(self) -> dict[str, str]:
        """A different name for each computer, by its public key. Of two namesakes, the later one gets a number."""
        own = sorted((self.own.names.get(key, _UNNAMED), key) for key in self.own.keys)
        names: dict[str, str] = {}
        for key, name in [(key, name.text) for name, key in own] + [(k, one.name) for k, one in self.friends.items()]:
            names[key] = free_name(name, names.values())
        return names

    def with_own(self, own: OwnComputers) -> PairingList:
        """Replace the own computers. One that was a friend loses that entry, which would outlast a removal."""
        keys = own.keys
        return PairingList(own, {key: friend for key, friend in self.friends.items() if key not in keys})

    def with_settled_names(self) -> PairingList:
        """Store the numbers of namesakes, so that "pi-2" keeps its name when "pi" is removed."""
        unique = self.names()
        names = {key: max(name, name._replace(text=unique[key])) for key, name in self.own.names.items()}
        friends = {key: friend._replace(name=unique[key]) for key, friend in self.friends.items()}
        return PairingList(replace(self.own, names=names), friends)

    def with_friend(self, key: str, name: str, only: frozenset[str]) -> PairingList:
        """Admit a friend to the items with these names, in addition to those that it has already."""
        known = self.friends.get(key, Friend(name, frozenset()))
        return replace(self, friends={**self.friends, key: Friend(known.name, known.only | only)})

    def without(self, key: str) -> PairingList:
        """Remove a friend or an own computer, if the list has it."""
        if key in self.own.keys:
            return self.with_own(self.own.without(key))
        return replace(self, friends={other: friend for other, friend in self.friends.items() if other != key})

    def encode(self) -> str:
        """The list as one line of JSON."""
        key, signing_key = self.own.me
        friends = {key: [friend.name, sorted(friend.only)] for key, friend in self.friends.items()}
        return json.dumps({"key": key, "signing_key": signing_key.hex(), "friends": friends, **self.own.record()})

    @classmethod
    def decode(cls, text: str) -> PairingList:
        """Raises DecodeError."""
        try:
            record = json.loads(text)
            me = Computer(record["key"], bytes.fromhex(record["signing_key"]))
            friends = {key: Friend(name, frozenset(only)) for key, (name, only) in record["friends"].items()}
        except AttributeError, KeyError, TypeError, ValueError:
            raise DecodeError("that is no list of pairings") from None
        return cls(OwnComputers.from_record(me, record), friends)
