"""TLS certificates for Dask's processes, signed by a certificate authority (CA) that all machines of a cluster share.

If the cluster has a secret, each node derives the CA's key from it, so no key is exchanged. Otherwise, the
scheduler's node has a random key, and gives it to its paired peers over their encrypted connection.
"""

from __future__ import annotations

import hashlib
from collections.abc import Sequence
from functools import cached_property
from typing import Any, Final

from zyre.compute.announcements import missing_extra
from zyre.engine.security.arguments_and_environment import SecretFile, secret_of_environment
from zyre.errors import InvalidConfig
from zyre.security.secret import keys_of_all
from zyre.services.own_certificate import FIRST_DAY, LAST_DAY
from zyre.support.environment import from_environment

__all__ = ["KEY_SIZE", "Authority", "secrets_given"]

#: Size of an authority's secret key in bytes.
KEY_SIZE: Final = 32


def secrets_given(secret: str | Sequence[str] | None, *others: object) -> tuple[str, ...]:
    """Return the cluster secrets that a node with these arguments would use. Raises InvalidConfig.

    If ``secret`` is None, the secrets come from the environment. ``others`` are the node's other security arguments,
    such as a membership. If one of them is given, or the node is not secured, the result is empty.
    """
    if any(other is not None for other in others) or (secret is None and from_environment("ZYRE_MEMBERSHIP")):
        return ()
    given = secret_of_environment() if secret is None else secret
    if isinstance(given, SecretFile):
        return given.secrets
    return ((given,) if given else ()) if isinstance(given, str) or given is None else tuple(given)


class Authority:
    """A certificate authority. It signs with the first of its secret keys, and trusts certificates from any of them."""

    def __init__(self, *keys: bytes) -> None:
        if not keys or any(len(key) != KEY_SIZE for key in keys):
            raise InvalidConfig(f"an authority needs keys of {KEY_SIZE} bytes")
        self.keys = keys

    @classmethod
    def of_secrets(cls, secrets: Sequence[str]) -> Authority:
        """The authority that all nodes with these secrets derive. Raises InvalidConfig."""
        return cls(*(keys.compute for keys in keys_of_all(secrets)))

    @cached_property
    def certificates(self) -> str:
        """The certificates of the authority in PEM format, one for each key."""
        return "".join(_pem(_certificate(key)) for key in self.keys)

    def issue(self) -> tuple[str, str]:
        """Create a key pair. Returns its certificate and the secret key in PEM format."""
        try:
            from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
            from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat
        except ImportError:
            raise missing_extra() from None
        key = Ed25519PrivateKey.generate()
        secret = key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption()).decode()
        return _pem(_certificate(self.keys[0], key)), secret

    def settings(self) -> dict[str, Any]:
        """Arguments for ``distributed.Security``, with a new certificate for each call."""
        certificate, key = self.issue()
        roles = {
            f"tls_{role}_{part}": text
            for role in ("client", "scheduler", "worker")
            for part, text in (("cert", certificate), ("key", key))
        }
        return {"require_encryption": True, "tls_ca_file": self.certificates, **roles}

    def __repr__(self) -> str:
        return "<Authority>"


def _certificate(secret: bytes, subject: Any = None) -> Any:
    """A certificate for the key ``subject``, signed with the key ``secret``. Without ``subject``, it is the certificate
    of the authority itself."""
    try:
        from cryptography import x509
        from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
    except ImportError:
        raise missing_extra() from None
    signer = Ed25519PrivateKey.from_private_bytes(secret)
    own = signer.public_key()
    # each secret has its own authority, and the authorities need different names
    digest = hashlib.sha256(own.public_bytes_raw()).hexdigest()[:16]
    issuer = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, f"zyre dask {digest}")])
    is_authority = subject is None
    name = issuer if is_authority else x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, "zyre dask process")])
    public = own if is_authority else subject.public_key()
    unused = ("content_commitment", "key_encipherment", "data_encipherment", "key_agreement", "crl_sign")
    usage = x509.KeyUsage(
        digital_signature=True,
        key_cert_sign=is_authority,
        **dict.fromkeys((*unused, "encipher_only", "decipher_only"), False),
    )
    return (
        x509.CertificateBuilder(issuer, name, public, 1 if is_authority else x509.random_serial_number())
        .not_valid_before(FIRST_DAY)
        .not_valid_after(LAST_DAY)  # no expiry is needed: a process keeps its certificate only in memory
        .add_extension(x509.BasicConstraints(ca=is_authority, path_length=None), critical=True)
        .add_extension(usage, critical=True)  # Python refuses a CA certificate without KeyUsage
        .add_extension(x509.SubjectKeyIdentifier.from_public_key(public), critical=False)
        .add_extension(x509.AuthorityKeyIdentifier.from_issuer_public_key(own), critical=False)
        .sign(signer, None)
    )


def _pem(certificate: Any) -> str:
    from cryptography.hazmat.primitives.serialization import Encoding

    text: str = certificate.public_bytes(Encoding.PEM).decode()
    return text
