"""A site of one file, saved pages, and errors in scripts."""

from zlib import crc32

import httpx
import pytest

from tests.cli.command import run
from tests.support.nodes import until
from tests.web.http_client import LOCAL
from tests.web.page_client import welcome
from tests.web.test_browser import SAYS, start
from zyre.cli.start.web.data_folder import open_site_store
from zyre.web import serve
from zyre.web.files.page_sources import Sources


def get(site, path="", **headers):
    return httpx.get(f"http://127.0.0.1:{site.port}/{path}", headers=headers, **LOCAL)


def test_one_file_is_served_with_only_the_files_that_it_names(node, tmp_path):
    folder = tmp_path / "home"
    named = ["cat (1).png", "dog.png", "a&b c.png", "look/own.css", "look/paper.png", "rules.js", "sounds/win.mp3"]
    for name in [*named, "taxes.pdf", "index.html", ".env", "../outside.txt"]:
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text("")
    (folder / "look" / "own.css").write_text("body { background: url(paper.png) }")
    (folder / "rules.js").write_text("new Audio('sounds/win.mp3?2')")
    (folder / "game.html").write_text("""It's <img src="cat (1).png"><img src=dog.png><img src="a&amp;b%20c.png">
        <link href="/look/own.css"> not taxes.pdf, '.env' or "../outside.txt" <script>import "./rules.js"</script>""")
    with serve(node, folder / "game.html") as site:
        assert get(site).content == get(site, "game.html").content == (folder / "game.html").read_bytes()
        assert [name for name in named if get(site, name).status_code != 200] == []
        hidden = ["taxes.pdf", "index.html", ".env", "%2e%2e/outside.txt", "look/", "sounds", "missing.png"]
        assert [name for name in hidden if get(site, name).status_code != 404] == []
        assert "interface Room" in get(site, "zyre.d.ts").text


def test_one_file_gets_the_groups_that_it_names(node, tmp_path):
    page = tmp_path / "quiz.html"
    page.write_text("""join(["A", 'B']); room.state("GAME"); console.log("no"); list.join("no"); room.state("*")""")
    with serve(node, page) as site:
        host = site.invite(rights="own").url.partition("#")[2]
        assert welcome(site)["groups"] == ["QUIZ", "A", "B", "GAME"]
        page.write_text("room.log(`CHAT`); room.state(`round ${number}`)")
        get(site)
        assert welcome(site)["groups"] == welcome(site, key=host)["groups"] == ["QUIZ", "CHAT"]
    with serve(node, page, groups=["CLASS"]) as site:
        assert welcome(site)["groups"] == ["CLASS"]


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16", "cp1252"])
@pytest.mark.parametrize("beginning", ["", "<!DOCTYPE html>", "<!-- mine -->\r\n<!doctype html>"])
def test_the_script_follows_the_doctype_and_changes_nothing_else(node, tmp_path, encoding, beginning):
    page = tmp_path / "PAGE.HTM"
    page.write_bytes(f"{beginning}\r\n<h1>Grüße</h1><img src='ü.png'>".encode(encoding))
    (tmp_path / "ü.png").write_text("")
    with serve(node, page, develop=True) as site:
        version = Sources(tmp_path).version(page)
        script = f'<script src="zyre-develop.js?zyre-library" data-page="/PAGE.HTM" data-version="{version}"></script>'
        expected = f"{beginning}{script}\r\n<h1>Grüße</h1><img src='ü.png'>"
        assert get(site, accept="text/html").content.decode(encoding) == expected
        assert get(site).content == page.read_bytes()
        assert get(site, "ü.png").status_code == 200


def test_a_version_changes_with_scripts_but_not_with_data(tmp_path):
    page, sources = tmp_path / "a.html", Sources(tmp_path)
    page.write_text("<script src='a.js'></script><img src='camera.jpg'><a href='b.html'>")
    versions = [sources.version(page)]
    for name in ("camera.jpg", "b.html", "a.js"):
        (tmp_path / name).write_text("new")
        versions.append(sources.version(page))
    assert versions[0] == versions[2] != versions[3]
    assert sources.version(tmp_path / "missing.html") == ""


