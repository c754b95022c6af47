"""Keys for the devices of a secured cluster: each has a name and groups, and can be revoked.

A key is the text ``PIN.TICKET``. The pin lets the device recognise a host (``certificate``), and the ticket lets each
host recognise the device (``ticket``). docs/reference/protocol/device-key-format.md has the bytes.
"""

from zyre.devices.keys.keyring import Keyring, open_keyring
from zyre.devices.keys.ticket import Grant, KeyRefused

__all__ = ["Grant", "KeyRefused", "Keyring", "open_keyring"]
