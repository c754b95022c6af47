"""A served folder needs the link, except for its page and what that refers to."""

import httpx
import pytest

from tests.pages.host import Guest, Host
from tests.web.conftest import browser  # noqa: F401
from tests.web.http_client import LOCAL, unlock
from tests.web.page_client import welcome
from zyre.web import serve
from zyre.web.access import invitation

PAGE = """<!doctype html><link rel="stylesheet" href="style.css"><link rel="manifest" href="/app.webmanifest">
<script type="importmap">{"imports": {"three/": "./lib/"}}</script><script type="module" src="js/main.js"></script>
<img srcset="small.png 1x, large.png 2x"><a href="help/">Help</a>"""
PUBLIC = {
    "index.html": PAGE,
    "style.css": "p { background: url(paper.png) }",
    "app.webmanifest": '{"icons": [{"src": "icon.png"}]}',
    "js/main.js": 'import("./later.js")',
    "help/index.html": '<img src="keys.png">',
    **dict.fromkeys(["paper.png", "icon.png", "js/later.js", "lib/deep/orbit.js", "small.png", "large.png"], "public"),
    **dict.fromkeys(["help/keys.png", "favicon.ico"], "public"),
}
LOCKED = ["grades.csv", "answers.js", "js/other.js", "lib/notes.txt", "other.html", "old/index.html", "zyre-kit.js"]
APP = '<meta name="zyre" content="GAME" data-base="/game/"><script type="module" src="/game/assets/a.js"></script>'
HTML = {"Accept": "text/html", "User-Agent": "Mozilla/5.0"}


def write(folder, files):
    for name, content in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(content, newline="")
    return folder


@pytest.fixture
def folder(tmp_path):
    return write(tmp_path / "site", PUBLIC | dict.fromkeys(LOCKED, "private"))


def client_of(link):
    return httpx.Client(base_url=str(link).partition("#")[0], follow_redirects=True, **LOCAL)


def test_without_the_link_only_the_page_and_its_parts_are_served(own, folder):
    with serve(own("host"), folder, port=0) as site, client_of(site) as client:
        assert {name: client.get(name).text for name in PUBLIC} == PUBLIC
        for name in (*LOCKED, "old", "old/", "js/%2e%2e/grades.csv", "other.html?zyre-module=0.code.js"):
            for headers in ({}, HTML, {"Range": "bytes=0-6"}, {"If-None-Match": "*"}, {"Cookie": "zyre-link-1=abc"}):
                answer = client.get(name, headers=headers)
                assert (name, answer.status_code, "private" in answer.text) == (name, 403, False)
            assert client.head(name).status_code == 403
        assert [unlock(client, site.url + more) for more in ("x", "x" * 10_000, "")] == [403, 403, 204]
        assert {client.get(name).text for name in LOCKED} == {"private"}
        assert client.get("grades.csv").headers["Cache-Control"] == "private, no-cache"


def test_a_list_of_files_needs_the_link(own, tmp_path):
    with serve(own("host"), write(tmp_path, {"sub/plan.pdf": ""}), port=0) as site, client_of(site) as client:
        assert [client.get(name).status_code for name in ("", "sub", "sub/", "sub/plan.pdf")] == [403] * 4
        assert 'src="../zyre-unlock.js' in client.get("sub/", headers=HTML).text
        unlock(client, site)
        assert "plan.pdf" in client.get("sub/").text


def test_an_app_loads_at_each_of_its_routes(own, tmp_path):
    files = {"index.html": APP, "assets/a.js": '["assets/b.css"]', "assets/b.css": "", "assets/a.js.map": ""}
    write(tmp_path, files | {"draft/index.html": APP})
    with serve(own("host"), tmp_path, port=0) as site, client_of(site) as client:
        public = ["", "game/", "game/assets/a.js", "game/assets/b.css"]
        assert [client.get(name).status_code for name in public] == [200] * len(public)
        assert [client.get(name).status_code for name in ("game/assets/a.js.map", "draft/", "draft/3")] == [403] * 3
        assert 'src="../zyre-unlock.js' in client.get("scores/3", headers=HTML).text
        unlock(client, site)
        assert "assets/a.js" in client.get("scores/3").text


def test_a_page_that_joins_gets_a_cookie_which_ends_with_its_link(own, folder, monkeypatch):
    with serve(own("host"), folder, port=0) as site, client_of(site) as client:
        token = welcome(site, key=site.invite(seconds=3600).url.partition("#")[2])["folder"]
        cookie = {"Cookie": f"zyre-link-1=other; zyre-link-{site.port}={token}"}
        assert client.get("grades.csv", headers=cookie).text == "private"
        monkeypatch.setattr(invitation, "_BEGAN", invitation._BEGAN + 7200)  # two hours pass
        assert client.get("grades.csv", headers=cookie).status_code == 403


def test_a_link_for_one_use_unlocks_one_browser(own, folder):
    with serve(own("host"), folder, port=0) as site, client_of(site) as first, client_of(site) as second:
        link = site.invite(once=True)
        assert [unlock(client, link) for client in (first, second, first)] == [204, 403, 204]


