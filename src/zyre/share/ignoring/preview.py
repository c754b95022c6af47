"""Lists what a folder would offer to other nodes, and what it would leave out. Nothing is written."""

from __future__ import annotations

import os
import stat
from dataclasses import dataclass, field
from pathlib import Path

from zyre.share.ignoring.ignored_files import IGNORE_FILE, Rules
from zyre.share.ignoring.kept_back import KEPT_BACK
from zyre.share.ignoring.syncthing_syntax import OWN_LINE
from zyre.share.ignoring.upgrade import kept_by_version_1
from zyre.share.programs import sqlite
from zyre.share.programs.git_paths import Repositories
from zyre.share.versions import folders_of
from zyre.support.folders.names import composed, is_system_file
from zyre.support.folders.walk import Walk

__all__ = ["Preview", "preview"]


@dataclass
class Preview:
    """The result of ``preview``. Paths of folders end with "/"."""

    sent: dict[str, int] = field(default_factory=dict)
    """The sizes of the files that would be offered, by path."""
    left_out: dict[str, str] = field(default_factory=dict)
    """The reasons, by path. A folder stands for all that is in it."""
    unmatched: list[str] = field(default_factory=list)
    """Lines of ignore files that exclude nothing, each with its place."""
    problem: str = ""
    """The sentence that ``Rules.problem`` ends, or an empty string."""


def preview(root: Path, name: str) -> Preview:
    """Report what a first scan would share if ``root`` were shared as ``name``. Raises OSError, and InvalidConfig if an
    ignore file cannot be used.
    """
    rules, walk, result = Rules(root, kept_by_version_1(root)), Walk(root, mark=name), Preview()
    rules.refresh()
    entries: dict[str, os.stat_result] = {}
    for place, about in walk:
        is_folder = stat.S_ISDIR(about.st_mode)
        if (path := composed(place) + "/" * is_folder) in entries and not is_folder:
            walk.left_out[place] = "has the name of another file, in another Unicode form"
        entries.setdefault(path, about)
        if is_folder and rules.ignores_folder(path[:-1]):
            walk.left_out[place] = ""
    rules.settle()
    repositories = Repositories()
    repositories.notice(path for path in entries if not path.endswith("/") and not rules.ignores(path))
    inner = {composed(place) for mark, place in walk.marks if place and mark == name}
    for path, about in entries.items():
        if any(f"{folder}/" in result.left_out for folder in folders_of(path)):
            continue
        if rules.excluding(path) and not (rules.excludes_all(path) or rules.is_kept_back(path) or path in inner):
            continue  # an exception may share some files in this folder
        if path in inner:
            result.left_out[path] = f"shared as {name!r} itself, or a copy of that"
        elif why := _reason(rules, repositories, root, path):
            result.left_out[path] = why
        elif stat.S_ISREG(about.st_mode):
            result.sent[path] = about.st_size
    for place, why in walk.left_out.items():
        if why and not rules.ignores(composed(place)):
            result.left_out[place] = f"cannot be read: {why}" if place in walk.unread else why
    for file in rules.files:
        result.unmatched += [f"{rules.name_of(file)}, {line.place}: {line.text}" for line in file.unmatched]
    result.problem = rules.problem and f"{IGNORE_FILE} {rules.problem}"
    return result


def _reason(rules: Rules, repositories: Repositories, root: Path, path: str) -> str:
    """Return why a file or folder is left out, or an empty string."""
    if repositories.is_private(path):
        return "a lock or an unfinished file of git"
    if path.endswith(sqlite.SIDECARS) and sqlite.is_database(str(root / sqlite.database_of(path))):
        return "a part of a database, which is sent as one file"
    if is_system_file(path.rstrip("/").rpartition("/")[2]):
        return "named like a file of the system or an editor"
    if found := rules.excluding(path):
        file, line = found[0], found[1].line
        if line == OWN_LINE:
            return "Syncthing's ignore file, which belongs to one computer"
        return f"{rules.name_of(file)}, {line.place}: {line.text.strip()}"
    if rules.is_kept_back(path):
        return f"excluded until an upgrade or a change on another computer; listed in {KEPT_BACK}"
    return ""
