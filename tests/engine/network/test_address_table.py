"""The addresses that Linux lists, against those of ``ifaddr``."""

import errno
import subprocess
from concurrent.futures import ThreadPoolExecutor
from unittest.mock import Mock

import pytest

from tests.support.network import enter_new_network, in_private_network
from zyre.engine.network import address_table, netlink
from zyre.engine.network.address_table import Address, system_addresses

pytestmark = pytest.mark.only_on_linux("has no netlink")


@pytest.mark.slow
def test_aliases_tunnels_and_long_lists_are_read_as_by_ifaddr():
    if not in_private_network():
        pytest.skip("needs network namespaces")

    def both_lists():
        enter_new_network()
        addresses = ["10.1.0.1/16 label idle:1", "10.2.0.1 peer 10.2.0.2", *(f"10.3.{n}.1/24" for n in range(250))]
        # The interfaces stay down, so the kernel adds no address between the two lists.
        lines = [
            "link delete va",
            "link add name idle type veth",
            *(f"address add {one} dev idle" for one in addresses),
        ]
        subprocess.run(["ip", "-batch", "-"], input="\n".join(lines), text=True, check=True)
        return system_addresses(), address_table._from_ifaddr()

    with ThreadPoolExecutor(1) as thread:
        own, expected = thread.submit(both_lists).result()
    assert own == expected
    assert {Address("idle:1", "10.1.0.1", 16), Address("idle", "10.2.0.1", 32)} < set(own)


def test_only_a_vanished_interface_is_left_out(monkeypatch):
    monkeypatch.setattr(netlink, "attributes", lambda row, position: {1: bytes(4)})
    monkeypatch.setattr("socket.if_indextoname", Mock(side_effect=OSError(errno.ENXIO, "")))
    assert system_addresses() == []
    monkeypatch.setattr("socket.if_indextoname", Mock(side_effect=OSError(errno.EMFILE, "")))
    with pytest.raises(OSError):
        system_addresses()


def test_a_refusal_of_the_kernel_is_no_empty_table():
    with pytest.raises(OSError, match="not supported"):
        list(netlink.dump(0x7FFE, bytes(8)))
