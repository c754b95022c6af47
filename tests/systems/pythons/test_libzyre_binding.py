"""A program for libzyre's Python binding, which is also called zyre, learns why it fails."""

import pytest

import zyre
from tests.systems.pythons.setup import ROOT
from zyre.support.system.libzyre_binding import BINDING_NAMES


@pytest.mark.parametrize("name", BINDING_NAMES)
def test_both_ways_to_a_name_explain_the_error(name):
    explanation = rf"zyre\.{name} belongs to libzyre's Python binding.*zyre\.(Node|Enter).*docs/reference/parity\.md"
    with pytest.raises(ImportError, match=explanation):
        exec(f"from zyre import Node, {name}", {})
    with pytest.raises(AttributeError, match=explanation):
        getattr(zyre, name)
    assert not hasattr(zyre, name)


def test_other_imports_are_as_usual():
    names = {}
    exec("from zyre import *\nfrom zyre import version", names)
    assert {"Node", "version"} <= names.keys()
    assert not BINDING_NAMES.keys() & {*names, *dir(zyre)}
    with pytest.raises(ImportError, match="cannot import name 'Nod'"):
        exec("from zyre import Nod", {})


def test_the_page_that_the_error_names_mentions_the_binding():
    assert "from zyre import Zyre" in (ROOT / "docs/reference/parity.md").read_text("utf-8")
