"""The error for a log that was opened without the order that its group uses."""

from __future__ import annotations

from zyre.errors import InvalidConfig

__all__ = ["OtherOrder"]


class OtherOrder(InvalidConfig):
    """This node has opened the log of ``group`` without ``order="agreed"``, and has then met a member of an agreed log
    of that group."""

    def __init__(self, group: str) -> None:
        super().__init__(group)
        self.group = group

    def __str__(self) -> str:
        return (
            f"other members keep the event log of {self.group!r} in agreed order, so they share no records with this "
            f"node. Open it with node.eventlog({self.group!r}, order='agreed')"
        )
