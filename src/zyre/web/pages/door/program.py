"""A door that admits each guest once. Admission can give the guest Internet access (a captive portal), run a command of
the host, or only add the guest to a list.

If the door has both a command and Internet access, the command runs first, and the guest stays out if it fails.

A guest is stored as *interrupted* before its command starts, and as admitted afterwards. If the program is killed in
between, the command may have done its work, so only the host can let that guest in.

The home page doesn't offer ``--internet``, because the portal would give every device in the Wi-Fi the link to all
pages.
"""

from __future__ import annotations

import logging
import threading
from datetime import datetime
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

from zyre.support.disk.checked_text import read_records, write_records
from zyre.support.plain_text import counted
from zyre.web.connection.guest_names import tidy_name
from zyre.web.pages.door.command import obstacle_of, run_command
from zyre.web.pages.door.list_file import list_file
from zyre.web.pages.door.refusals import REFUSALS, chosen_by_host
from zyre.web.pages.results import save_results
from zyre.web.site.page import Caller, Obstacle, Page, Refusal

if TYPE_CHECKING:
    from zyre.web.pages.door.guests import Terms

__all__ = ["start"]

_TITLE: Final = "zyre door 1"
_COLUMNS: Final = ("time", "name", "address")

_log = logging.getLogger("zyre")


def start(
    page: Page,
    command: str = "",
    places: int | None = None,
    out: Path | None = None,
    interface: str = "",
    terms: Terms | None = None,
) -> None:
    """Start a door that admits at most ``places`` guests, and runs ``command`` once for each.

    If ``terms`` is given, the guests on ``interface`` get Internet access. Without ``command`` and ``terms``, the door
    only keeps a list. If the host replaces the link, the list starts empty. Raises OSError, InvalidConfig,
    NetworkError.
    """
    page.keep_private()
    if terms is None:
        arrivals = _start_plain_door(page, command, places)
    else:
        from zyre.web.pages.door.guests import GuestList
        from zyre.web.pages.door.internet import start_internet_door

        guests = GuestList(list_file(page, "guests"), terms, places)
        arrivals = start_internet_door(page, interface, guests, command)
    save_results(page, out, _COLUMNS, arrivals.copy, is_log=True)


def _start_plain_door(page: Page, command: str, places: int | None) -> list[list[str]]:
    """Start a door without Internet access. Returns the list of rows for the CSV result, which grows as guests
    arrive."""
    door = _Door(page, command, places)
    for call in (door.about, door.enter, door.remove, door.restore):
        page.call(call)
    outcome = "let in" if command else "on the list"
    page.status = lambda: f"{counted(taken, 'guest')} {outcome}" if (taken := door.places_taken) else ""
    if command:
        page.obstacle = lambda: obstacle_of(command)
    else:
        remedy = "Add --internet or --run." if page.surroundings.is_direct else "Add --door COMMAND."
        page.obstacle = lambda: Obstacle("It opens nothing, and only lists guests.", remedy, is_hint=True)
    return door.arrivals


