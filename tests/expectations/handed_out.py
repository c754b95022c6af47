"""Finds the classes of all objects that a program can get from a node, by following the annotations of results."""

import ast
import dataclasses
import enum
import importlib
import inspect
import pkgutil
import re
import sys
from functools import cache

import zyre

_SPECIAL = {"__iter__", "__aiter__", "__next__", "__anext__", "__getitem__", "__enter__", "__aenter__"}


@cache
def _imports(module):
    """The module of each name that a module imports, also if it does so only for type checkers."""
    tree = ast.parse(inspect.getsource(sys.modules[module]))
    statements = [one for one in ast.walk(tree) if isinstance(one, ast.ImportFrom)]
    return {alias.asname or alias.name: (one.module, alias.name) for one in statements for alias in one.names}


def _resolve(name, module):
    if name in vars(sys.modules[module]) or name not in _imports(module):
        return vars(sys.modules[module]).get(name)
    source, name = _imports(module)[name]
    return getattr(importlib.import_module(source), name, None)


def _is_of_zyre(thing):
    return getattr(thing, "__module__", "").startswith("zyre.")


def _results(function):
    function = inspect.unwrap(getattr(function, "fget", function))
    if inspect.isfunction(function) and _is_of_zyre(function):
        for name in re.findall(r"\w+", str(function.__annotations__.get("return", ""))):
            if inspect.isclass(found := _resolve(name, function.__module__)) and _is_of_zyre(found):
                yield found


def _is_value(kind):
    return issubclass(kind, (tuple, str, enum.Enum, BaseException)) or dataclasses.is_dataclass(kind)


def _users_of_nodes():
    """The public functions and classes with a node as their first argument, such as ``zyre.web.serve``."""
    for package in pkgutil.iter_modules(zyre.__path__, "zyre."):
        if package.ispkg and package.name != "zyre.cli":
            module = importlib.import_module(package.name)
            for name in getattr(module, "__all__", ()):
                thing = getattr(module, name)
                function = thing.__init__ if inspect.isclass(thing) else thing
                if (
                    inspect.isfunction(function)
                    and "node" in function.__code__.co_varnames[: 1 + (function is not thing)]
                ):
                    yield from [thing] if inspect.isclass(thing) else _results(thing)


def classes_handed_out(internal):
    """Return the classes, without values. Those named in ``internal`` are left out, and not followed."""
    found, waiting = set(), [zyre.Node, zyre.AsyncNode, *_users_of_nodes()]
    while waiting:
        kind = waiting.pop()
        if kind not in found and not _is_value(kind) and name_of(kind) not in internal:
            found.add(kind)
            for name in dir(kind):
                if not name.startswith("_") or name in _SPECIAL:
                    waiting += _results(inspect.getattr_static(kind, name))
    return found - {zyre.Node, zyre.AsyncNode}


def name_of(kind):
    """A name such as ``eventlog.Receipt``."""
    return f"{kind.__module__.split('.')[1]}.{kind.__name__}"
