"""Manages the authority of a cluster: one key, on one computer, which signs the keys of all nodes (members).

A directory makes a computer a member. It contains these files:

    authority           the name of the cluster, and the authority's public key
    authority_secret    the authority's secret key (mode 0600), on one computer only
    node.cert           the signed certificate of this computer; its secret key is in node.cert_secret (mode 0600)
    revoked             the signed list of revoked keys; running nodes update it
    issued/             all signed certificates, on the computer of the authority

Only the computer with the authority's secret key can add members. The files have the format ZPL.

The authority is a small certificate authority (CA), and ``revoked`` is its certificate revocation list (CRL).
"""

from __future__ import annotations

import os
import secrets
import time
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from zyre.engine.clock import EARLIEST_UNIX_TIME
from zyre.engine.security.certificate_files import load_one_file, new_pair, save_certificate
from zyre.engine.security.signing import SigningKey, VerifyingKey, signing_key_of
from zyre.engine.storage.zplfile import load_zpl, save_zpl
from zyre.errors import InvalidConfig, InvalidKey
from zyre.security.access_rules import GROUPS
from zyre.security.certificate import SECRET_SUFFIX, Certificate
from zyre.security.credential import (
    EXPIRES,
    ISSUED,
    NAME,
    SALT,
    SIGNATURE,
    SIGNING_KEY,
    credential_of,
    encode_signature,
    format_certificate,
)
from zyre.security.keys import decode_key, encode_key
from zyre.security.member_names import check_member_name, free_name
from zyre.security.revocation import MAX_REVOKED_KEYS, NONE_REVOKED, Revocations, read_revocations
from zyre.support.disk.damage import DamagedSettings, give_up, report_damage
from zyre.support.disk.filelock import lock
from zyre.support.disk.textfiles import user_path
from zyre.support.folders.walk import files_in
from zyre.support.system.users import give_to_owner_of
from zyre.wire.zpl import Setting

__all__ = [
    "DAYS",
    "ISSUED_FOLDER",
    "NODE",
    "REVOKED",
    "Authority",
    "Member",
    "check_member_name",
    "join_cluster",
    "load_member",
    "new_request",
    "read_authority",
    "read_revoked",
    "save_revoked",
]

AUTHORITY: Final = "authority"
_AUTHORITY_SECRET: Final = AUTHORITY + SECRET_SUFFIX
NODE: Final = "node.cert"
ISSUED_FOLDER: Final = "issued"
REVOKED: Final = "revoked"
#: Folder below ``issued/`` for certificates that were replaced by newer ones.
FORMER: Final = "former"

#: Seconds between two attempts to lock the list of revoked keys.
_LOCK_POLL_INTERVAL: Final = 0.02

#: Default lifetime of a certificate in days.
DAYS: Final = 365
_DAY: Final = 86400
_RESERVED: Final = frozenset((NAME, SIGNING_KEY, ISSUED, EXPIRES, SALT, SIGNATURE))
_FROM_A_MEMBER: Final = "Replace it by this file of another member"
_FROM_ITS_OWNER: Final = f"Replace it by the file {NODE} of its member"

Pathname = str | os.PathLike[str]


@dataclass(frozen=True)
class Member:
    """The contents of the directory that makes a computer a member of a cluster."""

    directory: Path
    cluster: str
    authority: VerifyingKey
    certificate: Certificate
    revocations: Revocations


def load_member(directory: Pathname) -> Member:
    """Read the directory that makes this computer a member. Raises InvalidConfig, InvalidKey, OSError."""
    folder = Path(user_path(directory)).absolute()
    cluster, authority = read_authority(folder)
    path = folder / NODE
    remedy = "zyre keys renew" if (folder / _AUTHORITY_SECRET).exists() else "zyre enroll --renew"
    for name in (NODE + SECRET_SUFFIX, NODE):
        if not (folder / name).exists():
            raise InvalidConfig(f"{folder} has no {name}: {remedy!r} makes this machine a member")
    # Take the metadata from the public certificate file, where the authority has signed it. The copy in the secret
    # key's file may be outdated.
    public = load_one_file(path, f"Run {remedy!r}")
    secret = load_one_file(f"{path}{SECRET_SUFFIX}", f"Run {remedy!r}")
    if public.public_key != secret.public_key:
        raise InvalidKey(str(path), f"belongs to another secret key than the one beside it; {remedy!r} replaces both")
    certificate = Certificate(public.public_key, secret.secret_key, public.metadata)
    try:
        credential = credential_of(certificate)
    except InvalidKey as error:
        raise InvalidKey(f"{error.what} in {path}", f"{error.why}; {remedy!r} replaces it") from None
    if credential.signing_key != signing_key_of(certificate.pair).public:
        raise InvalidKey(str(path), f"was signed for another secret key; {remedy!r} replaces it")
    if not authority.verifies(credential.signature, credential.signed):
        raise InvalidKey(
            str(path), f"is not signed by the authority of the cluster {cluster!r}; {remedy!r} replaces it"
        )
    return Member(folder, cluster, authority, certificate, read_revoked(folder, authority))


