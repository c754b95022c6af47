"""Helpers for tests of guests."""


def events_of(node):
    """All events that the node's program has not read yet."""
    events = []
    while (event := node._next("recv")) is not None:
        events.append(event)
    return events


def about(peer, events):
    """The events about one peer, as the names of their classes with the group or text, if any."""
    return [describe(event) for event in events if event.peer == peer]


def describe(event):
    detail = getattr(event, "group", "") or (event.text if hasattr(event, "text") else "")
    return f"{type(event).__name__} {detail}".strip()
