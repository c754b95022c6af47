"""CURVE keys as text: 32 bytes become 40 characters in the encoding Z85 (32/Z85).

We do not use pyzmq's decoder, because it accepts invalid input: groups of five characters with a value that exceeds 32
bits.
"""

from __future__ import annotations

import struct
from dataclasses import dataclass
from functools import lru_cache
from hmac import compare_digest
from typing import Final

from zyre.errors import InvalidKey

__all__ = ["KEY_TEXT", "KeyPair", "decode_key", "encode_key", "is_key", "public_key_text", "same"]

#: Size of a CURVE key as text, in characters.
KEY_TEXT: Final = 40

_ALPHABET: Final = b"0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ.-:+=^!/*?&<>()[]{}@%$#"
_DIGITS: Final = {chr(character): value for value, character in enumerate(_ALPHABET)}
_GROUPS: Final = struct.Struct(">8I")
_HIGHEST: Final = (1 << 32) - 1


@dataclass(frozen=True, slots=True)
class KeyPair:
    """A public and a secret CURVE key as text (Z85). The secret key is never in the repr."""

    public: str
    secret: str

    def __post_init__(self) -> None:
        decode_key(self.public)
        decode_key(self.secret, "secret key")

    def __repr__(self) -> str:
        return f"KeyPair(public={self.public!r})"


def encode_key(key: bytes) -> str:
    """Encode the 32 bytes of a key as text (Z85)."""
    text = bytearray()
    for group in _GROUPS.unpack(key):
        digits = bytearray(5)
        for place in range(4, -1, -1):
            group, digit = divmod(group, 85)
            digits[place] = _ALPHABET[digit]
        text += digits
    return text.decode("ascii")


@lru_cache(maxsize=1024)
def public_key_text(key: bytes) -> str:
    """Like ``encode_key``, but cached, because the same keys arrive in every beacon. Do not use it for secret keys,
    which would stay in the cache.
    """
    return encode_key(key)


def decode_key(text: object, what: str = "public key") -> bytes:
    """Decode the 32 bytes of a key. Raises InvalidKey; its message does not contain the text, which may be a secret."""
    if not isinstance(text, str):
        raise _invalid(what, f"is {type(text).__name__}, not a string")
    if len(text) != KEY_TEXT:
        raise _invalid(what, f"has {len(text)} characters")
    groups = []
    for start in range(0, KEY_TEXT, 5):
        value = 0
        for character in text[start : start + 5]:
            if character not in _DIGITS:
                raise _invalid(what, "has a character that is not in Z85")
            value = value * 85 + _DIGITS[character]
        if value > _HIGHEST:
            raise _invalid(what, "has a group of characters that exceeds 32 bits")
        groups.append(value)
    key = _GROUPS.pack(*groups)
    if not any(key):
        raise _invalid(what, "is all zero")
    return key


def _invalid(what: str, why: str) -> InvalidKey:
    return InvalidKey(what, f"{why}; a key is 40 characters of Z85, as created by 'zyre keys init'")


def is_key(text: str) -> bool:
    """Whether a text is a valid key in Z85."""
    try:
        decode_key(text)
    except InvalidKey:
        return False
    return True


def same(one: str, other: str) -> bool:
    """Compare two secret texts. The duration does not reveal at which character they differ."""
    return compare_digest(one.encode(), other.encode())