def read_authority(folder: Path) -> tuple[str, VerifyingKey]:
    """Read the name of the cluster in a directory, and the key of its authority. Raises InvalidConfig, InvalidKey,
    OSError.
    """
    path = folder / AUTHORITY
    if not path.exists():
        path = folder / _AUTHORITY_SECRET  # many backups contain only this file, which has the same settings
    if not path.exists():
        raise InvalidConfig(
            f"{folder} is not the directory of a cluster: 'zyre keys authority' founds one, and 'zyre enroll' makes "
            "this machine a member of one"
        )
    settings = load_zpl(path, loss="this computer cannot check other members", remedy=_FROM_A_MEMBER)
    key = decode_key(settings.get("cluster/authority"), f"authority's key in {path}")
    return settings.get("cluster/name"), VerifyingKey(key)


def read_revoked(folder: Path, authority: VerifyingKey) -> Revocations:
    """Read the list of revoked keys in a directory. The list is empty if there is no file.

    Raises InvalidKey if the file is forged or damaged. If such a file were ignored, revoked peers could connect again.
    """
    path, remedy = folder / REVOKED, "replace it by this file of another member"
    try:
        revocations = read_revocations(load_zpl(path))
    except FileNotFoundError:
        return NONE_REVOKED
    except (InvalidConfig, InvalidKey) as error:
        why = error.why if isinstance(error, DamagedSettings) else error
        raise DamagedSettings(path, why, "revoked members could not be kept out", _FROM_A_MEMBER) from None
    if not authority.verifies(revocations.signature, revocations.signed):
        raise InvalidKey(str(path), f"is not signed by the authority of this cluster; {remedy}")
    return revocations


def save_revoked(folder: Path, revocations: Revocations) -> None:
    save_zpl(revocations.settings(), folder / REVOKED, private=True)
    give_to_owner_of(folder, folder / REVOKED)


def new_request(name: str) -> Certificate:
    """Create new keys for a member called ``name``. An authority must sign them. Raises InvalidConfig."""
    pair = new_pair()
    signing_key = encode_key(signing_key_of(pair).public)
    return Certificate(pair.public, pair.secret, {NAME: check_member_name(name), SIGNING_KEY: signing_key})


def join_cluster(directory: Pathname, cluster: str, authority: VerifyingKey, certificate: Certificate) -> Path:
    """Write the directory that makes this computer a member. This replaces a certificate that is already there. Raises
    OSError.
    """
    folder = Path(user_path(directory))
    folder.mkdir(mode=0o700, parents=True, exist_ok=True)
    is_intact = _has_intact_revocations(folder)
    # Write the new authority's file first. Nodes that still run in the former cluster then notice the change, and stop
    # overwriting the list of revoked keys with their own.
    _write_authority(folder, cluster, authority.octets)
    try:
        read_revoked(folder, authority)
    except InvalidKey as error:
        if is_intact:  # the list of another cluster, which this computer leaves
            (folder / REVOKED).unlink()
        else:
            why = error.why if isinstance(error, DamagedSettings) else "its signature is wrong"
            give_up(folder / REVOKED, why, loss="no key counts as revoked", remedy="Other members send the list again")
    save_certificate(certificate, folder / NODE)
    return folder


def _has_intact_revocations(folder: Path) -> bool:
    """Whether the list of revoked keys in a directory is signed by the authority that the directory names."""
    try:
        read_revoked(folder, read_authority(folder)[1])
    except InvalidConfig, InvalidKey, OSError:
        return False
    return True


def _write_authority(folder: Path, cluster: str, public: bytes, seed: bytes | None = None) -> None:
    about = {"name": cluster, "authority": encode_key(public)}
    # Write the secret file first. If we crashed with only the public file written, ``Authority.found`` would refuse
    # this directory, and the key would be lost.
    if seed is not None:
        root = _settings("**secret**: anybody with this key can add members to the cluster", about)
        root.put("cluster/secret", encode_key(seed))
        save_zpl(root, folder / _AUTHORITY_SECRET, private=True)
    root = _settings("The authority of a cluster: its nodes believe the certificates that it has signed", about)
    save_zpl(root, folder / AUTHORITY)


