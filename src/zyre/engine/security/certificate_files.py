"""Creates keys for CURVE encryption, reads and writes certificates, and notices changes in directories of
certificates.
"""

from __future__ import annotations

import errno
import logging
import os
import re
import stat
from collections.abc import Mapping
from itertools import islice
from pathlib import Path
from types import MappingProxyType

import zmq

from zyre.engine.storage.zplfile import load_zpl, save_zpl
from zyre.engine.transport.descriptor_budget import EXHAUSTED
from zyre.errors import InvalidConfig, InvalidKey
from zyre.security.certificate import SECRET_SUFFIX, Certificate, read_certificate, settings_of
from zyre.security.keys import KeyPair, decode_key, encode_key
from zyre.support.disk.damage import DamagedSettings
from zyre.support.disk.textfiles import decode_text, read_bytes, user_path
from zyre.support.folders.changes import file_state
from zyre.support.folders.left_out import LeftOut
from zyre.support.folders.walk import Walk
from zyre.wire.zpl import Setting

__all__ = [
    "CertificateStore",
    "load_certificate",
    "load_one_file",
    "new_certificate",
    "new_pair",
    "pair_from",
    "save_certificate",
]

Pathname = str | os.PathLike[str]

#: Largest number of certificates in one directory, because all of them are kept in memory.
_MAX_FILES = 100_000
#: If a file has this suffix, even followed by another one as in "ann.cert.rtf", but isn't a certificate, a warning is
#: logged. Other files, such as a README, are skipped silently.
_USUAL_SUFFIX = ".cert"
#: Paths of certificates that must not admit a peer. People withdraw a certificate by renaming it, for example to
#: "ann.cert.revoked", or by moving it into a folder such as "disabled". Editors leave backups such as "ann.cert~",
#: which would keep admitting the peer after its certificate was deleted.
_WITHDRAWN = re.compile(
    r"(?i)(^|/)_?(revoked|disabled|removed|deleted|expired|blocked)/"
    r"|\.cert[._ -]+(revoked|disabled|removed|deleted|expired|blocked|off|old|bak|orig)[^/]*$"
    r"|\.(revoked|disabled)(\.cert)?$|~$"
)
#: Errors that may go away. EIO and ESTALE come from an unreachable network drive, but also from a single damaged file.
_TEMPORARY = (*EXHAUSTED, errno.EIO, errno.ESTALE)
_LOSS = "its keys are not used"
_REMEDY = "Restore it from a copy, or make a new certificate with 'zyre keys init'"

_log = logging.getLogger("zyre")


def new_pair() -> KeyPair:
    """Create a key pair. Public keys that begin with a zero byte (one in 256) are skipped, because libzyre takes them
    for "no key".
    """
    while True:
        public, secret = zmq.curve_keypair()
        pair = KeyPair(public.decode(), secret.decode())
        if decode_key(pair.public)[0]:
            return pair


def pair_from(secret: bytes) -> KeyPair:
    """Return the key pair that belongs to a secret key. The 32 bytes of ``secret`` must be random, or come from a
    cryptographic hash.
    """
    text = encode_key(secret)
    return KeyPair(zmq.curve_public(text.encode()).decode(), text)


def new_certificate(**metadata: str) -> Certificate:
    """Create a certificate with new keys. ``metadata`` describes the owner of the certificate, for example
    ``name="alice"``.
    """
    pair = new_pair()
    return Certificate(pair.public, pair.secret, metadata)


def save_certificate(certificate: Certificate, path: Pathname) -> None:
    """Write a certificate to files, in the format of CZMQ.

    The public part goes to ``path``. The secret key, if there is one, goes to ``path_secret``, which only the file's
    owner can read (mode 0600). Raises OSError, InvalidConfig.
    """
    name = user_path(path)
    if name.endswith(SECRET_SUFFIX):
        raise InvalidConfig(f"{name}: name the public file; the secret one gets the same name and {SECRET_SUFFIX!r}")
    if certificate.secret_key is not None:
        save_zpl(settings_of(certificate, secret=True), name + SECRET_SUFFIX, private=True)
    save_zpl(settings_of(certificate), name)


def load_certificate(path: Pathname) -> Certificate:
    """Read a certificate from files, as ``zcert_load`` of CZMQ does. If there is a file ``path_secret``, the
    certificate has its secret key.

    Raises OSError if both files are missing, and InvalidConfig or InvalidKey if a file is not a certificate.
    """
    name = user_path(path)
    if not name.endswith(SECRET_SUFFIX) and os.path.exists(name + SECRET_SUFFIX):
        name += SECRET_SUFFIX
    return load_one_file(name)


def load_one_file(path: Pathname, remedy: str = _REMEDY) -> Certificate:
    """Read the public or the secret file of a certificate. Raises OSError, InvalidConfig, InvalidKey."""
    settings = load_zpl(path, loss=_LOSS, remedy=remedy)
    try:
        certificate = _certificate_in(settings, path)
    except InvalidKey as error:
        raise InvalidKey(f"{error.what} in {path}", error.why) from None
    # A truncated file can lack its last line. If there is no secret key on purpose, CZMQ writes zeros.
    if os.fspath(path).endswith(SECRET_SUFFIX) and not settings.get("curve/secret-key"):
        raise DamagedSettings(path, "its secret key is missing", _LOSS, remedy)
    # The file has no checksum, so detect damage by checking that the two keys match.
    secret = certificate.secret_key
    if secret is not None and pair_from(decode_key(secret)).public != certificate.public_key:
        raise DamagedSettings(path, "its two keys do not belong together", _LOSS, remedy)
    return certificate


