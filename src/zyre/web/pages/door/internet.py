"""The calls that the page of the captive portal can make. Each change updates the guest list, and then the firewall."""

from __future__ import annotations

import logging
import threading
import unicodedata
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from typing import Any, Final
from urllib.parse import urlsplit

from zyre.errors import NetworkError
from zyre.node.computer import clock
from zyre.support.plain_text import counted
from zyre.web.connection.guest_names import tidy_name
from zyre.web.pages.door.command import run_command
from zyre.web.pages.door.diagnosis import find_obstacle
from zyre.web.pages.door.fence import private_networks
from zyre.web.pages.door.gate import Gate
from zyre.web.pages.door.guests import Guest, GuestList
from zyre.web.pages.door.network import hardware_address, neighbours, routes_from
from zyre.web.pages.door.refusals import chosen_by_host
from zyre.web.site.firewalls.advice import firewall_obstacle
from zyre.web.site.page import Caller, Obstacle, Page, Refusal

__all__ = ["start_internet_door"]

#: Seconds between two checks of our nftables table. If another program reloads the firewall and so deletes the table,
#: the door is missing for up to this time.
_TABLE_CHECK_INTERVAL: Final = 1.0
#: Seconds between two checks of the routes.
_DIAGNOSIS_INTERVAL: Final = 3.0
#: Seconds between two saves of the guests' remaining times. After a power cut, a guest gains at most this much time.
_SAVE_INTERVAL: Final = 300.0
#: Maximum number of networks that the warning in the terminal lists. A VPN may have a route for each of its devices.
_MAX_LISTED_NETWORKS: Final = 4

_log = logging.getLogger("zyre")


def start_internet_door(page: Page, interface: str, guests: GuestList, command: str) -> list[list[str]]:
    """Start the captive portal on ``interface``, which blocks all devices except those of ``guests``. Returns the list
    of rows for the CSV result, which grows as guests arrive. Raises InvalidConfig, NetworkError."""
    gate = page.keep(Gate(interface, guests.terms.reach))
    gate.admit(guests.ends(clock.now()))
    door = _InternetDoor(page, gate, guests, command)
    for call in (door.about, door.enter, door.use_code, door.add_device, door.remove_device, door.remove, door.restore):
        page.call(call)
    page.address, page.on_link = gate.address, door.on_link
    page.status, page.obstacle = door.status, door.obstacle
    page.on_end(door.save)
    for pause, task in (
        (_TABLE_CHECK_INTERVAL, door.keep_table),
        (_DIAGNOSIS_INTERVAL, door.diagnose),
        (_SAVE_INTERVAL, door.save),
    ):
        task()
        page.every(pause, task)
    return door.arrivals


def _entry(guest: Guest) -> dict[str, Any]:
    """Describe a guest for the page. The page gets the remaining seconds instead of an end time, because a router's
    date is often wrong."""
    now = clock.now()
    return {
        "id": guest.id,
        "name": guest.name,
        "time": guest.time,
        "said": guest.said,
        "status": guest.status(now),
        "left": guest.end - now,
        "code": guest.code,
        "devices": [{"id": device, "address": address} for device, address in guest.devices.items()],
    }


