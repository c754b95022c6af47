"""Finds out whether a sandbox would kill this process for a system call.

A seccomp filter, such as systemd's ``SystemCallFilter=``, usually does not let a forbidden call fail: it kills the
process. A process cannot read its own filter. But children inherit it, so a child tries the calls first.
"""

from __future__ import annotations

import os
import sys
from functools import cache
from typing import Final, Literal, TypeAlias

__all__ = ["Call", "is_fatal", "is_safe"]

#: The calls that zyre can do without, and that ``@system-service`` or ``~@privileged @resources`` forbid.
Call: TypeAlias = Literal["adjtimex", "chown", "fchown", "setpriority"]

#: Timeout for the child in seconds. It usually needs a tenth of a second.
_PROBE_TIMEOUT: Final = 20.0


def is_safe(call: Call) -> bool:
    """Whether this process is known to survive the call. The call can still fail with an error."""
    filters = _filters()
    return not filters or _probe(filters).get(call) == "safe"


def is_fatal(call: Call) -> bool:
    """Whether the call is known to kill this process. If no child can be started, a call is neither safe nor fatal."""
    filters = _filters()
    return bool(filters) and _probe(filters).get(call) == "fatal"


def _filters() -> bytes:
    """Return a description of this thread's filters that changes if the program adds one. It is empty without any."""
    if sys.platform not in ("linux", "android"):
        return b""
    try:
        with open("/proc/thread-self/status", "rb") as status:
            lines = [line for line in status if line.startswith(b"Seccomp")]
    except OSError:
        return b"unknown"
    return b"" if all(line.split()[-1] == b"0" for line in lines) else b"".join(lines)


@cache
def _probe(filters: bytes) -> dict[str, str]:
    """Return the child's verdict on each call. ``filters`` is only the key of the cache."""
    import subprocess

    if not _can_run_modules():
        return {}
    command = [sys.executable, "-P", "-m", "zyre.support.system.sandbox_probe"]
    try:
        done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, timeout=_PROBE_TIMEOUT)
    except (OSError, subprocess.SubprocessError):
        return {}
    lines = (line.partition(" ") for line in done.stdout.decode(errors="replace").splitlines())
    return {call: verdict for call, _, verdict in lines}


def _can_run_modules() -> bool:
    """Whether ``sys.executable`` is Python or zyre's one file. In a frozen or embedding application, it is that
    application, which must not be started a second time."""
    if getattr(sys, "frozen", False):
        return "zyre_command" in sys.modules
    return os.path.basename(sys.executable or "").startswith(("python", "pypy"))
