"""--cable, with virtual Ethernet in the private network of the tests."""

import subprocess
import threading

import pytest

from tests.pages.inbox.places import files, fill, needs_rclone
from tests.support.network import add_veth, delete_link, in_private_network, set_link
from tests.support.nodes import until
from tests.support.patience import PATIENCE
from zyre.engine.network.interface_kinds import has_carrier, is_wired
from zyre.web.pages.inbox.backup.cable import Cable

psutil = pytest.importorskip("psutil")
pytestmark = pytest.mark.slow


@pytest.fixture(autouse=True)
def _interfaces(stack):
    if not in_private_network():
        pytest.skip("this test needs a private network")
    for number, name in enumerate(("eth7", "wlan7", "docker7", "wg7")):
        add_veth(name, f"{name}-end", f"10.78.{number}.1/24")
        stack.callback(delete_link, name)
    until(lambda: has_carrier("eth7"))


def why_not(host, name=""):
    cable = Cable(name)
    cable.aim_at(host)
    return cable.why_not()


def test_a_cable_counts_only_if_the_copies_would_take_it():
    assert list(filter(is_wired, ("lo", "eth7", "wlan7", "docker7", "wg7", "missing"))) == ["eth7"]
    assert why_not("10.78.0.2") == why_not(None) == why_not("127.0.0.1") == ""
    assert "through wlan7" in why_not("10.78.1.2")
    assert "no interface eth8" in why_not(None, "eth8")
    for interface in ("wlan7", "eth7"):
        subprocess.run(["ip", "route", "replace", "default", "dev", interface], check=True)
        for host in ("", "10.78.3.2"):  # in the Internet, and behind the VPN
            assert bool(why_not(host)) == (interface == "wlan7")


def is_running(process):
    try:
        return process.status() != psutil.STATUS_ZOMBIE
    except psutil.NoSuchProcess:
        return False


@pytest.mark.full
@needs_rclone
@pytest.mark.parametrize("end", ["pulled", pytest.param("killed", marks=pytest.mark.full)])
def test_a_running_copy_stops_and_goes_on_later(web, guest, cloud, tmp_path, stack, end):
    may_answer = threading.Event()
    stack.callback(may_answer.set)
    cloud.refuses = lambda method, path: (
        (method, path) == ("PUT", "/Photos/a.mov") and may_answer.wait(10 * PATIENCE) and "408 Timeout"
    )
    fill(tmp_path, {"inbox/a.mov": b"film"})
    set_link("eth7-end", up=False)
    until(lambda: not has_carrier("eth7"))
    arguments = ("inbox", tmp_path / "inbox", "--to", "cloud:Photos", "--cable-interface", "eth7")
    host = web(*arguments)
    assert host.record("cable")["why"] == "eth7 is not connected."
    assert (guest(host.host_url).call("overview")["needsCable"], cloud.methods) == (True, [])
    set_link("eth7-end", up=True)
    until(lambda: "PUT" in cloud.methods)
    (rclone,) = (child for child in psutil.Process(host.process.pid).children() if child.name() == "rclone")
    if end == "pulled":
        set_link("eth7-end", up=False)
    else:
        host.process.kill()
    until(lambda: not is_running(rclone))
    cloud.refuses = lambda method, path: None
    set_link("eth7-end", up=True)
    host = host if end == "pulled" else web(*arguments)
    assert (host.record("copied")["files"], files(cloud.folder)) == (["a.mov"], {"a.mov": b"film"})
