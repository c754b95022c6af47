"""Headless Chromium, driven by its DevTools protocol. Each page has its own storage, like a phone of its own.

The tests of this project use it, too.
"""

from __future__ import annotations

import base64
import json
import shutil
import subprocess
import tempfile
import time
from contextlib import ExitStack
from pathlib import Path
from typing import Any, Self

from websockets.sync.client import ClientConnection, connect

CHROMIUM = shutil.which("chromium") or shutil.which("chromium-browser") or shutil.which("google-chrome")

#: Longest time in seconds for one step. Most take a fraction of a second, but many browsers may start at the same time.
PATIENCE = 120.0
#: The sizes of screens. All but the projector have touch.
PHONE = (390, 780)
TABLET = (1024, 700)
PROJECTOR = (1280, 720)

_OPTIONS = (
    "--headless=new",
    "--no-sandbox",  # without this, Chromium does not start as root
    "--disable-gpu",
    "--disable-dev-shm-usage",
    "--disable-background-networking",
    "--disable-component-update",
    "--disable-extensions",
    # Each window would load its address bar as web pages, which takes two thirds of the processor time of a short test.
    "--disable-features=WebUIOmniboxPopup,WebUIOmniboxAimPopup,PreloadTopChromeWebUI,SpareRendererForSitePerProcess",
    "--no-first-run",
    "--remote-debugging-port=0",
)


#: The error of an expression that runs while the page is loaded again. Its value is then undefined.
_LEFT = "Inspected target navigated or closed"

#: Marks the first control with a text that is shown, and not behind a dialog.
_MARK = """(text) => {
    document.querySelector("[data-tap]")?.removeAttribute("data-tap");
    const controls = [...(document.querySelector(":modal") ?? document).querySelectorAll("button:enabled, a")];
    const shown = controls.filter((one) => one.checkVisibility({ visibilityProperty: true }));
    return shown.find((one) => `${one.innerText} ${one.ariaLabel}`.includes(text))?.toggleAttribute("data-tap");
}"""


class _Tools:
    """A DevTools connection."""

    def __init__(self, url: str) -> None:
        self._stack = ExitStack()
        connection = connect(url, max_size=None, open_timeout=PATIENCE, compression=None, proxy=None)
        self._socket: ClientConnection = self._stack.enter_context(connection)
        self._number = 0

    def call(self, method: str, **parameters: Any) -> dict[str, Any]:
        """Call a method, and return its result."""
        self._number += 1
        self._socket.send(json.dumps({"id": self._number, "method": method, "params": parameters}))
        while True:
            answer = json.loads(self._socket.recv(timeout=PATIENCE))
            if answer.get("id") == self._number:
                if answer.get("error", {}).get("message") == _LEFT:
                    return {"result": {}}
                assert "error" not in answer, (method, answer["error"])
                return answer["result"]

    def close(self) -> None:
        self._stack.close()


