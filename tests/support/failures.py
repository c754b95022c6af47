"""Lets a function of the engine fail."""

import errno
import math
import pkgutil
import sys


class Unforeseen(Exception):
    """No code of zyre can know this exception."""


def refusal():
    return OSError(errno.ENOSYS, "a sandbox refuses this call")


def fail(patch, step, error=Unforeseen, *, within=(), times=math.inf):
    """Let ``step``, such as ``direct.links.new_connection``, raise. Returns a list that grows with each failure.

    ``patch`` works like ``setattr``. With ``within``, only calls below a method of one of these objects fail.
    """
    place, _, name = f"zyre.engine.{step}".rpartition(".")
    owner, failures = pkgutil.resolve_name(place), []
    real = getattr(owner, name)

    def failing(*arguments, **options):
        if len(failures) < times and (not within or _is_below(within)):
            failures.append(step)
            raise error()
        return real(*arguments, **options)

    patch(owner, name, failing)
    return failures


def _is_below(objects):
    frame = sys._getframe(2)
    while frame and id(frame.f_locals.get("self")) not in map(id, objects):
        frame = frame.f_back
    return frame is not None
