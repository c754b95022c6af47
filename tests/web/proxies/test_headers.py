"""Forwarded headers count only from a named proxy. The tests send them as a proxy would."""

import httpx
import pytest
from starlette.applications import Starlette
from starlette.responses import JSONResponse
from starlette.routing import Mount, Route, request_response

from tests.web.http_client import LOCAL
from tests.web.page_client import welcome
from zyre import InvalidConfig
from zyre.web import app, serve
from zyre.web.access.gate import Public
from zyre.web.http.ports import listen
from zyre.web.http.proxy import Proxy
from zyre.web.http.server_thread import ServerThread

BROWSER = {"Accept": "text/html", "User-Agent": "Mozilla/5.0"}
FORWARDED = {"X-Forwarded-For": "192.0.2.7", "X-Forwarded-Proto": "https", "X-Real-IP": "192.0.2.8"}


def get(site, path, headers):
    return httpx.get(f"http://127.0.0.1:{site.port}{path}", headers=headers, **LOCAL)


@pytest.mark.parametrize(
    ("proxies", "seen"),
    [([], ["127.0.0.1", "http"]), (["127.0.0.2"], ["127.0.0.1", "http"]), (["localhost"], ["192.0.2.7", "https"])],
)
def test_forwarded_headers_count_only_from_a_named_proxy(node, proxies, seen, monkeypatch):
    def tell(request):
        return JSONResponse([request.client.host, request.url.scheme, *filter(request.headers.get, FORWARDED)])

    monkeypatch.setenv("FORWARDED_ALLOW_IPS", "*")  # a setting of uvicorn
    with serve(node, port=0, proxies=proxies) as site:
        site._app.routes.append(Route("/tell", Public(request_response(tell))))
        assert get(site, "/tell", FORWARDED).json() == seen
        origin = {"X-Forwarded-Host": "localhost:1", "Origin": "https://localhost:1"}
        assert get(site, "/tell", origin).is_success == (proxies == ["localhost"])
        assert get(site, "/tell", origin | {"Host": "other.example"}).status_code == 403


@pytest.mark.parametrize(
    ("header", "client"),
    [
        ("192.0.2.1, 192.0.2.2", "192.0.2.2"),
        ("192.0.2.1, 192.0.2.2:4711, 10.0.0.2", "192.0.2.2"),
        ("[2001:db8::1]:4711", "2001:db8::1"),
        ("fe80::1%any text", "fe80::1"),
        ("192.0.2.1, unknown", "10.0.0.1"),
    ],
)
def test_the_guest_is_the_last_address_that_is_no_proxy(header, client):
    headers = [(b"x-forwarded-for", header.encode())]
    scope = {"type": "http", "path": "/", "client": ("::ffff:10.0.0.1", 1), "headers": headers}
    assert Proxy(["10.0.0.0/24"]).read(scope, bool)["client"][0] == client


def test_settings_are_checked_and_written_as_browsers_do():
    assert Proxy(url="HTTPS://Küche.example:443/a b/").url == "https://xn--kche-0ra.example/a%20b"
    for url in ("party.example", "https://a/#key", "https://u:p@a/", "https://a:99999", "https://a/../b", 5):
        with pytest.raises(InvalidConfig, match="address that browsers open"):
            Proxy(url=url)
    with pytest.raises(InvalidConfig, match="--public-url"):
        Proxy(["https://party.example/"])


def test_a_path_with_the_name_of_a_folder_is_never_guessed(node, pages):
    with serve(node, pages, port=0, proxies=["127.0.0.1"], public_url="https://party.example/rules", open=True) as site:
        assert "<h1>Rules" in get(site, "/rules/", {}).text
        assert "<h1>Quiz" in get(site, "/rules/", FORWARDED).text
        assert "<h1>Rules" in get(site, "/rules/", FORWARDED | {"X-Forwarded-Prefix": "/rules"}).text
        assert "keep the path" in get(site, "/", FORWARDED | BROWSER).text


def test_neither_other_sites_nor_the_cache_of_a_proxy_get_private_data(node, tmp_path):
    (tmp_path / "photo.png").write_text("photo")
    with serve(node, port=0, files=tmp_path, proxies=["127.0.0.1"], public_url="https://party.example/quiz/") as site:
        site.invite(once=True)
        answer = get(site, f"/quiz/{welcome(site)['files']}photo.png", FORWARDED)
    assert {"Path=/quiz/", "Secure"} <= set(answer.headers["set-cookie"].split("; "))
    assert (answer.text, answer.headers["cache-control"]) == ("photo", "private")


def test_requests_neither_flood_the_terminal_nor_write_commands(node, caplog):
    with serve(node, port=0) as site:
        for number in range(6):
            assert "another site" in get(site, f"/zyre.ws?check=reach&origin=`{number}`", {}).json()["problem"]
    assert len(caplog.messages) == 3
    assert "`" not in caplog.text


def test_a_page_is_unchanged_without_a_proxy(node, pages):
    with serve(node, pages, port=0) as site:
        assert get(site, "/", BROWSER).content == (pages / "index.html").read_bytes()


def test_a_mounted_application_has_a_public_address(node, pages, stack, terminal):
    url, listener = "https://party.example/club/room/", stack.enter_context(listen("127.0.0.1", 0))
    stack.callback(ServerThread(Starlette(routes=[Mount("/room", app(node, pages, public_url=url))]), listener).stop)
    own, headers = f"http://127.0.0.1:{listener.getsockname()[1]}/room/", FORWARDED | {"Host": "party.example"}
    assert "<h1>Rules" in httpx.get(f"{own}rules/", headers=headers, **LOCAL).text
    assert httpx.post(f"{own}zyre.qr", content=url, headers=headers, **LOCAL).json()["url"] == url
    assert httpx.post(f"{own}zyre.qr", content=own, **LOCAL).json()["url"] == url
    assert terminal() == ""


@pytest.mark.parametrize(
    ("variable", "proxies", "client"),
    [("::1, 10.0.0.0/24", [], "192.0.2.7"), ("10.0.0.1", ["10.0.0.2"], "10.0.0.1"), ("*,0.0.0.0/0", [], "10.0.0.1")],
)
def test_the_variable_of_uvicorn_names_proxies(variable, proxies, client, monkeypatch):
    monkeypatch.setenv("FORWARDED_ALLOW_IPS", variable)
    request = {"type": "http", "path": "/", "client": ("10.0.0.1", 1), "headers": [(b"x-forwarded-for", b"192.0.2.7")]}
    assert Proxy(proxies).read(request, bool)["client"][0] == client
