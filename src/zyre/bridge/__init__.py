"""Bridges: connect groups in one local network with groups in another one, across the Internet.

See docs/reference/bridges.md.
"""

from zyre.bridge.trunk import PORT, SiteStatus, Trunk, trunk

__all__ = ["PORT", "SiteStatus", "Trunk", "trunk"]
