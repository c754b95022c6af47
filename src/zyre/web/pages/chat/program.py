"""A chat. Its messages are plain shouts to a group, so any program can take part. This module only keeps the latest
messages, for guests that join later."""

from __future__ import annotations

import threading
from typing import Final

from zyre.events import Event, Shout
from zyre.support.event_json import timestamp
from zyre.support.plain_text import counted
from zyre.web.pages.chat.history import History
from zyre.web.site.page import Page

__all__ = ["start"]

#: A new message is saved at once, but two writes are at least this many seconds apart.
_SAVE_PAUSE: Final = 0.02
#: Seconds for which the saving thread waits for a message, before it repeats a failed write, or notices the end.
_IDLE_TIMEOUT: Final = 0.5


def start(page: Page, group: str = "CHAT") -> None:
    """Keep the messages in ``group``."""
    history, has_news = History(page), threading.Event()
    count = 0

    def keep(event: Event) -> None:
        nonlocal count
        if isinstance(event, Shout) and event.group == group:
            history.messages.append({"peer": event.peer, "name": event.name, "text": event.text, "time": timestamp()})
            count += 1
            has_news.set()

    def save() -> None:
        has_news.wait(_IDLE_TIMEOUT)
        has_news.clear()
        history.save()

    page.group, page.on_event = group, keep
    page.status = lambda: counted(count, "message") if count else ""
    page.node.service("history", codec="json")(lambda request: list(history.messages))
    page.on_end(history.save)
    page.every(_SAVE_PAUSE, save)
    page.on_end(has_news.set)
    page.node.join(group)
