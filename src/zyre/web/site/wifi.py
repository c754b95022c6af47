"""The Wi-Fi that phones must join: makes its QR code, and starts a hotspot. Both use NetworkManager's ``nmcli``.

By default, the hotspot's name is ``zyre-`` followed by the computer's name. If no hotspot can be started, ``zyre web``
exits with status 3.

A password that the user has chosen is passed to ``nmcli`` as an argument, so other users of the computer can briefly
see it in the process list.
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


def _nmcli(*arguments: str, timeout: float = _QUERY_TIMEOUT) -> list[str]:
    """Return the lines that nmcli prints. Raises NetworkError with its message."""
    try:
        done = subprocess.run(
            ["nmcli", "--escape", "no", *arguments],
            stdin=subprocess.DEVNULL,
            capture_output=True,
            timeout=timeout,
            env=os.environ | {"LC_ALL": "C.UTF-8", "LANGUAGE": ""},  # states and values are translated otherwise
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


def _use_plain_wpa2(name: str) -> str:
    """Change the profile of a hotspot. Returns its uuid, or an empty text if there is nothing to change."""
    settings = {f"802-11-wireless-security.{key}": value for key, value in _PLAIN_WPA2.items()}
    for line in _nmcli("--terse", "--fields", "UUID,NAME", "connection", "show"):
        uuid, _, profile = line.partition(":")
        if profile != _PROFILE:
            continue
        values = _nmcli("--get-values", ",".join(["802-11-wireless.ssid", *settings]), "connection", "show", uuid)
        if values[:1] == [name] and values[1:] != list(settings.values()):
            _nmcli("connection", "modify", uuid, *(word for pair in settings.items() for word in pair))
            return uuid
    return ""


def _start(device: str, name: str, password: str) -> None:
    """Start a hotspot. nmcli's hotspot command creates the profile and a password, but accepts no security settings, so
    we change those afterwards and start the profile again. Raises NetworkError."""
    given, failure, changed = ("password", password) if password else (), None, ""
    try:
        _nmcli(
            "device",
            "wifi",
            "hotspot",
            "ifname",
            device,
            "con-name",
            _PROFILE,
            "ssid",
            name,
            *given,
            timeout=_START_TIMEOUT,
        )
    except NetworkError as error:
        # For example a short password; do not go on to start an old profile with a different one.
        if "Invalid" in str(error):
            raise
        failure = error
    with suppress(NetworkError):  # a user without the right to change profiles keeps the defaults
        changed = _use_plain_wpa2(name)
    if changed:
        _nmcli("connection", "up", changed, "ifname", device, timeout=_START_TIMEOUT)
    elif failure is not None:
        raise failure


@contextmanager
def hotspot(name: str = "", password: str = "", radio: str = "") -> Iterator[Wifi]:
    """Let this computer be a Wi-Fi during a ``with`` block. Without a ``password``, NetworkManager makes one, or keeps
    that of the last time. Raises NetworkError with the cause and the remedy."""
    if shutil.which("nmcli") is None:
        raise NetworkError(f"a hotspot needs NetworkManager, which this computer does not have. {_OTHERWISE}")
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
