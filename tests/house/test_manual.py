"""The manual keeps its structure; docs/contributors/style.md has the rules."""

import re

import pytest

from tests.house.checks import ROOT
from tests.house.manual import cells, commits, count_words, is_paragraph, words_below
from tests.support.releases import RELEASES, released

DOCS = ROOT / "docs"
PAGES = {
    page.relative_to(ROOT).as_posix(): page.read_text("utf-8") for page in [*ROOT.glob("*.md"), *DOCS.rglob("*.md")]
}
INDEX = PAGES["docs/index.md"]
DOORS = {"Hosts of pages": "hosts", "Python programmers": "python", "Web developers": "web"}
MOST_GUIDES_OF_A_DOOR = 8
MOST_WORDS_OF_A_GUIDE = 1_200
MOST_WORDS_OF_ALL_GUIDES = 25_000
#: An error of released versions names this path.
SIGNPOST = "docs/own-pages.md"


def linked(text):
    return {f"docs/{target}" for target in re.findall(r"\]\(([\w/-]+\.md)", text)}


def pages_named_in(*folders):
    files = (path for folder in folders for path in folder.rglob("*") if path.suffix in (".py", ".js", ".ts", ".md"))
    return {name for path in files for name in re.findall(r"\bdocs/[\w/-]+\.md", path.read_text("utf-8"))}


def test_the_folder_of_a_page_shows_its_kind():
    folders = (*(f"docs/guides/{door}/" for door in DOORS.values()), "docs/reference/", "docs/contributors/")
    others = {name for name in PAGES if name.startswith("docs/") and not name.startswith(folders)}
    assert others == {"docs/index.md", "docs/guides/install.md", SIGNPOST}


def test_the_index_leads_to_each_page():
    assert {name for name in PAGES if name.startswith("docs/")} - linked(INDEX) == {"docs/index.md", SIGNPOST}


@pytest.mark.parametrize(("heading", "folder"), DOORS.items())
def test_a_door_leads_through_a_few_short_guides_with_code(heading, folder):
    guides = linked(INDEX.partition(f"\n## {heading}\n")[2].partition("\n## ")[0])
    assert guides == {name for name in PAGES if name.startswith((f"docs/guides/{folder}/", "docs/guides/install"))}
    assert len(guides) <= MOST_GUIDES_OF_A_DOOR
    assert [name for name in guides if count_words(PAGES[name]) > MOST_WORDS_OF_A_GUIDE] == []
    assert [name for name in guides if "```" not in PAGES[name]] == []


def test_the_guides_are_short_together():
    assert words_below(DOCS / "guides") <= MOST_WORDS_OF_ALL_GUIDES


def test_no_cell_holds_a_paragraph():
    assert [(name, cell) for name, text in PAGES.items() for cell in cells(text) if is_paragraph(cell)] == []


def test_only_the_table_of_versions_names_commits():
    assert {name: found for name, text in PAGES.items() if (found := commits(text))} == {
        "docs/reference/compatibility.md": list(RELEASES),
        "docs/reference/protocol/device-key-format.md": ["0a0b0c0d"],  # a test vector
    }


def test_the_source_names_releases_by_their_numbers():
    files, commit = (path for path in ROOT.glob("src/**/*") if path.suffix in (".py", ".js")), "|".join(RELEASES)
    assert [path for path in files if re.search(commit, path.read_text("utf-8"))] == []


def test_one_page_says_what_was_not_tried():
    without_links = {name: re.sub(r"\[[^]]*\]\([^)]*not-tried\.md", "", text) for name, text in PAGES.items()}
    found = [name for name, text in without_links.items() if re.search(r"(?i)\bnot\s+tried", text)]
    assert found == ["docs/reference/not-tried.md"]


def test_each_page_that_the_code_names_exists():
    named = pages_named_in(*(ROOT / folder for folder in ("src", "bench", "micropython", "program")))
    assert named
    assert named - (PAGES.keys() - {SIGNPOST}) == set()


@pytest.mark.slow
@pytest.mark.parametrize("commit", RELEASES)
def test_each_page_that_a_release_names_keeps_its_file_name(commit):
    names = {name.rpartition("/")[2] for name in PAGES}
    assert [page for page in pages_named_in(released(commit) / "src") if page.rpartition("/")[2] not in names] == []


def test_a_paragraph_is_reported():
    table = f"| One. Two | One. Two. Three |\n| {'word ' * 30}| {'word ' * 31}|\n| `a \\| b. c. d` |"
    assert [is_paragraph(cell) for cell in cells(table)] == [False, True, False, True, False]


def test_a_commit_is_reported():
    assert commits("up to `1a7157bd` or 1a7157b, but not defaced, 1000000 or\n```\naaa10102\n```") == [
        "1a7157bd",
        "1a7157b",
    ]