class Page:
    """One page in a browser context of its own."""

    def __init__(self, tools: _Tools, size: tuple[int, int], scheme: str) -> None:
        self._tools = tools
        tools.call("Emulation.setFocusEmulationEnabled", enabled=True)  # all phones are looked at, not only the last
        self.look(size, scheme)

    def look(self, size: tuple[int, int] = PHONE, scheme: str = "light") -> None:
        """Set the size of the screen, and ``light`` or ``dark``."""
        width, height = size
        is_phone = width < 600
        self._tools.call(
            "Emulation.setDeviceMetricsOverride",
            width=width, height=height, deviceScaleFactor=2 if is_phone else 1, mobile=is_phone,
        )  # fmt: skip
        self._tools.call("Emulation.setTouchEmulationEnabled", enabled=width < PROJECTOR[0])
        self._tools.call("Emulation.setEmulatedMedia", features=[{"name": "prefers-color-scheme", "value": scheme}])

    def go(self, url: str) -> None:
        """Open an address."""
        self._tools.call("Page.navigate", url=url)

    def run(self, script: str) -> Any:
        """Evaluate an expression, and return its value."""
        result = self._tools.call("Runtime.evaluate", expression=script, awaitPromise=True, returnByValue=True)
        assert "exceptionDetails" not in result, (script, result["exceptionDetails"])
        return result["result"].get("value")

    def until(self, condition: str) -> None:
        """Wait until an expression is true."""
        deadline = time.monotonic() + PATIENCE
        while not self._holds(condition):
            assert time.monotonic() < deadline, f"{condition} did not come true; the page says: {self.text()}"
            time.sleep(0.02)

    def _holds(self, condition: str) -> bool:
        return bool(self._tools.call("Runtime.evaluate", expression=f"!!({condition})")["result"].get("value"))

    def before_load(self, script: str) -> None:
        """Run a script before those of each page that is opened from now on."""
        self.call("Page.enable")
        self.call("Page.addScriptToEvaluateOnNewDocument", source=script)

    def text(self) -> str:
        """All text of the page that people see."""
        return str(self.run("document.body.innerText"))

    def fill(self, selector: str, text: str) -> None:
        """Type into a field, after it has appeared."""
        self.until(f"document.querySelector({selector!r})?.checkVisibility()")
        self.run(f"document.querySelector({selector!r}).focus()")
        self.run(f"document.querySelector({selector!r}).select()")
        self.type(text)

    def type(self, text: str) -> None:
        """Type at the cursor."""
        self._tools.call("Input.insertText", text=text)

    def press(self, key: str = "Enter") -> None:
        """Press a key."""
        codes = {"Enter": (13, "\r"), "Tab": (9, ""), " ": (32, " "), "Escape": (27, ""), "ArrowRight": (39, "")}
        code, text = codes[key]
        for kind in ("keyDown", "keyUp"):
            self._tools.call(
                "Input.dispatchKeyEvent", type=kind, key=key, windowsVirtualKeyCode=code,
                **({"text": text} if text and kind == "keyDown" else {}),
            )  # fmt: skip

    def click(self, text: str) -> None:
        """Click the button with a text."""
        button = f"[...document.querySelectorAll('button, label, a')].find((one) => one.innerText.includes({text!r}))"
        self.until(f"!!{button}")
        self.run(f"{button}.click()")

    def touch(self, selector: str, *points: tuple[float, float]) -> None:
        """Tap the middle of an element, or move a finger over it. Points are parts of its width and height."""
        element = f"document.querySelector({selector!r})"
        # A control that has just changed ignores taps for a moment.
        self.until(f"{element}?.checkVisibility() && !{element}.closest('[data-settling]')")
        self.run(f"{element}.scrollIntoView({{ block: 'center', inline: 'nearest' }})")
        box = self.run(f"{element}.getBoundingClientRect().toJSON()")
        self._stroke([(box["x"] + x * box["width"], box["y"] + y * box["height"]) for x, y in points or [(0.5, 0.5)]])

    def _stroke(self, points: list[tuple[float, float]]) -> None:
        for number, (x, y) in enumerate(points):
            finger = {"x": x, "y": y}
            self.call("Input.dispatchTouchEvent", type="touchMove" if number else "touchStart", touchPoints=[finger])
        if len(points) > 1:
            time.sleep(0.3)  # after a finger that has not stopped, Chromium ignores the next tap
        self.call("Input.dispatchTouchEvent", type="touchEnd", touchPoints=[])

    def tap(self, text: str) -> None:
        """Tap the control with a text or label, as soon as a finger could."""
        self.until(f"({_MARK})({json.dumps(text)})")
        self.touch("[data-tap]")

    def choose(self, *files: Path) -> None:
        """Choose files in the page's field for files, as soon as it is ready."""
        self.until("document.querySelector('input[type=file]')?.onchange")
        self._set_files(list(map(str, files)))

    def _set_files(self, files: list[str]) -> None:
        field = self.call("Runtime.evaluate", expression="document.querySelector('input[type=file]')")["result"]
        self.call("DOM.setFileInputFiles", files=files, objectId=field["objectId"])

    def says(self, text: str) -> None:
        """Wait until people see a text on the page."""
        self.until(f"document.body.innerText.includes({json.dumps(text)})")

    def call(self, method: str, **parameters: Any) -> dict[str, Any]:
        """Call a DevTools method."""
        return self._tools.call(method, **parameters)

    def picture(self, path: Path) -> None:
        """Save what the screen shows as PNG."""
        path.write_bytes(base64.b64decode(self._tools.call("Page.captureScreenshot", format="png")["data"]))

    def close(self) -> None:
        self._tools.close()


class Browser:
    """A Chromium process."""

    def __init__(self, *options: str) -> None:
        assert CHROMIUM is not None
        self._profile = tempfile.TemporaryDirectory(prefix="zyre-browser-", ignore_cleanup_errors=True)
        command = [CHROMIUM, *_OPTIONS, f"--user-data-dir={self._profile.name}", *options, "about:blank"]
        self._process = subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        self._pages: dict[Page, str] = {}
        self._place = self._find_tools()
        self._tools = _Tools(f"ws://{self._place}")

    def _find_tools(self) -> str:
        port = Path(self._profile.name, "DevToolsActivePort")
        deadline = time.monotonic() + PATIENCE
        while not (port.exists() and len(lines := port.read_text().splitlines()) == 2):
            assert time.monotonic() < deadline, "Chromium did not start"
            assert self._process.poll() is None, "Chromium ended"
            time.sleep(0.05)
        return f"127.0.0.1:{lines[0]}{lines[1]}"

    def open(self, url: str, size: tuple[int, int] = PHONE, scheme: str = "light", beside: Page | None = None) -> Page:
        """Open a page as a new phone, or as another tab ``beside`` a page."""
        context = self._pages[beside] if beside else self._tools.call("Target.createBrowserContext")["browserContextId"]
        target = self._tools.call("Target.createTarget", url="about:blank", browserContextId=context)["targetId"]
        page = Page(_Tools(f"ws://{self._place.split('/')[0]}/devtools/page/{target}"), size, scheme)
        self._pages[page] = context
        page.go(url)
        return page

    def allow(self, page: Page, permission: str) -> None:
        """Answer a page's question for a permission, such as "geolocation", with yes."""
        self._tools.call("Browser.grantPermissions", permissions=[permission], browserContextId=self._pages[page])

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        for page in self._pages:
            page.close()
        try:
            self._tools.call("Browser.close")
        except Exception:
            self._process.kill()
        self._tools.close()
        self._process.wait(PATIENCE)
        self._profile.cleanup()
