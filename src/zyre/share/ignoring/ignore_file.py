"""Reads one ignore file, and decides which paths its lines exclude."""

from __future__ import annotations

import os
import re
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Final, NamedTuple

from pathspec import GitIgnoreSpec, RegexPattern

from zyre.share.ignoring.ignore_lines import decode_lines, intended, is_remark, listed, loosely, readings
from zyre.support.disk.textfiles import read_bytes
from zyre.support.folders.changes import file_state
from zyre.support.folders.names import composed

__all__ = ["OF_SYNCTHING", "IgnoreFile", "Line"]

#: The name of Syncthing's ignore file, which zyre obeys, too. It differs from ``.zyreignore`` in three ways: it is not
#: shared itself, it may include other files, and the first matching line decides. Source: users/ignoring.rst in
#: https://github.com/syncthing/docs
OF_SYNCTHING: Final = ".stignore"
_INCLUDE: Final = re.compile(r"\s*#include\s+(.+?)\s*")
#: Finds a character range such as [A-Z]. It shows that the author cares about case, so such a line is not matched
#: case-insensitively.
_RANGE: Final = re.compile(r"\[[^]]*[A-Za-z]-[A-Za-z]")
#: pathspec begins most of its regular expressions with this prefix. Matching is much faster if the prefix is factored
#: out, and evaluated once for all of them.
_ANY_FOLDER: Final = "^(?:.+/)?"


class Line(NamedTuple):
    number: int
    text: str
    pattern: str
    """A valid pattern in the syntax of ``.gitignore``: either the line's text, or a guess at what its author meant."""


class _Patterns:
    """Patterns with the syntax of ``.gitignore``. With ``is_loose``, case and accents do not count."""

    def __init__(self, lines: Iterable[Line], *, is_loose: bool = False) -> None:
        self.lines = list(lines)
        self._spec = GitIgnoreSpec.from_lines(loosely(one.pattern) if is_loose else one.pattern for one in self.lines)
        expressions = (one.regex.pattern for one in self._spec.patterns if isinstance(one, RegexPattern) and one.regex)
        texts = [re.sub(r"\?P<\w+>", "?:", str(text)) for text in expressions]
        names = "|".join(text.removeprefix(_ANY_FOLDER) for text in texts if text.startswith(_ANY_FOLDER)) or "(?!)"
        self._any = re.compile("|".join((f"(?:^|/)(?:{names})", *(t for t in texts if not t.startswith(_ANY_FOLDER)))))
        """One regular expression that matches if any pattern does. It rules out most paths much faster than trying each
        pattern.
        """

    def find(self, path: str) -> Line | None:
        """Return the last line that matches a path, which decides whether it is excluded, or None if no line
        matches.
        """
        if self._any.search(path) is None:
            return None
        index = self._spec.check_file(path).index
        return None if index is None else self.lines[index]


