r"""Recognises the lines of a ``.zyreignore`` that cannot be taken literally.

People write a folder as their system shows it, such as ``private\`` or ``./private/``, or use the syntax of another
program. git accepts such a line and matches nothing, so the private files would be sent.

The verdict does not depend on the files in the folder. A right line often matches nothing, too, because its files exist
only on another computer.
"""

from __future__ import annotations

import os
import re
import unicodedata
from pathlib import Path
from typing import Final

__all__ = ["mistake_in"]

_ABSOLUTE: Final = "is an absolute path; write the path within the folder of the ignore file, such as '/private/'"
#: An escaped punctuation mark or space. Other backslashes probably separate the folders of a Windows path.
_ESCAPED: Final = re.compile(r"\\[^\w\\/*.]|(?:^|(?<=/))\\\*")
#: Brackets that git and pathspec read alike, with single characters and ascending ranges of letters or digits.
_BRACKETS: Final = re.compile(r"\[[!^]?+(?![^]]*([-&|~])\1)-?(?:(?:[0-9]-[0-9]|[a-zA-Z]-[a-zA-Z])-?|[^][\\/-])+-?\]")
#: Expressions that find a mistake, each with its cause and remedy. They see a line without its "!", in which "_" has
#: replaced each escaped character, and "?" each pair of brackets.
_MISTAKES: Final = {
    r"(?i:^(file:|[a-z]:[/\\]|~[/\\]|%\w+%|\$(home\b|\{|env:)))": _ABSOLUTE,
    r"^/(home|Users|Volumes|mnt|run/media)/[^/]+/.": _ABSOLUTE,
    r"^\^|.\$$": "is a regular expression; write a pattern such as '*.pdf'",
    r"\\": "has a backslash; separate folders with '/', and write '[*]' for a star in a name",
    r"^\(\?[a-z]+\)": "has a prefix of Syncthing; remove it",
    r"\{.*,.*\}": "has alternatives in braces; write one pattern on each line",
    r"^[\"`\u201c\u201e\u00ab]|^['\u2018].*['\u2019]/?$": "is in quotes; remove them",
    r"\s(#(\s|\D)|//|/\*|::|;|<!--|(REM|rem|--)\s)|/#[^#]*$": "has a comment; put it on its own line, after '#'",
    r"(^|/)\.\.?(/|$)|//|^/?$": "has '.', '..' or nothing as the name of a folder; write a path such as '/private/'",
    r"^\s": "begins with a space; remove it",
    r"(?i)^([-+*\u2022\u2013]\s|(--)?(exclude|ignore)\s*[=:]|--exclude\s)": "has a bullet or a keyword; remove it",
    r"\t|/[,;| ]|\w[,;|].*[^/]$|\*\.\w+[,;| ]+\S*[*/]": (
        "has several patterns; write one on each line, or put '\\' before a separator that is a part of a name"
    ),
    r"\[": "has brackets that are not closed or not supported; write a list such as '[a-z_]', or '\\['",
    r"^(?=.*/.)[^*?]*[^*?/]\*{2,}(/|$)": "has '**' at the end of a name, where versions of git differ; write '*'",
}
#: It looks like two patterns, but is one name, and stands in the usual .gitignore for Python.
_OF_COVERAGE: Final = "*.py,cover"
_COMPILED: Final = [(re.compile(expression), why) for expression, why in _MISTAKES.items()]


def mistake_in(line: str, folder: Path) -> str:
    """Return the cause and the remedy if a line of an ignore file in ``folder`` cannot be taken literally. Otherwise
    return an empty string.
    """
    if line.lstrip(" \t").startswith("#"):  # git takes an indented comment for a pattern, which does no harm
        return ""
    if line.strip() == _OF_COVERAGE:
        return ""
    text = _BRACKETS.sub(_placeholder, _ESCAPED.sub("_", line.removeprefix("!"))).rstrip(" \t\r")
    if text.startswith((f"{folder.as_posix()}/", f"{os.path.realpath(folder)}/")):
        return _ABSOLUTE
    for character in text:
        if _is_invisible(character):
            return f"has the invisible character U+{ord(character):04X}; type the line again, or write '*' in its place"
    return next((why for expression, why in _COMPILED if expression.search(text)), "")


def _placeholder(brackets: re.Match[str]) -> str:
    is_ascending = all(first <= last for first, last in re.findall(r"(\w)-(\w)", brackets[0]))
    return "?" if is_ascending else "["


def _is_invisible(character: str) -> bool:
    # Joiners are a part of Persian words and of emoji. Unusual spaces are harmless, because they also match plain ones.
    return character not in "\t\u200c\u200d" and unicodedata.category(character) in ("Cc", "Cf", "Zl", "Zp")
