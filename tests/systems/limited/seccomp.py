"""Gives a process a real filter of system calls, with libseccomp."""

import ctypes
import errno
import shutil
import subprocess
from functools import cache

import pytest

ALLOW = 0x7FFF0000
KILL = 0x80000000


def failing(number=errno.EPERM):
    """The action that lets a call fail."""
    return 0x00050000 | number


def filtering(default, actions):
    """Return code that installs a filter. ``actions`` has the action for each call that does not get ``default``."""
    try:
        ctypes.CDLL("libseccomp.so.2")
    except OSError:
        pytest.skip("needs libseccomp")
    return f"""if True:
        import ctypes, resource
        resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
        library = ctypes.CDLL("libseccomp.so.2")
        library.seccomp_init.restype = ctypes.c_void_p
        context = ctypes.c_void_p(library.seccomp_init(ctypes.c_uint32({default})))
        for name, action in {actions!r}.items():
            number = library.seccomp_syscall_resolve_name(name.encode())
            library.seccomp_rule_add(context, ctypes.c_uint32(action), number, 0)
        assert library.seccomp_load(context) == 0
"""


@cache
def _sets():
    if not shutil.which("systemd-analyze"):
        pytest.skip("needs systemd-analyze, which knows the sets of system calls")
    text = subprocess.run(["systemd-analyze", "syscall-filter"], capture_output=True, text=True, check=True).stdout
    blocks = ([line.strip() for line in block.splitlines() if "#" not in line] for block in text.split("\n\n"))
    return {lines[0]: lines[1:] for lines in blocks if lines}


def calls_in(words):
    """The system calls in a value of systemd's ``SystemCallFilter=``."""
    nested = (calls_in(" ".join(_sets()[word])) if word.startswith("@") else {word} for word in words.split())
    return set().union(*nested)
