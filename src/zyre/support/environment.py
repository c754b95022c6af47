"""Reads settings from environment variables. Their values may have quotes, and their names may be misspelt."""

from __future__ import annotations

import logging
import os
import sys
from collections.abc import Mapping
from typing import Final

__all__ = [
    "MAY_STAY",
    "TRIGGER_HEADER",
    "environment_with",
    "from_environment",
    "misspelt_variables",
    "warn_of_misspelt_variables",
    "with_trigger_mark",
]

#: A node that the program of a trigger starts has this header, with the value of ``ZYRE_TRIGGER``.
TRIGGER_HEADER: Final = "X-TRIGGER"
#: Follows that value if the command may keep running as a service.
MAY_STAY: Final = "+"
_PREFIX: Final = "ZYRE_"
#: The settings that environment variables can have, without the prefix.
_SETTINGS: Final = (
    "BRIDGES",
    "CLUSTER",
    "DASK_LOG",
    "DEVICE_SECRET_FILE",
    "DEVICE_STORE",
    "WIFI_PASSWORD",
    "EXTENSIONS",
    "FLIGHT_RECORDER",
    "INTERFACE",
    "JOIN",
    "MEMBERSHIP",
    "PRIVATE",
    "PROCESS_HOOKS",
    "RELAY",
    "REMEMBER",
    "SCOPE",
    "SECRET",
    "SECRET_FILE",
)
#: A name counts as misspelt if its similarity to a setting is at least this number. Other variables that begin with
#: ``ZYRE_`` must stay below it. Those that ``zyre on`` and ``zyre jobs`` pass to programs reach 0.62.
_SIMILARITY: Final = 0.7
#: Longest value of a variable, in bytes. With a value of 128 KiB, Linux refuses to start a program.
_LONGEST: Final = 128_000

_log = logging.getLogger("zyre")
_reported: set[str] = set()


def with_trigger_mark(headers: Mapping[str, str] | None) -> Mapping[str, str] | None:
    """Return the headers of a new node. If a trigger has started this program, they mark the node as its own."""
    trigger = from_environment("ZYRE_TRIGGER")
    if not trigger or not isinstance(headers, Mapping | None):  # the node reports a wrong type
        return headers
    return {TRIGGER_HEADER: trigger + MAY_STAY, **(headers or {})}


def from_environment(name: str) -> str:
    """The value of a variable without surrounding blanks and quotes; empty if the variable is not set.

    ``docker --env-file`` and some readers of .env files do not remove quotes. Do not use this function for secrets, in
    which every character counts.
    """
    value = os.environ.get(name, "").strip()
    if len(value) > 1 and value[0] == value[-1] and value[0] in "\"'":
        value = value[1:-1].strip()
    return value


def environment_with(texts: Mapping[str, str | None], nul: str = "\ufffd") -> dict[str, str]:
    """The guard for the environment of a command: the own variables, and ``texts`` with ``ZYRE_`` before their names.

    Values are UTF-8, whatever the locale is. NUL, which no variable can contain, becomes ``nul``. A variable is unset
    if its text is None or too long.
    """
    environment = dict(os.environ)
    if sys.platform == "win32":  # a Python program would read its input in the code page of the computer
        environment.setdefault("PYTHONIOENCODING", "utf-8")
    for name, text in texts.items():
        environment.pop(_PREFIX + name, None)
        if text is not None and len(value := text.replace("\0", nul).encode("utf-8", "replace")) <= _LONGEST:
            environment[_PREFIX + name] = os.fsdecode(value)
    return environment


def misspelt_variables() -> dict[str, str]:
    """The variables that look like a misspelt setting of zyre, each with the right name."""
    others = [name for name in os.environ if name.startswith(_PREFIX) and name[len(_PREFIX) :] not in _SETTINGS]
    if not others:
        return {}
    # imported only here, because hardly any process has such variables
    from zyre.support.spelling import closest

    found = {name: closest(name[len(_PREFIX) :], _SETTINGS, _SIMILARITY) for name in others}
    return {name: _PREFIX + right for name, right in found.items() if right is not None}


def warn_of_misspelt_variables() -> None:
    """Log a warning for each misspelt setting, once per process."""
    for name, right in misspelt_variables().items():
        if name not in _reported:
            _reported.add(name)
            _log.warning("the environment variable %s has no effect; did you mean %s?", name, right)
