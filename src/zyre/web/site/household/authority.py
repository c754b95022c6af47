"""The authority of a household, which signs the certificates of its pages.

Its private key and its certificate are in FOLDER/authority.pem.

A phone that installs a certificate authority trusts it for every site. So this one has name constraints that limit it
to private addresses and names: a thief of its key cannot pose as a bank.

A site gets a new certificate at each start, for each new address, and whenever the date has changed by a day. So if the
computer's clock is corrected after the start, no restart is needed. The certificate also covers the site's ``.local``
name, and is valid from 180 days before its creation until 610 days after it.
"""

from __future__ import annotations

import ipaddress
import os
import secrets
import socket
import time
from collections.abc import Iterable
from contextlib import suppress
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Final

from zyre.errors import InvalidConfig
from zyre.node.computer import clock
from zyre.services.own_certificate import damage_in_pem
from zyre.support.disk.damage import DamagedSettings
from zyre.support.disk.syncing import make_private, write_file
from zyre.support.disk.textfiles import read_bytes, user_path
from zyre.support.installation import how_to_install
from zyre.support.system.dates import utc_time

try:
    from cryptography import x509
    from cryptography.hazmat.primitives import hashes, serialization
    from cryptography.hazmat.primitives.asymmetric import ec
except ImportError:
    raise InvalidConfig(f"the certificates of a household need cryptography; {how_to_install('security')}") from None

__all__ = ["Authority"]

_HOME: Final = "~/.zyre-pages/household"
_NETWORKS: Final = tuple(
    ipaddress.ip_network(network)
    for network in (
        *("10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "100.64.0.0/10", "169.254.0.0/16", "127.0.0.0/8"),
        *("fc00::/7", "fe80::/10", "::1/128"),
    )
)
_DOMAINS: Final = ("localhost", "local", "home.arpa", "internal", "lan", "test")
#: The authority is valid from a fixed day to a fixed day, because the computer that makes it may have a wrong date.
_FIRST_DAY: Final = datetime(2025, 1, 1, tzinfo=UTC)
_LAST_DAY: Final = datetime(2075, 1, 1, tzinfo=UTC)
#: Apple's devices refuse a site's certificate if it is valid for more than 825 days. We spread the validity over the
#: past and the future, because the clock of this computer or of a phone may be wrong in either direction.
_BEFORE: Final = timedelta(days=180)
_AFTER: Final = timedelta(days=610)
_NAME: Final = "zyre household"


class Authority:
    """The certificate authority that is stored in ``folder``, or in the home folder if that is True. It is created on
    first use. Raises InvalidConfig."""

    def __init__(self, folder: str | os.PathLike[str] | bool = True) -> None:
        self.folder = Path(user_path(_HOME if isinstance(folder, bool) else folder))
        path = self.folder / "authority.pem"
        try:
            self.folder.mkdir(mode=0o700, parents=True, exist_ok=True)
            if not path.exists():
                with suppress(FileExistsError):  # of two programs that start at once, both use the file of the first
                    write_file(path, _new_authority(), replace=False)
            self._key, self._certificate = _load(path)
            self._made_at = path.stat().st_mtime
        except DamagedSettings:
            raise
        except OSError as error:
            raise InvalidConfig(f"the household in {self.folder} cannot be used: {error.strerror}") from None

    @property
    def name(self) -> str:
        """The name under which phones list the authority."""
        return str(self._certificate.subject.get_attributes_for_oid(x509.NameOID.COMMON_NAME)[0].value)

    @property
    def certificate(self) -> bytes:
        """The public certificate in PEM."""
        return self._certificate.public_bytes(serialization.Encoding.PEM)

    @property
    def fingerprint(self) -> str:
        """The SHA-256 hash of the certificate, as phones show it."""
        return self._certificate.fingerprint(hashes.SHA256()).hex(" ").upper()

    def issue(self, hosts: Iterable[str]) -> str:
        """Return a new private key and its certificate, in PEM, for the addresses and names in ``hosts``. The first
        host is the one in the site's link, and must be private. Others are skipped if they are not. Raises
        InvalidConfig."""
        first, *others = hosts
        if _private_name(first) is None:
            raise InvalidConfig(
                "a household signs only for private addresses and names, such as 192.168.1.20 or pi.local, not "
                f"{first}; give one with --host, or a certificate of your own with --tls"
            )
        own = f"{socket.gethostname().partition('.')[0]}.local"
        names = [name for host in dict.fromkeys((first, *others, own, "localhost")) if (name := _private_name(host))]
        key, now = ec.generate_private_key(ec.SECP256R1()), self._today()
        subject = x509.Name([x509.NameAttribute(x509.NameOID.ORGANIZATION_NAME, "zyre pages")])
        certificate = (
            _builder(self._certificate.subject, subject, key, now - _BEFORE, now + _AFTER, is_authority=False)
            .add_extension(x509.SubjectAlternativeName(names), critical=False)
            .add_extension(x509.AuthorityKeyIdentifier.from_issuer_public_key(self._key.public_key()), critical=False)
            .sign(self._key, hashes.SHA256())
        )
        return _pem(key, certificate)

    def _today(self) -> datetime:
        """Return the current date. If the clock was never set, return the latest date that is known to have passed."""
        now = time.time()
        return utc_time(now if now > clock.EARLIEST_UNIX_TIME else max(clock.EARLIEST_UNIX_TIME, self._made_at))


def _private_name(host: str) -> x509.GeneralName | None:
    try:
        address = ipaddress.ip_address(host.strip("[]"))
    except ValueError:
        name = host.lower()
        is_private = name.isascii() and any(f".{name}".endswith(f".{domain}") for domain in _DOMAINS)
        return x509.DNSName(name) if is_private else None
    return x509.IPAddress(address) if any(address in network for network in _NETWORKS) else None


def _load(path: Path) -> tuple[ec.EllipticCurvePrivateKey, x509.Certificate]:
    """Read the key and the certificate of an authority. Raises DamagedSettings, OSError."""
    make_private(path)
    text, why = read_bytes(path), damage_in_pem(path, _NAME)
    if not why and isinstance(key := serialization.load_pem_private_key(text, None), ec.EllipticCurvePrivateKey):
        return key, x509.load_pem_x509_certificate(text)
    remedy = "Restore it from a backup, or move it away and install the new one on each phone"
    raise DamagedSettings(path, why or "its key is of another kind", "pages cannot be encrypted", remedy)


def _new_authority() -> str:
    key = ec.generate_private_key(ec.SECP256R1())
    name = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, f"{_NAME} {secrets.token_hex(2).upper()}")])
    permitted = [*map(x509.IPAddress, _NETWORKS), *map(x509.DNSName, _DOMAINS)]
    builder = _builder(name, name, key, _FIRST_DAY, _LAST_DAY, is_authority=True)
    limited = builder.add_extension(x509.NameConstraints(permitted, None), critical=True)
    return _pem(key, limited.sign(key, hashes.SHA256()))


