"""Limits for web pages that join the cluster as guests. Each limit applies to one page, not to one IP address, because
many phones may share an address."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Final

__all__ = ["MAX_BARRIERS", "MAX_HEADERS", "MAX_GUESTS_PER_LINK", "MAX_TABS", "STORE_BURST", "STORE_RATE", "WebLimits"]

#: Maximum number of guests for one link. A node can represent somewhat more, which leaves capacity for the host's
#: pages.
MAX_GUESTS_PER_LINK: Final = 2000
#: Number of tabs of one guest. Each has limits of its own, so their number must be limited, too.
MAX_TABS: Final = 16
#: Number of headers with which a guest may join. Every peer stores them.
MAX_HEADERS: Final = 16
#: Number of barriers at which a guest can wait, and of results that are kept for pages that connect again.
MAX_BARRIERS: Final = 16
#: Rate limit for a page's frames to stores: frames per second, and the burst size. A page batches its writes while it
#: waits for a reply, so it needs few frames.
STORE_RATE: Final = 100.0
STORE_BURST: Final = 200


@dataclass(frozen=True, slots=True, kw_only=True)
class WebLimits:
    """Limits for each web page that joins the cluster as a guest."""

    patience: float = 120.0
    """Seconds for which a page remains a peer in the cluster after it has disconnected, for example because the phone
    was locked."""
    waiting: int = 1 << 20
    """Largest number of bytes that wait to be sent to a slow page. If there are more, the oldest messages are dropped,
    and the page is told how many. A single larger message is sent all the same. Requests and answers do not count."""
    window: int = 256 << 10
    """Largest number of sent bytes that the page has not confirmed yet. They are kept, and sent again after a
    disconnection."""
    frame: int = 64 << 10
    """Size limit in bytes of a message from a page. Pages must upload larger content as files."""
    edit: int = 16 << 20
    """Size limit in bytes of one edit of a document. A page that was offline sends all its edits as a single one, which
    can contain the whole document after a restart of all nodes. No other frame of a page can be larger, such as one
    with writes to a shared state."""
    rate: float = 20.0
    """Messages per second that are accepted from one page. If it sends more, they wait in the browser."""
    burst: int = 40
    """Number of messages from a page that are accepted at once, regardless of ``rate``, for example after it was
    offline."""
    groups: int = 64
    """Number of groups that one page may join."""
    requests: int = 64
    """Number of requests of a page that may wait for their answers at the same time."""
    keys: int = 50_000
    """Number of keys in a shared state, including those of its maps, up to which pages may add further ones."""
    state: int = 16 << 20
    """Size of a shared state in bytes up to which pages may add to it. Each phone loads all of it."""
    records: int = 10_000
    """Number of the latest records of an event log that pages can read."""
    log: int = 1 << 30
    """Size in bytes up to which all pages together may append to an event log. That is about five million lines of a
    chat."""
    shown: int = 4096
    """Size limit in bytes of the fields that a page shows with its name. All other pages get each change of them."""
    upload: int = 16 << 30
    """Size limit of an uploaded file in bytes."""
