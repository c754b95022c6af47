"""No text of a guest becomes a formula in a spreadsheet."""

import csv
import io
import re
from itertools import product
from pathlib import Path

import pytest

import zyre
from zyre.web.pages.results import as_csv


def cells(rows, separator):
    text = io.StringIO(as_csv(rows).decode("utf-8-sig"), newline="")
    return [cell for row in csv.reader(text, delimiter=separator) for cell in row]


@pytest.mark.parametrize("separator", ",;\t| :")
def test_no_separator_uncovers_a_formula(separator):
    signs = ["", "a", *',;\t| :"\r\n']
    for *before, formula in product(signs, signs, signs, ["=SUM(1)", "+SUM(1)", "-SUM(1)", "@SUM(1)"]):
        text = "".join(before) + formula
        found = cells([(text, 1), (2, text)], separator)
        assert not [cell for cell in found if cell.lstrip().startswith(formula)], text


def test_ordinary_answers_stay_as_they_are():
    row = ["Tom - Jerry", 'a "b"; c, d', "x = 1", "mia@example.org", "two\nlines", "at -5 :-)", -3]
    assert cells([row], ",") == [*map(str, row)]


@pytest.mark.slow
def test_no_other_module_writes_tables():
    root, table = Path(zyre.__file__).parent, re.compile(r"(import|from) csv|text/csv|\.[ct]sv[\"'`]")
    sources = (path for path in root.rglob("*") if path.suffix in (".py", ".js", ".html"))
    assert [path.name for path in sources if table.search(path.read_text("utf-8"))] == ["results.py"]
