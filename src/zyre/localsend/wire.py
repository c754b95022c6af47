"""The JSON objects of LocalSend's protocol 2.1: devices, and the files that they offer.

path below             sent  meaning
``/api/localsend/v2``  by
multicast, register    both  the description of a device; with ``announce``, others answer with theirs
prepare-upload         S     offers files; the answer has a session id, and a token for each accepted file
upload                 S     the content of one file
cancel                 both  the other side has cancelled the transfer
prepare-download       R     asks for the list of files that the other device shares
download               R     asks for the content of one of these files

S is the sender of files, R their receiver. Protocol 1 has ``OLD_PATHS`` and no sessions. Apps up to 1.17 still use
it to look for a device at a known address.
"""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass
from datetime import datetime
from ipaddress import ip_address
from typing import Any, Final

from zyre.errors import DecodeError
from zyre.support.disk.modes import decode_modes, encode_modes
from zyre.support.event_json import json_object
from zyre.support.system.dates import utc_time

__all__ = [
    "API",
    "GROUP",
    "OLD_PATHS",
    "PORT",
    "VERSION",
    "File",
    "RemoteDevice",
    "decode_device",
    "decode_files",
    "decode_object",
    "split_address",
]

VERSION: Final = "2.1"
API: Final = "/api/localsend/v2/"
OLD_PATHS: Final = {
    "info": "/api/localsend/v1/info",
    "register": "/api/localsend/v1/register",
    "prepare-upload": "/api/localsend/v1/send-request",
    "upload": "/api/localsend/v1/send",
    "cancel": "/api/localsend/v1/cancel",
}
#: UDP and TCP port, and the multicast group. Some phones reject groups outside 224.0.0.0/24.
PORT: Final = 53317
GROUP: Final = "224.0.0.167"

#: Longest name of a device, in characters. It is shown in lists.
_MAX_NAME_CHARS: Final = 200
_MAX_FILES: Final = 100_000


@dataclass(frozen=True, slots=True)
class RemoteDevice:
    """A device as it describes itself, usually another one."""

    name: str
    address: str
    port: int = PORT
    encrypted: bool = True
    """Whether the device uses HTTPS."""
    fingerprint: str = ""
    """The SHA-256 digest of the device's certificate; without encryption, a random text."""
    model: str = ""
    kind: str = "desktop"
    """``mobile``, ``desktop``, ``web``, ``headless`` or ``server``."""
    shares: bool = False
    """Whether the device lets others download files."""
    is_old: bool = False
    """Whether the device speaks only protocol 1, in which the fingerprint is a random text."""

    @property
    def endpoint(self) -> str:
        """Address and port of the device, such as ``192.168.1.20:53317`` or ``[fe80::1%eth0]:53317``."""
        return f"[{self.address}]:{self.port}" if ":" in self.address else f"{self.address}:{self.port}"

    def fields(self, *, for_old: bool = False) -> dict[str, Any]:
        """Return the description of the device, as it is sent in JSON. It contains no address, because receivers see
        from which address the message came."""
        return {
            "alias": self.name,
            "version": VERSION,
            "deviceModel": self.model or None,
            "deviceType": "desktop" if for_old and self.kind not in ("mobile", "web") else self.kind,
            "fingerprint": self.fingerprint,
            "port": self.port,
            "protocol": "https" if self.encrypted else "http",
            "download": self.shares,
        }


