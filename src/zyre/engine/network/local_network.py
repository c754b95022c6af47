"""Recognises that macOS keeps this program from the local network (Apple's technical note TN3179).

No call tells whether a program has the permission. Without it, sending fails with "No route to host". For one host,
that error has other causes, too. A broadcast or multicast needs no host that answers.
"""

from __future__ import annotations

import errno
import logging
import sys
from functools import cache

__all__ = ["is_denied", "warn_if_denied"]

_log = logging.getLogger("zyre")


def is_denied(error: OSError) -> bool:
    """Whether a broadcast or multicast has probably failed for lack of the permission."""
    return error.errno == errno.EHOSTUNREACH and sys.platform == "darwin"


def warn_if_denied(error: OSError) -> None:
    """Log the remedy, once for the process, because the permission applies to all its nodes."""
    if is_denied(error):
        _warn_once()


@cache
def _warn_once() -> None:
    from zyre.diagnosis import COMPLAINTS  # a node starts faster without it

    _log.warning("%s", COMPLAINTS["local-network-denied"].sentence)
