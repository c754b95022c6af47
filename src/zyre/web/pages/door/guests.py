"""The guest list of the captive portal: each guest's devices, its code for adding devices, and the end of its access.

Times are those of ``clock.now``, so setting the system date does not move the end of any access. Time during which the
computer was off counts only if NTP had set the date both before and after. A guest's additional devices lose access
together with the first one, and do not count towards ``--places``.
"""

from __future__ import annotations

import logging
import secrets
from dataclasses import asdict, dataclass
from datetime import datetime
from pathlib import Path
from typing import Final, Literal, NamedTuple

from zyre.node.computer import Moment, downtime, this_moment
from zyre.support.disk.checked_text import read_records, write_records
from zyre.support.plain_text import counted
from zyre.web.pages.door.refusals import REFUSALS
from zyre.web.site.page import Caller, Refusal

__all__ = ["Guest", "GuestList", "Terms"]

_TITLE: Final = "zyre door 2"
_CODE_DIGITS: Final = 6
#: Wrong codes are counted for this many seconds, to limit guessing.
_GUESS_WINDOW: Final = 300.0
#: Wrong codes that one device may send in that time.
_MAX_GUESSES_PER_DEVICE: Final = 5
#: Wrong codes that all devices together may send. This second limit is needed because a device can change its MAC
#: address.
_MAX_GUESSES_IN_TOTAL: Final = 50
#: Seconds for which a guest stays on the list after its access has ended. During that time, it cannot get new access by
#: tapping again. At a later visit, it can.
_FORGET_AFTER: Final = 12 * 3600.0
#: Maximum length of the guest list. It bounds the stored file and the firewall table, and is far above the number of
#: devices that one access point serves.
_MAX_GUESTS: Final = 2000

_log = logging.getLogger("zyre")


class Terms(NamedTuple):
    """The conditions for each guest: seconds of access, maximum number of devices, and the networks that it may reach
    besides the Internet."""

    seconds: float
    devices: int
    reach: tuple[str, ...] = ()


@dataclass
class Guest:
    """A person that has tapped the portal's button. We identify it by the MAC addresses of its devices, because a
    phone's sign-in window for captive portals keeps no storage."""

    id: str
    name: str
    time: str
    said: str
    browser: str
    code: str
    end: float
    devices: dict[str, str]
    """Maps each device's MAC address to the IP address that it had at admission. The first device is the one that
    tapped."""
    is_removed: bool = False
    is_interrupted: bool = False
    """Whether the host's command has started for this guest, but has not led to its admission yet."""

    def status(self, now: float) -> Literal["online", "ended", "removed", "interrupted"]:
        """Return the state of the guest's access. Its devices pass the firewall only while that is "online"."""
        if self.is_removed:
            return "removed"
        return "interrupted" if self.is_interrupted else "online" if now < self.end else "ended"


