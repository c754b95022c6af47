"""CURVE certificates in CZMQ's format (zcert). The file NAME has the public key; NAME_secret also has the secret key.

    #   any comment

    metadata
        name = "alice"
    curve
        public-key = "Yne@$w-vo<fVvi]a<NY6T1ed:M$fCG*[IaLV{hID"
        secret-key = "D:)Q[IlAW!ahhC2ac:9*A}h:p?([4%wOTJ%JR%cs"      in NAME_secret only

This module does not access files; zyre.engine.security.certificate_files reads and writes them.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Final

from zyre.errors import InvalidConfig, InvalidKey
from zyre.security.keys import KeyPair, decode_key
from zyre.support.frozen_dict import FrozenDict
from zyre.wire.zpl import Setting

__all__ = ["SECRET_SUFFIX", "Certificate", "read_certificate", "settings_of"]

#: Suffix of the name of the file with the secret key.
SECRET_SUFFIX: Final = "_secret"

_PUBLIC_COMMENT: Final = "   ZeroMQ CURVE public certificate: copy it to the nodes that should accept this one"
_SECRET_COMMENT: Final = "   ZeroMQ CURVE **secret** certificate: keep it on this machine, readable only by its owner"


@dataclass(frozen=True)
class Certificate:
    """A CURVE key with metadata about its owner. Only the owner's certificate has the secret key.

    Keys are texts of 40 characters (Z85). Raises InvalidKey if one is invalid. The secret key is never in the repr. Two
    certificates are equal if their public keys are equal.
    """

    public_key: str
    secret_key: str | None = field(default=None, repr=False, compare=False)
    metadata: Mapping[str, str] = field(default_factory=dict, compare=False)

    def __post_init__(self) -> None:
        decode_key(self.public_key)
        if self.secret_key is not None:
            decode_key(self.secret_key, "secret key")
        object.__setattr__(self, "metadata", FrozenDict(self.metadata))

    @property
    def public(self) -> Certificate:
        """A copy without the secret key, for other nodes."""
        return Certificate(self.public_key, None, self.metadata)

    @property
    def pair(self) -> KeyPair:
        """Both keys. Raises InvalidKey if the certificate has no secret key."""
        if self.secret_key is None:
            raise InvalidKey(
                "certificate", f"{self.public_key[:5]}... has no secret key: load its NAME_secret file instead"
            )
        return KeyPair(self.public_key, self.secret_key)

    def __reduce__(self) -> tuple[object, ...]:
        return Certificate, (self.public_key, self.secret_key, dict(self.metadata))


def read_certificate(root: Setting) -> Certificate:
    """The certificate in a parsed file. Raises InvalidKey if the file has no valid public key.

    CZMQ writes forty zeros for a missing secret key, so such a key counts as missing.
    """
    metadata: dict[str, str] = {}
    for item in root.locate("metadata") or ():
        metadata.setdefault(item.name, item.value)
    secret = root.get("curve/secret-key")
    return Certificate(root.get("curve/public-key"), secret if secret.strip("0") else None, metadata)


def settings_of(certificate: Certificate, *, secret: bool = False) -> Setting:
    """The contents of the file with the public key or, with ``secret``, of the file with both keys. Raises
    InvalidConfig if the file format cannot store the metadata."""
    root = Setting(comments=[_SECRET_COMMENT if secret else _PUBLIC_COMMENT])
    metadata = root.add("metadata")
    for name, value in certificate.metadata.items():
        if "/" in name:  # CZMQ would read a name with a slash as nested settings
            raise InvalidConfig(f"{name!r} is not a valid name for a certificate's metadata: it contains '/'")
        metadata.add(name, value)
    curve = root.add("curve")
    curve.add("public-key", certificate.public_key)
    if secret:
        curve.add("secret-key", certificate.pair.secret)
    return root
