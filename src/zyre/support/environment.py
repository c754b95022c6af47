"""Reads zyre's settings from environment variables. Strips quotes from their values, and warns about misspelt names."""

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

#: A trigger runs a command in response to an event. If that command creates a node, the node gets this header with the
#: value of ``ZYRE_TRIGGER``, which identifies it as belonging to the trigger.
TRIGGER_HEADER: Final = "X-TRIGGER"
#: Appended to the value of TRIGGER_HEADER if the command may keep running as a service.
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
    "OPEN",
    "PAIRINGS",
    "PRIVATE",
    "PROCESS_HOOKS",
    "RELAY",
    "REMEMBER",
    "SCOPE",
    "SECRET",
    "SECRET_FILE",
)
#: An unknown ``ZYRE_`` variable is reported as a typo if its similarity to the name of a setting is at least this
#: value. The variables that zyre itself passes to programs must stay below it; those of ``zyre on`` and ``zyre jobs``
#: reach 0.62.
_SIMILARITY: Final = 0.7
#: Maximum size of a variable's value in bytes. Linux refuses to start a program if a value reaches 128 KiB.
_MAX_VALUE_BYTES: Final = 128_000

_log = logging.getLogger("zyre")
_reported: set[str] = set()


def with_trigger_mark(headers: Mapping[str, str] | None) -> Mapping[str, str] | None:
    """Return the headers for a new node. If a trigger has started this program, TRIGGER_HEADER is added, so that the
    node can be recognised as belonging to that trigger.
    """
    trigger = from_environment("ZYRE_TRIGGER")
    if not trigger or not isinstance(headers, Mapping | None):  # invalid headers are left for the node to report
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
    """Return the environment for a child process: this process's variables, plus one ``ZYRE_<name>`` for each item of
    ``texts``.

    The texts may come from peers, so they are made safe here. They are encoded as UTF-8 in any locale, and NUL, which a
    variable cannot contain, is replaced by ``nul``. If a text is None or too long, its variable is unset.
    """
    environment = dict(os.environ)
    # Otherwise, a child that is written in Python would decode its input with the Windows code page.
    if sys.platform == "win32":
        environment.setdefault("PYTHONIOENCODING", "utf-8")
    for name, text in texts.items():
        environment.pop(_PREFIX + name, None)
        if text is not None and len(value := text.replace("\0", nul).encode("utf-8", "replace")) <= _MAX_VALUE_BYTES:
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
