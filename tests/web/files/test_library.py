"""zyre.js and its modules reach a phone in few requests, are never outdated, and hide no file of a user."""

import re
import shutil

import httpx
import pytest

from tests.pages.host import Guest, Host
from zyre.web import serve
from zyre.web.files import library
from zyre.web.files.bundles import Bundles
from zyre.web.files.client_folder import CLIENT

SOURCES = {name: (CLIENT / name).read_text("utf-8") for name in library.LIBRARY_NAMES}
RESERVED = {"zyre.js", "page.js", "files.js", "zyre.css", "zyre.d.ts", "page.d.ts"}
OWN = "/* of the user */"


def client(url):
    return httpx.Client(base_url=url.partition("#")[0], trust_env=False)


def hidden_names(http):
    return {name for name in SOURCES if http.get(name).text != OWN}


@pytest.fixture
def folder(tmp_path):
    """A site that has a file of its own for each name in the library."""
    (folder := tmp_path / "quiz").mkdir()
    for name in SOURCES:
        (folder / name).write_text(OWN)
    (folder / "index.html").write_text(repr(list(SOURCES)))
    return folder


@pytest.mark.parametrize("served", ["", "index.html"])
def test_only_reserved_names_hide_the_files_of_a_site(node, folder, served):
    with serve(node, folder / served, develop=True) as site, client(site.url) as http:
        assert hidden_names(http) == RESERVED
        (develop,) = re.findall('<script src="(.*?)"', http.get("", headers={"Accept": "text/html"}).text)
        (worker,) = re.findall(r'register\(new URL\("(.*?)"', SOURCES["page.js"])
        assert http.get(develop).text == SOURCES["zyre-develop.js"]
        assert http.get(worker).text == SOURCES["zyre-worker.js"]


@pytest.mark.full
def test_the_files_of_an_added_page_count_only_for_that_page(folder, port):
    with Host("--add", folder, "--only", "vote", port=port) as host, client(host.url) as http:
        assert hidden_names(http) == set(SOURCES)
        http.base_url = http.base_url.join("quiz/")
        assert hidden_names(http) == RESERVED


def test_a_guest_cannot_upload_a_file_that_would_replace_a_module(node, tmp_path):
    with serve(node, tmp_path, files=tmp_path) as site, Guest(site.url) as guest:
        for name, status in {"zyre-invite.js": 400, "Zyre-Kit.js": 400, "zyre-notes.txt": 201}.items():
            address = f"{guest.base}{guest.welcome['upload']}{name}?id={'a' * 32}"
            assert guest.http.put(address, content=b"1", headers={"Content-Range": "bytes 0-0/1"}).status_code == status


@pytest.mark.parametrize("encoding", ["gzip", "identity"])
def test_a_browser_may_keep_a_bundle_because_an_edit_changes_its_address(node, tmp_path, monkeypatch, encoding):
    monkeypatch.setattr(library, "CLIENT", shutil.copytree(CLIENT, tmp_path / "client"))
    with serve(node) as site, client(site.url) as http:
        http.headers["Accept-Encoding"] = encoding
        entry = http.get("zyre.js")
        known = {"If-None-Match": entry.headers["ETag"]}
        (before,) = re.findall('from "./(.*)"', entry.text)
        assert entry.headers["Cache-Control"] == "no-cache"
        assert http.get("zyre.js", headers=known).status_code == 304
        assert "immutable" in http.get(before).headers["Cache-Control"]

        (tmp_path / "client" / "zyre-log.js").write_text(SOURCES["zyre-log.js"] + "// edited", "utf-8")
        (after,) = re.findall('from "./(.*)"', http.get("zyre.js", headers=known).text)
        assert after != before
        assert "// edited" in http.get(after).text
        assert http.get(before).headers["Cache-Control"] == "no-cache"


@pytest.mark.parametrize(
    "line",
    ["export let a;", "export default 1;", 'import * as a from "./zyre.js";', 'import { join as a } from "./zyre.js";'],
)
def test_a_module_with_an_unknown_form_is_named(line):
    with pytest.raises(ValueError, match=r"new\.js cannot be bundled"):
        Bundles({**SOURCES, "new.js": line})


def test_a_bundle_has_the_comments_of_a_module_without_its_types():
    source = "/** Doubles.\n * @param {number} a */\nexport const twice = (a) => /** @type {number} */ (a) * 2;"
    bundles = Bundles({"new.js": source})
    served = bundles.files[bundles.versioned("new.js")].decode()
    assert "/** Doubles.\n * */\nconst twice = (a) => /** */ (a) * 2;" in served


@pytest.mark.slow
def test_each_module_exports_the_same_names_as_its_source(browser, node, tmp_path):
    shutil.copytree(CLIENT, tmp_path / "sources")
    modules = [name for name, text in SOURCES.items() if name.endswith(".js") and re.search(r"\nexport (?!{})", text)]
    kinds = "(module) => Object.entries(module).map(([name, value]) => [name, typeof value])"
    with serve(node, tmp_path) as site:
        page = browser.open(site.url)
        page.says("sources")
        served, written = (
            page.run(f"Promise.all({modules}.map((name) => import('{folder}' + name).then({kinds})))")
            for folder in ("./", "./sources/")
        )
    assert served == written
    assert all(served)
