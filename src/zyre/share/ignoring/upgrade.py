"""Finds the files that version 1 has kept back, so that they stay private after the upgrade.

Version 1 guessed what a line of an ignore file meant, and stored nothing about the files that it left out. But they are
missing from its index. So are files that were created since it last ran, and those must be sent. To tell the two kinds
apart, each line is read once in the widest sense that version 1 could have given it.
"""

from __future__ import annotations

import re
import stat
from collections.abc import Iterator
from functools import cache
from pathlib import Path
from typing import Final

from zyre.share.ignoring.git_syntax import git_pattern
from zyre.share.ignoring.ignore_file import IgnoreFile
from zyre.share.ignoring.ignore_lines import Line
from zyre.share.ignoring.ignored_files import Rules
from zyre.share.ignoring.kept_back import read_kept_back, write_kept_back
from zyre.share.ignoring.mistakes import mistake_in
from zyre.share.ignoring.patterns import Patterns, loose_pattern, loosely
from zyre.share.index import present_names
from zyre.share.versions import folders_of
from zyre.support.folders.marks import CONTROL
from zyre.support.folders.names import composed, is_system_file
from zyre.support.folders.walk import Walk

__all__ = ["UPGRADED", "kept_by_version_1", "upgrade"]

#: If this empty file exists, the folder needs no upgrade.
UPGRADED: Final = f"{CONTROL}/ignore-rules"
_PREFIXES: Final = re.compile(r"^(\(\?[id]\))+")
#: Version 1 had too many readings for a line with a backslash, with braces, or with "!" after a prefix of Syncthing.
_AMBIGUOUS: Final = re.compile(r"[\\{]|\)!")


def upgrade(root: Path) -> None:
    """Add the files that version 1 has left out to the list of kept-back files. Call this whenever sharing starts,
    before the index is written. Raises OSError and InvalidConfig.
    """
    if not (root / UPGRADED).exists():
        if paths := kept_by_version_1(root):
            write_kept_back(root, read_kept_back(root) | paths)
        (root / UPGRADED).touch()


def kept_by_version_1(root: Path) -> frozenset[str]:
    """Return the paths that version 1 may have kept back, and that no line excludes now. The result is empty if the
    folder is new or upgraded. Raises OSError.
    """
    index = root / CONTROL / "index"
    if (root / UPGRADED).exists() or not index.exists():
        return frozenset()
    known = set(map(composed, present_names(index)))
    known |= {f"{folder}/" for name in known for folder in folders_of(name)}
    rules, walk, widened, kept = Rules(root), Walk(root), cache(_widened), set()
    rules.load("")
    for place, about in walk:
        path = composed(place) + "/" * stat.S_ISDIR(about.st_mode)
        above = rules.files_above(path)
        # An unusable file excludes everything, but only until it is corrected.
        if _is_exempt(path) or (rules.excludes_all(path) and not any(file.error for file, _ in above)):
            walk.left_out[place] = ""
        elif path not in known and any(_may_match(widened(file), rest) for file, rest in above):
            walk.left_out[place] = ""
            kept.add(path)
        elif path.endswith("/"):
            rules.load(path)
    # A folder that cannot be listed now may have any files.
    unread = (f"{composed(place)}/" for place in walk.unread)
    return frozenset(kept.union(folder for folder in unread if rules.files_above(folder)))


def _is_exempt(path: str) -> bool:
    # Without its newest objects, a repository would arrive broken.
    return is_system_file(path.rstrip("/").rpartition("/")[2]) or path.endswith(".git/objects/")


def _may_match(patterns: Patterns | None, path: str) -> bool:
    return patterns is None or any(map(patterns.find, (path, *(f"{above}/" for above in folders_of(path)))))


def _widened(file: IgnoreFile) -> Patterns | None:
    """Return patterns for all that version 1 may have excluded by this file. None stands for any path."""
    texts = [pattern.line.text for pattern in file.patterns if not pattern.line.text.startswith("!")]
    plain = [_PREFIXES.sub("", text) for text in texts]
    if file.error or any(map(_AMBIGUOUS.search, texts)) or any(mistake_in(text, file.path.parent) for text in plain):
        return None
    lines = (Line("", wide) for text in plain for wide in _readings(text, file.path.parent.name))
    return Patterns(filter(None, (loose_pattern(line, git_pattern) for line in lines)), loosely)


def _readings(line: str, folder: str) -> Iterator[str]:
    """Yield patterns for a line and for each of its words: at any depth, and with any name or extension left out."""
    line = loosely(line).strip()
    for word in {line, re.sub(r"^\d+[.)]\s+", "", line), *re.split(r"[\s,;|]+", line)}:
        for name in {word, word.replace(".*", "*"), word.replace("[", r"\["), word.strip("[]\"'")}:
            name = name.strip("/")
            for rest in filter(None, {name, name.removeprefix(f"{loosely(folder)}/")}):
                yield from (f"**/{rest}", f"**/{rest}.*", f"**/{'*' * rest.startswith('.')}{rest}")
