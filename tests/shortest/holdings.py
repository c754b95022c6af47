"""Measures the memory that a simulated node holds, by the attribute that holds it."""

import gc
import sys
from collections import Counter, deque
from types import BuiltinFunctionType, CodeType, FrameType, FunctionType, ModuleType

_SHARED = (type, ModuleType, BuiltinFunctionType, CodeType, FrameType)


def _parts(thing, owner):
    """Yield each object to which ``thing`` refers, with the name of the attribute that is responsible for it."""
    kind = type(thing)
    if kind is FunctionType:  # without its globals
        yield from ((cell, owner) for cell in thing.__closure__ or ())
    elif kind.__module__.startswith("zyre") and not isinstance(thing, tuple | str | dict | list):
        slots = [name for base in kind.__mro__ for name in vars(base).get("__slots__", ()) if name[:2] != "__"]
        for name in (*slots, *getattr(thing, "__dict__", ())):
            yield getattr(thing, name, None), f"{kind.__module__}.{kind.__name__}.{name}"
    else:
        yield from ((part, owner) for part in gc.get_referents(thing))


def holdings(node):
    """Return the bytes by attribute. The simulator and its other nodes do not count."""
    host = node._host
    sizes, seen = Counter(), set()
    waiting = deque((root, "") for root in (node, host.machine, host.driver, host.event_queue.interceptor))
    while waiting:
        thing, owner = waiting.popleft()
        is_outside = type(thing).__module__.startswith(("zyre.sim", "zyre.testing", "logging", "threading"))
        if id(thing) not in seen and not is_outside and not isinstance(thing, _SHARED):
            seen.add(id(thing))
            sizes[owner] += sys.getsizeof(thing)
            waiting.extend(_parts(thing, owner))
    return sizes
