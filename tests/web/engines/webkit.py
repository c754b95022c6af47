"""WebKitGTK, the engine of Safari, in the windows of `webkit_windows` on a virtual screen.

WebKit's own WebDriver has only private windows, which store no files, and needs a process for each phone.
"""

import itertools
import json
import shutil
import signal
import socket
import subprocess
from functools import cache, partial
from pathlib import Path

from examples.wishes.browser import PATIENCE

from tests.web.browser import PHONE
from tests.web.engines.common import Engine, ScriptPage

_PYTHON = "/usr/bin/python3"
_KEYS = {"Enter": "Return", " ": "space", "ArrowRight": "Right"}


class _Page(ScriptPage):
    def __init__(self, ask, phone):
        self._ask, self.phone = ask, phone

    def look(self, size=PHONE, scheme="light"):
        """The scheme holds for all pages."""
        self._ask("look", *size, scheme == "dark")
        self.until(f"innerWidth === {size[0]} && innerHeight === {size[1]}")

    def go(self, url):
        self._ask("go", url)

    def _evaluate(self, expression):
        return self._ask("evaluate", expression)

    def before_load(self, script):
        self._ask("before_load", script)

    def type(self, text):
        self._ask("type", text)

    def press(self, key="Enter"):
        self._send_input("keyup", "press", _KEYS.get(key, key))

    def _stroke(self, points):
        self._send_input("pointerup", "stroke", points)

    def _send_input(self, last_event, *command):
        """Input has a queue of its own, so a script could overtake it."""
        self.run(f"inputWaits = true, addEventListener('{last_event}', () => (inputWaits = false), true)")
        self._ask(*command)
        self.until("!window.inputWaits")

    def _set_files(self, files):
        self._ask("choose", files)

    def picture(self, path):
        self.run("new Promise((done) => requestAnimationFrame(() => setTimeout(done, 200)))")
        self._ask("picture", str(path))

    def crash(self):
        """End the process of the page without any event, as iOS does with tabs. `go` starts another one."""
        self._ask("crash")

    def close(self):
        self._ask("close")


class WebKit(Engine):
    """A virtual screen with windows of WebKit. Each phone has its own storage."""

    PACKAGES = "gir1.2-webkit2-4.1 python3-gi xvfb gstreamer1.0-libav gstreamer1.0-plugins-bad"

    @staticmethod
    @cache
    def is_installed():
        probe = [_PYTHON, "-c", "import gi; gi.require_version('WebKit2', '4.1')"]
        has_programs = shutil.which("Xvfb") and shutil.which(_PYTHON)
        return bool(has_programs) and not subprocess.run(probe, capture_output=True, check=False).returncode

    def _start(self, authority):
        # Only an abstract socket: it belongs to the private network, so parallel tests may have the same number.
        options = ("-displayfd", "1", "-nolisten", "tcp", "-nolisten", "unix", "-screen", "0", "1920x1200x24")
        screen = self._spawn("Xvfb", *options, "-extension", "GLX", end=signal.SIGTERM, stdout=subprocess.PIPE)
        variables = {
            "DISPLAY": f":{int(screen.stdout.readline())}",
            "NO_AT_BRIDGE": "1",
            "GSETTINGS_BACKEND": "memory",
            "DBUS_SESSION_BUS_ADDRESS": "disabled:",
            "DBUS_SYSTEM_BUS_ADDRESS": "disabled:",
            "GIO_USE_NETWORK_MONITOR": "base",  # online, although no route leads to the Internet
            "WEBKIT_DISABLE_COMPOSITING_MODE": "1",  # OpenGL without a graphics card is slow
            "WEBKIT_GST_ENABLE_HLS_SUPPORT": "1",  # as in Safari
        }
        ours, theirs = socket.socketpair()
        with ours, theirs:
            program = Path(__file__).with_name("webkit_windows.py")
            self._spawn(
                _PYTHON,
                "-I",
                "-Wignore::DeprecationWarning",
                program,
                authority or "",
                variables=variables,
                stdin=theirs,
            )
            ours.settimeout(PATIENCE)
            self._lines, self._numbers = self.enter_context(ours.makefile("rw")), itertools.count()

    def _ask(self, *command):
        print(json.dumps(command), file=self._lines, flush=True)
        answer = json.loads(self._lines.readline())
        assert "error" not in answer, answer["error"]
        return answer["value"]

    def open(self, url, size=PHONE, scheme="light", beside=None, is_private=False, language=None):
        """Open a page as a new phone, perhaps in a private window, or as another tab ``beside`` a page."""
        number = next(self._numbers)
        page = _Page(partial(self._ask, number), beside.phone if beside else number)
        self._ask(number, "open", page.phone, is_private, language)
        page.look(size, scheme)
        if number == 0:
            # In a new home folder, the first use of sound lets GStreamer scan its plugins. WebKit asks for the user
            # activation only after that (AudioContext::lazyInitialize), and it lasts 5 s. Under load, a bare page took
            # 10 s there, and its context stayed suspended. With the scan before the tap, it took 1 s and ran.
            page.run("new Audio().canPlayType('audio/mpeg')")
        page.go(url)
        return page
