"""The programs of docs/reference/c-and-java.md, unchanged."""

import re
import sys

import pytest

from tests.devices.boards import ROOT, Process
from tests.devices.clients.puppets import HERE, SANITIZERS, compile_c
from tests.peers.libzyre import find_library
from tests.support.nodes import until
from tests.support.patience import PATIENCE

EXAMPLES = ROOT / "examples/devices"
#: The tests' libzyre is part of an extension of Python, so only a process of Python can load it.
RUN_MAIN = "import ctypes, sys; ctypes.CDLL(sys.argv[1], ctypes.RTLD_GLOBAL); ctypes.CDLL(sys.argv[2]).main()"


@pytest.fixture
def port():
    return 5670


def test_the_page_shows_the_examples():
    shown = re.findall(r"(?ms)^```(?:c|java)\n(.*?)^```", (ROOT / "docs/reference/c-and-java.md").read_text("utf-8"))
    for name, block in zip(["bulb.c", "Switch.java", "libzyre_call.c"], shown, strict=True):
        assert (EXAMPLES / name).read_text("utf-8").endswith(block), name


@pytest.mark.slow
@pytest.mark.lan
def test_python_and_java_switch_the_bulb_in_c(running, command_of, host, laptop, tmp_path):
    bulb = running(Process(compile_c(tmp_path / "bulb", *SANITIZERS, EXAMPLES / "bulb.c")))
    laptop.wait_for("bulb", timeout=PATIENCE)
    laptop.state("HOME")["light"] = True
    bulb.expect("bulb: light on")
    assert laptop.remote("toggle", peer="bulb", timeout=PATIENCE)() is False
    bulb.expect("bulb: light off")

    pressed = laptop.subscribe("switch/pressed")
    switch = running(Process(*command_of("java")[:-1], "Switch"))
    until(lambda: laptop.publish("climate/hall", 21.5))
    switch.expect("climate/hall: 21.5")
    assert laptop.remote("add", peer="switch", timeout=PATIENCE)(1, 2) == 3
    assert laptop.remote("add", peer="switch", timeout=PATIENCE)(1, 0.5) == 1.5
    switch.go_on()
    bulb.expect("bulb: light on")
    switch.expect("light: true")
    assert pressed.get(PATIENCE).value is True
    switch.process.stdin.close()
    assert switch.process.wait(PATIENCE) == 0


@pytest.mark.slow
@pytest.mark.veth
@pytest.mark.interop
def test_libzyre_calls_a_function_of_python(running, node, tmp_path):
    if not (libzyre := find_library()):
        pytest.skip("needs libzyre: pip install ingescape")
    source = EXAMPLES / "libzyre_call.c"
    program = compile_c(tmp_path / "call.so", "-shared", "-fPIC", source, include=HERE / "libzyre")
    node("calculator", interface="va").function(name="add", open=True)(lambda a, b: a + b)
    caller = running(Process("env", "ZSYS_INTERFACE=va", sys.executable, "-c", RUN_MAIN, libzyre, program))
    assert caller.process.wait(PATIENCE) == 0
    until(lambda: "5" in caller.lines)
