"""Moves the data that versions before 2.0 kept in a site's folder into the folders of its pages.

Each file or folder is renamed singly, and the plan is made from what is left. So if a move is interrupted, the next
start completes it. Nothing is replaced: if another command has stored data for the same page already, the site keeps
its own data where it is, because the two had different guests.

If several pages of the user have shared a site, the name of a state or log may not tell its page. It is moved when a
page opens or names its group.
"""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from typing import Final

from zyre.cli.command_list import READY_PAGES
from zyre.services.storage.file_names import file_name
from zyre.web.site.page_loading import name_and_group
from zyre.web.stores.registry import state_file

__all__ = ["move_group", "move_own_pages", "move_ready_page"]

_LOGS: Final = "node.db.eventlogs"
_EDITION: Final = "site.edition"


def move_ready_page(site: Path, name: str, folder: Path, is_direct: bool) -> bool:
    """Move the data of a ready page to ``folder``. Returns False if it must stay in ``site``. Raises OSError."""
    states = site.glob("*.state") if is_direct else [state_file(site, name.upper())]
    return _move(site, dict.fromkeys([*_program_files(site, name), *states], folder), is_direct)


def move_own_pages(site: Path, folders: Mapping[Path, Path], is_direct: bool) -> bool:
    """Move the data of the user's pages. ``folders`` has the folder for the path of each page. Returns False if the
    data must stay in ``site``. Raises OSError."""
    pages = [(*name_and_group(path.resolve()), folder) for path, folder in folders.items()]
    first = min(folders.values())  # it becomes the store of the node

    def owner(stored: str) -> Path | None:
        if len(pages) == 1:
            return first
        return next((folder for _, group, folder in pages if _is_of_group(stored, group)), None)

    plan = {path: folder for name, _, folder in pages for path in _program_files(site, name)}
    of_ready_pages = {state_file(site, name.upper()) for name in {*READY_PAGES} - {name for name, *_ in pages}}
    stored = {path: path.stem for path in {*site.glob("*.state")} - (set() if is_direct else of_ready_pages)}
    stored |= {log: log.name.removesuffix(".agreed") for log in site.glob(f"{_LOGS}/*")}
    plan |= {path: folder for path, name in stored.items() if (folder := owner(name))}
    plan |= {path: first for path in site.glob("node.db*") if path.name != _LOGS}
    return _move(site, plan, is_direct)


def move_group(site: Path, folder: Path, group: str) -> None:
    """Move the state and the log of a group, if they are still in ``site``. Raises OSError."""
    logs = (site / _LOGS / f"{file_name(group)}{ending}" for ending in ("", ".agreed"))
    _move(site, dict.fromkeys([state_file(site, group), *logs], folder), is_direct=False)


def _program_files(site: Path, name: str) -> list[Path]:
    return [site / f"{name}.page", site / f"{name}.private"]


def _is_of_group(stored: str, group: str) -> bool:
    """Whether the name of a state or log is that of ``group``, with or without the tag of a private page."""
    tag = stored.rpartition("-")[0].rpartition("%20")[2]
    return stored in (file_name(group), file_name(f"{group} {tag}"))


def _move(site: Path, plan: Mapping[Path, Path], is_direct: bool) -> bool:
    moves = {path: folder / path.relative_to(site) for path, folder in plan.items() if path.exists()}
    if any(target.exists() for target in moves.values()):
        return False
    # A page that is served alone has the site's edition in its folder. With another one, open pages would drop their
    # unsent writes.
    if moves and is_direct and (site / _EDITION).exists():
        [folder] = {*plan.values()}
        if not (folder / _EDITION).exists():
            (site / _EDITION).rename(folder / _EDITION)
    for path, target in moves.items():
        target.parent.mkdir(exist_ok=True)
        path.rename(target)
    return True