def _settings(comment: str, about: Mapping[str, str]) -> Setting:
    root = Setting(comments=[f"   {comment}"])
    for name, value in about.items():
        root.put(f"cluster/{name}", value)
    return root


class Authority:
    """The authority of a cluster, with its secret key.

    Raises InvalidConfig if ``directory`` does not contain an authority. Also raises InvalidKey and OSError.
    """

    def __init__(self, directory: Pathname) -> None:
        self.directory = Path(user_path(directory))
        self.cluster, self.public = read_authority(self.directory)
        path = self.directory / _AUTHORITY_SECRET
        if not path.exists():
            raise InvalidConfig(
                f"{self.directory} holds no authority, which is on the machine where 'zyre keys authority' was called"
            )
        settings = load_zpl(path, loss="no member can be added, renewed or revoked")
        self._key = SigningKey(decode_key(settings.get("cluster/secret"), f"authority's secret key in {path}"))
        if self._key.public != self.public.octets:
            raise InvalidKey(str(path), "belongs to another authority than the file beside it")

    def __repr__(self) -> str:
        return f"<Authority of {self.cluster!r}>"

    @classmethod
    def found(cls, directory: Pathname, cluster: str) -> Authority:
        """Create an authority for a new cluster. Raises InvalidConfig if the directory already has keys of a cluster or
        of a node.
        """
        folder = Path(user_path(directory))
        check_member_name(cluster)
        if (folder / _AUTHORITY_SECRET).exists():
            raise InvalidConfig(
                f"{folder} has the key of an authority already: 'zyre keys renew' gives this machine a new key in its "
                "cluster. For another cluster, choose another directory"
            )
        if any((folder / name).exists() for name in (AUTHORITY, NODE, NODE + SECRET_SUFFIX)):
            raise InvalidConfig(f"{folder} has the keys of a node already; choose another directory")
        seed = secrets.token_bytes(32)
        # Create the key before any file is written, because creating it fails if an optional library is missing.
        public = SigningKey(seed).public
        folder.mkdir(mode=0o700, parents=True, exist_ok=True)
        _write_authority(folder, cluster, public, seed)
        return cls(folder)

    def issue(self, request: Certificate, *, days: float = DAYS, renew: bool = False, **metadata: str) -> Certificate:
        """Sign the new keys of a member, as created by ``new_request``.

        ``metadata`` are permissions such as ``groups="lab-*"``. A renewed member keeps its other permissions. A new
        member gets the groups in its request.

        Raises InvalidConfig if another key has this name and ``renew`` is False, or if the clock of this computer is
        years behind. Also raises InvalidKey and OSError.
        """
        name = check_member_name(request.metadata.get(NAME, ""))
        refused = next((item for item in metadata if item in _RESERVED), None)
        if refused is not None:
            raise InvalidConfig(f"{refused!r} is set by the authority: choose another name for this permission")
        path = self.directory / ISSUED_FOLDER / f"{name}.cert"
        before = self._replaceable(path, request.public_key, renew)
        if time.time() < EARLIEST_UNIX_TIME:
            raise InvalidConfig(
                f"the clock of this computer says {time.strftime('%Y-%m-%d')}, so other members would take the "
                "certificate for expired: set the clock first"
            )
        now = max(int(time.time()), 0 if before is None else credential_of(before).issued + 1)
        is_renewal = before is not None and (renew or before.public_key == request.public_key)
        kept = {item: value for item, value in request.metadata.items() if item == GROUPS}
        if before is not None and is_renewal:
            kept = dict(before.metadata)
        about = {
            NAME: name,
            **{item: value for item, value in kept.items() if item not in _RESERVED},
            **metadata,
            SIGNING_KEY: encode_key(decode_key(request.metadata.get(SIGNING_KEY, ""), "signing key")),
            ISSUED: str(now),
            EXPIRES: str(now + round(days * _DAY)),
            SALT: secrets.token_hex(16),
        }
        unsigned = Certificate(request.public_key, None, {**about, SIGNATURE: "1" * 80})
        signature = encode_signature(self._key.sign(credential_of(unsigned).signed))
        certificate = Certificate(request.public_key, None, {**about, SIGNATURE: signature})
        # Called only as a check: it raises if the certificate is too large for HELLO, the first message of a node.
        format_certificate(certificate)
        path.parent.mkdir(mode=0o700, exist_ok=True)
        if before is not None:  # keep the replaced certificate, so that its key can still be revoked
            (path.parent / FORMER).mkdir(mode=0o700, exist_ok=True)
            save_certificate(before, path.parent / FORMER / f"{name}.{credential_of(before).issued}.cert")
        save_certificate(certificate, path)
        return certificate

    def free_name(self, name: str) -> str:
        """Return ``name`` if no unrevoked member has it. Otherwise append a number that makes it unique, as in
        "pi-2".
        """
        revoked = self.revoked.keys
        return free_name(name, (one.metadata[NAME] for one in self.issued() if one.public_key not in revoked))

    def _replaceable(self, path: Path, key: str, renew: bool) -> Certificate | None:
        """The previous certificate of a member, or None if there is none. Raises InvalidConfig if a certificate for
        ``key`` may not replace it.
        """
        if not path.exists():
            return None
        before = self._load_issued(path)
        if before.public_key != key and not renew and before.public_key not in self.revoked.keys:
            raise InvalidConfig(
                f"there is a member {path.stem!r} already: choose another name with --name, revoke that member ('zyre "
                f"keys revoke {path.stem}'), or give it a new key: 'zyre invite --renew' or 'zyre keys sign --renew'"
            )
        return before

    def _load_issued(self, path: Path) -> Certificate:
        """Read a certificate that this authority has issued, and verify its signature. If damage to the key in the file
        went unnoticed, revoking the member would revoke the wrong key.
        """
        try:
            certificate = load_one_file(path)
            credential = credential_of(certificate)
            if self.public.verifies(credential.signature, credential.signed):
                return certificate
            why = "its signature is wrong"
        except (InvalidConfig, InvalidKey) as error:
            why = error.why if isinstance(error, DamagedSettings) else "it is no signed certificate"
        raise DamagedSettings(path, why, "its key cannot be renewed or revoked", _FROM_ITS_OWNER)

    def issued(self, *needed: str) -> Iterator[Certificate]:
        """Return all certificates that this authority has issued, the oldest first.

        Damaged certificates are reported and skipped. But if the current certificate of a member named in ``needed`` is
        damaged, this raises InvalidConfig.
        """
        found = []
        for path in files_in(self.directory / ISSUED_FOLDER, ".cert", is_deep=True):
            try:
                found.append(self._load_issued(path))
            except DamagedSettings as error:
                if path.stem in needed:
                    raise
                report_damage(path, error.why, loss=error.loss, remedy=error.remedy)
        return iter(sorted(found, key=lambda certificate: int(certificate.metadata.get(ISSUED, "0"))))

    @contextmanager
    def _revocations_locked(self) -> Iterator[None]:
        """Wait until no other process changes the list of revoked keys, and keep others from changing it."""
        with (self.directory / f"{REVOKED}.lock").open("ab") as file:
            while True:
                try:
                    lock(file.fileno())
                    break
                except BlockingIOError:
                    time.sleep(_LOCK_POLL_INTERVAL)
                except OSError:  # some network drives have no locks
                    break
            yield

    @property
    def revoked(self) -> Revocations:
        return read_revoked(self.directory, self.public)

    def revoke(self, *who: str, former_only: bool = False) -> tuple[str, ...]:
        """Revoke members, given by name or public key. Returns the revoked keys.

        A name means all keys of the member or, with ``former_only``, all except the newest. Raises InvalidConfig if
        there is no such member.
        """
        taken: list[str] = []
        members = list(self.issued(*who))
        for one in who:
            signed = [member.public_key for member in members if one in (member.metadata.get(NAME), member.public_key)]
            # List each of the member's keys once, the newest first. The same key can appear in several certificates.
            keys = list(dict.fromkeys(reversed(signed)))
            if former_only and len(keys) == 1:
                raise InvalidConfig(f"{one!r} has had only one key, so there is no former one to revoke")
            if former_only:
                keys = keys[1:]
            if not keys:
                known = ", ".join(sorted({member.metadata.get(NAME, "") for member in members})) or "none so far"
                raise InvalidConfig(f"there is no such member or key to revoke: {one!r}; there are: {known}")
            taken += keys
        with self._revocations_locked():
            before = self.revoked
            revoked = before.keys.union(taken)
            if len(revoked) > MAX_REVOKED_KEYS:
                raise InvalidConfig(f"an authority revokes at most {MAX_REVOKED_KEYS} keys: create a new cluster")
            unsigned = Revocations(max(before.version + 1, int(time.time())), revoked, b"")
            save_revoked(self.directory, unsigned._replace(signature=self._key.sign(unsigned.signed)))
        return tuple(dict.fromkeys(taken))
