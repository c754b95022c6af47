"""The files of a site: private ones stay on this computer, and browsers get the right types."""

import mimetypes
import sqlite3
from contextlib import closing
from urllib.parse import quote

import httpx
import pytest

from tests.support.pairing import pair, pairings_in
from tests.web.http_client import LOCAL, unlock
from zyre.engine.security.secret_text import new_secret
from zyre.web import serve

KEY = "-----BEGIN PRIVATE KEY-----\nMC4CAQAwBQYDK2VwBCIE\n-----END PRIVATE KEY-----\n"
PRIVATE = [
    ".env",
    ".git/config",
    "sub/.zyre-share/index",
    "index.html~",
    "index.html.bak",
    "index.html.swp",
    "#index.html#",
    "~$plan.docx",
    "prod.env",
    "node.cert_secret",
    "desk.db-wal",
    "Thumbs.db",
]
PUBLIC = ["page.html", "sub/talk.key", "travel-journal/day.html", "secret/door.html", "Grüße #1.txt"]


@pytest.fixture
def get(node, tmp_path):
    """Ask for a file of the site in tmp_path, with the link."""
    with serve(node, tmp_path) as site, httpx.Client(**LOCAL) as client:
        unlock(client, site)
        yield lambda name: client.get(site.url.partition("#")[0] + name, follow_redirects=True)


def write(folder, name, content="content"):
    path = folder / name
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(content if isinstance(content, bytes) else content.encode())


def test_private_files_are_neither_served_nor_listed(get, tmp_path, caplog):
    for name in (*PRIVATE, *PUBLIC):
        write(tmp_path, name)
    assert [name for name in PRIVATE if get(quote(name)).status_code != 404] == []
    assert [name for name in PUBLIC if get(quote(name)).text != "content"] == []
    assert caplog.text.count("is not served") == 1
    listed = get("").text + get("sub").text
    assert [name for name in PRIVATE if name.rpartition("/")[2] in listed] == []
    for text in ('"./page.html"', '"./sub/"', '"./talk.key"', '"./Gr%C3%BC%C3%9Fe%20%231.txt"', ">Grüße #1.txt<"):
        assert text in listed


def test_keys_and_stores_are_private_by_their_content(get, tmp_path):
    write(tmp_path, "fullchain.pem", "-----BEGIN CERTIFICATE-----\nMIIDHzCC\n-----END CERTIFICATE-----\n")
    write(tmp_path, "site.pem", (tmp_path / "fullchain.pem").read_text() + KEY)
    write(tmp_path, "account.json", f'{{"private_key": "{KEY}"}}')
    write(tmp_path, "manual.html", f"<pre>{KEY}</pre>")
    write(tmp_path, "cafe.state", "zyre state 1\nCAFE\n")
    for mode, name in (("wal", "desk.db"), ("delete", "cities.db")):
        with closing(sqlite3.connect(tmp_path / name)) as store:
            store.execute(f"PRAGMA journal_mode={mode}")
            store.execute("CREATE TABLE letters (text)")
    names = ["fullchain.pem", "site.pem", "account.json", "manual.html", "cafe.state", "desk.db", "cities.db"]
    public = ["fullchain.pem", "manual.html", "cities.db"]
    assert [name for name in names if get(name).status_code == 200] == public
    assert [name for name in names if name in get("").text] == public


def test_a_secret_of_a_cluster_is_private_under_any_name(get, tmp_path):
    write(tmp_path, "lab.txt", f"{new_secret()}\n")
    write(tmp_path, "start.sh", f"ZYRE_SECRET={new_secret()} zyre web .\n")
    write(tmp_path, "earlier", "4fjx-k2wq-ngt7-uzqa-l5ob-3d6m-ry2e-vhcp\n")
    assert [get(name).status_code for name in ("lab.txt", "start.sh", "earlier")] == [404] * 3


def test_the_pairings_are_private_in_a_folder_of_any_name(get, tmp_path):
    pair(pairings_in(tmp_path / "desk"), pairings_in(tmp_path / "laptop"))
    assert [get(name).status_code for name in ("desk/key", "desk/list")] == [404] * 2


def test_links_do_not_lead_to_private_files(get, tmp_path, tmp_path_factory):
    outside = tmp_path_factory.mktemp("outside")
    write(outside, "diary.txt")
    write(tmp_path, ".env")
    (tmp_path / "settings.txt").symlink_to(tmp_path / ".env")
    (tmp_path / "diary.txt").symlink_to(outside / "diary.txt")
    (tmp_path / "others").symlink_to(outside)
    for name in ("settings.txt", "diary.txt", "others/diary.txt", "others"):
        assert get(name).status_code == 404
    assert "href=" not in get("").text.partition("<main>")[2]


def test_a_shared_folder_within_the_site_is_only_for_guests(node, tmp_path):
    write(tmp_path, "index.html")
    write(tmp_path, "inbox/photo.html")
    with serve(node, tmp_path, files=tmp_path / "inbox") as site, httpx.Client(**LOCAL) as client:
        url = site.url.partition("#")[0]
        assert [client.get(url + name).status_code for name in ("", "inbox/photo.html")] == [200, 403]
        unlock(client, site)
        assert client.get(f"{url}inbox/photo.html").status_code == 404


@pytest.mark.parametrize("name", ["x" * 5000, "%00", "%ff", "..%2f..%2fetc%2fpasswd", "%2e%2e/outside.txt"])
def test_names_that_no_file_in_the_folder_can_have_are_not_found(get, tmp_path, name):
    write(tmp_path.parent, "outside.txt")
    assert get(name).status_code == 404


def test_a_site_with_a_first_page_has_no_lists(get, tmp_path):
    write(tmp_path, "sub/page.html")
    assert "page.html" in get("sub/").text
    write(tmp_path, "index.html", "welcome")
    assert (get("").text, get("sub/").status_code) == ("welcome", 404)


def test_types_do_not_depend_on_the_registry_of_windows(get, tmp_path, monkeypatch):
    types = {
        "a.js": "text/javascript; charset=utf-8",
        "a.MJS": "text/javascript; charset=utf-8",
        "a.css": "text/css; charset=utf-8",
        "a.svg": "image/svg+xml",
        "a.wasm": "application/wasm",
        "a.json": "application/json",
        "a.webmanifest": "application/manifest+json",
    }
    monkeypatch.setattr(mimetypes, "guess_type", lambda *arguments, **options: ("text/plain", None))
    for name in types:
        write(tmp_path, name)
    assert {name: get(name).headers["content-type"] for name in types} == types
    assert get("zyre.js").headers["content-type"] == types["a.js"]


@pytest.mark.parametrize(
    ("encoding", "is_named"),
    [("utf-8", True), ("utf-8-sig", True), ("cp1252", False), ("utf-16", False), ("utf-16-le", False)],
)
def test_a_page_may_have_another_encoding(get, tmp_path, encoding, is_named):
    write(tmp_path, "page.html", '<meta charset="windows-1252"><p>Büro: 5 €'.encode(encoding))
    write(tmp_path, "japanese.txt", "喫茶店".encode("iso-2022-jp"))
    assert get("page.html").headers["content-type"] == "text/html" + "; charset=utf-8" * is_named
    assert get("japanese.txt").headers["content-type"] == "text/plain"
