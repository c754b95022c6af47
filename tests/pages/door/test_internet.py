"""``zyre web door --internet`` with the real nftables, as guests and the host meet it."""

import os
import signal
from concurrent.futures import ThreadPoolExecutor
from itertools import product
from socket import SOCK_DGRAM, SOCK_STREAM

import pytest

from tests.pages.door.held_command import HeldCommand
from tests.pages.door.hotel import SERVER, SERVER6, Device, echoes, inside
from tests.pages.host import at, opens
from tests.pages.test_vote import table
from tests.support.nodes import until
from tests.support.patience import PATIENCE, patience
from tests.web.browser import CHROMIUM, Browser
from tests.web.engines.webkit import WebKit

pytestmark = pytest.mark.lan

#: The checks of Android, iOS, Windows, Firefox and NetworkManager.
CHECKS = {
    "connectivitycheck.gstatic.com": "generate_204",
    "captive.apple.com": "hotspot-detect.html",
    "www.msftconnecttest.com": "connecttest.txt",
    "detectportal.firefox.com": "canonical.html",
    "nmcheck.gnome.org": "check_network_status.txt",
}
WAYS = list(product((SERVER, SERVER6), (SOCK_STREAM, SOCK_DGRAM)))
#: With these rules, every phone has Internet while there is no door.
OWN_RULES = """table inet own {
    chain out { type nat hook postrouting priority 100; oifname eth0 meta nfproto ipv4 masquerade; }
    chain through { type filter hook forward priority -50; ct state established accept; }
}"""
#: Stands in for NetworkManager.
NMCLI = r"""#!/bin/sh
case "$*" in
    *"device status") echo wlan0:wifi:disconnected;;
    *WIFI-PROPERTIES.AP*) echo yes;;
    *"wifi hotspot"*) ip address add 10.42.1.1/24 dev wlan0;;
    *"UUID,NAME connection show") echo 7f3a:zyre-hotspot;;
    *"--get-values 802-11-wireless.ssid "*) echo Hotel;;
    *--show-secrets*) printf 'ssid:Hotel\nkey-mgmt:wpa-psk\npsk:seaview12\n';;
    *IP4.ADDRESS*) echo 10.42.1.1/24;;
esac
"""


@pytest.mark.full
def test_a_new_phone_finds_the_page_and_passes_after_one_tap(hotel, stack):
    door, phone, other = hotel.door(), hotel.phone(), hotel.phone()
    for name, path in CHECKS.items():
        answer = phone.get(f"http://{SERVER}/{path}", host=name)
        assert (answer.status_code, answer.headers["location"]) == (302, door.url)
        assert (answer.headers["connection"], answer.headers["cache-control"]) == ("close", "no-store")
    assert all(phone.passes(53, *way) for way in WAYS)
    assert not any(phone.passes(443, *way) for way in WAYS)
    opened_in_advance = phone.connect(80)
    entry = phone.tap()
    assert phone.get().status_code == 204
    assert all(phone.passes(443, *way) for way in WAYS)
    assert not echoes(opened_in_advance)
    assert not other.passes()

    about = phone.call(phone.get("http://10.42.1.1").headers["location"], "about")  # in its real browser
    assert (about["own"]["code"], about["guests"], about["obstacle"]) == (entry["code"], [], None)
    assert "not in the network" in hotel.desk.post(door.url, "enter").text
    hotel.internet.run("ip", "route", "add", "10.42.1.0/24", "via", hotel.router.address)
    with pytest.raises(ConnectionRefusedError):  # only devices at the interface get the link
        Device(hotel.internet, stack).connect(80, "10.42.1.1")
    assert "restores" not in door.stop()
    assert hotel.nft("list ruleset") == ""
    assert [row[1:] for row in table(door.record("saved")["path"])][1:] == [["Mia", phone.host.address]]


