"""The methods of Node and AsyncNode that publish values, and subscribe to them."""

from __future__ import annotations

__all__ = ["AsyncTopics", "Topics"]


class Topics:
    """The methods of Node that publish values, and subscribe to them."""


class AsyncTopics:
    """The methods of AsyncNode that publish values, and subscribe to them."""
