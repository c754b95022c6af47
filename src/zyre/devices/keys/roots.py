"""Loads the secrets on which device keys are based, and derives the hosts' cryptographic keys from them."""

from __future__ import annotations

import hmac
import logging
from functools import cached_property
from ssl import SSLContext
from typing import Final

from zyre.devices.keys.certificate import HostCertificate
from zyre.engine.security.arguments_and_environment import SecretFile
from zyre.engine.security.curve_protection import Protection
from zyre.engine.security.secret import SecretProtection
from zyre.errors import InvalidConfig
from zyre.security.secret import ClusterKeys, keys_of_all
from zyre.support.environment import from_environment

__all__ = ["DEVICE_SECRET_VARIABLE", "Root", "Roots"]

#: Environment variable with the file of a secret that only the hosts of devices have.
DEVICE_SECRET_VARIABLE: Final = "ZYRE_DEVICE_SECRET_FILE"

_log = logging.getLogger("zyre")


class Root:
    """The keys that are derived from one secret. The name of the cluster is part of the derivation. Otherwise a revoked
    device key would still work in another cluster with the same secret, which never learns of the revocation."""

    def __init__(self, secret: ClusterKeys, cluster: str) -> None:
        root = secret.devices(cluster)
        self.certificate = HostCertificate(hmac.digest(root, b"tls", "sha256"))
        self.pin = self.certificate.pin
        self.ticket_key = hmac.digest(root, b"ticket", "sha256")
        self.host_key = hmac.digest(root, b"host", "sha256")
        self.marks_key = hmac.digest(root, b"marks", "sha256")

    @cached_property
    def tls(self) -> SSLContext:
        """The TLS context with this secret's certificate."""
        return self.certificate.context()


class Roots:
    """The ``Root`` of each secret of a node. ``present`` lists them, and new device keys are issued with the first.
    ``own_secret`` is the file to use if the node has no ``protection``. Raises InvalidConfig."""

    def __init__(self, protection: Protection | None, cluster: str, own_secret: str = "") -> None:
        self._source: SecretFile | SecretProtection
        if path := from_environment(DEVICE_SECRET_VARIABLE):
            self._source = SecretFile(path, DEVICE_SECRET_VARIABLE)
        elif protection is None:
            self._source = SecretFile(own_secret, "the secret of the devices")
        elif isinstance(protection, SecretProtection):
            self._source = protection
        else:
            raise InvalidConfig(
                "in a cluster with members or certificates, devices need a secret of their own: run 'zyre keys secret "
                f"FILE', copy the file to each host of devices, and set {DEVICE_SECRET_VARIABLE}=FILE there"
            )
        self._cluster = cluster
        self._secrets: tuple[ClusterKeys, ...] = ()
        self._complaint = ""
        self.present: tuple[Root, ...] = ()
        self.refresh()

    def refresh(self) -> None:
        """Reread the secrets, and derive new keys if they have changed."""
        source = self._source
        secrets = self._read(source) if isinstance(source, SecretFile) else source.clusters
        if secrets != self._secrets:
            self.present = tuple(Root(secret, self._cluster) for secret in secrets)
            self._secrets = secrets

    def _read(self, file: SecretFile) -> tuple[ClusterKeys, ...]:
        try:
            has_changed = bool(file.changed())
        except InvalidConfig as error:
            if str(error) != self._complaint:
                _log.warning("devices: the former secrets stay in use: %s", error)
            has_changed, self._complaint = False, str(error)
        return keys_of_all(file.secrets) if has_changed or not self._secrets else self._secrets