@pytest.mark.full
def test_further_devices_share_a_place_and_leave_with_their_guest(hotel):
    door = hotel.door("--places", 1, "--run", 'test "$ZYRE_GUEST_NAME" = Mia && echo Room 214')
    phone, laptop, console = devices = [hotel.phone() for _ in range(3)]
    assert "did not open" in phone.post(door.url, "enter", name="Ben").text
    assert not any(device.passes() for device in devices)
    entry = phone.tap()
    running = phone.connect()
    assert entry["said"] == "Room 214"
    assert "All places" in laptop.post(door.url, "enter", name="Mia").text
    assert "no access itself" in laptop.post(door.url, "add_device", address=laptop.host.address).text
    laptop.call(door.url, "use_code", code=entry["code"])
    assert "No device here" in phone.post(door.url, "add_device", address=SERVER).text
    phone.call(door.url, "add_device", address=console.host.address)
    assert all(device.passes() for device in devices)
    assert echoes(running)

    assert "Only the host" in laptop.post(door.url, "remove", id=entry["id"]).text
    with hotel.internet.socket() as sender:  # a stream that needs no packet from the phone
        sender.settimeout(PATIENCE)
        sender.bind((SERVER, 5004))
        (stream := phone.connect(5004, kind=SOCK_DGRAM)).send(b"play")
        _, receiver = sender.recvfrom(10)
        hotel.desk.call(door.host_url, "remove", id=entry["id"])
        sender.sendto(b"removed", receiver)
        assert not echoes(running)
        assert not any(device.passes() for device in devices)
        assert "host has ended" in laptop.post(door.url, "enter", name="Mia").text
        hotel.desk.call(door.host_url, "restore", id=entry["id"])
        sender.sendto(b"restored", receiver)
        assert stream.recv(10) == b"restored"
    assert all(device.passes() for device in devices)


@pytest.mark.full
def test_a_killed_door_stays_closed_and_a_restart_keeps_its_guests(hotel):
    hotel.nft(OWN_RULES)
    before = hotel.nft("list ruleset")
    door, phone, newcomer, elsewhere = hotel.door(), hotel.phone(), hotel.phone(), hotel.phone("wlan-1.5")
    code, running = phone.tap()["code"], phone.connect()
    door.process.kill()
    door.end()
    assert [device.passes() for device in (phone, newcomer, elsewhere)] == [True, False, True]
    door = hotel.door()
    assert (echoes(running), newcomer.passes()) == (True, False)
    assert phone.call(door.url, "about")["own"]["code"] == code
    assert hotel.nft("list table inet own") == before
    for reload in (f"flush ruleset\n{OWN_RULES}", "flush table inet zyre_door_wlan0"):
        hotel.nft(reload)
        until(lambda: "reject" in hotel.nft("list ruleset"))
        assert (phone.passes(), newcomer.passes()) == (True, False)
    door.process.terminate()
    assert "the door restores it" in door.end()[1]
    assert hotel.nft("list ruleset") == before


def test_removals_places_and_an_interrupted_command_outlive_a_killed_door(hotel, tmp_path):
    command = HeldCommand(tmp_path)
    options = ("--places", 2, "--run", command.text)
    door = hotel.door(*options)
    ben, tom, mia, zoe = phones = [hotel.phone() for _ in range(4)]
    ben.tap("Ben")
    removed, running = tom.tap("Tom")["id"], tom.connect()
    hotel.desk.call(door.host_url, "remove", id=removed)
    assert not echoes(running)
    command.kill_during(door, mia.tap)
    assert [phone.passes() for phone in phones] == [True, False, False, False]

    door = hotel.door(*options)
    guests = hotel.desk.call(door.host_url, "about")["guests"]
    assert [one["status"] for one in guests] == ["online", "removed", "interrupted"]
    assert "host has ended" in tom.post(door.url, "enter", name="Tom").text
    assert "was interrupted" in mia.post(door.url, "enter", name="Mia").text
    assert [phone.passes() for phone in phones] == [True, False, False, False]
    hotel.desk.call(door.host_url, "restore", id=guests[2]["id"])
    assert "All places" in zoe.post(door.url, "enter", name="Zoe").text
    hotel.desk.call(door.host_url, "restore", id=removed)
    assert ([phone.passes() for phone in phones], command.runs) == ([True, True, True, False], ["Ben", "Tom", "Mia"])

    door.process.kill()
    door.end()
    renewed = hotel.door(*options, "--new-link")
    assert not any(phone.passes() for phone in phones)
    with inside(hotel.router):
        assert not any(opens(at(renewed, url)) for url in (door.url, door.host_url))


@pytest.mark.full
def test_the_kernel_ends_the_access_of_a_killed_door(hotel):
    door, phone = hotel.door("--time", patience(2)), hotel.phone()
    phone.tap()
    running = phone.connect()
    door.process.kill()
    until(lambda: "expires" not in hotel.nft("list set inet zyre_door_wlan0 guests"))
    assert (echoes(running), phone.passes()) == (False, False)
    door = hotel.door()
    assert "time is over" in phone.post(phone.get().headers["location"], "enter").text


