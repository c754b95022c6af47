"""Connects groups of a cluster with a NATS server.

    with zyre.Node("gateway") as node, NatsBridge(node, "nats://hub", groups=["lab-*"]):
        ...

See docs/reference/nats.md. Needs the extra ``nats``.
"""

try:
    from zyre.bridge.nats.bridge import NatsBridge
except ModuleNotFoundError as error:
    from zyre.support.installation import missing_module

    raise ImportError(f"zyre.bridge.nats needs {missing_module(error.name, 'nats')}") from error

__all__ = ["NatsBridge"]
