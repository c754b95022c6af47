"""Connects groups of a cluster with a NATS server.

    with zyre.Node("gateway") as node, NatsBridge(node, "nats://hub", groups=["lab-*"]):
        ...

See docs/nats.md. Needs the extra ``nats``.
"""

try:
    from zyre.bridge.nats.bridge import NatsBridge
except ModuleNotFoundError as error:
    from zyre.support.installation import how_to_install

    raise ImportError(f"zyre.bridge.nats needs {error.name}; {how_to_install('nats')}") from error

__all__ = ["NatsBridge"]
