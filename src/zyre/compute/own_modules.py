"""Sends the user's own modules to the workers, together with the functions that need them.

Dask sends functions of the program's main file by value. Functions of other modules are sent as a name, which a worker
cannot import if the module exists only beside the user's script. This module extends Dask's serialization, so that
functions of such modules are sent by value, too. A worker therefore never runs an old version of a file.
"""

# mypy: disable-error-code="no-untyped-call"
# Most functions of distributed have no annotations.

from __future__ import annotations

import hashlib
import os
import pickle
import sys
import sysconfig
import threading
from functools import partial
from types import FunctionType, ModuleType
from typing import Any, Final, ForwardRef

import cloudpickle  # type: ignore[import-untyped]
from dask.base import normalize_token
from distributed.protocol.serialize import pickle_dumps, pickle_loads, register_serialization_family

from zyre.support.system.signatures import annotations_as_text

__all__ = ["send_own_modules"]

#: Folders of Python's own modules and of installed packages, as named by sysconfig.
_INSTALLED: Final = ("stdlib", "platstdlib", "purelib", "platlib")

_guard = threading.Lock()
_is_done = False


class _OwnModules:
    """The loaded modules from files in the folder of the user's script, or below it."""

    def __init__(self) -> None:
        self._folder = _folder_of_script()
        self._installed = tuple({os.path.join(sysconfig.get_path(name), "") for name in _INSTALLED})
        self._seen = 0
        self.names: frozenset[str] = frozenset()
        self._marks: tuple[bytes, ...] = ()

    def look(self) -> None:
        """Register modules that were imported since the last call."""
        if len(sys.modules) == self._seen:
            return
        with _guard:
            self._seen = len(sys.modules)
            loaded = list(sys.modules.items())
            found = {name for name, module in loaded if name not in self.names and self._is_own(name, module)}
            for name in found:
                cloudpickle.register_pickle_by_value(sys.modules[name])
            self.names |= found
            # These are the byte strings by which we find the module names in a pickle: there, a short string is
            # preceded by the opcode 0x8c (SHORT_BINUNICODE) and its length.
            self._marks = tuple(b"\x8c" + bytes([len(name) & 255]) + name.encode() for name in self.names)

    def _is_own(self, name: str, module: object) -> bool:
        file = getattr(module, "__file__", None)
        if not isinstance(module, ModuleType) or not isinstance(file, str) or module.__name__ != name:
            return False
        if name == "__main__" or name.partition(".")[0] == "zyre" or not file.endswith(".py"):
            return False
        path = os.path.abspath(file)
        return path.startswith(self._folder) and not path.startswith(self._installed) and not _is_package_folder(path)

    def are_in(self, pickled: bytes) -> bool:
        """Whether a pickled object contains the name of one of these modules, which a worker could not import."""
        return any(mark in pickled for mark in self._marks)


def _folder_of_script() -> str:
    """The folder of the program's main file. In an interactive session, and under an installed command such as pytest
    or jupyter, it is the working directory.
    """
    file = getattr(sys.modules.get("__main__"), "__file__", None)
    folder = os.path.dirname(os.path.abspath(file)) if isinstance(file, str) else os.getcwd()
    is_command = folder == os.path.dirname(os.path.abspath(sys.executable)) or _is_package_folder(folder)
    return os.path.join(os.getcwd() if is_command else folder, "")


def _is_package_folder(path: str) -> bool:
    return not {"site-packages", "dist-packages"}.isdisjoint(path.split(os.sep))


def _tolerate_undefined_annotations() -> None:
    """Patch cloudpickle, so that it can send functions with annotations that cannot be evaluated.

    cloudpickle 3.1 evaluates the annotations of each function that it sends by value. That raises NameError
    if they use a name from ``if TYPE_CHECKING:``. We then replace the annotations with their source text.
    """
    usual = cloudpickle.Pickler.reducer_override

    def reduce(pickler: Any, x: Any) -> Any:
        # a ForwardRef in a dataclass field holds the class's namespace, which cannot be pickled
        if isinstance(x, ForwardRef):
            return partial(ForwardRef, module=x.__forward_module__), (x.__forward_arg__,)
        try:
            return usual(pickler, x)
        except NameError:
            if not isinstance(x, FunctionType):
                raise
        x.__annotations__ = annotations_as_text(x)
        return usual(pickler, x)

    cloudpickle.Pickler.reducer_override = reduce


def send_own_modules() -> None:
    """From now on, let Dask send the modules beside the user's script by value. A second call does nothing."""
    global _is_done
    with _guard:
        if _is_done:
            return
        _is_done = True
    own = _OwnModules()
    _tolerate_undefined_annotations()

    def dumps(x: Any, context: Any = None) -> Any:
        header, frames = pickle_dumps(x, context)
        own.look()
        if not own.are_in(frames[0]):
            return header, frames
        buffers: list[pickle.PickleBuffer] = []
        protocol = (context or {}).get("pickle-protocol") or pickle.HIGHEST_PROTOCOL
        data = cloudpickle.dumps(x, protocol=protocol, buffer_callback=buffers.append if protocol > 4 else None)
        views = [memoryview(buffer) for buffer in buffers]
        return {**header, "writeable": tuple(not view.readonly for view in views)}, [data, *views]

    register_serialization_family("pickle", dumps, pickle_loads)
    usual = normalize_token.dispatch(object)

    def token(x: Any) -> Any:
        """Compute Dask's key for the user's own functions from their code, not from their names. Otherwise, after the
        user has edited a function, Dask could return a cached result of the old code.
        """
        own.look()
        module = x.__module__ if isinstance(x, (type, FunctionType)) else type(x).__module__
        return ("own", hashlib.sha256(cloudpickle.dumps(x)).hexdigest()) if module in own.names else usual(x)

    # name types and functions explicitly, because Dask may have cached a handler for them
    normalize_token.register((object, type, FunctionType), token)