class _Door:
    """The guests of a door without Internet, by the uuid of their browser."""

    def __init__(self, page: Page, command: str, places: int | None) -> None:
        self._page, self._command, self._places = page, command, places
        self._path = list_file(page, "door")
        self._lock = threading.Lock()
        """Protects the changes of the list."""
        self._entering = threading.Lock()
        """Lets only one command run at a time, because the command may open a physical lock for one guest, or change
        the rules of a firewall."""
        loss = "guests that are missing in the list can open the door once more"
        remedy = "To prevent that, start again with --new-link"
        self._stored: dict[str, dict[str, Any]] = read_records(self._path, _TITLE, loss=loss, remedy=remedy) or {}
        self._running: dict[str, dict[str, Any]] = {}
        """The guest for which the command runs. It is only on the disk, and not in the list that pages see."""
        self._changes = 0
        self.arrivals: list[list[str]] = []

    @property
    def guests(self) -> dict[str, dict[str, Any]]:
        """The entries of all guests. If the door has a command now, guests that were only listed in an earlier run are
        left out, so that they can still open it once."""
        return {
            uuid: one
            for uuid, one in self._stored.items()
            if one.get("isRemoved") or not (self._command and one.get("isOnlyListed"))
        }

    @property
    def places_taken(self) -> int:
        """The number of guests, without those that the host has removed."""
        return sum(not one.get("isRemoved") for one in self.guests.values())

    def about(self, guest: Caller) -> dict[str, Any]:
        """Return the entry of a guest, if it has one, and for the host all entries."""
        guests = self.guests
        if (own := guests.get(guest.uuid)) and own.get("isRemoved"):
            own = own | {"said": ""}  # the output may be the code of a lock
        shown = [{"id": uuid, **one} for uuid, one in guests.items()] if guest.is_host else []
        return {"kind": "command" if self._command else "list", "own": own, "guests": shown}

    def enter(self, guest: Caller, name: str) -> dict[str, Any]:
        """Let a guest in, and return its entry."""
        with self._entering:
            self._check_newcomer(guest.uuid)
            guest = guest._replace(name=tidy_name(name))
            time = datetime.now().astimezone().isoformat(timespec="seconds")
            entry: dict[str, Any] = {"time": time, "name": guest.name, "address": guest.address, "said": ""}
            entry |= {"said": self._run(guest, entry)} if self._command else {"isOnlyListed": True}
            with self._lock:
                self._running = {}
                self._change(guest.uuid, entry)
            self.arrivals.append([time, guest.name, guest.address])
        self._page.report("entered", "", uuid=guest.uuid, name=guest.name, address=guest.address)
        return entry

    def _check_newcomer(self, uuid: str) -> None:
        if (known := self.guests.get(uuid)) is None:
            if self._places is not None and self.places_taken >= self._places:
                raise Refusal("All places are taken. Ask the host.", code="door-full")
        elif known.get("isRemoved") or known.get("isInterrupted"):
            raise REFUSALS["removed" if known.get("isRemoved") else "interrupted"]()
        elif self._command:
            raise Refusal("You were let in already. This page opens once for each guest.", code="entered-already")
        else:
            raise Refusal("You are on the list already.", code="listed-already")

    def _run(self, guest: Caller, entry: dict[str, Any]) -> str:
        with self._lock:
            self._running = {guest.uuid: entry | {"isInterrupted": True}}
            self._save()
        try:
            return run_command(self._command, guest)
        except Exception:
            with self._lock:
                self._running = {}
                self._save()
            raise

    def remove(self, guest: Caller, id: str) -> None:
        """Free the place of a guest, and keep it out until ``restore``."""
        with self._lock:
            entry = chosen_by_host(guest, id, self.guests)
            self._change(id, entry | {"isRemoved": True})
        self._page.report("removed", "", uuid=id, name=entry["name"], address=entry["address"])

    def restore(self, guest: Caller, id: str) -> None:
        """Undo the removal of a guest, even if all places are taken. The command does not run again, except that a
        guest with an interrupted command may tap once more."""
        with self._lock:
            entry = chosen_by_host(guest, id, self.guests)
            kept = {field: value for field, value in entry.items() if field != "isRemoved"}
            self._change(id, None if entry.get("isInterrupted") else kept)
        self._page.report("restored", "", uuid=id, name=entry["name"], address=entry["address"])

    def _change(self, uuid: str, entry: dict[str, Any] | None) -> None:
        """Store or delete an entry. The dict is replaced, so that readers need no lock."""
        self._stored = {key: one for key, one in (self._stored | {uuid: entry}).items() if one is not None}
        self._save()
        self._changes += 1
        self._page.state["changes"] = self._changes

    def _save(self) -> None:
        try:
            write_records(self._path, _TITLE, self._stored | self._running)
        except OSError as error:  # the door works even if the list cannot be saved
            _log.warning("the list of guests cannot be stored in %s: %s", self._path, error.strerror)
