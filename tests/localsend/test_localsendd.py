"""Transfers to and from localsendd, an implementation of LocalSend's protocol by others."""

import importlib.util
import json
import os
import shutil
import subprocess
import sys
import threading
import time

import pytest

from tests.localsend.transfers import finished
from tests.support.nodes import until
from tests.support.patience import PATIENCE
from zyre.engine.network.interfaces import list_interfaces
from zyre.localsend import Device

pytestmark = [
    pytest.mark.lan,
    pytest.mark.interop,
    pytest.mark.skipif(importlib.util.find_spec("localsendd") is None, reason="localsendd is not installed"),
    pytest.mark.skipif(shutil.which("openssl") is None, reason="localsendd needs the command openssl"),
    pytest.mark.slow,
]


class Daemon:
    """localsendd in a process, and the command that controls it."""

    def __init__(self, folder, *options):
        self.inbox = folder / "inbox"
        self.inbox.mkdir(parents=True)
        self._environment = {
            **os.environ,
            "XDG_STATE_HOME": str(folder),
            "XDG_CONFIG_HOME": str(folder),
            "LOCALSENDD_SOCKET": str(folder / "s"),
        }
        command = ["-m", "localsendd", "--alias", "peer", "--port", "23400", "--download-dir", str(self.inbox)]
        self.log = folder / "log"
        with open(self.log, "wb") as log:
            self.process = subprocess.Popen(
                [sys.executable, *command, *options], env=self._environment, stdout=log, stderr=log
            )

    def control(self, *arguments):
        """Run a command, once the daemon is there."""
        deadline = time.monotonic() + PATIENCE
        while True:
            done = subprocess.run(
                [sys.executable, "-m", "localsendd.cli", *arguments],
                env=self._environment,
                capture_output=True,
                text=True,
                timeout=PATIENCE,
            )
            if done.returncode == 0:
                return done.stdout
            assert time.monotonic() < deadline, (done, self.log.read_text())
            time.sleep(0.1)


@pytest.fixture(params=["--encryption", "--no-encryption"])
def daemon(request, tmp_path):
    route = ["224.0.0.0/4", "dev", "va"]  # localsendd leaves the choice of the interface to the system
    subprocess.run(["ip", "route", "add", *route], check=True)
    daemon = Daemon(tmp_path / "peer", "--unattended", request.param)
    try:
        daemon.control("status")
        yield daemon
    finally:
        daemon.process.terminate()
        daemon.process.wait(PATIENCE)
        subprocess.run(["ip", "route", "delete", *route], check=True)


@pytest.mark.full
def test_both_find_each_other_and_exchange_files(daemon, tmp_path):
    content = os.urandom(3_000_000)
    (tmp_path / "film.mkv").write_bytes(content)
    with Device("zyre", interface="va") as device:
        inbox = device.receive(tmp_path / "in", accept="always")
        assert device.find("peer", PATIENCE).name == "peer"
        transfer = device.send("peer", tmp_path / "film.mkv")
        assert finished(transfer).state == "done", (transfer.progress, daemon.log.read_text())
        assert (daemon.inbox / "film.mkv").read_bytes() == content

        listed = []
        scan = "devices", "--scan", "--wait-for", "0.5", "--json"
        until(lambda: listed.extend(json.loads(daemon.control(*scan))) or listed)
        (seen,) = listed
        assert (seen["alias"], seen["fingerprint"]) == ("zyre", device.fingerprint)
        daemon.control("send", str(tmp_path / "film.mkv"), "--to", "zyre", "--wait", "--quiet")
        incoming = inbox.next(PATIENCE)
        assert finished(incoming).state == "done", incoming.progress
        assert incoming.paths[0].read_bytes() == content


@pytest.fixture
def files(tmp_path):
    """Several files with unusual names, and a large one."""
    content = {'"quoted" & 50 %.txt': b"1", "🎉 größe 日本.txt": b"2", "large.bin": os.urandom(64 << 20)}
    (tmp_path / "files").mkdir()
    for name, data in content.items():
        (tmp_path / "files" / name).write_bytes(data)
    return {name: tmp_path / "files" / name for name in content}


@pytest.mark.full
def test_unusual_names_and_large_files_pass_both_ways(daemon, files, tmp_path):
    with Device("zyre", interface="va") as device:
        inbox = device.receive(tmp_path / "in", accept="always")
        assert finished(device.send(device.find("peer", PATIENCE), *files.values())).state == "done"
        daemon.control("send", *map(str, files.values()), "--to", "zyre", "--wait", "--quiet")
        assert finished(inbox.next(PATIENCE)).state == "done"
    for name, path in files.items():
        assert (tmp_path / "in" / name).read_bytes() == path.read_bytes()
        # localsendd replaces characters that Windows forbids
        received = daemon.inbox / (name if (daemon.inbox / name).exists() else name.replace('"', "_"))
        assert received.read_bytes() == path.read_bytes(), list(daemon.inbox.iterdir())


@pytest.mark.full
def test_both_sides_ask_for_a_pin(daemon, files, tmp_path):
    small = files["🎉 größe 日本.txt"]
    daemon.control("pin", "1234")
    with Device("zyre", interface="va", pin="4321") as device:
        inbox = device.receive(tmp_path / "in", accept="always")
        peer = device.find("peer", PATIENCE)
        assert finished(device.send(peer, small)).state == "refused"
        assert finished(device.send(peer, small, pin="1234")).state == "done"
        until(lambda: "zyre" in daemon.control("devices", "--scan", "--wait-for", "0.5"))
        daemon.control("send", str(small), "--to", "zyre", "--pin", "4321", "--wait", "--quiet")
        assert finished(inbox.next(PATIENCE)).state == "done"


@pytest.mark.full
def test_either_side_refuses_or_cancels(daemon, files, tmp_path):
    huge = tmp_path / "huge"
    with open(huge, "wb") as file:
        file.truncate(4 << 30)
    with Device("zyre", interface="va") as device:
        transfer = device.send(device.find("peer", PATIENCE), huge)
        until(lambda: transfer.progress.bytes)
        transfer.cancel()
        assert finished(transfer).state == "cancelled"
        until(lambda: "huge" not in os.listdir(daemon.inbox))

        transfer = device.send("peer", huge)
        until(lambda: transfer.progress.bytes)
        daemon.control("cancel")
        assert finished(transfer).state == "failed"

        small = str(files["🎉 größe 日本.txt"])
        until(lambda: "zyre" in daemon.control("devices", "--scan", "--wait-for", "0.5"))
        device.receive(tmp_path / "in", accept=lambda offer: False)
        daemon.control("send", small, "--to", "zyre")
        until(lambda: "declined" in daemon.control("status", "--json"))

        asked, answer = threading.Event(), threading.Event()
        inbox = device.receive(tmp_path / "in", accept=lambda offer: asked.set() or answer.wait(PATIENCE))
        daemon.control("send", small, "--to", "zyre")
        assert asked.wait(PATIENCE)
        daemon.control("cancel")
        answer.set()
        assert finished(inbox.next(PATIENCE)).state == "cancelled"
        assert os.listdir(tmp_path / "in") == []


@pytest.mark.full
def test_a_device_is_reached_by_ipv6(daemon, files, tmp_path):
    small = files["🎉 größe 日本.txt"]
    address = next(one.address for one in list_interfaces() if one.is_ipv6 and one.name == "va")
    with Device("zyre", interface="va") as device:
        assert finished(device.send(f"[{address}]:23400", small)).state == "done"
        assert (daemon.inbox / small.name).read_bytes() == b"2"