@pytest.mark.parametrize("options", [{"open": True}, {"key": ""}])
def test_an_open_folder_needs_no_link(own, folder, options):
    with serve(own("host"), folder, port=0, **options) as site, client_of(site) as client:
        assert client.get("grades.csv").text == "private"


def test_the_host_learns_why_a_part_of_the_page_is_missing(own, folder, caplog):
    with serve(own("host"), folder, port=0) as site, client_of(site) as client:
        for _ in range(2):
            client.get("grades.csv", headers={"Referer": str(client.base_url)})
    assert caplog.text.count("'grades.csv' needs the link, because index.html does not name it; load it after") == 1


@pytest.mark.slow
def test_the_commands_lock_a_folder_unless_it_is_open(folder, port, tmp_path, monkeypatch):
    monkeypatch.setenv("HOME", str(tmp_path))
    with Host("--add", folder, "--only", "vote", port=port) as host, Guest(host.url, "site") as guest:
        address, cookie = f"{guest.base}grades.csv", {"Cookie": f"zyre-link-={guest.welcome['folder']}"}
        assert [guest.http.get(address, headers=headers).status_code for headers in ({}, cookie)] == [403, 200]
    with Host(folder, "--open", port=port) as host, client_of(host.url) as client:
        assert client.get("grades.csv").text == "private"


@pytest.mark.full
def test_a_phone_needs_only_the_link(own, tmp_path, browser):  # noqa: F811
    script = "await (await import('./zyre.js')).join(); document.body.append(await (await fetch(`card${1}`)).text())"
    write(tmp_path, {"game/index.html": f'<body><script type="module">{script}</script>', "game/card1": "Ace"})
    write(tmp_path, {"handouts/sub/plan.txt": "Monday"})
    node = own("host")
    with serve(node, tmp_path / "game", port=0) as game, serve(node, tmp_path / "handouts", port=0) as handouts:
        browser.open(game.url).says("Ace")
        phone = browser.open(handouts.url.partition("#")[0])
        phone.says("Scan the code")
        phone.run(f"location.href = {handouts.url!r}")
        phone.says("sub/")
        phone.go(handouts.url.replace("#", "sub/plan.txt#"))
        phone.says("Monday")


@pytest.mark.parametrize("first_page", [{}, {"index.html": "<title>Club</title>"}, {"index.html": APP}])
def test_a_missing_file_gets_the_same_answer_as_a_locked_one(own, tmp_path, first_page, caplog):
    write(tmp_path, first_page | dict.fromkeys(["plan.txt", "sub/plan.txt", "plan.html"], "private"))
    write(tmp_path, {"plan/a.txt": "", "plans/index.html": APP, "sub/plan": ""})
    folders = ("{}", "{}/", "{}/a.txt", "{}s/", "{}s/3", "sub/{}", "{}/zyre.ws?check=size")
    with serve(own("host"), tmp_path, port=0) as site, client_of(site) as client:
        for name in ("{}.txt", "sub/{}.txt", "{}.txt/", "{}.html", "{}.html?zyre-module=0.code.js", *folders):
            for headers in ({"Referer": site.url}, HTML, HTML | {"X-Forwarded-For": "127.0.0.2"}):
                for method in ("GET", "HEAD", "PUT"):
                    locked, missing = (client.request(method, name.format(x), headers=headers) for x in ("plan", "no"))
                    assert (locked.status_code, locked.text.replace("plan", "no")) == (
                        missing.status_code,
                        missing.text,
                    )
        unlock(client, site)
        assert client.get("no.txt").status_code == 404
    assert "'no.txt' needs the link" not in caplog.text


def test_a_missing_file_that_the_page_names_is_reported_as_missing(own, folder):
    (folder / "js/main.js").unlink()
    with serve(own("host"), folder, port=0) as site, client_of(site) as client:
        assert client.get("js/main.js").status_code == 404


def test_only_its_chunks_are_public_beside_a_bundle_of_webpack(own, tmp_path):
    chunk = "(self.webpackChunk{0}=self.webpackChunk{0}||[]).push([[5],{{}}])".format
    main = 'self.webpackChunkgame; n.e(17); ({9: "0a1b2c3d4e"})[id] + ".css"; answers = 18'
    bundle = {"index.html": '<script defer src="main.js"></script>', "main.js": main}
    public = ["17.js", "17.css", "9.0a1b2c3d4e.css", "about.js", "about.css", "de.js"]
    locked = ["17.js.map", "grades.csv", "drafts/a.js", "answers.js", "18.js", "draft.css", "shop.js"]
    answers = dict.fromkeys(public, 200) | dict.fromkeys(locked, 403)
    write(tmp_path, bundle | dict.fromkeys(answers, "") | {"about.js": chunk("game"), "shop.js": chunk("shop")})
    write(tmp_path, {"de.js": "(Array.isArray(self.webpackChunkgame)?self.webpackChunkgame:x=[]).push([[6],{}])"})
    with serve(own("host"), tmp_path, port=0) as site, client_of(site) as client:
        assert {name: client.get(name).status_code for name in answers} == answers
