"""The refusals that a door has both with and without Internet access."""

from __future__ import annotations

from collections.abc import Mapping
from functools import partial
from typing import Final

from zyre.web.site.page import Caller, Refusal

__all__ = ["REFUSALS", "chosen_by_host"]

#: The answer to a guest that is on the list and taps again, by its status.
REFUSALS: Final = {
    "online": partial(Refusal, "This device was let in already.", code="access-online"),
    "ended": partial(Refusal, "Your time is over. Ask the host for more.", code="access-ended"),
    "removed": partial(Refusal, "The host has ended the access of this device.", code="access-removed"),
    "interrupted": partial(Refusal, "The door was interrupted. Ask the host.", code="door-interrupted"),
}


def chosen_by_host[Entry](caller: Caller, id: str, guests: Mapping[str, Entry]) -> Entry:
    """Return the entry of the guest ``id``. Raises Refusal if there is none, or if the caller is not the host."""
    if not caller.is_host:
        raise Refusal("Only the host can do this.", code="only-host")
    if id not in guests:
        raise Refusal("This guest is not on the list any more.", code="guest-gone")
    return guests[id]
