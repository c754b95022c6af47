"""Pages, scripts and styles travel compressed. All other answers stay as they are."""

import gzip
import os
import random
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack

import httpx
import pytest
from starlette.applications import Starlette
from starlette.middleware.gzip import GZipMiddleware
from starlette.routing import Mount

from tests.pages.host import Guest, Host
from tests.support.patience import PATIENCE
from tests.web.http_client import LOCAL, unlock
from zyre.web import app, serve
from zyre.web.http import compression
from zyre.web.http.ports import listen
from zyre.web.http.server_thread import ServerThread

TEXT = b"/* a line that comes again and again */\n" * 100
PLAIN = {"Accept-Encoding": "identity"}


def client_of(url):
    return httpx.Client(base_url=str(url).partition("#")[0], **LOCAL)


def is_compressed(answer):
    assert answer.is_success
    assert answer.num_bytes_downloaded == int(answer.headers["content-length"])
    is_smaller = answer.num_bytes_downloaded < len(answer.content)
    assert answer.headers.get("content-encoding") == ("gzip" if is_smaller else None)
    return is_smaller


@pytest.fixture
def http(node, tmp_path):
    (tmp_path / "a.js").write_bytes(TEXT)
    with serve(node, tmp_path) as site, client_of(site.url) as client:
        unlock(client, site)
        yield client


@pytest.mark.full
def test_only_the_parts_of_a_page_are_compressed(http, tmp_path):
    noise = random.Random(1).randbytes(200_000)
    parts = dict.fromkeys(("a.html", "a.CSS", "a.svg", "a.json", "a.wasm"), TEXT) | {"long.js": noise.hex().encode()}
    others = dict.fromkeys(("a.mp4", "a.jpg", "a.csv", "a.txt", "a.js.gz"), TEXT)
    others |= {"empty.js": b"", "noise.wasm": noise, "huge.json": b" " * (compression._MAX_CONTENT_BYTES + 1)}
    for name, content in (parts | others).items():
        (tmp_path / name).write_bytes(content)
        answer = http.get(name)
        assert (is_compressed(answer), answer.content == content) == (name in parts, True), name
        assert answer.headers["accept-ranges"] == ("none" if name in parts else "bytes")
    assert is_compressed(http.get("zyre.js"))
    assert is_compressed(http.get(""))  # the list of files


def test_the_client_chooses_the_encoding(http):
    accepting = ["gzip", "br, GZIP ; q=0.05", "*", "gzip;q=1.0, *;q=0"]
    refusing = ["", "identity", "br", "gzip;q=0", "*, gzip; q=0.000", "*;q=0, identity", "gzip;q=x", "nogzip"]
    for header in accepting + refusing:
        answer = http.get("a.js", headers={"Accept-Encoding": header})
        assert is_compressed(answer) == (header in accepting), header
        assert answer.headers["vary"] == "Accept-Encoding"
        assert answer.headers["content-type"] == "text/javascript; charset=utf-8"


def test_head_has_the_headers_of_get(http):
    head, get = http.head("a.js"), http.get("a.js")
    assert {**head.headers, "date": ""} == {**get.headers, "date": ""}


def test_each_encoding_has_its_own_etag(http):
    for encoding in (PLAIN, {}):
        etag = http.get("a.js", headers=encoding).headers["etag"]
        again = http.get("a.js", headers={**encoding, "If-None-Match": etag})
        assert again.status_code == 304
        assert [again.headers[name] for name in ("etag", "vary", "cache-control")] == [
            etag,
            "Accept-Encoding",
            "private, no-cache",
        ]
    assert http.get("a.js", headers={**PLAIN, "If-None-Match": etag}).content == TEXT


def test_a_range_continues_only_the_original(http):
    for encoding, expected in ((PLAIN, (206, TEXT[10:])), ({}, (200, TEXT))):
        etag = http.get("a.js", headers=encoding).headers["etag"]
        rest = http.get("a.js", headers={"Range": "bytes=10-", "If-Range": etag})
        assert (rest.status_code, rest.content) == expected
        assert not is_compressed(rest)


