"""The devices and bridges in ``zyre pair list`` and ``zyre pair remove``.

They have keys of their own, because they connect by TLS, and have no node in this network. Their modules
need ``ssl``, which pairing does not, so they are imported late. A Python without ``ssl`` has no devices or bridges.
"""

from __future__ import annotations

from zyre.cli.common.errors_and_exit_codes import NoResult
from zyre.cli.common.output import Output
from zyre.support.system.command_lines import quote

__all__ = ["list_devices_and_bridges", "names_of_devices_and_bridges", "remove_device_or_bridge"]


def _names() -> tuple[list[str], list[str]]:
    """The names of the devices, and those of the bridges."""
    try:
        import ssl  # noqa: F401
    except ImportError:
        return [], []
    from zyre.bridge.keys import default_keys, known_files
    from zyre.devices.keys.keyring import device_store
    from zyre.devices.keys.names import devices_with_keys

    return sorted(devices_with_keys(device_store())), sorted(known_files(default_keys()))


def names_of_devices_and_bridges() -> list[str]:
    devices, bridges = _names()
    return devices + bridges


def list_devices_and_bridges(output: Output, width: int) -> None:
    """Print one line for each. ``width`` is that of the column with the names."""
    devices, bridges = _names()
    for name in devices:
        output.result("device", f"{name:<{width}}  a device with a key", name=name)
    for name in bridges:
        output.result("bridge", f"{name:<{width}}  a bridge; only the groups that both sides name", name=name)


def remove_device_or_bridge(name: str, output: Output) -> bool:
    """Return False if none has this name. Raises OSError, and NoResult if no host will learn of a revocation."""
    if name not in names_of_devices_and_bridges():
        return False
    from zyre.bridge.keys import default_keys, known_files
    from zyre.devices.keys.keyring import device_store
    from zyre.devices.keys.marks import new_revocation
    from zyre.devices.keys.names import devices_with_keys

    if (certificate := known_files(default_keys()).get(name)) is not None:
        certificate.unlink()
        output.result("removed", f"The bridge {name} is removed.", name=name, told=[], offline=[])
        return True
    if not (folders := devices_with_keys(device_store()).get(name)):
        return False
    command = f"zyre keys revoke {quote(name)} --device"
    if not all(folder.has_host for folder in folders):
        raise NoResult(f"no host of {name!r} has run on this computer: run '{command}' while one runs")
    for folder in folders:
        folder.add([new_revocation(name)])
    sentence = f"The device {name} is removed. The host on this computer tells the other hosts when it meets them."
    output.result("removed", sentence, name=name, told=[], offline=[])
    return True
