"""Reads one ignore file, and decides which paths its lines exclude."""

from __future__ import annotations

import re
from collections.abc import Iterator
from pathlib import Path
from typing import Final

from zyre.share.ignoring.git_syntax import git_pattern, git_patterns
from zyre.share.ignoring.ignore_lines import Line, read_lines
from zyre.share.ignoring.patterns import Pattern, Patterns, loose_pattern, loosely
from zyre.share.ignoring.syncthing_syntax import (
    OF_SYNCTHING,
    OWN_LINE,
    syncthing_lines,
    syncthing_pattern,
    syncthing_patterns,
)
from zyre.support.folders.changes import file_state

__all__ = ["IgnoreFile"]

_INCLUDE: Final = re.compile(r"\s*#include\s+(.+?)\s*")
#: Finds a character range such as [A-Z]. It shows that the author cares about case.
_RANGE: Final = re.compile(r"\[[^]]*[A-Za-z]-[A-Za-z]")
_EVERYTHING: Final = Pattern(Line("an unusable file", "*"), ".*")


class IgnoreFile:
    """The patterns in one ignore file, as it was when this object was created.

    git and Syncthing disregard case on Windows and macOS, and a shared ignore file must protect the same files on all
    computers. So a line also excludes names that differ only in case or accents. A "!" line shares only what it spells.
    """

    def __init__(self, path: Path) -> None:
        self.path = path
        self._is_of_syncthing = path.name == OF_SYNCTHING
        self._states = {path: file_state(path)}
        """The state of this file, and of those that it includes."""
        self.error = ""
        """Why the file cannot be used, as a text that follows its name, such as "cannot be read". If this is set, the
        file excludes everything.
        """
        self._used: set[Line] = set()
        self._notes: dict[Line, str] = {}
        self._exact = self._loose = Patterns([_EVERYTHING])
        try:
            self._exact = self._read()
            self._loose = Patterns(self._loose_patterns(), loosely)
        except OSError as error:
            self.error = f"cannot be read: {error}"
        except ValueError as error:
            self.error = f"cannot be used: {error}"
        self._ranks = {pattern.line: rank for rank, pattern in enumerate(self._exact.all)}

    @property
    def is_current(self) -> bool:
        """Whether the file has not changed since it was read."""
        return all(file_state(path) == state for path, state in self._states.items())

    def _read(self) -> Patterns:
        if not self._states[self.path]:
            raise OSError("is it a link to a file that is missing?")
        if not self.path.is_file():
            raise ValueError("it is not a plain text file; save the patterns as one, and remove this")
        if self._is_of_syncthing:
            return syncthing_patterns(list(syncthing_lines(self.path, self._note_included)))
        lines = read_lines(self.path)
        for line in lines:
            # Includes are refused, because another computer could receive this ignore file before the included file.
            # Until then, that computer would share files that should be excluded.
            included = _INCLUDE.fullmatch(line.text)
            if included and (" " not in included[1] or (self.path.parent / included[1]).is_file()):
                raise line.refusal("includes a file, which zyre does not read; replace it with those patterns")
        return git_patterns(lines, self.path.parent)

    def _note_included(self, path: Path) -> bool:
        """Watch an included file for changes. Returns False if it was included before."""
        if path in self._states:
            return False
        self._states[path] = file_state(path)
        return True

    def _loose_patterns(self) -> Iterator[Pattern]:
        translate = syncthing_pattern if self._is_of_syncthing else git_pattern
        for pattern in self._exact.all:
            is_strict = pattern.is_exception or (_RANGE.search(pattern.line.text) and not self._is_of_syncthing)
            if not is_strict and (loose := loose_pattern(pattern.line, translate)):
                yield loose._replace(has_exceptions=pattern.has_exceptions)

    def find(self, path: str) -> Pattern | None:
        """Return the pattern that excludes a path, or None. The path is relative to the folder of this file, and ends
        with "/" if it is a folder."""
        exact = self._exact.find(path)
        if exact and not exact.is_exception:
            self._used.add(exact.line)
            return exact
        loose = self._loose.find(path)
        if loose is None or (exact and self._ranks[exact.line] < self._ranks[loose.line]):
            return None
        self._used.add(loose.line)
        if not self._is_of_syncthing:  # the lines are meant for Syncthing, so don't suggest changes
            self._notes.setdefault(
                loose.line,
                f"also keeps {path!r} from being shared: add a line with that spelling, or {'!/' + path!r} to share it",
            )
        return loose

    def note_overruled(self, path: str) -> None:
        """Called with a path that the ignore file of a parent folder excludes. If a "!" line in this file tries to
        share that path, add a warning, because the line has no effect.
        """
        if (pattern := self._exact.find(path)) and pattern.is_exception:
            self._notes[pattern.line] = "cannot share what another ignore file excludes: move it there"

    @property
    def patterns(self) -> list[Pattern]:
        """The patterns in the order of the file."""
        patterns = [pattern for pattern in self._exact.all if pattern.line != OWN_LINE]
        return patterns if self._is_of_syncthing else patterns[::-1]

    @property
    def unmatched(self) -> list[Line]:
        """The lines that have excluded no file so far."""
        return [one.line for one in self.patterns if not one.is_exception and one.line not in self._used]

    @property
    def problems(self) -> list[str]:
        """Warnings about the lines that keep back more than their authors may expect."""
        return [f"{line} {note}" for line, note in sorted(self._notes.copy().items())]
