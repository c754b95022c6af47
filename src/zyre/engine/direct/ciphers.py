"""The ciphers of encrypted direct connections, from the library ``cryptography`` of the extra ``security``.

Without the library, a secured node has direct connections only to processes of its user on its computer."""

from __future__ import annotations

import time
from collections.abc import Callable, Mapping
from functools import cache
from typing import Any, Final

from zyre.engine.fallback import optional

__all__ = ["AES_GCM", "CHACHA20_POLY1305", "NO_CIPHER", "agree", "ciphers", "fastest_cipher"]

NO_CIPHER: Final = 0
AES_GCM: Final = 1
CHACHA20_POLY1305: Final = 2

#: Size in bytes of the text with which the ciphers are compared, and the number of trials. The best trial counts,
#: because other programs interrupt. All trials together take less than a millisecond.
_TRIAL_SIZE: Final = 32768
_TRIALS: Final = 5


@cache
def ciphers() -> Mapping[int, Callable[[bytes], Any]]:
    """The ciphers that work here, by their numbers. Each makes an object for one key of 32 bytes."""
    try:
        from cryptography.exceptions import UnsupportedAlgorithm
        from cryptography.hazmat.primitives.ciphers.aead import AESGCM, ChaCha20Poly1305
    except ImportError:
        return {}
    if not hasattr(AESGCM, "encrypt_into"):  # before version 47
        return {}
    try:
        ChaCha20Poly1305(bytes(32))
    except UnsupportedAlgorithm:  # OpenSSL in FIPS mode
        return {AES_GCM: AESGCM}
    return {AES_GCM: AESGCM, CHACHA20_POLY1305: ChaCha20Poly1305}


@cache
def fastest_cipher() -> int:
    """The number of the cipher that is faster on this computer: AES if the processor has instructions for it."""
    fastest = NO_CIPHER
    with optional("fast encryption"):
        fastest = min(ciphers(), key=_seconds_of, default=NO_CIPHER)
    return fastest


def _seconds_of(cipher: int) -> float:
    encrypt, text, best = ciphers()[cipher](bytes(32)).encrypt, bytes(_TRIAL_SIZE), float("inf")
    for trial in range(_TRIALS):
        began = time.perf_counter()
        encrypt(trial.to_bytes(12, "little"), text, None)
        best = min(best, time.perf_counter() - began)
    return best


def agree(one: int, other: int) -> int:
    """The cipher of a connection between nodes that prefer these two. ChaCha20 wins, because it is only a little slower
    on a computer with instructions for AES, while AES is many times slower on a computer without them."""
    return max(one, other) if one and other else NO_CIPHER
