"""A door to the Internet names the reason why it cannot work."""

import shutil
import sys

import pytest

from tests.cli.command import run
from tests.pages.door.hotel import inside
from tests.support.nodes import until
from zyre import InvalidConfig, NetworkError
from zyre.web.pages.door.diagnosis import find_obstacle
from zyre.web.pages.door.gate import Gate

pytestmark = pytest.mark.lan

DOCKER = "policy drop; counter jump user; oifname docker0 ct state established accept; iifname docker0 accept"


def firewall(rules, user="return", hook="forward"):
    chains = f"chain user {{ {user}; }}\nchain first {{ type filter hook {hook} priority 0; {rules}; }}"
    return f"add table ip other\ndelete table ip other\ntable ip other {{\n{chains}\n}}"


@pytest.mark.slow
def test_settings_that_keep_guests_from_the_internet_are_found(hotel):
    def found():
        with inside(hotel.router):
            return found.for_host if (found := find_obstacle("wlan0", "10.42.1.1")) else ""

    assert not found()
    hotel.forward(False)
    assert "does not route" in found()
    hotel.router.cables[0].pull()
    until(lambda: "has no Internet" in found())
    hotel.router.cables[1].change_address("10.42.1.2")
    assert "lost the address" in found()


@pytest.mark.slow
def test_a_wrong_start_names_the_remedy(hotel, monkeypatch):
    def refused(interface, words):
        with inside(hotel.router), pytest.raises((InvalidConfig, NetworkError), match=words):
            Gate(interface)

    refused("wlan9", "no interface 'wlan9'.*: wlan0, wlan-1.5")
    refused("eth0", "own way to the Internet")
    refused("lo", "neither Wi-Fi nor Ethernet")
    hotel.router.run("ip", "address", "flush", "dev", "wlan-1.5")
    refused("wlan-1.5", "no IPv4 address")
    hotel.forward(False)
    refused("wlan0", "ip_forward=1")
    which = shutil.which
    monkeypatch.setattr(shutil, "which", lambda tool, path=None: None if tool == "nft" else which(tool, path=path))
    refused("wlan0", "install the package nftables")


@pytest.mark.full
def test_without_root_the_door_asks_for_sudo(hotel):
    command = sys.executable, "-m", "zyre", "web", "door", "--internet", "wlan0", "--interface", "lo"
    with pytest.raises(OSError, match="needs root"):
        hotel.router.run("setpriv", "--bounding-set=-net_admin", "--inh-caps=-net_admin", *command, "--for", "1")


@pytest.mark.full
def test_options_that_cannot_work_are_refused(hotel):
    assert "does not trust" in hotel.refusal("--encrypt")
    assert "behind a proxy" in hotel.refusal("--proxy", "127.0.0.1")
    assert "such as 90s" in hotel.refusal("--time", "2 weeks")
    assert "no address or network" in hotel.refusal("--reach", "printer")
    assert "needs --internet" in run("web", "door", "--time", "2h", "--interface", "lo")[2]


@pytest.mark.full
def test_the_page_claims_no_internet_that_is_not_there(hotel):
    def after_tries(words):
        def is_shown():
            phone.connect(timeout=0).close()
            return words in str(phone.call(door.url, "about")["obstacle"])

        until(is_shown, words)

    hotel.nft(firewall(DOCKER))
    door, phone = hotel.door(), hotel.phone()
    phone.tap()
    after_tries("passes nothing on")
    hotel.internet.run("nft", "-f", "-", text=firewall("drop", hook="input"))
    hotel.nft("delete table ip other")
    after_tries("does not answer")
    hotel.internet.run("nft", "delete table ip other")
    after_tries("None")


@pytest.mark.full
def test_a_lost_default_route_is_found_before_a_guest_tries(hotel):
    door = hotel.door()
    hotel.router.run("ip", "route", "delete", "default")
    assert "has no Internet" in door.record("obstacle")["text"]


@pytest.mark.full
def test_the_host_is_told_of_its_networks_that_stay_open_without_a_default_route(hotel):
    hotel.router.run("ip", "-batch", "-", text="route delete default\nroute delete ::/0")
    assert hotel.door().record("reachable")["networks"] == ["10.42.2.0/24"]


@pytest.mark.slow
def test_a_network_that_is_not_there_yet_is_no_wrong_option(hotel):
    hotel.router.run("ip", "address", "flush", "dev", "wlan-1.5")
    hotel.forward(False)
    for interface in ("wlan9", "wlan-1.5", "wlan0"):
        with inside(hotel.router), pytest.raises(NetworkError):
            Gate(interface)