def _builder(
    issuer: x509.Name,
    subject: x509.Name,
    key: ec.EllipticCurvePrivateKey,
    first: datetime,
    last: datetime,
    *,
    is_authority: bool,
) -> x509.CertificateBuilder:
    usage = x509.KeyUsage(
        digital_signature=not is_authority,
        content_commitment=False,
        key_encipherment=False,
        data_encipherment=False,
        key_agreement=False,
        key_cert_sign=is_authority,
        crl_sign=is_authority,
        encipher_only=False,
        decipher_only=False,
    )
    return (
        x509.CertificateBuilder(issuer, subject, key.public_key(), x509.random_serial_number())
        .not_valid_before(first)
        .not_valid_after(last)
        .add_extension(x509.BasicConstraints(is_authority, 0 if is_authority else None), critical=True)
        .add_extension(usage, critical=True)
        .add_extension(x509.ExtendedKeyUsage([x509.oid.ExtendedKeyUsageOID.SERVER_AUTH]), critical=False)
        .add_extension(x509.SubjectKeyIdentifier.from_public_key(key.public_key()), critical=False)
    )


def _pem(key: ec.EllipticCurvePrivateKey, certificate: x509.Certificate) -> str:
    text = serialization.Encoding.PEM
    secret = key.private_bytes(text, serialization.PrivateFormat.PKCS8, serialization.NoEncryption())
    return (secret + certificate.public_bytes(text)).decode()
