"""The addresses that Linux lists."""

import subprocess
from concurrent.futures import ThreadPoolExecutor

import pytest

from tests.support.network import enter_new_network, in_private_network
from zyre.engine.network import netlink
from zyre.engine.network.address_table import Address, system_addresses

pytestmark = pytest.mark.only_on_linux("has no netlink")


@pytest.mark.slow
def test_aliases_tunnels_and_long_lists_are_read():
    if not in_private_network():
        pytest.skip("needs network namespaces")

    def listed():
        enter_new_network()
        addresses = ["10.1.0.1/16 label idle:1", "10.2.0.1 peer 10.2.0.2", *(f"10.3.{n}.1/24" for n in range(250))]
        lines = [
            "link delete va",
            "link add name idle type veth",
            *(f"address add {one} dev idle" for one in addresses),
        ]
        subprocess.run(["ip", "-batch", "-"], input="\n".join(lines), text=True, check=True)
        return system_addresses()

    with ThreadPoolExecutor(1) as thread:
        own = thread.submit(listed).result()
    assert sum(one.interface.startswith("idle") for one in own) == 252
    assert {Address("idle:1", "10.1.0.1", 16), Address("idle", "10.2.0.1", 32)} < set(own)


def test_a_refusal_of_the_kernel_is_no_empty_table():
    with pytest.raises(OSError, match="not supported"):
        list(netlink.dump(0x7FFE, bytes(8)))
