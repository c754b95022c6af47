"""The methods of Node and AsyncNode that offer functions to peers, and call theirs."""

from __future__ import annotations

__all__ = ["AsyncFunctions", "Functions"]


class Functions:
    """The methods of Node that offer functions to peers, and call theirs."""


class AsyncFunctions:
    """The methods of AsyncNode that offer functions to peers, and call theirs."""
