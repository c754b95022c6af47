"""The examples, unchanged, on a LAN with libzyre and with hosts that fail."""

import functools
import http.server
import signal
import subprocess
import sys
import threading

import pytest

import zyre
from tests.devices.boards import PROGRAMS, ROOT, start_board, start_host
from tests.lan import lab
from tests.peers.harness import ReferencePeer
from tests.support.nodes import drain, expect, until
from tests.support.patience import PATIENCE

pytestmark = [pytest.mark.slow, pytest.mark.lan]

EXAMPLES = ROOT / "examples" / "devices"


@pytest.fixture
def computer(running):
    """Adds a computer to a LAN. It has a default route, as after DHCP."""
    if reason := lab.missing():
        pytest.skip(reason)
    made = running(lab.Lab())

    def add(name):
        host = made.host(name, "lan")
        host.run("ip", "route", "add", "default", "dev", "eth0")
        return host

    return add


def test_bulb_sensor_and_switch_beside_libzyre(running, library, computer):
    hall, board = computer("hall"), computer("board")
    old = running(ReferencePeer("libzyre", name="old", port=5670, interface="eth0", prefix=computer("old").prefix))
    old.join("HOME")
    host = running(start_host("--open", prefix=hall.prefix))
    old.wait_for("ENTER")
    bulb = running(start_board(library, EXAMPLES / "bulb.py", prefix=board.prefix))
    host.expect("bulb has arrived")
    hall.run(sys.executable, "-m", "zyre", "state", "HOME", "set", "light", "true")
    bulb.expect("light on")
    running(start_board(library, EXAMPLES / "switch.py", prefix=board.prefix)).expect("light: False")
    bulb.expect("light off")
    running(start_board(library, EXAMPLES / "sensor.py", prefix=board.prefix))
    assert old.wait_for("SHOUT", group="HOME")


def test_a_device_hears_libzyre_and_answers_it(running, host, board, port):
    old = running(ReferencePeer("libzyre", name="old", port=port))
    board("bulb.on_message(lambda message: bulb.whisper(message.name, message.text.upper())); bulb.run()", groups="OLD")
    old.wait_for("JOIN", group="OLD")
    old.shout("OLD", b"hello")
    old.wait_for("WHISPER", content=[b"HELLO"])


@pytest.mark.full
@pytest.mark.parametrize("end", ["SIGKILL", "SIGINT"])
def test_the_bulb_goes_on_at_a_second_host(running, library, end):
    laptop = running(zyre.Node("laptop", interface="lo"))
    first = running(start_host("--open", "--name", "first"))
    bulb = running(start_board(library, EXAMPLES / "bulb.py"))
    laptop.wait_for("bulb", timeout=PATIENCE)
    running(start_host("--open", "--name", "second"))
    second = expect(laptop, zyre.Join, name="second", group="HOME").peer
    assert laptop.request("bulb", "toggle", timeout=PATIENCE).json() is True
    first.process.send_signal(getattr(signal, end))
    until(lambda: [peer.via for peer in laptop.peers.named("bulb")] == [second])
    assert laptop.request("bulb", "toggle", timeout=PATIENCE).json() is False
    bulb.expect("light off")
    until(lambda: not laptop.peers.named("first"))  # until then, the group has a member that can read any dict
    with pytest.raises(zyre.InvalidPayload, match="'bulb' reads only JSON"):
        laptop.shout("HOME", {"level": float("nan")})
    if end == "SIGKILL":  # a host that stops waits only briefly, which a busy machine may miss
        assert not [event for event in drain(laptop) if isinstance(event, zyre.Exit) and event.name == "bulb"]
        until(lambda: any("messages may be lost" in line for line in bulb.lines))


@pytest.mark.full
def test_the_bulb_goes_on_after_a_pulled_cable(running, library, computer):
    first, second = computer("first"), computer("second")
    running(start_board(library, EXAMPLES / "bulb.py", prefix=computer("board").prefix))
    running(start_host(prefix=first.prefix)).expect("bulb has arrived")
    standby = running(start_host(prefix=second.prefix))
    first.cables[0].pull()
    standby.expect("bulb has arrived", 10 + PATIENCE)


def test_mip_installs_the_source(running, library, host, laptop, port, tmp_path):
    handler = functools.partial(http.server.SimpleHTTPRequestHandler, directory=ROOT / "micropython")
    server = running(http.server.HTTPServer(("127.0.0.1", 0), handler))
    threading.Thread(target=server.serve_forever).start()
    try:
        url = f"http://127.0.0.1:{server.server_port}/package.json"
        subprocess.run([PROGRAMS / "micropython", "-m", "mip", "install", "-t", tmp_path, url], check=True)
    finally:
        server.shutdown()
    running(start_board(tmp_path, f"import zyre; zyre.Device('bulb', port={port}).run()", heap="128K"))
    expect(laptop, zyre.Enter, name="bulb")
