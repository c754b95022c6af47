"""Describes the settings that all code in a process shares, so that a test can compare them at two moments."""

import atexit
import gc
import logging
import os
import signal
import sys
import threading
import warnings
from pathlib import Path

try:
    import resource
except ImportError:  # Windows
    resource = None

#: Unlike a replacement in the module ``signal``, this function shows wrappers.
_real_getsignal = signal.getsignal


def _signals_in_the_kernel():
    status = Path("/proc/self/status")
    lines = status.read_text().splitlines() if status.exists() else []
    # glibc takes signal 33 for itself when the first thread starts.
    return [int(line.split()[1], 16) & ~(1 << 32) for line in lines if line.startswith(("SigIgn", "SigCgt"))]


def _foreign_loggers():
    """The loggers of others that differ from a new one."""
    loggers = [logging.root, *logging.root.manager.loggerDict.values()]
    settings = {
        one.name: (one.level, list(one.handlers), list(one.filters), one.propagate, one.disabled)
        for one in loggers
        if isinstance(one, logging.Logger) and not one.name.startswith("zyre")
    }
    return {name: values for name, values in settings.items() if values != (0, [], [], True, False)}


def snapshot():
    functions = {
        f"{module.__name__}.{name}": value
        for module in (atexit, gc, logging, os, signal, sys, threading, warnings)
        for name, value in vars(module).items()
        if callable(value)
    }
    return {
        **functions,
        **{f"handler of signal {number}": _real_getsignal(number) for number in range(1, signal.NSIG)},
        **{f"logger {name}": settings for name, settings in _foreign_loggers().items()},
        "signals in the kernel": _signals_in_the_kernel(),
        "names of log levels": logging.getLevelNamesMapping(),
        "open files": resource and resource.getrlimit(resource.RLIMIT_NOFILE),
        "garbage collector": (gc.isenabled(), gc.get_threshold(), list(gc.callbacks)),
        "switch interval": sys.getswitchinterval(),
        "environment": dict(os.environ),
        "warning filters": list(warnings.filters),
        "imports": (list(sys.path), list(sys.meta_path)),
    }


def changes_since(before):
    now = snapshot()
    return sorted(name for name in {*before, *now} if before.get(name) != now.get(name))
