"""The name COMMAND@HOST, which a node gets if the user chooses none. A host name often names its owner, so strangers
see only the command."""

from __future__ import annotations

import socket

__all__ = ["default_node_name", "without_host"]


def default_node_name(command: str) -> str:
    """Call ``Host.restrict_name`` on the node that gets this name."""
    return f"{command}@{socket.gethostname()}"


def without_host(name: str) -> str:
    """The form in which a stranger may be told a name. Whoever passes on the name of another node cannot know whether
    it is a default name, so this shortens every name with an "@"."""
    return name.partition("@")[0] or name