@dataclass(frozen=True, slots=True)
class File:
    """A file that is offered. ``name`` may contain folders, separated by ``/``."""

    name: str
    size: int
    id: str = ""
    type: str = "application/octet-stream"
    mtime_ns: int | None = None
    sha256: str = ""
    stamp: str = ""
    """A value that changes whenever the file is modified, even if its modification time is restored afterwards. Only
    zyre's devices send it."""
    modes: tuple[int, ...] = ()
    """The permission bits of the folders in ``name``, and then of the file. Only devices of this package send them."""

    def fields(self) -> dict[str, Any]:
        """Return the description of the file, as it is sent in JSON."""
        fields: dict[str, Any] = {"id": self.id, "fileName": self.name, "size": self.size, "fileType": self.type}
        if self.mtime_ns is not None:
            with suppress(OverflowError):  # a damaged file system can report a time beyond the range of datetime
                changed = utc_time(self.mtime_ns // 10**9)
                fields["metadata"] = {"modified": changed.strftime("%Y-%m-%dT%H:%M:%SZ")}
                if self.stamp:
                    fields["metadata"]["stamp"] = self.stamp
        if self.modes:
            fields.setdefault("metadata", {})["modes"] = encode_modes(self.modes)
        return fields


def split_address(text: str) -> tuple[str, int]:
    """Return address and port of a text such as ``192.168.1.20:53317``, ``fe80::1%eth0`` or ``[::1]:53317``. Raises
    ValueError."""
    if text.startswith("["):
        host, _, port = text[1:].partition("]")
        port = port.removeprefix(":")
    elif text.count(":") == 1:
        host, _, port = text.partition(":")
    else:
        host, port = text, ""
    ip_address(host)
    return host, int(port or PORT)


decode_object: Final = json_object


def decode_device(fields: object, address: str, port: int = PORT, encrypted: bool = True) -> RemoteDevice:
    """Decode the description of the device at ``address``. ``port`` and ``encrypted`` are used if the description does
    not contain them. Raises DecodeError."""
    if not isinstance(fields, dict):
        raise DecodeError("a device is not described by an object")
    name = _text(fields, "alias")[:_MAX_NAME_CHARS]
    port = fields.get("port") or port
    if not name or type(port) is not int or not 0 < port < 65536:
        raise DecodeError("a device lacks its alias, or has an invalid port")
    return RemoteDevice(
        name,
        address,
        port,
        (fields.get("protocol") or ("https" if encrypted else "http")) != "http",
        _text(fields, "fingerprint").upper(),
        _text(fields, "deviceModel")[:_MAX_NAME_CHARS],
        _text(fields, "deviceType").lower() or "desktop",
        fields.get("download") is True,
        _text(fields, "version").startswith("1.") or not (fields.get("version") or fields.get("port")),
    )


def decode_files(fields: object) -> tuple[File, ...]:
    """Decode the files of an offer. Raises DecodeError."""
    if not isinstance(fields, dict) or not 0 < len(fields) <= _MAX_FILES:
        raise DecodeError(f"an offer has 1 to {_MAX_FILES} files")
    return tuple(_file(key, value) for key, value in fields.items())


def _file(key: str, fields: object) -> File:
    if not isinstance(fields, dict):
        raise DecodeError("a file is not described by an object")
    name, size = _text(fields, "fileName"), fields.get("size")
    if not name or type(size) is not int or size < 0:
        raise DecodeError("a file lacks its name or its size")
    metadata = fields.get("metadata")
    metadata = metadata if isinstance(metadata, dict) else {}
    stamp, modes = _text(metadata, "stamp"), decode_modes(metadata.get("modes"))
    return File(name, size, key, _text(fields, "fileType"), _changed(metadata), _text(fields, "sha256"), stamp, modes)


def _changed(metadata: Mapping[str, Any]) -> int | None:
    """Return the modification time of a file in nanoseconds since 1970, or None if it is missing or invalid."""
    try:
        return int(datetime.fromisoformat(_text(metadata, "modified")).timestamp()) * 10**9
    except ValueError, OverflowError, OSError:
        return None


def _text(fields: Mapping[str, Any], name: str) -> str:
    """Return the field ``name`` if it is a text, otherwise "". Characters that cannot be encoded in UTF-8, such as half
    an emoji, become question marks."""
    value = fields.get(name)
    return value.encode("utf-8", "replace").decode() if isinstance(value, str) else ""
