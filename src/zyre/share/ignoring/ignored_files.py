"""Decides which files of a shared folder are not sent: those listed in ``.zyreignore``, and those that systems and
programs keep for themselves."""

from __future__ import annotations

import os
import re
from collections.abc import Iterable, Iterator
from functools import lru_cache
from pathlib import Path
from typing import Final, NamedTuple

from zyre.errors import InvalidConfig
from zyre.share.ignoring.ignore_lines import decode_lines, intended, loosely
from zyre.share.versions import folders_of
from zyre.support.disk.textfiles import read_bytes
from zyre.support.folders.changes import file_state
from zyre.support.folders.names import composed, is_system_file
from zyre.support.installation import how_to_install

__all__ = ["IGNORE_FILE", "Rules"]

IGNORE_FILE: Final = ".zyreignore"


class _Line(NamedTuple):
    number: int
    text: str
    pattern: str
    """A valid pattern with the syntax of ``.gitignore``."""


class _Patterns:
    """Patterns with the syntax of ``.gitignore``."""

    def __init__(self, patterns: Iterable[str]) -> None:
        from pathspec import GitIgnoreSpec, RegexPattern

        self._spec = GitIgnoreSpec.from_lines(patterns)
        expressions = (one.regex.pattern for one in self._spec.patterns if isinstance(one, RegexPattern) and one.regex)
        self._any = re.compile("|".join(re.sub(r"\?P<\w+>", "?:", str(text)) for text in expressions) or "(?!)")
        """Matches if one of the patterns does. This is much faster than to try one after the other."""

    def find(self, path: str) -> tuple[int, bool] | None:
        """Return the number of the pattern that decides about a path, and whether the path is ignored. Returns None if
        no pattern matches."""
        if self._any.search(path) is None:
            return None
        result = self._spec.check_file(path)
        return None if result.index is None else (result.index, bool(result.include))


