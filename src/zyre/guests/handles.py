"""The wrapper that ``node.guests`` returns. It keeps the node alive while the program holds it, or one of its guests;
see ``zyre.services.handles``."""

from __future__ import annotations

from collections.abc import Iterator
from functools import wraps
from typing import Any

from zyre.guests.guest import Guest
from zyre.guests.service import Guests
from zyre.services.handles import Handle

__all__ = ["GuestsHandle"]


class GuestsHandle(Handle, Guests):
    @wraps(Guests.add)
    def add(self, *arguments: Any, **options: Any) -> Guest:
        guest: Guest = self._original.add(*arguments, **options)
        return Handle.of(guest, self._host)

    def _add(self, *arguments: Any, **options: Any) -> Guest:
        guest: Guest = self._original._add(*arguments, **options)  # so that the guest won't refer to this handle
        return guest

    def __iter__(self) -> Iterator[Guest]:
        return iter([Handle.of(guest, self._host) for guest in self._original])
