"""Creates shared secrets, and distinguishes secrets from the other lines of a secret file.

A generated secret has a prefix, 160 random bits and a checksum, so that damage to it can be detected:

    zsec1-abcd-efgh-ijkl-mnop-qrst-uvwx-yz23-4567-0123abcd

The checksum is part of the secret itself, so the file needs no special format: it has one secret on each line. People
can add lines of their own, and ``ZYRE_SECRET=$(cat FILE)`` reads the same secret from it.
"""

from __future__ import annotations

import base64
import os
import re
from collections.abc import Iterable, Sequence
from typing import Final

from zyre.support.disk.checked_format import checksum_of

__all__ = [
    "SECRET_FOLLOWS",
    "are_passphrases",
    "damage_in",
    "is_declared",
    "may_be_cut",
    "new_secret",
    "other_than_secret",
]

#: If this comment precedes a line, that line is accepted as a secret even if it looks like a title or a remark.
SECRET_FOLLOWS: Final = "# the next line is a secret"
_PREFIX: Final = "zsec1-"
#: Size of a secret in bytes. 160 bits are too many to guess, and few enough to read out over a telephone.
_SECRET_BYTES: Final = 20
_GROUP_CHARS: Final = 4
#: Matches a truncated secret in a file that an earlier version has stored, with eight groups and no prefix.
_EARLIER_BEGINNING: Final = re.compile(r"([a-z2-7]{4}-){1,7}[a-z2-7]{0,3}|([a-z2-7]{4}-){1,6}[a-z2-7]{4}")
#: The characters that begin a comment in common languages. The last one is the "#" of East Asian keyboards.
_REMARK_SIGN: Final = r"(?i:rem\b|//|/\*|\*|;|--|::|%|!|>|<!--|\uff03)"
#: Patterns of lines that people and programs write around a secret. Each key is the description for the error message.
_FRAMES: Final = {
    "looks like a remark": rf"{_REMARK_SIGN}.*|' .*|\(.*\)|.*(\*/|-->)",
    "looks like a heading or a frame": r"\[.*\]|<.*>|=+ .*|```.*|[\W_]{1,3}|[-=_*~+. ]+",
    "looks like a setting": r"(?!(export\s+)?ZYRE_SECRET\b)((export\s+)?[A-Z_]+=[^=]|[\w\"' -]+(: | = )).*",
    "looks like a date": r"\d{1,4}([-./])\d\d?\1\d{1,4}( [\d:]+)?",
}
_NOUN: Final = r"(secrets?|pass(word|wort|phrase)s?|keys?|zyre|cluster|geheimnis)"
#: Matches a title or a note that has no comment character, such as "Secret of the workshop".
_TITLE: Final = re.compile(
    rf"(?i){_NOUN}([\s,;].*)?|.*[\s,;]{_NOUN}[.!]?|.*\s({_NOUN}\s(of|for|from|is|here)|zyre)\s.*"
    r"|(do not|don't|created|generated|changed|valid until)\s.*"
)
#: Matches a passphrase that begins with "the", "our", "my" or "a", such as "the new secret of the lab".
_PASSPHRASE: Final = re.compile(r"(the|our|my|a) [\w ]+")
#: Matches a password from a generator. It is accepted as a secret even if it begins with a comment character.
_RANDOM: Final = re.compile(r"(?=.*[a-z])(?=.*[A-Z])(?=.*\d)(?!.*[a-z]{6})\S{12,}")


def are_passphrases(lines: Iterable[str]) -> bool:
    """Whether all lines are passphrases of the same style, such as "the old secret" and "the new secret".

    A file looks like that while a secret is being rotated, so none of these lines should be rejected as a title.
    """
    return all(map(_PASSPHRASE.fullmatch, lines))


def is_declared(lines: Sequence[str], number: int) -> bool:
    """Whether the line with this number, counted from 1, is below the comment ``SECRET_FOLLOWS``."""
    return number > 1 and lines[number - 2].lower().strip("# .:\t\n") == SECRET_FOLLOWS.removeprefix("# ")


def other_than_secret(line: str, *, is_alone: bool) -> str:
    """If a line of a secret file was probably not meant as a secret, describe it, as in "looks like a date". Otherwise
    return an empty text. Such a line would be a weak secret: others may have the same line, or can guess it.

    ``is_alone`` means that no other line of the file could be the secret. In that case, only an obvious comment is
    rejected.
    """
    if is_alone:
        return "looks like a remark" if re.match(r"(//|;|REM|--|::|/\*|<!--)\s", line) else ""
    if line.endswith(":"):
        return "ends with ':' and looks like a label"
    if _RANDOM.fullmatch(line):
        return ""
    for what, pattern in _FRAMES.items():
        if re.fullmatch(pattern, line):
            return what
    return "looks like a title or a note" if _TITLE.fullmatch(line) else ""


def new_secret() -> str:
    """Create a secret for a cluster."""
    letters = base64.b32encode(os.urandom(_SECRET_BYTES)).decode().lower()
    groups = "-".join(letters[at : at + _GROUP_CHARS] for at in range(0, len(letters), _GROUP_CHARS))
    return f"{_PREFIX}{groups}-{checksum_of(groups)}"


def damage_in(text: str) -> str:
    """Return the reason why the text of a secrets file is damaged, or an empty text."""
    if "\0" in text:
        return "it contains zero bytes"
    if not text.strip():
        return "it contains no secret"
    for number, line in enumerate(map(str.strip, text.splitlines()), 1):
        groups, _, checksum = line[len(_PREFIX) :].rpartition("-")
        has_checksum = bool(groups) and checksum == checksum_of(groups)
        if has_checksum != line.startswith(_PREFIX) or (line and _PREFIX.startswith(line)):
            return f"the secret in line {number} is cut off or changed"
    return ""


def may_be_cut(text: str) -> bool:
    """Whether the file seems to end in the middle of a secret that an earlier version has stored. That format has no
    checksum, so the text could also be a complete secret that a person has chosen.
    """
    return _EARLIER_BEGINNING.fullmatch(text.rpartition("\n")[2]) is not None
