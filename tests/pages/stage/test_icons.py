"""The ready pages draw their icons from one set, and each loads only its own."""

import json
import re

import pytest

from tests.house import icons
from zyre.web.files.client_folder import CLIENT
from zyre.web.files.icons import with_own_icons
from zyre.web.site.app import PAGES

#: Arrows, shapes, dingbats and emoji; an angle quote counts unless it separates the steps of a menu. Chat's sign for a
#: line break is text within a field.
SYMBOL = re.compile(r"(?!\u23ce)[\u2190-\u2bff\U0001f000-\U0001faff]|(?<=[\">])[\u2039\u203a]|[\u2039\u203a](?=[\"<])")
#: The home page shows this emoji for a host's copy of the page.
ICON_OF_A_COPY = re.compile(r'<meta name="zyre-icon"[^>]*>')
ALL_ICONS = CLIENT / "zyre-icons.css"
FOLDERS = sorted(path.name for path in PAGES.iterdir() if path.is_dir() and path.name != "__pycache__")


def browser_files(folder):
    paths = (path for path in folder.rglob("*") if path.suffix in (".html", ".js", ".css", ".json"))
    return {path: path.read_text("utf-8") for path in paths if path.parent.name != "npm"}


def declared(style):
    return set(re.findall(r"--icon-([\w-]+):", style))


@pytest.mark.parametrize("folder", [CLIENT, *(PAGES / page for page in FOLDERS)], ids=lambda folder: folder.name)
def test_no_page_has_emoji_as_icons(folder):
    files = browser_files(folder)
    found = [(path.name, one) for path, text in files.items() for one in SYMBOL.findall(ICON_OF_A_COPY.sub("", text))]
    assert not found


@pytest.mark.parametrize("page", FOLDERS)
def test_each_icon_that_a_page_names_is_served_with_it(page):
    code = "".join(browser_files(PAGES / page).values())
    named = set(re.findall(r'(?:data-icon="|"data-icon": "|dataset\.icon = "|var\(--icon-)([a-z][\w-]*)', code))
    html = with_own_icons((PAGES / page / "index.html").read_text("utf-8"), PAGES / page, ALL_ICONS)
    assert named <= declared(html)


def test_a_page_gets_only_the_icons_that_it_names(tmp_path):
    (tmp_path / "page.js").write_text('button.dataset.icon = isOn ? "heart-filled" : "star";')
    (tmp_path / "page.css").write_text("i { -webkit-mask: var(--icon-film); }")
    html = with_own_icons('<link rel="stylesheet" href="zyre-icons.css">', tmp_path, ALL_ICONS)
    assert declared(html) == {"heart-filled", "star", "film"}
    assert "<link" not in html


@pytest.mark.skipif(not icons.PACKAGE.exists(), reason="lucide-static is not installed: npm ci")
def test_the_icons_and_their_licence_are_those_of_the_package():
    wanted = json.loads((icons.ROOT / "package.json").read_text())["devDependencies"]["lucide-static"]
    assert json.loads((icons.PACKAGE / "package.json").read_text())["version"] == wanted
    files = icons.generated_files(icons.PACKAGE)
    assert [path.name for path, text in files.items() if path.read_text("utf-8") != text] == []
