"""The proxy that ``node.remote`` returns for a class."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import is_dataclass
from typing import Any

from zyre.conversion.read_only import Copier
from zyre.errors import InvalidType, UsageError
from zyre.functions.calling import Remote
from zyre.functions.parameters import Parameters
from zyre.objects.members import members_of, why_no_member

__all__ = ["Proxy"]


class Proxy:
    """Stands for the object ``name``, and has the members of the class ``kind``. It has no public names of its own.

    ``new_remote`` returns the remote function for a signature. That function finds the provider for each call, so the
    proxy holds no connection that could break.
    """

    __slots__ = ("_calls", "_is_async", "_kind", "_members", "_name", "_setters")

    def __init__(
        self, kind: type, name: str, raises: Sequence[str], new_remote: Callable[[Parameters], Remote], is_async: bool
    ) -> None:
        def remote(member: str, stub: Callable[..., Any]) -> Remote | str:
            try:
                parameters = Parameters(stub, f"{name}.{member}", raises, member)
                parameters.check_stub()
            except InvalidType as error:  # only a use of this member fails, as at the provider
                return str(error)
            return new_remote(parameters)

        self._kind, self._name, self._is_async = kind, name, is_async
        self._members = members_of(kind, kind)  # the stubs never run, so they need no real instance
        self._calls = {key: remote(key, one.call) for key, one in self._members.items()}
        for key, call in self._calls.items():
            if self._members[key].is_property and isinstance(call, Remote):
                call._finish = _read_only
        self._setters = {key: remote(key, one.assign) for key, one in self._members.items() if one.assign}

    def __getattr__(self, name: str) -> Any:
        if name.startswith("_"):
            raise AttributeError(f"a proxy has only the public members of its object, and not {name!r}")
        self._require_member(name)
        remote = _usable(self._calls[name])
        return remote() if self._members[name].is_property else remote

    def __setattr__(self, name: str, value: object) -> None:
        if name in Proxy.__slots__:
            object.__setattr__(self, name, value)
            return
        self._require_member(name)
        if name not in self._setters:
            raise AttributeError(f"{name!r} of {self!r} is no property with a setter")
        if self._is_async:
            raise UsageError(
                f"an assignment cannot be awaited: write 'await node.call({self._name!r}, {name!r}, VALUE)', or give "
                "the class a method for it"
            )
        _usable(self._setters[name])(value)

    def _require_member(self, name: str) -> None:
        if name not in self._members:
            raise AttributeError(
                f"in the class {self._kind.__name__}, {why_no_member(self._kind, name, self._members)}"
            )

    def __dir__(self) -> list[str]:
        return list(self._members)

    def __repr__(self) -> str:
        return f"<remote {self._kind.__name__} {self._name!r}>"


def _read_only(value: object) -> Any:
    """Otherwise ``radio.songs.append(song)`` would change only a copy."""
    return Copier().copy(value) if type(value) in (dict, list, set, tuple) or is_dataclass(value) else value


def _usable(remote: Remote | str) -> Remote:
    if isinstance(remote, str):
        raise InvalidType(remote)
    return remote
