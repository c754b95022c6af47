"""Hosts microcontrollers. Each joins the cluster as a *guest*: a peer that this node represents.

    with zyre.Node("hall") as node, zyre.devices.serve(node):
        print(node.request(node.wait_for("bulb"), "toggle").text)

See docs/reference/devices.md. Devices with a key need the package ``cryptography`` on the host.
"""

from zyre.devices.discovery import PORT
from zyre.devices.host import DeviceHost, serve

__all__ = ["PORT", "DeviceHost", "serve"]
