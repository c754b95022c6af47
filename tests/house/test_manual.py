"""A reader can reach each page of the manual: from the index, and from the code that names it."""

import re

import pytest

from tests.house.checks import ROOT

DOCS = ROOT / "docs"
PAGES = {
    page.relative_to(ROOT).as_posix(): page.read_text("utf-8") for page in [*ROOT.glob("*.md"), *DOCS.rglob("*.md")]
}
INDEX = PAGES["docs/index.md"]
DOORS = {"Hosts of pages": "hosts", "Python programmers": "python", "Web developers": "web"}


def linked(text):
    return {f"docs/{target}" for target in re.findall(r"\]\(([\w/-]+\.md)", text)}


def pages_named_in(*folders):
    files = (path for folder in folders for path in folder.rglob("*") if path.suffix in (".py", ".js", ".ts", ".md"))
    return {name for path in files for name in re.findall(r"\bdocs/[\w/-]+\.md", path.read_text("utf-8"))}


def test_the_folder_of_a_page_shows_its_kind():
    folders = (*(f"docs/guides/{door}/" for door in DOORS.values()), "docs/reference/", "docs/contributors/")
    others = {name for name in PAGES if name.startswith("docs/") and not name.startswith(folders)}
    assert others == {"docs/index.md", "docs/guides/install.md"}


def test_the_index_leads_to_each_page():
    assert {name for name in PAGES if name.startswith("docs/")} - linked(INDEX) == {"docs/index.md"}


@pytest.mark.parametrize(("heading", "folder"), DOORS.items())
def test_the_index_lists_each_guide_under_its_readers(heading, folder):
    guides = linked(INDEX.partition(f"\n## {heading}\n")[2].partition("\n## ")[0])
    assert guides == {name for name in PAGES if name.startswith((f"docs/guides/{folder}/", "docs/guides/install"))}


def test_each_page_that_the_code_names_exists():
    named = pages_named_in(*(ROOT / folder for folder in ("src", "bench", "micropython", "program")))
    assert named
    assert named - PAGES.keys() == set()
