"""The private network of the tests: it is isolated, and its helpers work."""

import os
import shutil
import socket
import subprocess
import sys
from pathlib import Path

import pytest

from tests.systems.ordinary_user import as_user

from . import network

ROOT = Path(__file__).resolve().parents[2]

pytestmark = pytest.mark.only_on_linux("has no network namespaces")


@pytest.fixture(autouse=True)
def private():
    if not network.in_private_network():
        pytest.skip("This test looks at the private network, and this process is not in one.")


def interfaces():
    return {name for _, name in socket.if_nameindex()}


def route_to(address):
    return subprocess.run(["ip", "route", "get", address], capture_output=True, text=True, check=False).stderr


@pytest.mark.lan
def test_the_network_is_isolated():
    assert interfaces() >= {"lo", "va", "vb"}  # some kernels put idle tunnel devices into every namespace
    assert "unreachable" in route_to("192.0.2.1")


@pytest.mark.lan
def test_broadcasts_arrive():
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as one:
        one.setsockopt(socket.SOL_SOCKET, socket.SO_BROADCAST, 1)
        one.settimeout(2)
        one.bind(("", 0))
        one.sendto(b"hello", ("10.77.0.255", one.getsockname()[1]))
        data, (address, _) = one.recvfrom(100)
    assert (data, address) == (b"hello", "10.77.0.1")


@pytest.mark.lan
def test_entering_twice_has_no_effect():
    before = interfaces()
    assert network.enter_private_network()
    assert interfaces() == before


@pytest.mark.lan
def test_child_processes_are_inside():
    code = "from tests.support.network import in_private_network as inside; raise SystemExit(not inside())"
    assert subprocess.run([sys.executable, "-c", code], cwd=ROOT, check=False).returncode == 0


@pytest.mark.lan
def test_the_environment_variable_alone_is_not_enough(monkeypatch):
    monkeypatch.setenv(network.MARK, "net:[1]")
    assert not network.in_private_network()


@pytest.mark.lan
def test_interfaces_can_be_added_and_deleted():
    network.add_veth("vx", "vy", "10.77.9.1/24")
    try:
        assert {"vx", "vy"} <= interfaces()
        network.set_link("vx", up=False)
        network.add_address("vy", "10.77.8.1/24")
        network.delete_address("vy", "10.77.8.1/24")
    finally:
        network.delete_link("vx")
    assert not {"vx", "vy"} & interfaces()


def test_a_failing_command_raises_its_error():
    with pytest.raises(OSError, match=r"ip link delete no-such-link.*Cannot find device"):
        network.delete_link("no-such-link")


def test_a_process_with_threads_is_refused(monkeypatch):
    monkeypatch.setattr("os.listdir", lambda path: ["1", "2"])
    monkeypatch.delenv(network.MARK)
    entered = network.enter_private_network()
    assert not entered
    assert "threads" in entered.reason


@pytest.mark.slow
@pytest.mark.skipif(not shutil.which("cc"), reason="needs cc for the imitation of Ubuntu")
@pytest.mark.parametrize("on_ubuntu", [False, True])
def test_an_ordinary_user_gets_a_whole_network_or_keeps_the_present_one(tmp_path, on_ubuntu):
    code = "from tests.support.network import *; print(bool(enter_private_network()), os.readlink('/proc/self/ns/net'))"
    command = [*as_user(tmp_path, on_ubuntu=on_ubuntu), sys.executable, "-c", code]
    has_entered, namespace = subprocess.check_output(command, cwd=ROOT, text=True).split()
    assert has_entered == str(not on_ubuntu)
    assert (namespace == os.readlink("/proc/self/ns/net")) is on_ubuntu
