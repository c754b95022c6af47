"""Checks the files of a TLS certificate, because OpenSSL does not say which of them is wrong."""

from __future__ import annotations

import logging
import os
import ssl

from zyre.errors import InvalidConfig
from zyre.support.disk.plain_files import pem_mistake
from zyre.support.disk.textfiles import read_bytes
from zyre.support.folders.changes import file_state

__all__ = ["CertificateWatch", "check_certificate"]

_log = logging.getLogger("zyre")


class CertificateWatch:
    """Gives a running server its renewed certificate."""

    def __init__(self, certificate: str, key: str) -> None:
        self._files = os.path.abspath(certificate), os.path.abspath(key)
        self._states = list(map(file_state, self._files))

    def update(self, context: ssl.SSLContext) -> None:
        """If the files have changed, use them for new connections."""
        before, self._states = self._states, list(map(file_state, self._files))
        if self._states == before or not all(self._states):
            return
        try:
            check_certificate(*self._files)  # first, because a failed attempt leaves the context without a key
            context.load_cert_chain(*self._files, password="")
        except (InvalidConfig, OSError) as error:
            _log.warning("the former certificate stays in use, because %s", error)


def check_certificate(certificate: str, key: str) -> None:
    """Raise InvalidConfig, with the cause and the remedy, if a web server cannot use these files."""
    try:
        chain, secret = read_bytes(certificate), read_bytes(key)
    except OSError as error:
        raise InvalidConfig(f"the TLS file {error.filename} cannot be read: {error.strerror}") from None
    problem = _problem(chain, secret, key)
    if not problem:
        try:
            ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER).load_cert_chain(certificate, key, password="")
            return
        except ssl.SSLError as error:
            is_other = error.reason == "KEY_VALUES_MISMATCH"
            problem = f"the key in {key} belongs to another certificate" if is_other else str(error)
    if why := pem_mistake(chain):
        problem = why
    elif why := pem_mistake(secret):
        problem = f"its key in {key} cannot be read: {why}"
    raise InvalidConfig(f"the TLS certificate {os.fspath(certificate)} cannot be used: {problem}")


def _problem(chain: bytes, secret: bytes, key: str) -> str:
    if b"-----BEGIN CERTIFICATE-----" not in chain:
        if b"-----BEGIN" in chain:
            return "it contains no certificate; give the certificate as tls, and its private key as tls_key"
        return "it is not in the text format PEM; convert it with 'openssl x509 -inform der -in FILE -out site.pem'"
    if b"ENCRYPTED" in secret:
        return f"its private key has a password; remove it with 'openssl pkey -in {key} -out open.key'"
    if b"PRIVATE KEY-----" not in secret:
        return f"{key} contains no private key in the text format PEM; give the file with the key (--tls-key, tls_key=)"
    return ""
