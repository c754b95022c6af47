"""The methods of a node to which a group passes its calls. Only type checkers load this module."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from typing import Protocol

from zyre.requests.async_requests import AsyncAnswers
from zyre.requests.outgoing_requests import Answers
from zyre.roster import Roster
from zyre.services.runtime import ServiceNode
from zyre.waiting.receipts import Receipts

__all__ = ["AsyncMember", "BlockingMember", "Member"]


class Member(ServiceNode, Protocol):
    """A node of either kind."""

    def contest(self, group: str, *, open: bool = False) -> None: ...
    def peers_in(self, group: str) -> Roster: ...


class BlockingMember(Member, Protocol):
    """A ``Node``."""

    @property
    def shout(self) -> Callable[..., Receipts]: ...
    @property
    def ask(self) -> Callable[..., Answers]: ...


class AsyncMember(Member, Protocol):
    """An ``AsyncNode``."""

    @property
    def shout(self) -> Callable[..., Awaitable[Receipts]]: ...
    @property
    def ask(self) -> Callable[..., AsyncAnswers]: ...