class _InternetDoor:
    def __init__(self, page: Page, gate: Gate, guests: GuestList, command: str) -> None:
        self._page, self._gate, self._guests, self._command = page, gate, guests, command
        self._lock = threading.Lock()
        """Protects the list and the gate."""
        self._entering = threading.Lock()
        """Lets only one guest's command run at a time. It is separate from ``_lock``, so that a slow command does not
        delay the removal of a guest."""
        self._running = ""
        """The id of the guest for which the command runs. Pages don't see that guest yet."""
        self._in_settings: Obstacle | None = None
        self._in_table: Obstacle | None = None
        self._reachable = private_networks(routes_from(gate.interface, 4))
        self._online = self._changes = 0
        self.arrivals: list[list[str]] = []

    # -- calls of guests -----------------------------------------------------------------------------------------

    def about(self, caller: Caller) -> dict[str, Any]:
        """Return the terms of access and the calling device's entry in the guest list. The host also gets all other
        entries."""
        device = hardware_address(caller.address, self._gate.interface)
        obstacle = self.obstacle()
        with self._lock:
            own = self._guests.owner(device, caller.uuid)
            return {
                "kind": "internet",
                "own": _entry(own) if own and own.id != self._running else None,
                "guests": [_entry(guest) for guest in self._shown().values() if caller.is_host],
                "device": device,
                "terms": self._guests.terms._asdict(),
                "shortUrl": self._gate.portal.url,
                "obstacle": obstacle and (obstacle.for_host if caller.is_host else obstacle.sentence),
            }

    def enter(self, caller: Caller, name: str = "") -> dict[str, Any]:
        """Let the calling device through as a new guest, and return its entry."""
        device, caller = self._device_of(caller), caller._replace(name=tidy_name(name))
        with self._entering:
            with self._lock:
                self._guests.check_newcomer(device, caller.uuid, clock.now())
            self.diagnose()
            if obstacle := self._in_settings:
                # Refuse, or the guest would use up its time without having Internet.
                raise Refusal(f"{obstacle.sentence} Ask the host.", code="no-internet", cause=obstacle.sentence)
            if self._command:
                guest = self._enter_with_command(caller, device)
            else:
                with self._change() as now:
                    guest = self._guests.add(caller, device, "", now)
            with self._lock:
                entry = _entry(guest)
            self.arrivals.append([guest.time, guest.name, caller.address])
        self._page.report("entered", "", uuid=caller.uuid, name=guest.name, address=caller.address, mac=device)
        return entry

    def _enter_with_command(self, caller: Caller, device: str) -> Guest:
        """Run the command, and admit the guest. If the firewall then fails, the guest stays on the list as interrupted,
        so that the command does not run twice."""
        with self._lock:
            self._running = id = self._guests.reserve(caller, device, clock.now()).id
            self._guests.save()
        try:
            said = run_command(self._command, caller)
        except Exception:
            with self._lock:
                del self._guests.by_id[id]
                self._guests.save()
            raise
        with self._change() as now:
            self._running, guest = "", self._guests.by_id[id]
            guest.said = said
            self._guests.restore(guest, now)
        return guest

    def _shown(self) -> dict[str, Guest]:
        return {id: guest for id, guest in self._guests.by_id.items() if id != self._running}

    def use_code(self, caller: Caller, code: str) -> None:
        """Admit the calling device as an additional device of the guest that has this code."""
        device = self._device_of(caller)
        with self._change() as now:
            guest = self._guests.with_code(code, device, now)
            self._guests.add_device(guest, device, caller.address, now, caller.uuid)
        self._page.report("device", "", uuid=guest.browser, name=guest.name, address=caller.address, mac=device)

    def add_device(self, caller: Caller, address: str) -> None:
        """Admit a device that has no browser as an additional device of the caller. ``address`` is its IP or MAC
        address."""
        typed = unicodedata.normalize("NFKC", address).strip().lower().replace("-", ":")
        # Convert digits of any script to ASCII.
        wanted = "".join(str(unicodedata.decimal(char, char)) for char in typed)
        with self._change() as now:
            guest = self._guest_of(caller, now)
            found = next((pair for pair in neighbours(self._gate.interface).items() if wanted in pair), None)
            if found is None:
                raise Refusal("No device here has this address. Connect it to this Wi-Fi first.", code="unknown-device")
            address, device = found
            self._guests.add_device(guest, device, address, now)
        self._page.report("device", "", uuid=guest.browser, name=guest.name, address=address, mac=device)

    def remove_device(self, caller: Caller, id: str) -> None:
        """End the access of a further device of the caller."""
        with self._change() as now:
            self._guests.remove_device(self._guest_of(caller, now), id)

    def _device_of(self, caller: Caller) -> str:
        if device := hardware_address(caller.address, self._gate.interface):
            return device
        raise Refusal("This device is not in the network for guests. Join its Wi-Fi first.", code="other-network")

    def _guest_of(self, caller: Caller, now: float) -> Guest:
        guest = self._guests.owner(self._device_of(caller))
        if guest is None or guest.status(now) != "online":
            raise Refusal("This device has no access itself.", code="no-access")
        return guest

    # -- calls of the host ---------------------------------------------------------------------------------------

    def remove(self, caller: Caller, id: str) -> None:
        """End the access of a guest with all its devices, until ``restore``."""
        with self._change():
            guest = chosen_by_host(caller, id, self._shown())
            guest.is_removed = True
        self._page.report("removed", "", uuid=guest.browser, name=guest.name)

    def restore(self, caller: Caller, id: str) -> None:
        """Readmit a guest that was removed, was interrupted or has run out of time, even if all places are taken."""
        with self._change() as now:
            guest = chosen_by_host(caller, id, self._shown())
            self._guests.restore(guest, now)
        self._page.report("restored", "", uuid=guest.browser, name=guest.name)

    # -- upkeep --------------------------------------------------------------------------------------------------

    @contextmanager
    def _change(self) -> Iterator[float]:
        """Wrap a change of the guest list, and yield the present time. Afterwards, apply the list to the firewall and
        save it. If the firewall cannot be changed, roll the list back and raise Refusal."""
        with self._lock:
            before = {key: replace(one, devices=dict(one.devices)) for key, one in self._guests.by_id.items()}
            try:
                yield clock.now()
                self._gate.admit(self._guests.ends(clock.now()))
            except NetworkError as error:
                self._guests.by_id = before
                _log.warning("the door cannot change the firewall: %s", error)
                raise Refusal(
                    "The firewall did not take the change. Try again, or ask the host.", code="firewall-failed"
                ) from None
            self._guests.save()
            self._changes += 1
            self._page.state["changes"] = self._changes

    def on_link(self, url: str) -> None:
        """Make the portal redirect new devices to ``url``, the link for guests, and report the portal in the
        terminal."""
        self._gate.portal.lead_to(url)
        interface, table = self._gate.interface, self._gate.table_name
        sentence = f"While this runs, new devices at {interface} must tap (table {table})."
        self._page.report("portal", sentence, interface=interface, table=table, url=self._gate.portal.url)
        if networks := self._reachable:
            named = ", ".join(networks[:_MAX_LISTED_NETWORKS]) + " and more" * (len(networks) > _MAX_LISTED_NETWORKS)
            sentence = f"Guests also reach your own devices in {named}, unless your firewall keeps them out."
            self._page.report("reachable", sentence, networks=networks)
        ports = [self._gate.portal.port, urlsplit(url).port or 443]
        if found := firewall_obstacle(self._gate.address, ports, with_internet=True):
            fields = {"page": self._page.name, "text": found.sentence, "remedy": found.remedy}
            self._page.report("obstacle", found.for_host, **fields)

    def keep_table(self) -> None:
        """Update the firewall for expired guests and new IP addresses, and restore our table if it was removed."""
        with self._lock:
            now = clock.now()
            self._guests.forget_old(now)
            self._online = len(self._guests.online(now))
            try:
                self._gate.admit(self._guests.ends(now))
                self._in_table = None
            except NetworkError as error:
                self._in_table = Obstacle("The door cannot set its firewall.", str(error))

    def diagnose(self) -> None:
        """Look for a setting that keeps guests from the Internet."""
        try:
            self._in_settings = find_obstacle(self._gate.interface, self._gate.address, self._gate.had_uplink)
        except NetworkError as error:
            self._in_settings = Obstacle("The door cannot check its network.", str(error))

    def save(self) -> None:
        """Store the remaining times."""
        with self._lock:
            if self._guests.by_id:
                self._guests.save()

    def obstacle(self) -> Obstacle | None:
        """Return the most important problem that the last checks have found. This runs no new check, so it never
        blocks."""
        return self._in_table or self._in_settings or self._gate.traffic.obstacle

    def status(self) -> str:
        """Return the number of admitted guests, as text for the terminal's status line."""
        return f"{counted(self._online, 'guest')} let through at {self._gate.interface}"
