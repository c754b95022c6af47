"""A chat. Its messages are plain shouts to a group, so any program can take part. This module only keeps the latest
messages, for guests that join later."""

from __future__ import annotations

from typing import Final

from zyre.events import Event, Shout
from zyre.support.event_json import timestamp
from zyre.support.plain_text import counted
from zyre.web.pages.chat.history import History
from zyre.web.site.page import Page

__all__ = ["start"]

#: Seconds between two checks for messages that are not saved yet.
_SAVE_INTERVAL: Final = 0.5


def start(page: Page, group: str = "CHAT") -> None:
    """Keep the messages in ``group``."""
    history = History(page.data / "last.messages", page.surroundings.key, group)
    count = 0

    def keep(event: Event) -> None:
        nonlocal count
        if isinstance(event, Shout) and event.group == group:
            history.messages.append({"peer": event.peer, "name": event.name, "text": event.text, "time": timestamp()})
            count += 1

    page.group, page.on_event = group, keep
    page.status = lambda: counted(count, "message") if count else ""
    page.node.service("history", codec="json")(lambda request: list(history.messages))
    page.on_end(history.save)
    page.every(_SAVE_INTERVAL, history.save)
    page.node.join(group)
