"""Lets a password or key come from a prompt, a file or a variable, so that it need not stand in the command line.

A secret that does stand there is overwritten in the process list by ``zyre_command``, which must know its option.
"""

from __future__ import annotations

import os
import re
import sys
from typing import Any, Final
from urllib.parse import quote

import click

from zyre.cli.common.terminal import ask_secret
from zyre.support.disk.textfiles import not_utf8, read_text

__all__ = ["SOURCES", "AddressWithSecret", "Secret", "read_secret"]

#: For help texts.
SOURCES: Final = "'-' asks for it; file:PATH and env:NAME read it."

#: The start of an address whose password, or token, is given by its source.
_ADDRESS: Final = re.compile(r"(?P<start>[a-z]+://(?:[^:/@]*:)??)(?P<source>-|env:\w+|file:.+)(?=@[^@]*\Z)")


def read_secret(text: str, name: str) -> str:
    """Return the secret that ``-``, ``file:PATH`` or ``env:NAME`` stands for, and any other text unchanged. ``name`` is
    the prompt. Raises click.BadParameter, click.Abort."""
    kind, colon, place = text.partition(":")
    if text == "-" and sys.stdin.isatty():
        return ask_secret(name)
    if text == "-":
        secret, source = _first_line_of_input(), "standard input"
    elif colon and kind == "file":
        secret, source = _first_line(place), f"the first line of {place}"
    elif colon and kind == "env":
        secret, source = os.environ.get(place, ""), f"the variable {place}"
    else:
        return text
    if not secret:  # an empty key or PIN would admit everybody
        raise click.BadParameter(f"{source} is empty")
    return secret


def _first_line(path: str) -> str:
    try:
        return read_text(path).partition("\n")[0]
    except OSError as error:
        raise click.BadParameter(f"{path} cannot be read: {error.strerror}") from None
    except UnicodeDecodeError as error:
        raise click.BadParameter(f"{path} {not_utf8(error)[1]}") from None


def _first_line_of_input() -> str:
    """Read no further than the line's end, because the command may read its messages from the rest."""
    line = b""
    while (byte := os.read(sys.stdin.fileno(), 1)) not in (b"", b"\n"):
        line += byte
    return line.decode("utf-8-sig", "surrogateescape").removesuffix("\r")


class Secret(click.types.StringParamType):
    """A password or key, or its source; see ``read_secret``."""

    def __init__(self, prompt: str) -> None:
        self._prompt = prompt

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> str:
        """Return the secret. While the shell completes a command, nothing is read."""
        text: str = super().convert(value, param, ctx)
        return text if ctx is not None and ctx.resilient_parsing else self._read(text)

    def _read(self, text: str) -> str:
        return read_secret(text, self._prompt)


class AddressWithSecret(Secret):
    """An address that may contain a password, or its source: ``mqtt://mia:env:PASSWORD@broker``."""

    def _read(self, text: str) -> str:
        if (found := _ADDRESS.match(text)) is None:
            return text
        secret = quote(super()._read(found["source"]), safe="", errors="surrogateescape")
        return found["start"] + secret + text[found.end() :]
