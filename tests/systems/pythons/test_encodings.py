"""Terminals without UTF-8. ``tests/cli/test_awkward_texts.py`` also runs each command with an output for ASCII."""

import ast
import io
import re
from contextlib import redirect_stdout

import pytest
import segno

from tests.systems.pythons.setup import ROOT
from zyre.cli.start.web.screen import Code, side_by_side
from zyre.cli.top.lines import fit
from zyre.support.system.terminal_encoding import as_shown

LINK = "http://192.168.1.20:8080/#key"


class Terminal(io.TextIOWrapper):
    def isatty(self):
        return True


def output(encoding, kind=Terminal):
    return redirect_stdout(kind(io.BytesIO(), encoding))


@pytest.mark.parametrize("encoding", ["ascii", "latin-1", "cp1252", "euc-jp"])
def test_a_code_without_blocks_has_all_its_squares(encoding):
    with output(encoding):
        caption, *lines = side_by_side([Code("Scan", LINK)], 80).splitlines()
    runs = (re.findall(r"\x1b\[(\d+)m( +)", line) for line in lines)
    is_dark = [tuple(style != "7" for style, spaces in row for _ in spaces[::2]) for row in runs]
    assert (caption, is_dark) == ("Scan", list(segno.make(LINK, micro=False).matrix_iter(border=2)))


@pytest.mark.parametrize(("kind", "columns"), [(Terminal, 40), (io.TextIOWrapper, 80)])
def test_a_code_that_would_be_garbled_is_left_out(kind, columns):
    with output("latin-1", kind):
        assert side_by_side([Code("Scan", LINK)], columns).startswith("QR codes need UTF-8")


def test_a_column_keeps_its_width():
    with output("latin-1"):
        assert fit("Küche 猫猫", 15) == r"Küche \u732b..."


def test_no_text_of_a_command_becomes_an_escape():
    paths = [path for folder in ("cli", "logs") for path in (ROOT / "src/zyre" / folder).rglob("*.py")]
    sources = [source for path in paths if re.search(r"[^\0-~]|\\[uN]", source := path.read_text("utf-8"))]
    nodes = [node for source in sources for node in ast.walk(ast.parse(source))]
    docstrings = {node.body[0].value for node in nodes if isinstance(node, ast.Module)}
    texts = [str(node.value) for node in nodes if isinstance(node, ast.Constant) and node not in docstrings]
    with output("ascii"):
        assert "\\" not in as_shown(re.sub(r"[\0-~]", "", "".join(texts)))
