"""The manual's programs for Qt and Tk, with the real toolkits, beside a camera that sends faster than they draw."""

import importlib.util
import re
import shutil
import subprocess
import sys
import threading

import pytest

import zyre
from tests.support.patience import PATIENCE
from tests.support.releases import ROOT

pytestmark = [pytest.mark.slow, pytest.mark.full, pytest.mark.only_on_linux("has no Xvfb")]

#: Lets the node use the test's port, and each frame take 50 ms. ``is_alive`` tells whether the window has painted and
#: run a timer between twenty different pairs of frames.
PRELUDE = """
import sys, time, zyre
frames, painted, ticked = [], set(), set()
class SlowNode(zyre.Node):
    def __init__(self, name):
        super().__init__(name, port=int(sys.argv[1]), interface="lo")
    def recv_nowait(self):
        event = super().recv_nowait()
        if isinstance(event, zyre.Shout):
            frames.append(None)
            time.sleep(0.05)
        return event
zyre.Node = SlowNode
def is_alive():
    ticked.add(len(frames))
    return min(len(painted), len(ticked)) >= 20
"""

QT = """
from PySide6 import QtCore, QtWidgets
class Label(QtWidgets.QLabel):
    def show(self):
        self.timer = QtCore.QTimer(interval=20, timeout=lambda: is_alive() and self.close())
        self.timer.start()
        super().show()
    def paintEvent(self, event):
        painted.add(len(frames))
        super().paintEvent(event)
QtWidgets.QLabel = Label
"""

TK = """
import tkinter
class Label(tkinter.Label):
    def pack(self):
        super().pack()
        self.tick()
    def tick(self):
        self.quit() if is_alive() else self.after(20, self.tick)
    def config(self, **options):
        super().config(**options)
        self.after_idle(lambda: painted.add(len(frames)))  # Tk has queued its drawing in the same way
tkinter.Label = Label
"""


def run_beside_a_camera(name, probe, port, before=()):
    manual = (ROOT / "docs/reference/event-loops.md").read_text("utf-8")
    program = re.search(rf"# {name}\n(.*?)```", manual, re.DOTALL)[1]
    command = [*before, sys.executable, "-c", PRELUDE + probe + program + "print(is_alive())", str(port)]
    is_over = threading.Event()

    def film():
        size = 300_000
        while not is_over.wait(1 / 100):
            size += 1  # Qt does not paint an unchanged text
            camera.shout("CAMERA", bytes(size))

    with zyre.Node("camera", port=port, interface="lo") as camera:
        (thread := threading.Thread(target=film)).start()
        try:
            done = subprocess.run(command, capture_output=True, text=True, timeout=2 * PATIENCE)
        finally:
            is_over.set()
            thread.join()
    assert (done.returncode, done.stdout) == (0, "True\n"), done.stderr
    assert "Traceback" not in done.stderr


@pytest.mark.skipif(not importlib.util.find_spec("PySide6"), reason="needs PySide6-Essentials")
def test_a_window_of_qt_stays_alive(port, monkeypatch):
    monkeypatch.setenv("QT_QPA_PLATFORM", "offscreen")
    run_beside_a_camera("qt_viewer.py", QT, port)


@pytest.mark.skipif(not importlib.util.find_spec("_tkinter"), reason="needs tkinter")
@pytest.mark.skipif(not shutil.which("xvfb-run"), reason="needs xvfb-run")
def test_a_window_of_tk_stays_alive(port):
    run_beside_a_camera("tk_viewer.py", TK, port, before=["xvfb-run", "--auto-servernum"])
