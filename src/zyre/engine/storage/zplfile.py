"""Reads and writes settings files in ZPL, the format of CZMQ. A file is replaced in one step, so that no reader sees an
incomplete file. People edit these files, so they have no checksum.
"""

from __future__ import annotations

import os
import re
from pathlib import Path

from zyre.errors import InvalidConfig
from zyre.security.certificate import SECRET_SUFFIX
from zyre.support.disk.damage import DamagedSettings
from zyre.support.disk.plain_files import not_plain, odd_character
from zyre.support.disk.syncing import write_file
from zyre.support.disk.textfiles import decode_text, read_bytes, user_path
from zyre.wire.zpl import Setting, format_zpl, parse_zpl

__all__ = ["load_zpl", "save_zpl"]


def load_zpl(
    path: str | os.PathLike[str], *, loss: str = "it is not used", remedy: str = "Restore it from a backup"
) -> Setting:
    """Read a settings file. Raises OSError if the file cannot be read, and InvalidConfig, with the file name and the
    line, if it has a syntax error. Raises DamagedSettings if the file is empty or is not plain text; ``loss`` and
    ``remedy`` go into that message, and tell the user what is lost and what to do.

    Bytes that are not valid UTF-8 are accepted, and stay unchanged when the settings are saved again.
    """
    data = read_bytes(path)
    if why := not_plain(data):
        raise DamagedSettings(path, why, loss, remedy)
    text = decode_text(data, lenient=True)
    if not text or "\0" in text:
        raise DamagedSettings(path, "it contains zero bytes" if text else "it is empty", loss, remedy)
    # Old Macs end lines with CR alone. Convert CR only if the file has no LF, because otherwise a CR may belong to a
    # value.
    if "\n" not in text:
        text = text.replace("\r", "\n")
    # A text that was copied from an email can have no-break spaces at the ends of its lines.
    text = "\n".join(line.rstrip(" \t\r\xa0") for line in text.split("\n"))
    try:
        return parse_zpl(text)
    except InvalidConfig as error:
        line = re.match(r"line (\d+)", str(error))
        odd = line and odd_character(text.split("\n")[int(line[1]) - 1])
        if line and not odd and os.fspath(path).endswith(SECRET_SUFFIX):
            # The parser's message may quote the line with the secret key.
            raise DamagedSettings(path, f"{line[0]} has a syntax error", loss, remedy) from None
        raise InvalidConfig(f"{os.fspath(path)}: {f'{line[0]} {odd}' if line and odd else error}") from None


def save_zpl(root: Setting, path: str | os.PathLike[str], *, private: bool = False) -> None:
    """Write or replace a settings file in one step. With ``private``, only the file's owner can ever read it.

    Raises OSError, InvalidConfig.
    """
    text = format_zpl(root) or "\n"  # an empty file would count as damaged
    data = text.encode("utf-8", "surrogateescape")
    write_file(Path(user_path(path)).resolve(), data, private=private)
