"""Hosts microcontrollers. Each joins the cluster as a *guest*: a peer that this node represents.

    with zyre.Node("hall") as node, zyre.devices.serve(node):
        print(node.request(node.wait_for("bulb"), "toggle").text)

See docs/reference/devices.md. In a secured cluster, it needs the extra ``security``.
"""

from zyre.devices.discovery import PORT
from zyre.devices.host import DeviceHost, serve

__all__ = ["PORT", "DeviceHost", "serve"]
