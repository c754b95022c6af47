"""Keys for devices: each has a name and groups, and can be revoked.

A key is the text ``PIN.TICKET``. The pin is a hash of the hosts' TLS certificate, with which the device authenticates a
host (see ``certificate``). With the ticket, a host authenticates the device (see ``ticket``). The format is in
docs/reference/protocol/device-key-format.md.
"""

from zyre.devices.keys.keyring import Keyring, has_keys, open_keyring
from zyre.devices.keys.ticket import Grant, KeyRefused

__all__ = ["Grant", "KeyRefused", "Keyring", "has_keys", "open_keyring"]
