"""The key of this computer's bridges, and the certificates of the other bridges that this computer knows.

Bridges use TLS 1.3. Both ends present a certificate that they have signed themselves, and accept only certificates that
are stored in a directory with these files:

    own.pem          private key and certificate of this computer; created on first use
    known/NAME.pem   certificate of another bridge, stored when the two were paired (see zyre.bridge.pairing)

The first line of each file is ``# zyre bridge 1``, with the version of the format.
"""

from __future__ import annotations

import hashlib
import logging
import os
import re
import ssl
import time
from datetime import timedelta
from pathlib import Path
from typing import Final

from zyre.errors import InvalidConfig, StoreError
from zyre.services.own_certificate import self_signed
from zyre.support.installation import how_to_install
from zyre.support.syncing import write_file

__all__ = ["BridgeKeys"]

_log = logging.getLogger("zyre")

_FIRST_LINE: Final = "# zyre bridge 1\n"
_MARK: Final = "-----BEGIN CERTIFICATE-----"
_LIFETIME: Final = timedelta(days=36500)
#: A flag of OpenSSL for which Python has no name: accept the stored certificates at any time, because the clock of a
#: computer without a battery can be wrong by years.
_NO_CHECK_TIME: Final = ssl.VerifyFlags(0x200000)


class BridgeKeys:
    """The directory with this computer's own key and the certificates of other bridges. It is created if it does not
    exist. A damaged key is kept under another name, and replaced. Raises InvalidConfig, StoreError."""

    def __init__(self, directory: str | os.PathLike[str]) -> None:
        self.directory = Path(directory).expanduser()
        self.damaged: dict[Path, str] = {}
        """Certificates of other bridges that cannot be used, each with the reason."""
        own = self.directory / "own.pem"
        try:
            (self.directory / "known").mkdir(parents=True, exist_ok=True, mode=0o700)
            if own.exists() and (reason := _defect_of(own)):
                kept = own.with_name(f"own-damaged-{time.time_ns()}.pem")
                own.rename(kept)
                _log.warning(
                    "the key of this computer's bridges was damaged, and is kept as %s: %s. There is a new one: pair "
                    "again with each other bridge, by --pair (in a program: code=)",
                    kept,
                    reason,
                )
            if not own.exists():
                _write(own, _create())
            self.certificate = _certificate_in(own)
        except OSError as error:
            raise self._unusable(error) from error

    def _unusable(self, error: OSError) -> StoreError:
        return StoreError(
            f"the bridge cannot keep its keys in {self.directory}: {error.strerror or error}; name another directory "
            "with --keys (in a program: keys=)"
        )

    def known(self) -> dict[str, str]:
        """The certificates of other bridges in PEM format, by the name of their file without ``.pem``. Those that
        cannot be used are left out, so that the other bridges can still connect."""
        found, damaged = {}, {}
        for path in sorted((self.directory / "known").glob("*.pem")):
            try:
                certificate = _certificate_in(path)
                ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT).load_verify_locations(cadata=certificate)
                found[path.stem] = certificate
            except (InvalidConfig, OSError) as error:  # also ssl.SSLError
                damaged[path] = str(error)
                if path not in self.damaged:
                    _log.warning("the certificate of another bridge cannot be used, so pair with it again: %s", error)
        self.damaged = damaged
        return found

    def remember(self, name: str, certificate: str) -> None:
        """Store the certificate of another bridge. Called after pairing, in which that bridge has proved that it knows
        the pairing code. Raises InvalidConfig, StoreError."""
        digest = hashlib.sha256(_der(certificate, "the other bridge's certificate")).hexdigest()
        plain = re.sub(r"[^A-Za-z0-9.-]+", "_", name).strip("._") or "bridge"
        try:
            _write(self.directory / "known" / f"{plain[:40]}-{digest[:8]}.pem", certificate)
        except OSError as error:
            raise self._unusable(error) from error

    def context(self, *, is_server: bool) -> ssl.SSLContext:
        """Return TLS settings that accept only the certificates that are stored now."""
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER if is_server else ssl.PROTOCOL_TLS_CLIENT)
        context.minimum_version = ssl.TLSVersion.TLSv1_3
        context.check_hostname = False  # not needed, because only stored certificates are accepted
        context.verify_mode = ssl.CERT_REQUIRED
        context.verify_flags |= _NO_CHECK_TIME
        context.load_cert_chain(self.directory / "own.pem")
        if known := "".join(self.known().values()):
            context.load_verify_locations(cadata=known)
        return context


def _der(text: str, place: object) -> bytes:
    if _MARK not in text:
        raise InvalidConfig(f"{place} holds no certificate in PEM format")
    try:
        return ssl.PEM_cert_to_DER_cert(text[text.index(_MARK) :].strip())
    except ValueError as error:
        raise InvalidConfig(f"{place} is no certificate in PEM format: {error}") from None


def _certificate_in(path: Path) -> str:
    text = path.read_text("ascii", "replace")
    _der(text, path)
    return text[text.index(_MARK) :].strip() + "\n"


def _defect_of(own: Path) -> str:
    """The reason why a file holds no key with its certificate; empty if it does. Raises OSError if the file cannot be
    read."""
    try:
        _certificate_in(own)
        ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT).load_cert_chain(own, password="")
    except (InvalidConfig, ssl.SSLError) as error:
        return str(error)
    return ""


def _write(path: Path, text: str) -> None:
    write_file(path, _FIRST_LINE + text)


def _create() -> str:
    """Return a new key and its certificate in PEM format."""
    try:
        from cryptography.hazmat.primitives.asymmetric import ec
    except ImportError:
        raise InvalidConfig(f"bridges need cryptography and spake2; {how_to_install('security')}") from None
    return self_signed(ec.generate_private_key(ec.SECP256R1()), f"zyre bridge {os.urandom(4).hex()}", _LIFETIME)
