"""What the examples in this folder share: computers as processes, phones as pages in Chromium, and the last picture.

with Demo(__doc__) as demo:
    laptop = demo.zyre("web", "photos", demo.new_folder("party"))
    phone = demo.open(laptop.url)
    demo.end("One sentence.", {"The phone": phone})
"""

from __future__ import annotations

import argparse
import base64
import json
import os
import queue
import shlex
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import ExitStack, contextmanager
from functools import cached_property
from pathlib import Path
from typing import Any, Self

try:
    from browser import CHROMIUM, PHONE, TABLET, Browser, Page
    from drawing import sheet
except ModuleNotFoundError as error:
    sys.exit(f"The examples need {error.name}: run pip install '.[web]' in the project's folder.")

__all__ = ["TABLET", "Computer", "Demo", "shot"]

#: Longest time in seconds to wait for a computer. Most need a few seconds; a busy, slow machine needs much longer.
PATIENCE = 240.0


class Computer:
    """A process that runs a command of zyre with ``--json``."""

    def __init__(self, command: list[str], home: Path) -> None:
        # All computers belong to one person. Real ones would have run `zyre pair`; these share the folder of pairings.
        pairings = home.with_name("pairings")
        environment = os.environ | {"HOME": str(home), "USERPROFILE": str(home), "ZYRE_PAIRINGS": str(pairings)}
        self._process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, env=environment)
        self._records: queue.SimpleQueue[dict[str, Any] | None] = queue.SimpleQueue()
        self._reader = threading.Thread(target=self._read, daemon=True)
        self._reader.start()

    def _read(self) -> None:
        assert self._process.stdout is not None
        with self._process.stdout as lines:
            for line in lines:
                if line.endswith(b"\n"):  # not the last one of a killed process
                    self._records.put(json.loads(line))
        self._records.put(None)

    def printed(self, kind: str) -> dict[str, Any]:
        """Wait for the next object of a type that the command prints."""
        while (record := self._records.get(timeout=PATIENCE)) is not None:
            if record["type"] == kind:
                return record
        raise RuntimeError("a computer has ended; if it failed, its error is printed above")

    @cached_property
    def url(self) -> str:
        """The link in its code."""
        return str(self.printed("serving")["url"])

    def press_ctrl_c(self) -> None:
        """End the command in the ordinary way."""
        self._process.send_signal(signal.SIGINT)
        self._process.wait(PATIENCE)

    def kill(self) -> None:
        """End the process at once (SIGKILL), as if its battery were empty."""
        self._process.kill()
        self._process.wait()
        self._reader.join()


def _new_lab() -> Any:
    """Create the network of an example that cuts a cable. It is the network of this project's tests: each computer gets
    a network namespace of its own."""
    sys.path.append(str(Path(__file__).parents[2]))
    from tests.lan.lab import Lab
    from tests.support.network import enter_private_network

    if not (network := enter_private_network()):
        sys.exit(f"This example cuts a cable. {network.reason}")
    os.environ["ZYRE_INTERFACE"] = "eth0"
    return Lab()


