"""No text of a guest becomes a formula in a spreadsheet."""

import csv
import io
import re
from contextlib import closing
from itertools import product
from pathlib import Path

import pytest

import zyre
from tests.damage.page_formats import open_page
from zyre.web.pages.results import as_csv, save_results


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


@pytest.mark.parametrize("case", ["restored", "log", "forgotten", "edited", "other option"])
def test_a_restart_continues_a_file_only_if_that_loses_nothing(tmp_path, case):
    def run(rows, later, name="door.csv"):
        with open_page("door", tmp_path) as page, closing(page):
            save = save_results(page, tmp_path / name, ["name"], rows.copy, is_log=case == "log")
            rows.append([later])
            return save()

    first = run([], "Mia")
    if case == "edited":
        first.write_bytes(as_csv([["name"], ["Mia, paid"]]))
    before = first.read_bytes()
    restored = [] if case in ("log", "forgotten") else [["Mia"]]
    second = run(restored, "Tom", "other.csv" if case == "other option" else "door.csv")
    assert (second == first) == (first.read_bytes() != before) == (case in ("restored", "log"))
    assert second.read_bytes() == as_csv([["name"], *[["Mia"]] * (case != "forgotten"), ["Tom"]])


def test_the_file_forgets_the_only_vote_if_it_is_withdrawn(tmp_path):
    with open_page("vote", tmp_path) as page, closing(page):
        rows = [["Yes", 1]]
        save = save_results(page, tmp_path / "vote.csv", ["answer", "votes"], rows.copy)
        save()
        rows.clear()
        assert save().read_bytes() == as_csv([["answer", "votes"]])


@pytest.mark.slow
def test_no_other_module_writes_tables():
    root, table = Path(zyre.__file__).parent, re.compile(r"(import|from) csv|text/csv|\.[ct]sv[\"'`]")
    sources = (path for path in root.rglob("*") if path.suffix in (".py", ".js", ".html"))
    assert [path.name for path in sources if table.search(path.read_text("utf-8"))] == ["results.py"]
