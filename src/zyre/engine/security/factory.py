"""Creates the security of a node from the arguments of ``Node``, and replaces its rules or secrets later."""

from __future__ import annotations

import os
from collections.abc import Iterable

from zyre.core.profile import NodeProfile
from zyre.engine.security.arguments_and_environment import SecretFile
from zyre.engine.security.certificate_files import load_certificate
from zyre.engine.security.curve_protection import CertificateProtection, Protection
from zyre.engine.security.secret import SecretProtection
from zyre.errors import InvalidConfig, InvalidKey
from zyre.security.access_rules import Access
from zyre.security.certificate import Certificate
from zyre.security.secret import ClusterKeys, keys_of_all
from zyre.support.disk.textfiles import user_path
from zyre.wire.discovery.envelope import envelope_of

__all__ = ["protect", "replace_access", "replace_secret"]


def protect(
    profile: NodeProfile, certificate: object, access: object, secret: object, membership: object = None
) -> Protection:
    """Create the security of a node. At least one of the arguments after ``profile`` must be given.

    Raises InvalidConfig, InvalidKey, and OSError if the files of a certificate cannot be read.
    """
    if membership is not None:
        if secret or certificate is not None or access is not None:
            raise InvalidConfig(
                "a node is secured by a membership, by a secret or by a certificate: give one of them (or set "
                "one of ZYRE_MEMBERSHIP, ZYRE_SECRET and ZYRE_SECRET_FILE)"
            )
        from zyre.engine.security.authority import load_member
        from zyre.engine.security.member_certificates import MemberProtection

        member = load_member(_path(membership, "membership"))
        return MemberProtection(member, profile.identity.octets, profile.config, envelope_of(profile.cluster.name))
    if certificate is not None:
        if secret:
            raise InvalidConfig("a node is secured by a certificate or by a secret: give one of them")
        return CertificateProtection(_make_certificate(certificate), _make_access(access))
    if access is not None:
        raise InvalidConfig("access= needs a certificate: Node(certificate=..., access=...)")
    envelope = envelope_of(profile.cluster.name)
    protection = SecretProtection(_make_secrets(secret), profile.identity.octets, profile.config, envelope)
    protection.file = secret if isinstance(secret, SecretFile) else None
    return protection


def replace_access(protection: Protection | None, access: object) -> None:
    """Replace the rules that say which peers a node with a certificate accepts. Raises InvalidConfig if the node has no
    certificate.
    """
    if not isinstance(protection, CertificateProtection):
        raise InvalidConfig("only a node with a certificate has access rules: Node(certificate=..., access=...)")
    protection.use(_make_access(access))


def replace_secret(protection: Protection | None, secret: object) -> None:
    """Replace the secrets of a node. Raises InvalidConfig if the node has none."""
    if not isinstance(protection, SecretProtection):
        raise InvalidConfig("only a node with a secret can get another one: Node(secret=...)")
    protection.file = None
    protection.use(_make_secrets(secret))


def _make_secrets(given: object) -> tuple[ClusterKeys, ...]:
    if isinstance(given, SecretFile):
        given = given.secrets or ("",)
    several = (given,) if isinstance(given, str) or not isinstance(given, Iterable) else tuple(given)
    if not several:
        raise InvalidConfig("secret= is empty: give one secret, or several with the one to use first")
    return keys_of_all(several)


def _make_certificate(given: object) -> Certificate:
    """Return the certificate of the node: ``given``, or the certificate at this path. It must have a secret key."""
    certificate = given if isinstance(given, Certificate) else load_certificate(_path(given, "certificate"))
    if certificate.secret_key is None:
        where = "" if isinstance(given, Certificate) else f" ({given}_secret)"
        raise InvalidKey("certificate", f"has no secret key{where}, and a node must prove to own what it shows")
    return certificate


def _make_access(given: object) -> Access:
    if isinstance(given, Access):
        return given
    if given is None:
        raise InvalidConfig(
            "a node with a certificate needs rules about its peers: Node(certificate=..., access='directory of public "
            "certificates'), or access='*' for all encrypted peers (libzyre's default), or access=zyre.Access(...)"
        )
    return Access(certificates=_path(given, "access"))


def _path(given: object, what: str) -> str:
    if isinstance(given, (str, os.PathLike)):
        path = os.fspath(given)
        if isinstance(path, str):
            return user_path(path)
    raise InvalidConfig(f"{what} is a path or a value of that kind, not {type(given).__name__}")
