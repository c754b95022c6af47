"""The self-signed TLS certificate of this device. Other devices recognize the device by the digest of the certificate.

To create a certificate, the library ``cryptography`` is needed: it comes with the extra ``localsend``.
"""

from __future__ import annotations

import hashlib
import os
import ssl
from pathlib import Path
from typing import IO, Final

from zyre.engine.clock import EARLIEST_UNIX_TIME
from zyre.errors import IdentityInUse, InvalidConfig
from zyre.services.own_certificate import damage_in_pem, self_signed
from zyre.support.disk.damage import DamagedSettings, give_up
from zyre.support.disk.filelock import lock
from zyre.support.disk.syncing import write_file
from zyre.support.disk.temporary import path_with
from zyre.support.disk.textfiles import make_folder_of, user_path
from zyre.support.installation import how_to_install

__all__ = ["Identity", "fingerprint_of"]

_NAME: Final = "LocalSend User"
#: Size of the RSA key in bits, as in LocalSend's apps.
_KEY_BITS: Final = 2048
_PEM_BEGIN: Final = "-----BEGIN CERTIFICATE-----"


class Identity:
    """The private key and the certificate of a device. They are read from the file ``path``, which is created if it
    does not exist. Without ``path``, they are new, and not stored.

    Only one device at a time can use a file, because apps would show two devices with the same certificate as one.
    Raises IdentityInUse, InvalidConfig, OSError.
    """

    def __init__(self, path: str | os.PathLike[str] | None = None) -> None:
        self._lock: IO[bytes] | None = None
        if path is None:
            with path_with(_create().encode()) as made:
                self._load(made, "")
            return
        file = Path(user_path(path))
        make_folder_of(file)
        self._lock = open(f"{file}.lock", "ab")  # noqa: SIM115  # closed by close()
        try:
            lock(self._lock.fileno())
            if file.exists():
                _check(file)
            self._load(file, "" if file.exists() else _create())
        except BlockingIOError:
            self.close()
            raise IdentityInUse(str(file)) from None
        except BaseException:
            self.close()
            raise

    def close(self) -> None:
        """Unlock the file, so that another device can use it."""
        if self._lock is not None:
            self._lock.close()

    def _load(self, path: Path, created: str) -> None:
        if created:
            write_file(path, created)
        try:
            text = path.read_text("ascii")
            self.fingerprint = fingerprint_of(ssl.PEM_cert_to_DER_cert(text[text.index(_PEM_BEGIN) :]))
            self.server = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            self.server.load_cert_chain(path)
            self.client = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
            self.client.check_hostname = False
            self.client.verify_mode = ssl.CERT_NONE  # Connection compares the digest of the certificate instead
            self.client.load_cert_chain(path)  # apps since version 1.18 refuse clients without a certificate
        except ValueError, ssl.SSLError:
            raise _damaged(path, "it has no key and certificate in PEM format") from None


def _check(path: Path) -> None:
    """Raise InvalidConfig if the certificate's file is damaged. If the certificate was created with a wrong clock, move
    the file aside, so that a new one is created."""
    if why := damage_in_pem(path, _NAME):
        raise _damaged(path, why)
    if _was_never_valid(path):
        loss = "apps see this computer as a new device"
        give_up(path, "it was made with a wrong clock", loss=loss, remedy="Add it to their favourites again")


def _was_never_valid(path: Path) -> bool:
    """Whether the certificate had already expired when it was created. Earlier versions made certificates valid for ten
    years from the current time, even on a computer that had booted with its clock at 1970."""
    try:
        from cryptography import x509
    except ImportError:
        return False
    certificate = x509.load_pem_x509_certificate(path.read_bytes())
    return (
        _NAME in certificate.subject.rfc4514_string()
        and certificate.not_valid_after_utc.timestamp() < EARLIEST_UNIX_TIME
    )


def _damaged(path: Path, why: str) -> DamagedSettings:
    remedy = "Restore it from a backup, or move it away, and apps see this computer as a new device"
    return DamagedSettings(path, why, "this device cannot prove its identity", remedy)


def fingerprint_of(certificate: bytes | None) -> str:
    """Return the SHA-256 digest of a certificate in capital hexadecimal digits, as in LocalSend's protocol."""
    return hashlib.sha256(certificate or b"").hexdigest().upper()


def _create() -> str:
    """Return a new key and its certificate in PEM format."""
    try:
        from cryptography.hazmat.primitives.asymmetric import rsa
    except ImportError:
        raise InvalidConfig(
            f"without encrypted=False, a LocalSend device needs cryptography; {how_to_install('localsend')}"
        ) from None
    key = rsa.generate_private_key(public_exponent=65537, key_size=_KEY_BITS)
    return self_signed(key, _NAME)
