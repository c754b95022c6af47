"""Creates the node of a command that receives groups by their names or by patterns."""

from __future__ import annotations

from collections.abc import Collection

import zyre
from zyre.cli.common.options import NodeSettings
from zyre.services.interests import follow
from zyre.services.runtime import runtime_of

__all__ = ["following_node"]


def following_node(
    settings: NodeSettings, command: str, patterns: Collection[str], *, as_member: bool = False
) -> zyre.Node:
    """Create a node, but do not start it. Its peers learn the patterns with its greeting, so it misses no message.
    ``as_member`` is that of ``follow``."""
    node = settings.node(command)
    runtime = runtime_of(node)
    for pattern in patterns:
        # A text with wildcards may be a name, too, such as "Lab [A]". Senders that know no patterns send only to
        # members, so it is joined in any case. ``node.join`` would warn of the wildcards.
        runtime.host.join(runtime.joinable(pattern))
        follow(node, pattern, as_member=as_member)
    return node
