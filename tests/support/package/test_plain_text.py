"""Texts from other machines stay readable, and cannot control a terminal."""

import pytest

from zyre.support.plain_text import safe, safe_join


@pytest.mark.parametrize(
    "name",
    [
        "山田\u3000太郎",
        "\u0645\u06cc\u200c\u062e\u0648",
        "👩\u200d💻 Ada",
        "Salut\u00a0!",
        "🏴\U000e0067\U000e0062\U000e007f",
        "\uf8ff",
        "a\u00adb",
    ],
)
def test_ordinary_characters_stay(name):
    """Python calls them unprintable, so people saw codes in place of their names."""
    assert safe(name) == name


@pytest.mark.parametrize("character", ["\x1b", "\x07", "\x7f", "\x9b", "\n", "\u2028", "\u202e", "\u2066", "\udce9"])
def test_controls_become_codes(character):
    assert safe(f"a{character}b") == f"a{character.encode('unicode_escape').decode()}b"


def test_a_text_of_several_lines_keeps_them():
    assert safe(safe_join(["one\x1b\n", "two"])) == "one\\x1b\\n\ntwo"
