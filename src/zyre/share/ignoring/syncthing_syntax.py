"""Translates the lines of Syncthing's ``.stignore``. Source: users/ignoring.rst in https://github.com/syncthing/docs

The first matching line decides. A pattern matches at any depth unless it begins with "/", and it also matches all that
is in a matching folder. An earlier "!" line can share files within an excluded folder.
"""

from __future__ import annotations

import os
import re
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Final

from zyre.share.ignoring.ignore_lines import MARK, Line, read_lines
from zyre.share.ignoring.patterns import Pattern, Patterns

__all__ = ["OF_SYNCTHING", "OWN_LINE", "syncthing_lines", "syncthing_pattern", "syncthing_patterns"]

OF_SYNCTHING: Final = ".stignore"
#: Syncthing never sends its ignore file.
OWN_LINE: Final = Line("Syncthing's own file", f"/{OF_SYNCTHING}")
#: The prefixes of a line. They come in any order, but each only once.
_PREFIXES: Final = re.compile(r"(?:(?(1)(?!)|(!))|(?(2)(?!)|(\(\?i\)))|(?(3)(?!)|(\(\?d\))))*")
#: Syncthing does not look into an excluded folder for the sake of a "!" line that names an entry of the top folder.
_IN_TOP_FOLDER: Final = re.compile(r"(!|\(\?[id]\))+/((?!\*\*)[^/])*(\*\*)?(/|/\*\*)?")
_TOKEN: Final = re.compile(r"\\.|\*\*|\[(?:\\.|[^]\\])*\]|.", re.DOTALL)
_WILDCARDS: Final = {"**": ".*", "*": "[^/]*"}
_DEFAULT_ESCAPE: Final = "|" if os.name == "nt" else "\\"


def syncthing_lines(path: Path, is_new: Callable[[Path], bool], *, is_included: bool = False) -> Iterator[Line]:
    """Yield the lines with patterns, also those of included files. Raises OSError and ValueError.

    ``is_new`` is called with each included file before it is read. If it returns False, the file is skipped.
    """
    escape, is_first = _DEFAULT_ESCAPE, True
    for line in read_lines(path, is_included=is_included, keeps_mark=True):
        text = line.text.removeprefix(MARK).strip()
        if not text or text.startswith("//"):
            continue
        line.require_utf8()
        if line.text.startswith(MARK) and re.match(r"#|(\(\?[id]\))*!", text):
            raise line.refusal("follows a byte-order mark, which hides it from Syncthing; put an empty line before it")
        if text.startswith("#escape"):
            if not (found := re.fullmatch(r"#escape\s*=\s*(\S)", text)):
                raise line.refusal("names no single character; write a line such as '#escape=|'")
            if not is_first:
                raise line.refusal("must come before all patterns, and only once; move it up, or remove it")
            escape = found[1]
        elif text.startswith("#include"):
            if not (name := text.partition(" ")[2].strip()):
                raise line.refusal("names no file; write a line such as '#include more.txt'")
            if is_new(other := Path(os.path.normpath(f"{path.parent}/{name}"))):
                if not other.is_file():
                    raise line.refusal("includes a file that is missing; create it, or remove the line")
                yield from syncthing_lines(other, is_new, is_included=True)
        else:
            yield Line(line.place, text if escape == "\\" else _with_backslashes(text, escape))
        is_first = False


def _with_backslashes(text: str, escape: str) -> str:
    """Rewrite a line that has another escape character, so that the backslash is its escape character."""
    text = text.replace("\\", "/") if os.name == "nt" else text
    return re.sub(rf"{re.escape(escape)}(.?)", r"\\\1", text)


def syncthing_patterns(lines: list[Line]) -> Patterns:
    """Return the patterns for the result of ``syncthing_lines``. Raises ValueError if a line is invalid."""
    patterns, has_exceptions = [], False
    for line in (OWN_LINE, *lines):
        pattern = syncthing_pattern(line, str)
        patterns.append(pattern._replace(has_exceptions=has_exceptions))
        has_exceptions |= pattern.is_exception and not _IN_TOP_FOLDER.fullmatch(line.text)
    return Patterns(patterns)


def syncthing_pattern(line: Line, spell: Callable[[str], str]) -> Pattern:
    """Translate one line. ``spell`` converts the characters of its pattern. Raises ValueError."""
    prefixes = _PREFIXES.match(line.text)
    assert prefixes is not None
    is_exception, folds_case = bool(prefixes[1]), bool(prefixes[2])
    glob = spell(line.text[prefixes.end() :])
    if not glob:
        raise line.refusal("has no pattern; add one, or remove the line")
    if glob.endswith("/"):
        glob += "**"
    is_anchored = glob.startswith("/")
    glob = glob.removeprefix("/" if is_anchored else "**/")
    globs = [glob] if is_exception else [glob, *_overlapping(glob)]
    try:
        expression = "|".join(_expression(one, is_exception) for one in globs)
    except ValueError as error:
        raise line.refusal(str(error)) from None
    return Pattern(line, f"(?{'i' * folds_case}:{expression})(?:/.*)?", is_exception, is_anchored)


def _overlapping(glob: str) -> Iterator[str]:
    """Yield patterns in which the texts around a "**" overlap. Syncthing often lets ``a/**/b`` match ``a/b``."""
    for found in re.finditer(r"\*\*([^][*?{},\\]+)", glob):
        start, end = glob[: found.start()], glob[found.start(1) :]
        yield from (start + end[length:] for length in range(1, len(found[1]) + 1) if start.endswith(end[:length]))


def _expression(glob: str, is_exception: bool) -> str:
    # Whether "?" and brackets match beside letters outside of ASCII depends in Syncthing on the rest of the line. An
    # exception must not share more than there.
    guard = "" if not is_exception else r"(?=[\0-.0-\x7f])" if glob.isascii() else "(?!)"
    parts, depth = [], 0
    for token in _TOKEN.findall(glob):
        if token in ("[", "\\"):
            raise ValueError(f"has a lone '{token}'; remove it, or put the escape character before it")
        if token == "{":
            parts.append("(?:")
            depth += 1
        elif depth and token in (",", "}"):
            parts.append("|" if token == "," else ")")
            depth -= token == "}"
        elif token == "?" or token.startswith("["):
            parts.append(guard + ("[^/]" if token == "?" else _brackets(token[1:-1])))
        else:
            parts.append(_WILDCARDS.get(token) or re.escape(token[-1]))
    if depth:
        raise ValueError("has a lone '{'; remove it, or put the escape character before it")
    return "".join(parts)


def _brackets(content: str) -> str:
    """Translate what is between brackets: either one range or a list of characters, possibly after a "!"."""
    start, content = "[^" if content.startswith("!") else "[", content.removeprefix("!")
    if content and content[1:2] != "-":
        return start + re.escape(re.sub(r"\\(.)", r"\1", content)) + "]"
    if len(content) == 3 and content[0] <= content[2]:
        return f"{start}{re.escape(content[0])}-{re.escape(content[2])}]"
    raise ValueError("has brackets that Syncthing refuses; write one range, as in '[a-z]', or a list, as in '[abc]'")
