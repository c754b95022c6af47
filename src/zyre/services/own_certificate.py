"""Self-signed TLS certificates, for services in which each computer keeps its own key."""

from __future__ import annotations

from datetime import UTC, datetime, timedelta
from typing import Any, Final

__all__ = ["self_signed"]

#: A certificate is valid from two days before its creation, because the clock of another computer may be slow.
_BEFORE: Final = timedelta(days=2)


def self_signed(key: Any, name: str, lifetime: timedelta) -> str:
    """Return the private key ``key`` and a new certificate for it, both in PEM format. ``key`` is an object of the
    package ``cryptography``."""
    from cryptography import x509
    from cryptography.hazmat.primitives import hashes, serialization

    subject = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, name)])
    now = datetime.now(UTC)
    certificate = (
        x509.CertificateBuilder(subject, subject, key.public_key(), x509.random_serial_number())
        .not_valid_before(now - _BEFORE)
        .not_valid_after(now + lifetime)
        .add_extension(x509.BasicConstraints(ca=False, path_length=None), critical=True)
        .sign(key, hashes.SHA256())
    )
    secret: bytes = key.private_bytes(
        serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
    )
    return (secret + certificate.public_bytes(serialization.Encoding.PEM)).decode()