class GuestList:
    """The stored list of guests, with the rules for admitting them. The methods raise Refusal. Not thread-safe."""

    def __init__(self, path: Path, terms: Terms, places: int | None = None) -> None:
        self._path, self.terms, self._places = path, terms, places
        self._guesses: list[tuple[float, str]] = []
        self.by_id: dict[str, Guest] = {}
        loss = "guests that are missing in the list have no Internet until they tap again, which removed ones can, too"
        records = read_records(path, _TITLE, loss=loss, remedy="Check the list on the host's link") or {}
        now = this_moment()
        for key, record in records.items():
            saved = Moment(*record.pop("saved"))
            guest = self.by_id[key] = Guest(**record)
            # The clock restarts at each boot, so convert the stored end to the present clock.
            guest.end += now.uptime - saved.uptime - downtime(saved, now)

    def save(self) -> None:
        """Write the list to disk. If that fails, log a warning; the list in memory stays valid for this run."""
        saved = {"saved": this_moment()}
        try:
            write_records(self._path, _TITLE, {key: asdict(guest) | saved for key, guest in self.by_id.items()})
        except OSError as error:
            _log.warning("the list of guests cannot be stored in %s: %s", self._path, error.strerror)

    def online(self, now: float) -> list[Guest]:
        """Return the guests that have access."""
        return [guest for guest in self.by_id.values() if guest.status(now) == "online"]

    def ends(self, now: float) -> dict[str, float]:
        """Map the MAC address of each device with access to the time at which that access ends."""
        return {device: guest.end for guest in self.online(now) for device in guest.devices}

    def owner(self, device: str, browser: str = "") -> Guest | None:
        """Return the guest to which a MAC address belongs, or None. A removed guest is also recognized by the uuid of
        its ``browser``, so changing the MAC address does not let it back in."""
        by_device = (guest for guest in self.by_id.values() if device in guest.devices)
        by_browser = (guest for guest in self.by_id.values() if guest.is_removed and guest.browser == browser)
        return next(by_device, None) or next(by_browser, None)

    def check_newcomer(self, device: str, browser: str, now: float) -> None:
        """Refuse a device that cannot become a new guest."""
        if known := self.owner(device, browser):
            raise REFUSALS[known.status(now)]()
        if len(self.by_id) >= _MAX_GUESTS or len(self.online(now)) >= (self._places or _MAX_GUESTS):
            raise Refusal(
                "All places are taken. Use the code of your first device, or ask the host.", code="internet-full"
            )

    def add(self, caller: Caller, device: str, said: str, now: float) -> Guest:
        """Begin the access of a new guest."""
        self.check_newcomer(device, caller.uuid, now)
        guest = Guest(
            id=secrets.token_hex(8),
            name=caller.name,
            time=datetime.now().astimezone().isoformat(timespec="seconds"),
            said=said,
            browser=caller.uuid,
            code=self._new_code(),
            end=now + self.terms.seconds,
            devices={device: caller.address},
        )
        self.by_id[guest.id] = guest
        return guest

    def reserve(self, caller: Caller, device: str, now: float) -> Guest:
        """Add a new guest without access, before its command runs. ``restore`` begins its access."""
        guest = self.add(caller, device, "", now)
        guest.is_interrupted, guest.end = True, now
        return guest

    def _new_code(self) -> str:
        taken = {guest.code for guest in self.by_id.values()}
        while (code := f"{secrets.randbelow(10**_CODE_DIGITS):0{_CODE_DIGITS}}") in taken:
            pass
        return code

    def with_code(self, code: str, device: str, now: float) -> Guest:
        """Return the online guest that has this code. Raises Refusal if there is none, or if ``device`` or all devices
        together have sent too many wrong codes."""
        self._guesses = [(time, sender) for time, sender in self._guesses if now - time < _GUESS_WINDOW]
        own = sum(sender == device for _, sender in self._guesses)
        if own >= _MAX_GUESSES_PER_DEVICE or len(self._guesses) >= _MAX_GUESSES_IN_TOTAL:
            minutes = round(_GUESS_WINDOW / 60)
            raise Refusal(f"Too many wrong codes. Try again in {minutes} minutes.", code="many-codes", count=minutes)
        # Accept digits of any script, such as Arabic ones, and convert them to ASCII.
        digits = "".join(str(int(char)) for char in code[: 4 * _CODE_DIGITS] if char.isdecimal())
        for guest in self.online(now):
            if secrets.compare_digest(guest.code, digits):
                return guest
        self._guesses.append((now, device))
        raise Refusal("This code is wrong, or its time is over.", code="wrong-code")

    def add_device(self, guest: Guest, device: str, address: str, now: float, browser: str = "") -> None:
        """Add a device to a guest. The device takes no place of its own, and its access ends with the guest's."""
        former = self.owner(device, browser)
        if former and former.status(now) != "ended":
            raise REFUSALS[former.status(now)]()
        if len(guest.devices) >= (most := self.terms.devices):
            raise Refusal(f"A guest can have only {counted(most, 'device')}.", code="many-devices", count=most)
        if former:
            del former.devices[device]
            if not former.devices:
                del self.by_id[former.id]
        guest.devices[device] = address

    def remove_device(self, guest: Guest, device: str) -> None:
        """Remove one of a guest's additional devices. The guest gets a new code, because the removed device knows the
        old one."""
        if device not in list(guest.devices)[1:]:
            raise Refusal("This is none of your further devices.", code="foreign-device")
        del guest.devices[device]
        guest.code = self._new_code()

    def restore(self, guest: Guest, now: float) -> None:
        """Undo the removal of a guest. If its access has expired or never begun, it gets the full time."""
        guest.is_removed = guest.is_interrupted = False
        if guest.end <= now:
            guest.end = now + self.terms.seconds

    def forget_old(self, now: float) -> None:
        """Drop the guests that lost access long ago. Guests that the host has removed stay on the list, and thus
        blocked."""
        self.by_id = {key: one for key, one in self.by_id.items() if one.is_removed or now < one.end + _FORGET_AFTER}