@pytest.mark.full
def test_mistakes_in_the_command_name_their_remedy(tmp_path):
    (tmp_path / "game.html").write_text("")
    (tmp_path / "game.html.txt").write_text("")
    code, _, error = run("web", tmp_path / "gane.html")
    assert (code, "there is no file" in error, "game.html" in error) == (2, True, True)
    code, _, error = run("web", tmp_path / "game.html.txt")
    assert (code, "ending .html" in error) == (2, True)


@pytest.mark.full
def test_a_second_server_of_a_file_gets_a_store_of_its_own(tmp_path, home):
    (tmp_path / "game.html").write_text("")
    first, _ = start(tmp_path / "game.html", "--http", "0", port=0)
    with first, start(tmp_path / "game.html", "--http", "0", port=0)[0]:
        taken, _ = sorted((home / ".zyre-pages").iterdir())
        code, _, error = run("web", tmp_path / "game.html", "--store", taken, "--interface", "lo", "--port", "0")
        assert (code != 0, "is in use" in error) == (True, True)


@pytest.mark.full
def test_a_saved_page_appears_and_its_errors_are_logged_with_their_lines(browser, node, tmp_path, caplog):
    page = tmp_path / "game.html"

    def save(title, script):
        lines = ["<!doctype html>", f"<h1>{title}</h1>", "<script type=module>", "import { join } from './zyre.js';"]
        (tmp_path / "draft").write_text("\r\n".join([*lines, script, "</script>"]))
        (tmp_path / "draft").replace(page)

    save("first", "")
    (tmp_path / "rules.js").write_text("\n\nexport const play = () => null.points;")
    with serve(node, page, develop=True) as site:
        phones = [browser.open(site.url) for _ in range(2)]
        for number, (script, expected) in enumerate(
            [
                ("const a = ;", "game.html:5: SyntaxError: Unexpected token ';'\n    const a = ;"),
                ("await join(); scor += 1;", "game.html:5: ReferenceError: scor is not defined"),
                (
                    "const game = await (await join()).state();\ngame.set({ a: NaN });",
                    'game.html:6: RoomError: "a" was',
                ),
                (
                    "const game = await (await join()).state();\n\ngame.set({ a: '\\ud83d'.repeat(9000) });",
                    "game.html:7: RoomError",
                ),
                (
                    "const room = await join(), other = 'X';\nawait room.state(other);",
                    "game.html:6: RoomError: This link",
                ),
                ("import { play } from './rules.js'; setTimeout(play);", "rules.js:3: TypeError"),
                ("import './rulez.js';", "game.html: rulez.js does not exist"),
                ("throw new Error('\\x1b[2J');", "Error: \\x1b[2J"),
            ]
        ):
            caplog.clear()
            save(f"version {number}", script)
            for phone in phones:
                phone.until(f"document.body && {SAYS(f'version {number}')}")
            until(lambda expected=expected: expected in caplog.text, f"{expected} in the log")
            assert caplog.text.count(expected) == 1
        save("last", "import './rules.js';")
        phones[0].until(f"document.body && {SAYS('last')}")
        (tmp_path / "rules.js").write_text("document.body.append('new rules')")
        phones[0].until(f"document.body && {SAYS('new rules')}")


def test_the_links_of_an_earlier_run_are_read(tmp_path):
    (tmp_path / "zyre-links.secret").write_bytes(
        b"zyre links 1\nw7hq3mzk a7u9yesb\n%08x\n" % crc32(b"w7hq3mzk a7u9yesb")
    )
    (tmp_path / "zyre-data").mkdir()
    (tmp_path / "zyre-data" / "GAME.state").write_text("")
    (tmp_path / "mine.state").write_text("")
    with open_site_store("game", "game.html", str(tmp_path), is_fresh=True) as store:
        assert (store.data, store.links.guest_key, store.links.host_key) == (
            tmp_path / "zyre-data",
            "w7hq3mzk",
            "a7u9yesb",
        )
    assert [path.name for path in (tmp_path / "zyre-data").iterdir()] == ["site.edition"]
    assert (tmp_path / "mine.state").exists()