def test_an_edit_that_keeps_size_and_time_appears_at_once(http, tmp_path):
    path, first = tmp_path / "a.js", http.get("a.js").headers
    before = path.stat()
    path.write_bytes(TEXT.upper())
    os.utime(path, ns=(before.st_atime_ns, before.st_mtime_ns))
    conditions = {"If-None-Match": first["etag"], "If-Modified-Since": first["last-modified"]}
    assert http.get("a.js", headers=conditions).content == TEXT.upper()
    path.unlink()
    assert http.get("a.js").status_code == 404


def test_a_file_is_compressed_once_while_the_server_answers(http, monkeypatch):
    begun, released, calls, compress = threading.Event(), threading.Event(), [], gzip.compress

    def compress_slowly(content, *arguments, **options):
        calls.append(content)
        begun.set()
        assert released.wait(PATIENCE)
        return compress(content, *arguments, **options)

    http.get("zyre.js")
    monkeypatch.setattr(gzip, "compress", compress_slowly)
    with ThreadPoolExecutor(8) as phones:
        answers = phones.map(http.get, ["a.js"] * 8)
        assert begun.wait(PATIENCE)
        assert is_compressed(http.get("zyre.js"))
        released.set()
        assert all(map(is_compressed, answers))
    assert calls == [TEXT]


def test_a_full_cache_takes_further_files_only_in_place_of_deleted_ones(http, tmp_path, monkeypatch):
    monkeypatch.setattr(compression, "_MAX_CACHE_BYTES", 1)
    (tmp_path / "b.js").write_bytes(TEXT)
    assert [is_compressed(http.get(name)) for name in ("a.js", "b.js", "a.js")] == [True, False, True]
    (tmp_path / "a.js").unlink()
    assert is_compressed(http.get("b.js"))


def test_a_single_page_in_development_changes_with_its_script(node, tmp_path):
    (tmp_path / "game.html").write_bytes(b'<script type="module" src="a.js"></script>' + TEXT)
    with serve(node, tmp_path / "game.html", develop=True) as site, client_of(site.url) as http:
        headers = {"Accept": "text/html"}
        for script in (TEXT, TEXT * 2):
            (tmp_path / "a.js").write_bytes(script)
            page = http.get("", headers=headers)
            assert is_compressed(page)
            assert "zyre-develop.js" in page.text
            assert is_compressed(http.get("a.js"))
            headers["If-None-Match"] = page.headers["etag"]


def test_the_setup_of_a_household_is_compressed(node):
    with serve(node, household=True) as site, client_of(site.setup) as http:
        assert [is_compressed(http.get(name)) for name in ("", "zyre.css", "household.crt")] == [True, True, False]


@pytest.mark.parametrize("outer_compresses", [False, True])
def test_a_mounted_application_is_compressed_once(node, tmp_path, outer_compresses):
    (tmp_path / "index.html").write_bytes(TEXT)
    outer = Starlette(routes=[Mount("/room", app(node, tmp_path))])
    if outer_compresses:
        outer.add_middleware(GZipMiddleware, minimum_size=1)
    with listen("127.0.0.1", 0) as listener, ExitStack() as stack:
        stack.callback(ServerThread(outer, listener).stop)
        http = stack.enter_context(client_of(f"http://127.0.0.1:{listener.getsockname()[1]}/room/"))
        assert http.get("").content == TEXT
        assert all(is_compressed(http.get(name)) for name in ("", "zyre.js"))


@pytest.mark.full
def test_a_ready_page_is_compressed_but_nothing_behind_its_link(port, tmp_path):
    (tmp_path / "a.bmp").write_bytes(TEXT)
    with Host("photos", tmp_path, port=port) as host, Guest(host.url) as mia:
        assert is_compressed(mia.http.get(mia.base))
        code = mia.http.post(f"{mia.base}zyre.qr", content=host.url)  # a key beside text of the request
        for answer in (code, mia.file(), mia.file("a.bmp"), mia.post("all")):
            assert (answer.status_code, answer.headers.get("content-encoding")) == (200, None)
