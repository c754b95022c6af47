"""Translates the lines of a ``.zyreignore``, which have the syntax of ``.gitignore``.

pathspec translates the wildcards. It does not decide which line wins, because it also applies a line to everything
below a matching folder. git tests each folder and file by itself, so ``!Docs/`` does not cancel an earlier ``*.key``.
"""

from __future__ import annotations

import re
from collections.abc import Callable
from pathlib import Path
from typing import Final

from pathspec.patterns.gitignore.basic import GitIgnoreBasicPattern

from zyre.share.ignoring.ignore_lines import Line
from zyre.share.ignoring.mistakes import mistake_in
from zyre.share.ignoring.patterns import Pattern, Patterns

__all__ = ["git_pattern", "git_patterns"]

#: A line without its trailing spaces, except for an escaped one.
_TRIMMED: Final = re.compile(r"(?:\\.|[^\\])*?(?= *\Z)", re.DOTALL)


def git_patterns(lines: list[Line], folder: Path) -> Patterns:
    """Return the patterns of an ignore file in ``folder``. Raises ValueError if a line cannot be taken literally."""
    lines = [line for line in lines if line.text.strip() and not line.text.startswith("#")]
    for line in lines:
        line.require_utf8()
        if why := mistake_in(line.text, folder):
            raise line.refusal(why)
    if lines and all(line.text.startswith("!") for line in lines):
        raise lines[0].refusal("is an exception, but its file excludes nothing; remove the '!' to keep files back")
    return Patterns((git_pattern(line, _bytewise) for line in reversed(lines)), _bytewise)


def git_pattern(line: Line, spell: Callable[[str], str]) -> Pattern:
    """Translate one line. ``spell`` converts the characters of its pattern. Raises ValueError."""
    trimmed = _TRIMMED.match(line.text)
    text = trimmed[0] if trimmed else line.text
    glob = re.sub(r"\*{3,}", "**", spell(text.removeprefix("!")))
    is_for_folders, glob = glob.endswith("/"), glob.removesuffix("/")
    is_anchored, glob = "/" in glob, glob.removeprefix("/")
    if glob == "**" or glob.endswith("/**"):
        glob += "/*"
    while glob.startswith("**/"):
        is_anchored, glob = False, glob.removeprefix("**/")
    return Pattern(line, _expression(glob), text.startswith("!"), is_anchored, is_for_folders)


def _expression(glob: str) -> str:
    # pathspec would strip white space from the end.
    expression, _ = GitIgnoreBasicPattern.pattern_to_regex("/" + re.sub(r"\\?(\s)\Z", r"[\1]", glob))
    # Unlike in git, its negated brackets would match a slash.
    return re.sub(r"\[\^(?!/)", "(?!/)[^", expression or "(?!)").removeprefix("^")


def _bytewise(text: str) -> str:
    """Return a text with one character for each byte, because git's ``?`` and brackets match single bytes."""
    return text if text.isascii() else text.encode(errors="surrogatepass").decode("ascii", "surrogateescape")