class Demo:
    """Options, computers, phones and the result of one example. Use it in a ``with`` block."""

    def __init__(self, text: str, *, has_cables: bool = False) -> None:
        self.name = Path(sys.argv[0]).stem
        parser = argparse.ArgumentParser(description=text, formatter_class=argparse.RawDescriptionHelpFormatter)
        parser.add_argument("--folder", type=Path, metavar="DIR", help="keep the picture and all files here")
        parser.add_argument("--json", action="store_true", help="print only the result, as JSON")
        self.options = parser.parse_args()
        if not CHROMIUM:
            sys.exit("This example needs Chromium for its phones: install it, for example with 'apt install chromium'.")
        self._began = time.monotonic()
        self._stack = ExitStack()
        self._browser: Browser | None = None
        self._lab = _new_lab() if has_cables else None
        # The computers of this run meet only each other.
        os.environ.setdefault("ZYRE_INTERFACE", "lo")
        os.environ.setdefault("ZYRE_CLUSTER", f"{self.name}-{os.getpid()}")

    def __enter__(self) -> Self:
        self.folder = (self.options.folder or Path(tempfile.mkdtemp(prefix=f"zyre-{self.name}-"))).absolute()
        self.folder.mkdir(parents=True, exist_ok=True)
        if self._lab:
            self._stack.enter_context(self._lab)
        return self

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> None:
        self._stack.close()
        if self.options.folder is None:  # only the picture stays
            for path in self.folder.iterdir():
                if path != self.picture:
                    shutil.rmtree(path) if path.is_dir() else path.unlink()
        if kind is KeyboardInterrupt:
            sys.exit("\nInterrupted.")

    @property
    def picture(self) -> Path:
        """The file of the last picture."""
        return self.folder / f"{self.name}.png"

    def say(self, text: str) -> None:
        """Print what happens, with the time since the start."""
        if not self.options.json:
            print(f"{time.monotonic() - self._began:5.1f} s  {text}", flush=True)

    def wait(self, condition: Callable[[], bool]) -> None:
        """Wait until a condition is true."""
        deadline = time.monotonic() + PATIENCE
        while not condition():
            if time.monotonic() > deadline:
                raise TimeoutError("a condition did not become true")
            time.sleep(0.05)

    def zyre(self, *arguments: str | Path) -> Computer:
        """Start a computer that runs ``zyre ARGUMENTS``."""
        words, prefix = list(map(str, arguments)), []
        self.say(f"$ zyre {shlex.join(word.removeprefix(f'{self.folder}/') for word in words)}")
        if self._lab:
            prefix = self._lab.host(f"{len(self._lab.hosts)}", "lan").prefix
            if len(self._lab.hosts) == 1:  # phones reach the LAN, too
                self.tool(f"ip address add {self._lab.new_address('lan')}/24 brd + dev zlan0")
        home = Path(tempfile.mkdtemp(prefix="home-", dir=self.folder))
        computer = Computer([*prefix, sys.executable, "-m", "zyre", *words, "--json"], home)
        self._stack.callback(computer.kill)
        return computer

    @contextmanager
    def cut_cable(self) -> Iterator[None]:
        """Cut the connections between all computers during a ``with`` block. Phones still reach each of them."""
        self._lab.block(self._lab.hosts.values(), self._lab.hosts.values())
        yield
        self._lab.unblock()

    @contextmanager
    def cut_wifi(self) -> Iterator[None]:
        """Drop all packets to the phones during a ``with`` block."""
        self.tool("nft 'table inet wifi { chain cut { type filter hook input priority 0; iifname zlan0 drop; }; }'")
        yield
        self.tool("nft delete table inet wifi")

    def record(self, computer: int, size: int) -> bytes:
        """Return the next ``size`` bytes of traffic on the cable of a computer, as another device in this network could
        record them. The first computer has the number 0."""
        recording = bytearray()
        with socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(3)) as tap:  # 3: all protocols
            tap.bind((self._lab.hosts[str(computer)].cables[0].plug, 0))
            tap.settimeout(PATIENCE)
            while len(recording) < size:
                recording += tap.recv(1 << 16)
        return bytes(recording)

    def new_folder(self, name: str) -> Path:
        """Return an empty folder, the disk of a device."""
        path = self.folder / name
        shutil.rmtree(path, ignore_errors=True)
        path.mkdir()
        return path

    def tool(self, *command: str | Path) -> None:
        """Run a program such as ffmpeg. Texts are split as in a shell, paths are not."""
        words = [word for part in command for word in ([part] if isinstance(part, Path) else shlex.split(part))]
        if shutil.which(words[0]) is None:
            sys.exit(f"This example needs {words[0]}: install it, for example with 'apt install {words[0]}'.")
        subprocess.run(words, check=True, stdin=subprocess.DEVNULL, capture_output=True)

    def open(self, url: str, size: tuple[int, int] = PHONE, name: str = "") -> Page:
        """Open a page in Chromium, as a phone of its own. If the page asks for a ``name``, enter it."""
        if self._browser is None:
            self._browser = self._stack.enter_context(Browser("--mute-audio"))
        page = self._browser.open(url, size)
        if name:
            page.fill("#name", name)
            page.tap("Join")
        return page

    def end(self, sentence: str, panels: Mapping[str, Any], **facts: Any) -> None:
        """Save the last picture: panels with captions, side by side. Then print the sentence, or all facts as JSON."""
        sheet(sentence, {name: shot(one) if isinstance(one, Page) else one for name, one in panels.items()}).save(
            self.picture
        )
        if self.options.json:
            print(json.dumps({"sentence": sentence, "picture": str(self.picture), **facts}), flush=True)
        else:
            print(f"\n{sentence}\nPicture: {self.picture}", flush=True)


def shot(page: Page) -> bytes:
    """Take a picture of what a phone shows."""
    return base64.b64decode(page.call("Page.captureScreenshot", format="png")["data"])
