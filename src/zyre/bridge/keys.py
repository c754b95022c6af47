"""The key of this computer's bridges, and the certificates of the other bridges that this computer knows.

Bridges use TLS 1.3. Both ends present a certificate that they have signed themselves, and accept only certificates that
are stored in a directory with these files:

    own.pem          private key and certificate of this computer; created on first use
    known/NAME.pem   certificate of another bridge, stored when the two were paired (see zyre.bridge.pairing)

The first line of each file is ``# zyre bridge 1``, with the version of the format.
"""

from __future__ import annotations

import hashlib
import os
import re
import ssl
from contextlib import suppress
from pathlib import Path
from typing import Final

from zyre.errors import InvalidConfig, StoreError
from zyre.services.own_certificate import damage_in_pem, self_signed
from zyre.support.disk.damage import report_damage, set_aside
from zyre.support.disk.plain_files import pem_mistake
from zyre.support.disk.syncing import make_private, write_file
from zyre.support.disk.textfiles import user_path
from zyre.support.environment import from_environment
from zyre.support.folders.changes import file_state
from zyre.support.folders.walk import files_in
from zyre.support.installation import how_to_install

__all__ = ["BridgeKeys", "default_keys", "known_files"]

_FIRST_LINE: Final = "# zyre bridge 1\n"
_PEM_BEGIN: Final = "-----BEGIN CERTIFICATE-----"
_NAME: Final = "zyre bridge"
_PAIR_AGAIN: Final = "Pair again, by --pair (in a program: code=)"
#: An OpenSSL flag that Python has no name for. It turns off the check of a certificate's validity period, because the
#: clock of a computer without a battery can be wrong by years.
_NO_CHECK_TIME: Final = ssl.VerifyFlags(0x200000)


def default_keys() -> str:
    """The directory with the keys of this machine's bridges."""
    return from_environment("ZYRE_BRIDGES") or "~/.zyre-bridges"


def known_files(directory: str | os.PathLike[str]) -> dict[str, Path]:
    """The files with the certificates of other bridges, by their names without ``.pem``."""
    return {path.stem: path for path in files_in(Path(user_path(directory)) / "known", ".pem")}


class BridgeKeys:
    """The directory with this computer's own key and the certificates of other bridges. It is created if it does not
    exist. A damaged key is kept under another name, and replaced. Raises InvalidConfig, StoreError."""

    def __init__(self, directory: str | os.PathLike[str]) -> None:
        self.directory = Path(user_path(directory))
        self.damaged: dict[Path, str] = {}
        """Certificates of other bridges that cannot be used, each with the reason."""
        own = self.directory / "own.pem"
        try:
            (self.directory / "known").mkdir(parents=True, exist_ok=True, mode=0o700)
            if own.exists() and (reason := _defect_of(own, has_key=True)):
                loss = "this computer has a new key, which no other bridge knows"
                report_damage(own, reason, loss=loss, remedy=_PAIR_AGAIN, kept=set_aside(own))
            if not own.exists():
                with suppress(FileExistsError):  # if two bridges start at once, both use the first one's key
                    write_file(own, _FIRST_LINE + _create(), replace=False)
            make_private(own)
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
        for path in known_files(self.directory).values():
            try:
                if not (reason := _defect_of(path, has_key=False)):
                    found[path.stem] = _certificate_in(path)
                    continue
            except OSError as error:
                reason = f"it cannot be read: {error.strerror}"
            damaged[path] = reason
            if path not in self.damaged:
                report_damage(path, reason, loss="its bridge cannot connect", remedy=_PAIR_AGAIN)
        self.damaged = damaged
        return found

    def state(self) -> tuple[int, ...]:
        """A value that changes when a certificate of another bridge is added or removed."""
        return file_state(self.directory / "known")

    def remember(self, name: str, certificate: str) -> None:
        """Store the certificate of another bridge. Called after pairing, in which that bridge has proved that it knows
        the pairing code. Raises InvalidConfig, StoreError."""
        digest = hashlib.sha256(_der(certificate, "the other bridge's certificate")).hexdigest()
        plain = re.sub(r"[^A-Za-z0-9.-]+", "_", name).strip("._") or "bridge"
        try:
            write_file(self.directory / "known" / f"{plain[:40]}-{digest[:8]}.pem", _FIRST_LINE + certificate)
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
    if _PEM_BEGIN not in text:
        raise InvalidConfig(f"{place} holds no certificate in PEM format")
    try:
        return ssl.PEM_cert_to_DER_cert(text[text.index(_PEM_BEGIN) :].strip())
    except ValueError as error:
        raise InvalidConfig(f"{place} is no certificate in PEM format: {error}") from None


def _certificate_in(path: Path) -> str:
    return ssl.DER_cert_to_PEM_cert(_der(path.read_text("ascii", "replace"), path))


def _defect_of(path: Path, *, has_key: bool) -> str:
    """The reason why a file cannot be used, or an empty text. Raises OSError if the file cannot be read."""
    try:
        _certificate_in(path)
    except InvalidConfig:
        return pem_mistake(path.read_bytes()) or "it has no certificate in PEM format"
    return damage_in_pem(path, _NAME, has_key=has_key)


def _create() -> str:
    """Return a new key and its certificate in PEM format."""
    try:
        from cryptography.hazmat.primitives.asymmetric import ec
    except ImportError:
        raise InvalidConfig(f"bridges need cryptography and spake2; {how_to_install('security')}") from None
    return self_signed(ec.generate_private_key(ec.SECP256R1()), f"{_NAME} {os.urandom(4).hex()}")