def _certificate_in(settings: Setting, path: Pathname) -> Certificate:
    """Return the certificate in the settings of a file. Raises InvalidKey.

    A "groups" or "domains" line that is misplaced, repeated or capitalized would have no effect, and the certificate
    would grant more than intended. Such a line raises InvalidConfig.
    """
    certificate = read_certificate(settings)
    waiting = list(settings)
    for setting in waiting:  # children are appended below, so this visits the whole tree
        waiting += setting.children
        name = setting.name.lower()
        if name in ("groups", "domains") and certificate.metadata.get(name) != setting.value:
            lines = enumerate(decode_text(read_bytes(path), lenient=True).splitlines(), 1)
            number = max((number for number, line in lines if re.match(rf" *{setting.name}\b", line)), default=1)
            raise InvalidConfig(
                f"{path}: line {number} would not limit the certificate; write {name!r} once, in small letters, and "
                "indented by four spaces below the first 'metadata'"
            )
    return certificate


class CertificateStore:
    """The public certificates in a directory and its subdirectories, by public key, like ``zcertstore`` of CZMQ.

    Call ``scan`` to notice changed files. The directory may be missing. Hidden files and files with secret keys are
    skipped. ``unreadable`` has the names of files that are not certificates.
    """

    def __init__(self, directory: Pathname) -> None:
        self.directory = Path(user_path(directory)).absolute()  # the program may change its folder later
        self.known: Mapping[str, Certificate] = MappingProxyType({})
        """The certificates that the latest call of ``scan`` has found."""
        self.unreadable: tuple[str, ...] = ()
        self._state: tuple[tuple[str, tuple[int, ...]], ...] = ()
        self._left_out = LeftOut(f"no certificate in {self.directory}")
        self._is_away = False
        """Whether no file could be read at the last check, so that this is logged only once."""

    def scan(self) -> Mapping[str, Certificate]:
        """The certificates that are in the directory now. The files are read only if one of them has changed.

        If the system cannot read files at the moment, for example because too many are open, the former certificates
        stay valid.
        """
        try:
            # Sort the files of the directory itself before those in subdirectories. If two files have the same key, the
            # first one decides the peer's permissions.
            state = tuple(sorted(self._files(), key=lambda file: (file[0].count(os.sep), file)))
            if state != self._state:
                self._read([name for name, _ in state])
                # Store the new state of the files only after reading them. Otherwise a concurrent call could find the
                # state up to date, and return the old certificates.
                self._state = state
            self._is_away = False
        except OSError as error:
            if not self._is_away:
                _log.warning("certificates cannot be read now, the former ones stay valid: %s", error)
            self._is_away = True
        return self.known

    def _files(self) -> list[tuple[str, tuple[int, ...]]]:
        walk = Walk(self.directory, links="followed", wants=lambda name: not name.startswith("."))
        files = (name for name, about in walk if stat.S_ISREG(about.st_mode) and not name.endswith(SECRET_SUFFIX))
        try:
            paths = [str(self.directory / name) for name in islice(files, _MAX_FILES)]
        except OSError as error:
            _raise_if_temporary(error)
            return []
        for name, failure in walk.unread.items():
            # A temporary error aborts the scan only if it affects a folder, not a single file. An aborted scan keeps
            # the previous certificates in use, so one damaged file would otherwise keep withdrawn certificates valid.
            if os.path.isdir(self.directory / name):
                _raise_if_temporary(failure)
        self._left_out.update(walk.left_out)
        return [(path, file_state(path)) for path in paths]

    def _read(self, names: list[str]) -> None:
        known: dict[str, Certificate] = {}
        unreadable = []
        away: OSError | None = None
        for name in names:
            try:
                certificate = _certificate_in(load_zpl(name), name)
            except (OSError, InvalidConfig, InvalidKey) as error:
                if isinstance(error, OSError) and error.errno in _TEMPORARY:
                    away = error
                    if error.errno in EXHAUSTED:
                        break
                unreadable.append(name)
                if _USUAL_SUFFIX in Path(name.lower()).suffixes:
                    _log.warning("the certificate %s is ignored: %s", name, error)
            else:
                if _WITHDRAWN.search(Path(name).relative_to(self.directory).as_posix()):
                    _log.warning("the certificate %s admits no node, because its name marks it as withdrawn", name)
                else:
                    known.setdefault(certificate.public_key, certificate.public)
        if away is not None and (not known or away.errno in EXHAUSTED):
            raise away
        self.known, self.unreadable = MappingProxyType(known), tuple(unreadable)


def _raise_if_temporary(error: OSError) -> None:
    if error.errno in _TEMPORARY:
        raise error
