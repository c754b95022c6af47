"""Door and hotspot beside Debian's firewalld and ufw: the printed commands let guests in.

The firewalls run in the router's network namespace, with mounts and a D-Bus of their own.
"""

import json
import os
import socket
import subprocess
import sys
from contextlib import suppress
from pathlib import Path

import pytest

from tests.pages.door.firewalls_setup import TARGET
from tests.pages.hosting import nmcli_setup
from tests.support.nodes import until
from tests.support.patience import PATIENCE

pytestmark = [
    pytest.mark.lan,
    pytest.mark.full,
    pytest.mark.skipif(not TARGET.exists(), reason="needs: python -m tests.pages.door.firewalls_setup"),
]

MOUNTS = """set -e; mount -t tmpfs none "$1"; cd "$1"
for name in usr etc; do
    mkdir $name $name.work
    mount -t overlay none -o "lowerdir=$0/$name:/$name,upperdir=$1/$name,workdir=$1/$name.work" /$name
done
mount -t tmpfs none /run; mount -t tmpfs none /var/log
# Modules and some settings of the kernel belong to the whole machine.
rm -f /usr/sbin/modprobe /usr/sbin/rmmod; ln -s /bin/true /usr/sbin/modprobe; : > /etc/ufw/sysctl.conf
echo ready; exec cat"""
BUS = "unix:path=/run/bus"
ZYRE = (sys.executable, "-m", "zyre", "web")
OPTIONS = ("--interface", "lo", "--port", "0", "--json")


class Router:
    def __init__(self, hotel, stack, folder):
        self._stack, self._folder, self._prefix = stack, folder, hotel.router.prefix
        (folder / "layers").mkdir()
        holder, said = self.start("unshare", "--mount", "sh", "-c", MOUNTS, TARGET, folder / "layers")
        until(lambda: said() or holder.poll() is not None)
        if not said():
            pytest.skip("this system allows no overlay mounts")
        path = f"PATH={nmcli_setup.TARGET}:/usr/sbin:{os.environ['PATH']}"
        self._prefix = ("nsenter", f"--target={holder.pid}", "--net", "--mount")
        self._prefix += ("env", f"--chdir={folder}", path, f"DBUS_SYSTEM_BUS_ADDRESS={BUS}")
        until(self.start("dbus-daemon", "--session", f"--address={BUS}", "--print-address")[1])

    def start(self, *command):
        """Returns the process, and a function for its complete lines."""
        path = self._folder / os.urandom(4).hex()
        with path.open("w") as output:
            process = subprocess.Popen([*self._prefix, *command], stdin=subprocess.PIPE, stdout=output)
        self._stack.enter_context(process)
        self._stack.callback(process.kill)
        return process, lambda: path.read_text().split("\n")[:-1]

    def works(self, line):
        return not subprocess.run([*self._prefix, "sh", "-c", line], timeout=PATIENCE, check=False).returncode

    def switch_on(self, firewall):
        if firewall == "ufw":
            assert self.works("ufw limit 22/tcp && ufw allow from 192.168.7.0/24 && ufw --force enable")
            return
        self.start("firewalld", "--nofork", "--nopid")
        until(lambda: self.works("firewall-cmd --state"))
        assert self.works(f"firewall-cmd --zone={firewall} --change-interface=wlan0")

    def obey(self, obstacle):
        assert self.works(obstacle["remedy"].partition("un: ")[2].replace("sudo ", "") or "false"), obstacle


def record(said, kind):
    def found():
        return [one for one in map(json.loads, said()) if one["type"] == kind]

    until(found, kind)
    return found()[0]


def is_blocked(phone, address):
    with suppress(OSError):
        phone.connect(8080, address, timeout=0.5)
        return False
    return True


def check_dhcp_and_dns(hotel, phone, address):
    for port in (53, 67):
        with hotel.router.socket() as server:
            server.bind(("", port))
            server.settimeout(PATIENCE)
            phone.connect(port, address, socket.SOCK_DGRAM).send(b"?")
            assert server.recv(1) == b"?"


@pytest.mark.parametrize("firewall", ["ufw", "nm-shared", "public"])
def test_the_commands_of_a_door_give_guests_internet(hotel, stack, tmp_path, firewall):
    router, phone = Router(hotel, stack, tmp_path), hotel.phone()
    router.switch_on(firewall)
    _, said = router.start(*ZYRE, "door", "--internet", "wlan0", *OPTIONS)
    host_url = record(said, "host")["url"]
    assert is_blocked(phone, "10.42.1.1")
    router.obey(record(said, "obstacle"))
    check_dhcp_and_dns(hotel, phone, "10.42.1.1")
    assert not phone.passes()
    phone.tap()
    assert phone.passes()
    until(lambda: phone.call(host_url, "about")["obstacle"] is None)


@pytest.mark.parametrize("is_root", [True, False])
@pytest.mark.parametrize("firewall", ["ufw", "nm-shared"])
def test_the_command_of_a_hotspot_lets_phones_in(hotel, stack, tmp_path, firewall, is_root):
    router, phone = Router(hotel, stack, tmp_path), hotel.phone()
    if not router.works("nmcli --version && /usr/bin/python3 -c 'import dbusmock'"):
        pytest.skip("needs python3-dbusmock, and nmcli: python -m tests.pages.hosting.nmcli_setup")
    router.switch_on(firewall)
    model = Path(nmcli_setup.__file__).with_name("network_manager.py")
    until(router.start("/usr/bin/python3", model, "home", "10.42.1.1")[1])
    user = () if is_root else ("setpriv", "--bounding-set=-net_admin", "--inh-caps=-net_admin")
    _, said = router.start(*user, *ZYRE, "chat", "--hotspot", "--http-address", "0.0.0.0", *OPTIONS)
    obstacle = record(said, "obstacle")
    assert is_blocked(phone, "10.42.1.1")
    router.obey(obstacle)
    check_dhcp_and_dns(hotel, phone, "10.42.1.1")
    assert phone.get(record(said, "serving")["url"]).status_code == 200
