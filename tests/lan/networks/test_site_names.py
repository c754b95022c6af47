"""The name of a site, as Avahi on another computer sees it."""

import os
import shutil
import socket
import ssl
from contextlib import suppress
from pathlib import Path
from urllib.parse import urlsplit

import pytest

from tests.damage.page_formats import EARLIER_HOUSEHOLD
from tests.lan.networks.own_address_tools import Running, visit
from tests.lan.networks.remote_node import wait_until
from tests.support.patience import PATIENCE

pytestmark = [pytest.mark.lan, pytest.mark.slow]

_BUS = "unix:path=/run/bus"


class Avahi:
    """A real daemon with a bus of its own."""

    def __init__(self, computer):
        daemon = shutil.which("avahi-daemon", path=f"{os.environ['PATH']}:/usr/sbin")
        if not (daemon and shutil.which("avahi-resolve") and shutil.which("dbus-daemon")):
            pytest.skip("needs avahi-daemon, avahi-utils and dbus")
        if Path("/proc/self/uid_map").read_text().split()[2] == "1":
            pytest.skip("Avahi needs a user of its own, which only root has in a namespace")
        self._computer, settings = computer, computer.home / "avahi.conf"
        settings.write_text(f"[server]\nhost-name=pc-{computer.name}\n[wide-area]\nenable-wide-area=no\n")
        computer.start("dbus-daemon", "--session", f"--address={_BUS}", "--print-address").stdout.readline()
        options = ("--no-drop-root", "--no-chroot", "--no-rlimits", "--file", settings)
        computer.start(daemon, *options, DBUS_SYSTEM_BUS_ADDRESS=_BUS)

    def wait_for(self, text, *command):
        """Repeat a command of Avahi until it prints a text, and return its output."""
        said = []

        def has_text():
            with suppress(OSError):  # the daemon is still starting
                said.append(self._computer.run("env", f"DBUS_SYSTEM_BUS_ADDRESS={_BUS}", *command))
            return said and text in said[-1]

        wait_until(has_text, f"{text!r} from {command}")
        return said[-1]

    def resolves(self, url, address):
        self.wait_for(f"\t{address}\n", "avahi-resolve", "-4", "--name", urlsplit(url).hostname)


def chat(computer, *options):
    site = Running(computer, "web", "chat", "--no-wifi", "--keep-link", *options)
    return site, site.latest("serving", "name_url")


@pytest.mark.full
def test_a_bookmark_and_an_installed_authority_survive_a_new_address(network):
    pi, phone = network.computers("Ap")
    cable, _ = network.lan(pi, phone)
    shutil.copytree(EARLIER_HOUSEHOLD, pi.home / ".zyre-pages/household")
    trust = ssl.create_default_context(cafile=EARLIER_HOUSEHOLD / "authority.pem")
    beside, avahi = Avahi(pi), Avahi(phone)
    site, bookmark = chat(pi, "--encrypt")
    avahi.resolves(bookmark, "10.1.0.1")
    beside.resolves(bookmark, "10.1.0.1")
    avahi.resolves("//pc-A.local", "10.1.0.1")
    listed = avahi.wait_for(';10.1.0.1;8080;"path=/"\n', "avahi-browse", "-rtp", "_https._tcp")
    assert urlsplit(bookmark).fragment not in listed

    cable.change_address("10.1.0.9")
    avahi.resolves(bookmark, "10.1.0.9")
    assert visit(phone, bookmark, "10.1.0.9", trust=trust, Origin=bookmark.partition("/#")[0])[0] == 200
    assert visit(phone, bookmark, "10.1.0.9", trust=trust, Host="chat-other.local")[0] == 403
    assert visit(phone, site.latest("serving", "url", "10.1.0.9"), trust=trust)[0] == 200


@pytest.mark.full
def test_each_network_gets_only_its_own_address(network):
    import dns.message

    pi, *phones = network.computers("Apt")
    addresses = {phone: network.lan(pi, phone)[0].address for phone in phones}
    _, bookmark = chat(pi)
    for phone, address in addresses.items():
        Avahi(phone).resolves(bookmark, address)
    for phone, address in addresses.items():
        with phone.socket() as asking:  # a simple resolver, which gets its answers by unicast
            asking.settimeout(PATIENCE)
            asking.bind((phone.address, 0))
            for number in range(6):
                question = dns.message.make_query(urlsplit(bookmark).hostname, "A", id=number + 1)
                asking.sendto(question.to_wire(), ("224.0.0.251", 5353))
                assert socket.inet_aton(address) in asking.recv(1500)


@pytest.mark.full
def test_sites_keep_their_names_and_ports_in_any_order_of_starts(network):
    ours, neighbours, phone = network.computers("ABp")
    network.lan(ours, neighbours, phone)
    avahi, bookmarks = Avahi(phone), {}
    starts = [(ours, "home"), (ours, "club"), (neighbours, "home")]
    for order in (starts, starts[::-1]):
        sites = {(computer, name): chat(computer, "--name", name, "--key", name * 2) for computer, name in order}
        for (computer, name), (site, bookmark) in sites.items():
            assert bookmarks.setdefault((computer, name), bookmark) == bookmark
            avahi.resolves(bookmark, computer.address)
            site.stop()
    assert len({urlsplit(url).hostname for url in bookmarks.values()}) == 3


@pytest.mark.full
@pytest.mark.parametrize("at_once", [False, True])
def test_a_cloned_computer_takes_a_name_of_its_own_and_keeps_it(network, at_once):
    original, clone, phone = network.computers("ABp")
    first, bookmark = chat(original)
    shutil.copytree(original.home, clone.home, dirs_exist_ok=True)
    avahi = Avahi(phone)
    if not at_once:
        network.lan(original, clone, phone)
        avahi.resolves(bookmark, original.address)
    second, _ = chat(clone)
    if at_once:
        network.lan(original, clone, phone)
    wait_until(lambda: first.latest("serving", "name_url") != second.latest("serving", "name_url"), "a new name")
    assert at_once or first.latest("serving", "name_url") == bookmark
    own = second.latest("serving", "name_url")
    avahi.resolves(own, clone.address)
    second.stop()
    assert chat(clone)[1] == own


@pytest.mark.full
def test_a_page_that_was_opened_by_name_may_continue_at_another_computer(network):
    one, other, phone = network.computers("ABp")
    network.lan(one, other, phone)
    origin, url = chat(one)[1].partition("/#")[0], chat(other)[0].latest("serving", "url")
    wait_until(lambda: visit(phone, url, Origin=origin)[0] == 200, "the admission of the page")
