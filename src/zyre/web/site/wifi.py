"""The Wi-Fi that phones must join: makes its QR code, and starts a hotspot. Both use NetworkManager's ``nmcli``.

By default, the hotspot's name is ``zyre-`` followed by the computer's name. If no hotspot can be started, ``zyre web``
exits with status 3.
"""

from __future__ import annotations

import os
import re
import shutil
import socket
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import Final, NamedTuple

from zyre.errors import NetworkError

__all__ = ["Wifi", "current_wifi", "hotspot"]

#: Name of the profile for the hotspot. It is kept, so that phones know the password at the next start.
_PROFILE: Final = "zyre-hotspot"
#: Timeouts in seconds for a query to nmcli, and for starting a hotspot.
_QUERY_TIMEOUT: Final = 3.0
_START_TIMEOUT: Final = 60.0
#: Plain WPA2 with AES. By default, NetworkManager also offers protected management frames. Many radios, such as those
#: of a Raspberry Pi, lack them as an access point: then iPhones cannot join, or the hotspot does not start.
_PLAIN_WPA2: Final = {"key-mgmt": "wpa-psk", "proto": "rsn", "pairwise": "ccmp", "group": "ccmp", "pmf": "1"}
_OTHERWISE: Final = "Switch on the hotspot of a phone instead, and let this computer join it."


class Wifi(NamedTuple):
    """A wireless network. ``address`` is that of this computer in it, if it is known."""

    name: str
    password: str = ""
    is_hidden: bool = False
    is_for_guests: bool = False
    """Whether pages show the password to all guests. Otherwise only the host sees it."""
    address: str = ""
    is_wpa3: bool = False

    @property
    def code(self) -> str:
        """The text of a QR code with which phones join."""
        name, password = (re.sub(r'([\\;,:"])', r"\\\1", text) for text in (self.name, self.password))
        # For a WPA3 network we use the Wi-Fi Alliance's form, "T:WPA;R:1". The alternative "T:SAE" is specific to
        # Android.
        key = f"T:WPA;{'R:1;' * self.is_wpa3}S:{name};P:{password};" if password else f"T:nopass;S:{name};"
        return f"WIFI:{key}{'H:true;' * self.is_hidden};"


def _nmcli(*arguments: str, timeout: float = _QUERY_TIMEOUT, typed: str = "") -> list[str]:
    """Return the lines that nmcli prints. ``typed`` is its input. Raises NetworkError with its message."""
    # States and values would otherwise be translated, and nmcli's editor would store its input in a history file.
    variables = {"LC_ALL": "C.UTF-8", "LANGUAGE": "", "HOME": os.devnull, "XDG_CACHE_HOME": os.devnull}
    try:
        done = subprocess.run(
            ["nmcli", "--escape", "no", *arguments],
            input=typed.encode(),
            capture_output=True,
            timeout=timeout,
            env=os.environ | variables,
            check=False,
        )
    except OSError, subprocess.TimeoutExpired:
        raise NetworkError("NetworkManager does not answer") from None
    if done.returncode:
        said = re.search(r"^Error: (.*)", done.stderr.decode("utf-8", "replace"), re.MULTILINE)
        raise NetworkError(said[1].rstrip(".:") if said else "nmcli has failed")
    return done.stdout.decode("utf-8", "replace").splitlines()


def _read(profile: str) -> Wifi | None:
    """Return the network of a profile, or None if a code cannot express it, or if its password is not readable."""
    fields = (
        "802-11-wireless.ssid,802-11-wireless.hidden,802-11-wireless-security.key-mgmt,802-11-wireless-security.psk"
    )
    lines = _nmcli("--show-secrets", "--terse", "--fields", fields, "connection", "show", profile)
    values = {name.rpartition(".")[2]: value for name, _, value in (line.partition(":") for line in lines)}
    kind, password = values.get("key-mgmt", ""), values.get("psk", "")
    is_known = kind in ("", "owe") or (kind in ("wpa-psk", "sae") and password not in ("", "<hidden>"))
    if not is_known or not values.get("ssid"):
        return None
    return Wifi(values["ssid"], password, values.get("hidden") == "yes", is_wpa3=kind == "sae")


def _active() -> dict[str, str]:
    """Return the names of the Wi-Fi profiles in use, by uuid."""
    lines = _nmcli("--terse", "--fields", "UUID,TYPE,NAME", "connection", "show", "--active")
    rows = (line.split(":", 2) for line in lines)
    return {row[0]: row[2] for row in rows if len(row) == 3 and row[1] == "802-11-wireless"}


def current_wifi() -> Wifi | None:
    """Return the Wi-Fi of this computer, if NetworkManager tells its name and password."""
    with suppress(NetworkError):
        return next(map(_read, _active()), None)
    return None


def _radio(wanted: str) -> str:
    """Return a device that can be a hotspot: the ``wanted`` one, if that is a radio. Raises NetworkError."""
    lines = _nmcli("--terse", "--fields", "DEVICE,TYPE,STATE", "device", "status")
    radios = {device: state for device, kind, state in (line.rsplit(":", 2) for line in lines) if kind == "wifi"}
    if wanted in radios:
        radios = {wanted: radios[wanted]}
    usable = [device for device, state in radios.items() if state not in ("unavailable", "unmanaged")]
    if not usable:
        raise NetworkError("its Wi-Fi is switched off; try 'nmcli radio wifi on'" if radios else "it has no Wi-Fi")
    # Prefer an idle radio, to stay connected to the Internet.
    for device in sorted(usable, key=lambda device: radios[device] != "disconnected"):
        # If the radio cannot be an access point, nmcli would create an ad-hoc network, which phones do not join.
        if _nmcli("--get-values", "WIFI-PROPERTIES.AP", "device", "show", device) == ["yes"]:
            return device
    raise NetworkError("its Wi-Fi cannot be an access point")


