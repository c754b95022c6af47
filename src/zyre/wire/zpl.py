"""ZPL (4/ZPL), ZeroMQ's format for configuration files and certificates: a tree of settings, structured by indentation.

    server
        timeout = 10000         # milliseconds
    zgossip
        bind
            endpoint = "tcp://*:5670"

This module reads the files of CZMQ's zconfig, and writes files that zconfig can read. If zconfig rejects something that
4/ZPL allows, such as an unclosed quote, this module follows the specification.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Final

from zyre.errors import InvalidConfig

__all__ = ["Setting", "format_zpl", "parse_zpl"]

_INDENT: Final = 4
_NAME: Final = re.compile(r"[A-Za-z0-9$\-_@.&+/]+")
_BLANKS: Final = " \t\r\v\f"


@dataclass(slots=True)
class Setting:
    """A setting: a name, a value, and the settings below it, in the order of the file.

    ``parse_zpl`` returns the root of the tree, which has no name. The root's ``comments`` are the lines of the file
    that start with ``#``. Names may occur several times. A path such as ``"zgossip/bind/endpoint"`` follows the first
    setting with each name.
    """

    name: str = ""
    value: str = ""
    children: list[Setting] = field(default_factory=list)
    comments: list[str] = field(default_factory=list)

    def locate(self, path: str) -> Setting | None:
        """The setting at ``path`` below this one; None if there is none."""
        found: Setting | None = self
        for name in _names(path):
            found = next((child for child in found.children if child.name == name), None) if found else None
        return found

    def get(self, path: str, default: str = "") -> str:
        """The value at ``path`` below this setting, or ``default`` if there is no such setting."""
        found = self.locate(path)
        return default if found is None else found.value

    def put(self, path: str, value: str) -> None:
        """Set the value at ``path`` below this setting. Missing settings on the way are created. Raises
        InvalidConfig."""
        if not _names(path):
            raise InvalidConfig(f"{path!r} is not the path of a setting; use a path such as 'server/timeout'")
        setting = self
        for name in _names(path):
            _check_name(name)
            child = next((child for child in setting.children if child.name == name), None)
            if child is None:
                child = Setting(name)
                setting.children.append(child)
            setting = child
        _quoted(value)
        setting.value = value

    def add(self, name: str, value: str = "") -> Setting:
        """Add a setting directly below this one, and return it. Other settings may have the same name. Raises
        InvalidConfig."""
        _check_name(name)
        _quoted(value)
        self.children.append(Setting(name, value))
        return self.children[-1]

    def named(self, name: str) -> list[Setting]:
        """All settings with this name directly below this one, in order."""
        return [child for child in self.children if child.name == name]

    def __iter__(self) -> Iterator[Setting]:
        """Iterate over the settings directly below this one."""
        return iter(self.children)


def _names(path: str) -> list[str]:
    return [name for name in path.split("/") if name]


def _check_name(name: str) -> None:
    if not _NAME.fullmatch(name) or name.startswith("/") or name.endswith("/"):
        raise InvalidConfig(f"{name!r} is not a valid name of a setting: use letters, digits and $-_@.&+")


# -- parsing a file ----------------------------------------------------------------------------------------------------


def parse_zpl(text: str) -> Setting:
    """Parse the text of a file. Raises InvalidConfig with the number of the line."""
    root = Setting()
    path = [root]
    for number, line in enumerate(text.split("\n"), 1):
        content = line.partition("\0")[0].rstrip(_BLANKS)
        if content.startswith("#"):
            root.comments.append(content[1:])
        elif content:
            try:
                depth, setting = _read_line(content, len(path))
            except InvalidConfig as error:
                raise InvalidConfig(f"line {number} {error}") from None
            if setting is not None:
                del path[depth + 1 :]
                path[-1].children.append(setting)
                path.append(setting)
    return root


def _read_line(line: str, most: int) -> tuple[int, Setting | None]:
    """Parse one line. Returns its indentation level and its setting, which is None for a comment. Raises InvalidConfig
    if the line is malformed, or if its setting is indented by ``most`` levels or more.
    """
    rest = line.lstrip(" ")
    depth, uneven = divmod(len(line) - len(rest), _INDENT)
    if uneven:
        raise InvalidConfig("is not indented by a multiple of four spaces")
    if rest.startswith("#"):
        return depth, None
    if rest.startswith("\t"):
        raise InvalidConfig("is indented with a tab: use four spaces for each level")
    name = _NAME.match(rest)
    if name is None:
        raise InvalidConfig(f"has no name: {rest!r}")
    if depth >= most:
        raise InvalidConfig("is indented by more than one level relative to the line before it")
    return depth, Setting(name.group(), _read_value(rest[name.end() :].lstrip(_BLANKS)))


def _read_value(rest: str) -> str:
    if not rest or rest.startswith("#"):
        return ""
    if not rest.startswith("="):
        raise InvalidConfig(f"has {rest!r} where '=' or nothing is expected")
    rest = rest[1:].lstrip(_BLANKS)
    if rest[:1] in ('"', "'"):
        value, closing, after = rest[1:].partition(rest[0])
        after = after.lstrip(_BLANKS)
        if closing and after and not after.startswith("#"):
            raise InvalidConfig(f"has {after!r} after the closing quote")
        if closing:
            return value
    return rest.partition("#")[0].rstrip(_BLANKS)


# -- writing a file ----------------------------------------------------------------------------------------------------


def format_zpl(root: Setting) -> str:
    """The text of a file in the style of zconfig: comments first, values in double quotes. Raises InvalidConfig."""
    lines = [f"#{comment}" for comment in root.comments]
    if lines:
        lines.append("")
    for child in root.children:
        _write(child, 0, lines)
    return "".join(f"{line}\n" for line in lines)


def _write(setting: Setting, depth: int, lines: list[str]) -> None:
    _check_name(setting.name)
    bare = setting.children and not setting.value
    lines.append(" " * (_INDENT * depth) + setting.name + ("" if bare else f" = {_quoted(setting.value)}"))
    for child in setting.children:
        _write(child, depth + 1, lines)


def _quoted(value: str) -> str:
    """Quote a value with a kind of quote that it does not contain, because ZPL has no escapes. A value that contains
    both kinds is left unquoted if it can be read back that way. Otherwise InvalidConfig is raised.
    """
    if any(character in value for character in "\n\0"):
        raise InvalidConfig(f"the value {value!r} contains a line break or NUL, which ZPL cannot store")
    for quote in ('"', "'"):
        if quote not in value:
            return f"{quote}{value}{quote}"
    if value[0] in "\"'" or "#" in value or value != value.strip(_BLANKS):
        raise InvalidConfig(f"ZPL cannot store the value {value!r}: it contains both kinds of quotes")
    return value
