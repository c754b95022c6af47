"""The code for the Wi-Fi, and hotspots: the real nmcli with a model of NetworkManager, but no radio."""

import os
import subprocess
from pathlib import Path

import httpx
import pytest

from tests.cli.command import Command, run
from tests.pages.host import Host
from tests.pages.hosting import nmcli_setup
from tests.web.http_client import LOCAL
from zyre import NetworkError
from zyre.web.site.wifi import Wifi, _radio, current_wifi, hotspot

PYTHON = "/usr/bin/python3"


@pytest.fixture
def network_manager(stack, monkeypatch):
    """Starts the model on a bus of its own."""
    nmcli = nmcli_setup.find()
    if not nmcli or subprocess.run([PYTHON, "-c", "import dbusmock"], capture_output=True, check=False).returncode:
        pytest.skip("needs python3-dbusmock, and nmcli: python -m tests.pages.hosting.nmcli_setup")

    def first_line(*command):
        process = stack.enter_context(subprocess.Popen(command, stdout=subprocess.PIPE, text=True))
        stack.callback(process.kill)
        return process.stdout.readline().strip()

    def start(kind):
        monkeypatch.setenv("PATH", f"{nmcli.parent}{os.pathsep}{os.environ['PATH']}")
        monkeypatch.setenv("DBUS_SYSTEM_BUS_ADDRESS", first_line("dbus-daemon", "--session", "--print-address"))
        assert first_line(PYTHON, Path(__file__).with_name("network_manager.py"), kind) == "ready"

    return start


def active():
    command = ["nmcli", "--get-values", "UUID", "connection", "show", "--active"]
    return subprocess.run(command, capture_output=True, text=True, check=True).stdout.split()


def test_the_code_escapes_its_separators():
    assert Wifi('a;b,"c"', "x:y\\z", is_hidden=True).code == r"WIFI:T:WPA;S:a\;b\,\"c\";P:x\:y\\z;H:true;;"
    assert Wifi("Library").code == "WIFI:T:nopass;S:Library;;"


@pytest.mark.full
def test_without_network_manager_there_is_no_code_and_a_sentence(monkeypatch, tmp_path):
    monkeypatch.setenv("PATH", str(tmp_path))
    assert current_wifi() is None
    code, _, error = run("web", "chat", "--hotspot", "--interface", "lo", "--port", 0)
    assert (code, "needs NetworkManager" in error, "hotspot of a phone" in error) == (3, True, True)


def wifi_of(url):
    return httpx.post(url.partition("#")[0] + "zyre.qr", content=url, **LOCAL).json()["wifi"]


@pytest.mark.slow
def test_only_pages_with_the_link_get_the_password(web):
    host = web("chat", "--wifi", "Camp", "--wifi-password", "marshmallow")
    assert wifi_of(host.url)["password"] == "marshmallow"
    assert wifi_of(host.url + "x") is None


@pytest.mark.full
def test_the_wifi_of_the_computer_is_found_and_shown_only_to_the_host(network_manager, stack):
    network_manager("home")
    assert current_wifi() == Wifi("Caf\u00e9: 2;4", "back\\slash:1")
    host = stack.enter_context(Host("vote", port=0, interface="127.0.0.0/8"))
    assert (wifi_of(host.url), wifi_of(host.host_url)["name"]) == (None, "Caf\u00e9: 2;4")


@pytest.mark.full
@pytest.mark.parametrize(
    ("kind", "cause"), [("none", "has no Wi-Fi"), ("off", "switched off"), ("client", "access point")]
)
def test_a_hotspot_that_is_impossible_names_the_cause(network_manager, kind, cause):
    network_manager(kind)
    with pytest.raises(NetworkError, match=f"{cause}.*hotspot of a phone"), hotspot():
        pass


@pytest.mark.full
def test_a_hotspot_runs_as_long_as_the_command(network_manager):
    network_manager("home")
    before = active()
    with Command("web", "chat", "--hotspot", "--wifi", "Car", "--interface", "lo", "--port", 0) as command:
        command.wait_for(r"1\. Join the Wi-Fi Car +2\. Open the page")
        command.wait_for("^http://127.0.0.42:")
        password = command.wait_for(r"^Wi-Fi Car, password \S{8,}").split()[-1]
        assert len(active()) == len(before) + 1
        command.interrupt()
        assert command.end() == (130, "")
    assert active() == before
    with hotspot("Car") as wifi:
        assert password == wifi.password, "phones still know it"


@pytest.mark.slow
def test_the_code_names_wpa3(network_manager):
    network_manager("wpa3")
    assert current_wifi().code.startswith("WIFI:T:WPA;R:1;S:Caf")


@pytest.mark.full
@pytest.mark.parametrize("kind", ["home", "simple"])
def test_a_hotspot_has_plain_wpa2_also_with_a_new_password(network_manager, kind):
    network_manager(kind)
    before = active()
    fields = ",".join(f"802-11-wireless-security.{name}" for name in ("proto", "pairwise", "pmf"))
    for password in ("marshmallow", "sleeping bag"):
        with hotspot("Car", password) as wifi:
            (profile,) = set(active()) - set(before)
            shown = subprocess.check_output(["nmcli", "--get-values", fields, "connection", "show", profile])
            assert (shown.split(), wifi.code) == ([b"rsn", b"ccmp", b"1"], f"WIFI:T:WPA;S:Car;P:{password};;")
    with pytest.raises(NetworkError, match="password"), hotspot("Car", "short"):
        pass


@pytest.mark.slow
def test_the_password_of_a_hotspot_is_in_no_argument_and_no_file(network_manager, monkeypatch, tmp_path):
    network_manager("home")
    commands, plain_run, password = [], subprocess.run, 'caf\u00e9 "a\\b"; #1 !!'
    monkeypatch.setattr(subprocess, "run", lambda words, **more: commands.append(words) or plain_run(words, **more))
    for name in ("HOME", "XDG_CACHE_HOME"):
        monkeypatch.setenv(name, str(tmp_path))
    with hotspot("Car", password) as wifi:
        assert wifi.password == password
    assert [words for words in commands if password in " ".join(words)] == []
    assert list(tmp_path.iterdir()) == []
    for wrong in ("two\nlines of text", " spaces at the ends ", "x" * 64):
        with pytest.raises(NetworkError, match="password"), hotspot("Car", wrong):
            pass


def test_the_hotspot_of_a_door_takes_its_radio(monkeypatch):
    radios = ["wlan0:wifi:disconnected", "wlan1:wifi:connected"]
    monkeypatch.setattr("zyre.web.site.wifi._nmcli", lambda *words: radios if "status" in words else ["yes"])
    assert (_radio(""), _radio("wlan1")) == ("wlan0", "wlan1")
