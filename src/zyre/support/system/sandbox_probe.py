"""The child process of ``sandbox``. It tries each call in a fork, and prints its name with "safe" or "fatal"."""

from __future__ import annotations

import ctypes
import os
import signal
import sys
from typing import Final

from zyre.support.system.sandbox import Call

__all__ = ["ARGUMENTS"]

#: Arguments with which the calls change nothing: ``adjtimex`` only reads, and the others have no valid target.
ARGUMENTS: Final[dict[Call, tuple[object, ...]]] = {
    "adjtimex": (ctypes.create_string_buffer(512),),
    "chown": (b"", -1, -1),
    "fchown": (-1, -1, -1),
    "setpriority": (-1, 0, 0),
}
_PR_SET_DUMPABLE: Final = 4

if sys.platform != "win32" and __name__ == "__main__":
    libc = ctypes.CDLL(None)
    libc.prctl(_PR_SET_DUMPABLE, 0, 0, 0, 0)  # a killed fork must leave no core dump
    signal.signal(signal.SIGCHLD, signal.SIG_DFL)  # if the parent ignores it, no exit status can be read
    for name, arguments in ARGUMENTS.items():
        if (child := os.fork()) == 0:
            getattr(libc, name)(*arguments)
            sys.exit()
        status = os.waitpid(child, 0)[1]
        verdict = "fatal" if os.WIFSIGNALED(status) else "safe"
        os.write(1, f"{name} {verdict}\n".encode())
