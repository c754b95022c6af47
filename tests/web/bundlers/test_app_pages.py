"""The server's part of an app: its groups, the paths of its router, and new builds."""

import shutil

import httpx
import pytest

from tests.web.http_client import LOCAL, unlock
from tests.web.page_client import welcome
from zyre.web import serve
from zyre.web.files.app_pages import app_groups


@pytest.fixture
def dist(tmp_path):
    return tmp_path / "dist"


def build(folder, mark='<meta name="zyre" content="QUIZ,CHAT" data-base="/quiz/">'):
    folder.mkdir(exist_ok=True)
    (folder / "main.js").write_text('join("SECRET")')
    (folder / "index.html").write_text(f'<!doctype html>{mark}<script src="./main.js"></script><img src="data:,">')


def get(site, path, accept="text/html"):
    with httpx.Client(**LOCAL) as client:
        unlock(client, site)
        return client.get(f"http://127.0.0.1:{site.port}{path}", headers={"Accept": accept})


@pytest.mark.parametrize(
    ("mark", "groups"),
    [
        ("<META content='A, B%2C%C3%A4' name=zyre>", ("A", "B,ä")),
        ('<meta name="zyre" content="*,,A" />', ("A",)),
        ('<!-- <meta name="zyre" content="A"> -->', ()),
        ('<meta name="zyre-site" content="A">', ()),
    ],
)
def test_the_groups_of_a_mark(dist, mark, groups):
    build(dist, mark)
    assert app_groups(dist) == groups


def test_an_app_answers_at_all_paths_and_follows_its_builds(node, dist):
    build(dist)
    with serve(node, dist) as site:
        assert welcome(site)["groups"] == ["QUIZ", "CHAT"]
        for path, depth in {"/": 0, "/index.html": 0, "/a": 0, "/a/b.c": 1, "/a%2Fb/": 1, "/quiz/a/": 2}.items():
            up = "../" * depth
            assert f'content="./{up}"><script src="{up}./main.js"></script><img src="data:,">' in get(site, path).text
        assert get(site, "/quiz/main.js").text == 'join("SECRET")'
        for path in ("/old.js", "/files/token/", "/.env"):
            assert get(site, path, "*/*").status_code == 404
        shutil.rmtree(dist)
        assert get(site, "/a").headers["Refresh"] == "1"
        build(dist, '<meta name="zyre" content="NEW">')
        assert get(site, "/a").status_code == 200
        assert welcome(site)["groups"] == ["NEW"]


@pytest.mark.parametrize("case", ["no app at first", "given groups", "shared folder"])
def test_a_mark_widens_no_other_link(node, dist, case):
    build(dist, *[""] * (case == "no app at first"))
    groups = ["CLASS"] * (case == "given groups")
    with serve(node, dist, groups=groups, files=dist if case == "shared folder" else None) as site:
        assert get(site, "/a").status_code == (404 if case == "no app at first" else 200)
        build(dist)
        get(site, "/")
        assert welcome(site)["groups"] == groups


def test_the_sources_of_an_app_get_advice(node, tmp_path, caplog):
    build(tmp_path, "")
    (tmp_path / "vite.config.ts").touch()
    with serve(node, tmp_path):
        assert "npm run build" in caplog.text
