"""Chooses the default group of a user's page: the one that ``room.state()`` and ``room.shout()`` use.

The page's data is stored under this group, so a further ``--group`` must not change it.
"""

from __future__ import annotations

import json
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import Final

from zyre.services.storage.file_names import file_name
from zyre.support.disk.checked_text import read_or_give_up, write_checked
from zyre.web.access.invitation import EVERY_GROUP, Invitation
from zyre.web.stores.registry import state_file

__all__ = ["with_default_group"]

_FILE: Final = "zyre-groups"
_TITLE: Final = "zyre default groups 1"


def with_default_group(invitation: Invitation, page: Path, own: Sequence[str], data: Path | None) -> Invitation:
    """Return the invitation for a page. ``invitation`` has the groups of ``--group``, and ``own`` has the page's own
    groups, the main one first. A plain folder has none.

    The default is the first of these: a given group that was the default in an earlier run; the page's own group if it
    has data; a given group that is no topic such as ``fridge/temp``; the page's own group; a topic.
    """
    given = sorted(invitation.groups - {EVERY_GROUP})
    stored = None if data is None else _read(data)
    # Before 2.0, the default was always the first given group.
    earlier = [group for group in given[:1] if _has_data(data, group)] if stored is None else stored
    candidates = (
        *(group for group in earlier if group in given),
        *(group for group in own[:1] if group in given or _has_data(data, group)),
        *(group for group in given if "/" not in group),
        *own,
        *given,
    )
    main = candidates[0] if candidates else ""
    if main and main not in (*own[:1], *earlier):
        earlier = [*earlier, main]
    if data is not None and earlier != stored:
        with suppress(OSError):  # the next start tries again
            write_checked(data.with_name(_FILE), _TITLE, json.dumps(earlier))
    fixed = invitation.groups | frozenset(own if page.is_file() else ())
    return replace(invitation, groups=fixed.union(own), main=main, fixed_groups=fixed)


def _read(data: Path) -> list[str] | None:
    loss, remedy = "the page may use another of its groups by default", "Check the page's data"
    with suppress(OSError):
        if (text := read_or_give_up(data.with_name(_FILE), _TITLE, loss=loss, remedy=remedy)) is not None:
            return list(json.loads(text))
    return None


def _has_data(data: Path | None, group: str) -> bool:
    if data is None:
        return False
    return state_file(data, group).exists() or (data / "node.db.eventlogs" / file_name(group)).exists()