@pytest.mark.full
def test_each_interface_has_one_door_with_its_own_guests(hotel):
    first, second = hotel.door(), hotel.door(at="wlan-1.5")
    one, two = hotel.phone(), hotel.phone("wlan-1.5")
    assert "another door runs at wlan0" in hotel.refusal()
    assert "not in the network" in two.post(first.url, "enter").text
    two.tap()
    assert (one.passes(), two.passes()) == (False, True)
    for door in (first, second):
        door.process.send_signal(signal.SIGHUP)
        door.end()
    assert hotel.nft("list ruleset") == ""
    again = hotel.door(at="wlan-1.5")
    assert two.passes()
    again.stop()
    hotel.door("--new-link", at="wlan-1.5")
    assert not two.passes()


@pytest.mark.full
def test_a_hotspot_gives_the_interface_its_address_first(hotel, tmp_path, monkeypatch):
    (tmp_path / "nmcli").write_text(NMCLI)
    (tmp_path / "nmcli").chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path), prepend=os.pathsep)
    hotel.router.run("ip", "-4", "address", "flush", "dev", "wlan0")
    door, phone = hotel.door("--hotspot", "--wifi", "Hotel", "--http-address", "0.0.0.0"), hotel.phone()
    assert (door.serving["wifi"], door.record("portal")["table"]) == ("Hotel", "inet zyre_door_wlan0")
    assert door.url.startswith("http://10.42.1.1:")
    phone.tap()
    assert phone.passes()


@pytest.mark.full
def test_a_failed_start_leaves_the_interface_as_it_was(hotel, stack):
    for port in (80, 9000):  # the router's own servers
        server = stack.enter_context(hotel.router.socket(SOCK_STREAM))
        server.bind(("", port))
        server.listen()
    assert "in use" in hotel.refusal("--http", 9000)
    assert hotel.nft("list ruleset") == ""
    door, phone = hotel.door(), hotel.phone()
    assert phone.call(phone.get().headers["location"], "about")["shortUrl"] == "http://10.42.1.1:8099"
    door.process.kill()
    door.end()
    hotel.refusal("--http", 9000)
    assert not phone.passes()


@pytest.mark.full
@pytest.mark.timeout(patience(240))
@pytest.mark.parametrize("engine", ["chromium", "webkit"])
def test_a_guest_and_the_host_use_the_page(hotel, engine):
    door, phone, laptop = hotel.door("--time", "2h"), hotel.phone(), hotel.phone()
    with inside(phone.host), _browser(engine) as browser:
        page = browser.open(f"http://{SERVER}/hotspot-detect.html")
        page.says("Internet for 2 hours")
        page.fill("#guest", "<b>Mia")
        page.tap("Let me in")
        page.says("You have Internet")
        assert phone.passes()
        page = browser.open("http://10.42.1.1")  # with other storage
        page.says("1 of 5 devices")
        code = page.run("document.querySelector('#own-code').textContent")
    with inside(laptop.host), _browser(engine) as browser:
        page = browser.open(f"http://{SERVER}/")
        page.fill("#code", code)
        page.tap("Use code")
        page.says("2 of 5 devices")
        assert laptop.passes()
        desk = browser.open(door.host_url)
        desk.says("<b>Mia")
        desk.touch("#host button")
        desk.says("The host has ended your access")
        assert not phone.passes()
        desk = browser.open(door.host_url)
        desk.tap("Let in again")
        desk.says("You have Internet")
        assert phone.passes()
        door.stop()
        desk.says("The door does not answer")


def _browser(engine):
    """Start a browser in this thread's namespace. The fixture ``browser`` knows only that of the test."""
    if not (WebKit.is_installed() if engine == "webkit" else CHROMIUM) and not os.environ.get("CI"):
        pytest.skip(f"{engine} is not installed")
    return WebKit(None) if engine == "webkit" else Browser()


@pytest.mark.full
def test_a_change_of_the_table_neither_cuts_a_guest_nor_lets_another_device_through(hotel):
    door, guest, outsider, changing = hotel.door(), hotel.phone(), hotel.phone(), hotel.phone()
    guest.tap()
    running, entry, link = guest.connect(), changing.tap("Ben"), door.host_url
    with ThreadPoolExecutor(1) as pool:
        changes = [pool.submit(hotel.desk.call, link, call, id=entry["id"]) for call in ("remove", "restore") * 10]
        while not changes[-1].done():
            assert echoes(running)
            with pytest.raises(ConnectionRefusedError):
                outsider.connect().close()
    assert [change.result() for change in changes] == [None] * 20