def _profile_of(name: str) -> str:
    """Return the uuid of the profile for a hotspot with this name. Raises NetworkError."""
    for line in _nmcli("--terse", "--fields", "UUID,NAME", "connection", "show"):
        uuid, _, profile = line.partition(":")
        if profile == _PROFILE and _nmcli("--get-values", "802-11-wireless.ssid", "connection", "show", uuid) == [name]:
            return uuid
    raise NetworkError("NetworkManager has made no profile")


def _use_plain_wpa2(profile: str) -> bool:
    """Change the security settings of a profile. Returns whether they were different. Raises NetworkError."""
    settings = {f"802-11-wireless-security.{key}": value for key, value in _PLAIN_WPA2.items()}
    if _nmcli("--get-values", ",".join(settings), "connection", "show", profile) == list(settings.values()):
        return False
    _nmcli("connection", "modify", profile, *(word for pair in settings.items() for word in pair))
    return True


def _use_password(profile: str, password: str) -> bool:
    """Change the password of a profile. Returns whether it was different. Raises NetworkError."""

    def is_set() -> bool:
        return (wifi := _read(profile)) is not None and wifi.password == password

    if is_set():
        return False
    # All users can read arguments in the process list, so we type the password into nmcli's editor.
    typed = f"set 802-11-wireless-security.psk {password}\nsave\nquit\n"
    _nmcli("connection", "edit", profile, typed=typed, timeout=_START_TIMEOUT)
    if not is_set():  # the editor exits with 0 even after an error
        raise NetworkError("NetworkManager has not stored the password")
    return True


def _check_password(password: str) -> None:
    """Raise NetworkError for a password that WPA does not allow, or that nmcli's editor would change."""
    if not (8 <= len(password.encode("utf-8", "replace")) < 64 or re.fullmatch("[0-9a-fA-F]{64}", password)):
        raise NetworkError("the password of a hotspot needs 8 to 63 characters; choose another --wifi-password")
    if not password.isprintable() or password != password.strip():
        raise NetworkError(
            "the password of a hotspot may have no control characters, no invisible ones, no special spaces, and no "
            "spaces at its ends; if you have pasted it, type it instead"
        )


def _start(device: str, name: str, password: str) -> None:
    """Start a hotspot. nmcli's hotspot command creates the profile and a password, but accepts no security settings, so
    we change those afterwards and start the profile again. Raises NetworkError."""
    failure, profile, is_changed = None, "", False
    try:
        words = ("ifname", device, "con-name", _PROFILE, "ssid", name)
        _nmcli("device", "wifi", "hotspot", *words, timeout=_START_TIMEOUT)
    except NetworkError as error:
        failure = error
    try:
        profile = _profile_of(name)
        with suppress(NetworkError):  # a user without the right to change profiles keeps the defaults
            is_changed = _use_plain_wpa2(profile)
        if password:
            is_changed |= _use_password(profile, password)
    except NetworkError as error:
        with suppress(NetworkError):  # the hotspot must not stay on with another password
            _nmcli("connection", "down", profile or _PROFILE, timeout=_START_TIMEOUT)
        raise failure or error from None
    if is_changed:
        _nmcli("connection", "up", profile, "ifname", device, timeout=_START_TIMEOUT)
    elif failure is not None:
        raise failure


@contextmanager
def hotspot(name: str = "", password: str = "", radio: str = "") -> Iterator[Wifi]:
    """Let this computer be a Wi-Fi during a ``with`` block. Without a ``password``, NetworkManager makes one, or keeps
    that of the last time. Raises NetworkError with the cause and the remedy."""
    if shutil.which("nmcli") is None:
        raise NetworkError(f"a hotspot needs NetworkManager, which this computer does not have. {_OTHERWISE}")
    if password:
        _check_password(password)
    name = name or f"zyre-{socket.gethostname().partition('.')[0]}".encode()[:32].decode("utf-8", "ignore")
    try:
        device = _radio(radio)
        _start(device, name, password)
    except NetworkError as error:
        raise NetworkError(f"this computer cannot be a hotspot: {error}. {_OTHERWISE}") from None
    profile = _PROFILE
    try:
        # nmcli keeps one profile for each SSID, and all are called ``_PROFILE``. So find the active one by its uuid.
        profile = next((uuid for uuid, known in _active().items() if known == _PROFILE), _PROFILE)
        wifi = _read(profile)
        if wifi is None:
            raise NetworkError(f"the hotspot of this computer has no WPA password that phones can use. {_OTHERWISE}")
        addresses = _nmcli("--get-values", "IP4.ADDRESS", "device", "show", device)
        yield wifi._replace(is_for_guests=True, address="".join(addresses).partition("/")[0])
    finally:
        with suppress(NetworkError):  # NetworkManager then returns to the former Wi-Fi by itself
            _nmcli("connection", "down", profile, timeout=_START_TIMEOUT)
