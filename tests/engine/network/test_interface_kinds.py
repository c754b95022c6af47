"""Kinds of interfaces on systems that tell only their names."""

import pytest

from zyre.engine.network.interface_kinds import kind_of


@pytest.mark.parametrize(
    ("name", "adapter", "kind"),
    [
        ("en0", "", "lan"),
        ("utun4", "", "vpn"),
        ("bridge100", "", "containers"),
        ("Wi-Fi", "Wireless Adapter", "lan"),
        ("Ethernet 2", "TAP-Windows Adapter V9", "vpn"),
        ("office", "WireGuard Tunnel", "vpn"),
        ("vEthernet (WSL)", "Hyper-V Virtual Ethernet Adapter", "containers"),
        ("vEthernet (External)", "Hyper-V Virtual Ethernet Adapter", "lan"),
    ],
)
def test_usual_names_of_macos_and_windows(name, adapter, kind):
    assert kind_of(name, adapter) == kind
