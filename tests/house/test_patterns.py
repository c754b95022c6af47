"""Regular expressions must also work with Python 3.11.2, which Debian 12 and Raspberry Pi OS have.

Before 3.11.5, a possessive repeat of a group goes on at the place where its last attempt has failed:
https://github.com/python/cpython/issues/100061. An atomic group, as in ``(?>ab|c)*+``, returns to its beginning.
"""

import ast
import re

from tests.house.checks import SRC

POSSESSIVE_GROUP = re.compile(r"(?<!\\)\)(?:[*+?]|\{[\d,]+\})\+")


def unsafe_patterns(source):
    constants = ast.walk(ast.parse(source)) if POSSESSIVE_GROUP.search(source) else ()
    texts = [str(node.value) for node in constants if isinstance(node, ast.Constant)]
    return [text for text in texts if len(POSSESSIVE_GROUP.findall(text)) > text.count("(?>")]


def test_only_atomic_groups_are_repeated_possessively():
    assert unsafe_patterns('"(?:ab?c)*+", "(?>ab?c)*+", "[ab]++"') == ["(?:ab?c)*+"]
    found = {path.name: unsafe_patterns(path.read_text("utf-8")) for path in SRC.rglob("*.py")}
    assert {name: patterns for name, patterns in found.items() if patterns} == {}
