"""The headers of a node, as a mapping that programs can change."""

from __future__ import annotations

from collections.abc import Iterator, MutableMapping
from typing import TYPE_CHECKING

from zyre.config import Limits
from zyre.core.host import Host, require_own_process
from zyre.valid_names import check_header

if TYPE_CHECKING:
    from zyre.core.node import NodeMachine

__all__ = ["Headers"]


class Headers(MutableMapping[str, str]):
    """The headers of a node: short texts that peers can see. They can be changed at any time, from any thread.

        node.headers["load"] = "0.7"
        del node.headers["load"]

    Peers get an Updated event within ``Timing.news`` (0.2 s by default). If a header changes several times within that
    interval, they get only the latest value. Peers that use another ZRE implementation see only the headers that the
    node had at the handshake.

    Raises InvalidName for text that the protocol cannot carry, InvalidConfig for more headers than peers accept, and
    NodeStopped after the stop.
    """

    __slots__ = ("_host", "_kept_node", "_limits")

    def __init__(self, host: Host, limits: Limits) -> None:
        self._host = host
        self._kept_node = host.owner()
        self._limits = limits

    @property
    def _machine(self) -> NodeMachine:
        return require_own_process(self._host, "headers").machine

    def __getitem__(self, name: str) -> str:
        return self._machine.headers[name]

    def __setitem__(self, name: str, value: str) -> None:
        name, value = check_header(name, value, self._limits.header_value)
        machine = self._machine
        if name not in machine.headers:
            machine.require_space(headers={name: value})
        self._host.set_header(name, value)

    def __delitem__(self, name: str) -> None:
        if name not in self._machine.headers:
            raise KeyError(name)
        self._host.remove_header(name)

    def __iter__(self) -> Iterator[str]:
        return iter(self._machine.headers)

    def __len__(self) -> int:
        return len(self._machine.headers)

    def __repr__(self) -> str:
        return repr(dict(self))