class IgnoreFile:
    """The patterns in one ignore file, as it was when this object was created.

    A mistyped pattern is dangerous, because its author believes that a private file is not shared. So each line also
    excludes names that differ only in case or accents. If a line matches no file as it is written, guesses at what its
    author meant are applied, too (see ``ignore_lines``). ``problems`` has a warning for each line that excludes a file
    only in one of these ways.
    """

    def __init__(self, path: Path) -> None:
        self.path = path
        self._states = {path: file_state(path)}
        """The state of this file, and of those that it includes."""
        self.error = ""
        """Why the file cannot be used, as a text that follows its name, such as "cannot be read". If this is set, the
        file excludes everything.
        """
        self._folder = str(path.parent)
        self._lines: list[Line] = []
        self._notes: dict[int, str] = {}
        """Warnings about lines that are wrong regardless of the files in the folder, by line number."""
        self._used: set[int] = set()
        """Numbers of the lines that have matched a file as they are written."""
        self._guesses: list[Line] = []
        """Guesses at what the authors of the lines meant."""
        self._doubtful: dict[int, _Patterns] = {}
        """A line such as ``Old Photos`` may be one name or a list of names. For each such line, this has the patterns
        for its first word. If they match a file, the line is treated as a list.
        """
        self._words: list[Line] = []
        """The patterns for all single words of the lines in ``_doubtful``."""
        self._guessed: dict[int, str] = {}
        """For each line number, the first file that was excluded only by a guess, and not by the line as it
        is written.
        """
        self._overruled: dict[int, str] = {}
        """For each line number, a warning about the first file that the line matches, but that a later "!" line shares
        again.
        """
        self._upheld: set[int] = set()
        """Numbers of the lines that a later "!" line cancels completely. That is probably a mistake, so these lines are
        applied anyway.
        """
        self._is_of_syncthing = path.name == OF_SYNCTHING
        try:
            self._read()
        except OSError as error:
            self.error = f"cannot be read: {error}"
        except ValueError as error:
            self.error = f"cannot be used: {error}"

    @property
    def is_current(self) -> bool:
        """Whether the file has not changed since it was read."""
        return all(file_state(path) == state for path, state in self._states.items())

    def _read(self) -> None:
        if not self._states[self.path]:
            raise OSError("is it a link to a file that is missing?")
        if not self.path.is_file():
            raise ValueError("it is not a plain text file; save the patterns as one, and remove this")
        for number, texts in enumerate(list(self._lines_in(self.path)), 1):
            try:
                self._add(number, [composed(text) for text in texts])
            except ValueError as error:
                raise ValueError(f"line {number} {error}") from None
        if self._is_of_syncthing:
            self._lines = [*reversed(self._lines), Line(0, OF_SYNCTHING, f"/{OF_SYNCTHING}")]
        else:
            self._check_exceptions()
        self._exact = _Patterns(self._lines)
        self._excluding = _Patterns(line for line in self._lines if not line.text.startswith("!"))
        self._guess = _Patterns((), is_loose=True)

    def _lines_in(self, path: Path) -> Iterator[list[str]]:
        """Yield each line of a file as a list of its possible decodings. In Syncthing's ignore file, an ``#include``
        line is replaced by the lines of the included file.
        """
        for texts in decode_lines(read_bytes(path)):
            included = _INCLUDE.fullmatch(texts[0]) if self._is_of_syncthing else None
            if included is None:
                yield texts
            elif (other := Path(os.path.normpath(path.parent / included[1]))) not in self._states:
                self._states[other] = file_state(other)
                yield from self._lines_in(other)

    def _add(self, number: int, texts: list[str]) -> None:
        """Add one line of the file. ``texts`` has its possible decodings, the most likely first."""
        line = texts[0]
        included = _INCLUDE.fullmatch(line)
        if included and (" " not in included[1] or os.path.isfile(os.path.join(self._folder, included[1]))):
            # Includes are refused, because another computer could receive this ignore file before the included file.
            # Until then, that computer would share files that should be excluded.
            raise ValueError(f"includes {included[1]!r}, which zyre does not read; replace it with those patterns")
        if not line.strip() or line.startswith("#"):
            return
        if _is_valid(line):
            self._lines.append(Line(number, line, line))
            # In Syncthing, a "!" line for a folder also covers everything in that folder.
            if self._is_of_syncthing and line.startswith("!"):
                self._lines.append(Line(number, line, f"{line.rstrip('/ ')}/**"))
        elif not is_remark(line):
            self._notes[number] = f"line {number}, {line!r}, is no valid pattern"
        # Make no guesses about what a "!" line means. Such a line shares files, so a wrong guess would expose private
        # ones.
        if line.startswith("!") or is_remark(line):
            return
        for text in texts:
            words, is_list = listed(text)
            self._guesses += self._readings(number, line, [text, *words] if is_list else [text])
            if words and not is_list:
                self._doubtful[number] = _Patterns(self._readings(number, line, words[:1]), is_loose=True)
                self._words += self._readings(number, line, words)

    def _readings(self, number: int, line: str, texts: Iterable[str]) -> list[Line]:
        patterns = dict.fromkeys(pattern for text in texts for pattern in readings(text, self._folder))
        usable = (one for one in patterns if not loosely(one).startswith("!") and _is_valid(loosely(one)))
        return [Line(number, line, one) for one in usable if not (_RANGE.search(one) and one == line)]

    def _check_exceptions(self) -> None:
        """Warn about "!" lines that can have no effect, because their authors expected the syntax of another
        program.
        """
        exceptions = [line for line in self._lines if line.text.startswith("!")]
        for number, text, _ in exceptions:
            start = f"line {number}, {text!r},"
            # the file has only "!" lines, so the author probably meant "do not share"
            if len(exceptions) == len(self._lines):
                self._guesses += self._readings(number, text, [text[1:]])
                self._notes[number] = f"{start} follows no pattern in its file, so its files are not shared: remove it"
            # A final "*" cancels all earlier exceptions. The author probably expected Syncthing's rule, where the first
            # matching line decides.
            elif self._lines[-1].text.strip() in ("*", "**"):
                self._notes[number] = f"{start} has no effect, because the last matching line decides: move it down"

    def find(self, path: str) -> Line | None:
        """Return the line that excludes a path, or None. The path is relative to the folder of this file, and ends with
        "/" if it is a folder."""
        if self.error:
            return Line(0, "", "*")
        exact, loose = self._exact.find(path), loosely(path)
        for number, first_word in list(self._doubtful.items()):
            if first_word.find(loose):
                self._doubtful.pop(number, None)
        if exact is not None and not exact.text.startswith("!"):
            self._used.add(exact.number)
            return exact
        # A "!" line with a wildcard may cancel an earlier line by accident, and share private files. Note the earlier
        # line for a warning. A "!" line that names a single file, such as "!keep.log", is surely intended.
        if exact and "*" in exact.text and not self._is_of_syncthing and (earlier := self._excluding.find(path)):
            self._overruled[earlier.number] = self._overruled.get(earlier.number) or (
                f"line {earlier.number}, {earlier.text!r}, would exclude nothing, because line {exact.number} cancels "
                f"it, so {path!r} is not shared: move line {earlier.number} to the end, or remove it"
            )
            if earlier.number in self._upheld:
                return earlier
        guess = self._guess.find(loose)
        if guess is None or (exact is not None and self._wins(exact, guess)):
            return None
        self._guessed.setdefault(guess.number, path)
        return guess

    def _wins(self, line: Line, other: Line) -> bool:
        return line.number < other.number if self._is_of_syncthing else line.number > other.number

    def note_overruled(self, path: str) -> None:
        """Called with a path that the ignore file of a parent folder excludes. If a "!" line in this file tries to
        share that path, add a warning, because the line has no effect.
        """
        line = None if self.error else self._exact.find(path)
        if line is not None and line.text.startswith("!"):
            self._notes[line.number] = (
                f"line {line.number}, {line.text!r}, cannot share what another ignore file excludes: move it there"
            )

    def settle(self) -> bool:
        """For each line that matched no file in the last scan, also apply the patterns that its author probably meant.
        Returns whether ``find`` may now exclude more files.

        Such a guessed pattern is never withdrawn, because the files that a scan has skipped due to it would then count
        as deleted.
        """
        if self.error:
            return False
        cancelled = self._overruled.copy().keys() - self._used - self._upheld
        self._upheld |= cancelled
        guesses = self._guesses + [word for word in self._words if word.number not in self._doubtful]
        wanted = {line for line in guesses if line.number not in self._used or line.pattern == line.text.strip()}
        if wanted.issubset(self._guess.lines):
            return bool(cancelled)
        self._guess = _Patterns(sorted(wanted.union(self._guess.lines)), is_loose=True)
        return True

    @property
    def unmatched(self) -> list[Line]:
        """The lines that have excluded no file, neither as they are written nor by a guess."""
        matched = self._used | self._guessed.keys() | self._overruled.keys()
        patterns = (line for line in self._lines if not (line.text.startswith("!") or is_remark(line.text)))
        return [line for line in patterns if line.number not in matched]

    @property
    def problems(self) -> list[str]:
        """Warnings about the lines that probably do not say what their authors meant."""
        found = {number: text for number, text in dict(self._overruled).items() if number in self._upheld}
        if self._is_of_syncthing:  # the lines are correct in Syncthing's syntax, so don't suggest changes
            return [sentence for _, sentence in sorted(self._notes.items())]
        guessed = dict(self._guessed)
        lines = [] if self.error else [line for line in self._guess.lines if not line.text.startswith("!")]
        for number, text in {line.number: line.text.strip() for line in lines}.items():
            start = f"line {number}, {text!r}, matches nothing as it is written"
            if number in guessed and number in self._used:
                path = guessed[number]
                found[number] = (
                    f"line {number}, {text!r}, also keeps {path!r} from being shared: add a line with that spelling, "
                    f"or {'!/' + path!r} to share it"
                )
            elif number in guessed:
                found[number] = f"{start}. {guessed[number]!r} was probably meant, and is not shared"
            elif number not in self._used and (meant := intended(text, self._folder)) != text.replace("\\ ", " "):
                found[number] = f"{start}: write {meant!r}"
        return [sentence for _, sentence in sorted((self._notes | found).items())]


def _is_valid(pattern: str) -> bool:
    try:
        return any(one.include is not None for one in GitIgnoreSpec.from_lines([pattern]).patterns)
    except ValueError, re.error:
        return False
