"""A door that lets each guest in once. A command of the host opens it."""

from __future__ import annotations

import logging
import os
import signal
import subprocess
import tempfile
import threading
from contextlib import suppress
from datetime import datetime
from hashlib import blake2b
from pathlib import Path
from typing import IO, Any, Final

from zyre.support.disk.checked_text import read_records, write_records
from zyre.support.environment import environment_with
from zyre.support.plain_text import counted
from zyre.web.connection.guest_names import tidy_name
from zyre.web.pages.results import save_results
from zyre.web.site.page import Caller, Page, Refusal

__all__ = ["start"]

_TITLE: Final = "zyre door 1"
#: Timeout of the command in seconds.
_PATIENCE: Final = 30.0
#: Characters of the command's output that the guest sees, and that are logged after a failure.
_LONGEST: Final = 500

_log = logging.getLogger("zyre")


def start(page: Page, command: str = "", places: int | None = None, out: Path | None = None) -> None:
    """Run ``command`` once for each guest, for at most ``places`` guests. Without a command, the door only keeps the
    list of its guests. A new link begins a new list. Raises OSError."""
    page.keep_private()
    door = _Door(page, command, places)
    page.call(door.about)
    page.call(door.enter)
    page.status = lambda: f"{counted(len(door.guests), 'guest')} let in" if door.guests else ""
    earlier, fields = set(door.guests), ("time", "name", "address")

    def rows() -> list[list[str]]:
        return [[one[name] for name in fields] for uuid, one in tuple(door.guests.items()) if uuid not in earlier]

    save_results(page, out, fields, rows)


def _hardware_address(address: str) -> str:
    """Return the MAC address of a device in this network, on Linux."""
    with suppress(OSError):
        for fields in map(str.split, Path("/proc/net/arp").read_text().splitlines()):
            if fields[0] == address and fields[2] != "0x0":
                return fields[3]
    return ""


class _Door:
    """The guests that were let in, by uuid."""

    def __init__(self, page: Page, command: str, places: int | None) -> None:
        self._page, self._command, self._places = page, command, places
        self._path = page.data / f"{blake2b(ascii(page.surroundings.key).encode(), digest_size=6).hexdigest()}.door"
        self._guard = threading.Lock()
        """One command runs at a time: a lock opens for one guest, and rules of a firewall are changed one by one."""
        loss = "guests that are missing in the list can open the door once more"
        remedy = "To prevent that, start again with --new-link"
        self.guests: dict[str, dict[str, str]] = read_records(self._path, _TITLE, loss=loss, remedy=remedy) or {}

    def about(self, guest: Caller) -> dict[str, Any]:
        """Return the entry of a guest, if it has one, and for the host all entries."""
        shown = [{"id": uuid, **one} for uuid, one in tuple(self.guests.items())] if guest.is_host else []
        return {"own": self.guests.get(guest.uuid), "guests": shown}

    def enter(self, guest: Caller, name: str) -> dict[str, str]:
        """Let a guest in, and return its entry."""
        with self._guard:
            if guest.uuid in self.guests:
                raise Refusal("You were let in already. This page opens once for each guest.")
            if self._places is not None and len(self.guests) >= self._places:
                raise Refusal("All places are taken. Ask the host.")
            guest = guest._replace(name=tidy_name(name))
            said = self._run(guest) if self._command else ""
            time = datetime.now().astimezone().isoformat(timespec="seconds")
            entry = self.guests[guest.uuid] = {"time": time, "name": guest.name, "address": guest.address, "said": said}
            try:
                write_records(self._path, _TITLE, self.guests)
            except OSError as error:  # the door is open all the same
                _log.warning("the list of guests cannot be stored in %s: %s", self._path, error.strerror)
        self._page.state["count"] = len(self.guests)
        self._page.report("entered", "", uuid=guest.uuid, name=guest.name, address=guest.address)
        return entry

    def _run(self, guest: Caller) -> str:
        """Run the command, and return its output. The guest is only in its environment, never in its text."""
        # cmd.exe reads the value of %NAME% as part of the command.
        name = "".join(char for char in guest.name if os.name != "nt" or char not in '&|<>^%"!()')
        about = {"NAME": name, "UUID": guest.uuid, "ADDRESS": guest.address, "MAC": _hardware_address(guest.address)}
        # Files, not pipes: the command may leave a program behind, such as one that locks the door again.
        with tempfile.TemporaryFile() as output, tempfile.TemporaryFile() as errors:
            process = subprocess.Popen(
                self._command,
                shell=True,
                env=environment_with({f"GUEST_{field}": value for field, value in about.items()}),
                stdin=subprocess.DEVNULL,
                stdout=output,
                stderr=errors,
                start_new_session=True,
            )
            try:
                problem = f"ended with the code {code}" if (code := process.wait(_PATIENCE)) else ""
            except subprocess.TimeoutExpired:
                os.killpg(process.pid, signal.SIGKILL) if hasattr(os, "killpg") else process.kill()
                process.wait()
                problem = f"did not end within {_PATIENCE:.0f} s"
            said, complaint = (_beginning(file) for file in (output, errors))
        if problem:
            _log.warning("the command of the door %s for %s: %s", problem, guest.name, complaint or said)
            raise Refusal("The door did not open. Try again, or ask the host.")
        return said


def _beginning(file: IO[bytes]) -> str:
    file.seek(0)
    return file.read(4 * _LONGEST).decode("utf-8", "replace").strip()[:_LONGEST]