class Rules:
    """The patterns in ``.zyreignore``, with the syntax of ``.gitignore``. The file itself is shared like any other.

    A line that matches nothing is a risk: its author believes that some files are not shared. So as long as a line has
    not matched any file, it is also read as its author may have meant it. Files that it matches in this way are not
    shared, and ``problems`` has a sentence about the line.
    """

    def __init__(self, root: Path) -> None:
        self._root = root
        # Editors on Windows add ".txt" without showing it.
        self._files = [root / IGNORE_FILE, root / f"{IGNORE_FILE}.txt"]
        self._file = self._files[0]
        self._stamp: tuple[int, ...] = ()
        self._spec: _Patterns | None = None
        self._lines: list[_Line] = []
        """The line of each pattern in ``_spec``."""
        self._invalid: dict[int, str] = {}
        """Lines that are no valid patterns, by their numbers."""
        self._used: set[int] = set()
        """Numbers of the lines that have matched a file."""
        self._guesses: list[_Line] = []
        """Other readings of the lines that have matched no file."""
        self._guess: _Patterns | None = None
        """The patterns of ``_guesses``."""
        self._guessed: dict[int, str] = {}
        """By the number of a line, the first file that another reading of it has matched."""
        self.inner: set[str] = set()
        """Subfolders that are shared under the same name themselves. If their files were shared here, too, each file
        would be copied into the subfolder again and again."""
        self._matches = lru_cache(100_000)(self._match)

    def refresh(self) -> bool:
        """Read ``.zyreignore`` if it has changed since the last call, and return whether it has changed. Raises
        InvalidConfig if it cannot be used."""
        self._file = next((file for file in self._files if os.path.lexists(file)), self._files[0])
        stamp = file_state(self._file)
        if not stamp and os.path.lexists(self._file):  # without the patterns, private files would be shared
            raise InvalidConfig(f"{self._file} cannot be read: is it a link to a file that is missing?")
        if stamp == self._stamp:
            return False
        self._spec = self._guess = None
        self._lines, self._guesses = [], []
        self._invalid.clear()
        self._used.clear()
        self._guessed.clear()
        if stamp:
            self._read()
        self._stamp = stamp
        self._matches.cache_clear()
        return True

    def _read(self) -> None:
        try:
            import pathspec  # noqa: F401
        except ImportError:
            raise InvalidConfig(f"{self._file} needs pathspec; {how_to_install('share')}") from None
        try:
            lines = list(decode_lines(read_bytes(self._file)))
        except OSError as error:
            raise InvalidConfig(f"{self._file} cannot be read: {error}") from None
        for number, texts in enumerate(lines, 1):
            texts = [composed(text) for text in texts]
            line = texts[0]
            if not line.strip() or line.startswith("#"):
                continue
            if _is_valid(line):
                self._lines.append(_Line(number, line, line))
            else:
                self._invalid[number] = line
            if not line.startswith("!"):  # a wrong guess must not share more files
                self._guesses += [_Line(number, line, guess) for guess in self._guesses_for(texts)]
        self._spec = _Patterns(line.pattern for line in self._lines)

    def _guesses_for(self, texts: list[str]) -> Iterator[str]:
        """Yield the patterns that a line may stand for. ``texts`` has the line in each possible encoding."""
        meant = [intended(text, str(self._root)) for text in texts]
        literal = [pattern.replace("[", r"\[") for pattern in meant]
        for pattern in dict.fromkeys((texts[0].strip(), *meant, *literal)):
            if _is_valid(loosely(pattern)):
                yield pattern

    def settle(self) -> bool:
        """Called after a scan, which has shown which lines match a file. Returns whether ``ignores`` may now return
        True for other files than before."""
        if self._spec is None:
            return False
        left = [line for line in self._guesses if line.number not in self._used or line.number in self._guessed]
        if self._guess is not None and left == self._guesses:
            return False
        self._guesses = left
        self._guess = _Patterns(loosely(line.pattern) for line in left)
        self._matches.cache_clear()
        return True

    @property
    def problem(self) -> str:
        """Sentences about the lines that match no file as they are written, and were probably meant in another way.
        Empty if there are none."""
        if self._guess is None:
            return ""
        found = {number: f"line {number}, {line!r}, is no valid pattern" for number, line in self._invalid.items()}
        for line in self._guesses:
            start = f"line {line.number}, {line.text.strip()!r}, matches nothing as it is written"
            if line.number in self._guessed:
                found[line.number] = f"{start}. {self._guessed[line.number]!r} was probably meant, and is not shared"
            elif line.text.strip() != line.pattern == intended(line.text, str(self._root)):
                found.setdefault(line.number, f"{start}: write {line.pattern!r}")
        return "; ".join(found.values())

    @property
    def has_any(self) -> bool:
        """Whether more than the files of the system may be ignored."""
        return self._spec is not None or bool(self.inner)

    def ignores(self, path: str) -> bool:
        parts = path.split("/")
        if any(map(is_system_file, parts)):
            return True
        if self.inner and not self.inner.isdisjoint(folders_of(path)):
            return True
        if self._spec is None:
            return False
        folders = ["/".join(parts[:count]) + "/" for count in range(1, len(parts))]
        return any(map(self._matches, folders)) or self._matches(path)

    def ignores_folder(self, path: str) -> bool:
        """Whether nothing in a folder is shared, so that it need not be scanned."""
        return is_system_file(path.rpartition("/")[2]) or (self._spec is not None and self._matches(path + "/"))

    def _match(self, path: str) -> bool:
        if self._spec is None:
            return False
        found = self._spec.find(path)
        if found is not None:
            self._used.add(self._lines[found[0]].number)
            return found[1]
        found = None if self._guess is None else self._guess.find(loosely(path))
        if found is None:
            return False
        self._guessed.setdefault(self._guesses[found[0]].number, path)
        return True


def _is_valid(pattern: str) -> bool:
    from pathspec import GitIgnoreSpec

    try:
        return any(one.include is not None for one in GitIgnoreSpec.from_lines([pattern]).patterns)
    except ValueError:
        return False
