"""The recipes of the manual, and their usual variants, with the real servers."""

import json
import socket

import httpx
import pytest
from websockets.sync.client import connect

import zyre
from tests.pages.host import below, enter
from tests.support.nodes import until
from tests.support.patience import PATIENCE, patience
from tests.web.http_client import LOCAL
from tests.web.proxies.servers import GUEST
from zyre.cli import READY_PAGES

pytestmark = pytest.mark.slow

VARIANTS = {
    "nginx at the root": ("nginx", {"/quiz/": "/"}, "/"),
    "nginx strips": ("nginx", {"8080;": "8080/;"}),
    "nginx strips without slash": ("nginx", {"8080;": "8080/;", "/quiz/": "/quiz"}),
    "nginx drops the port": ("nginx", {"http_host": "host", "ssl;": "ssl http2;"}),
    "nginx keeps its own host": ("nginx", {".*Host .*": ""}),
    "nginx with its old http": ("nginx", {"proxy_http.*": ""}),
    "nginx at an odd path": ("nginx", {"/quiz/": "/news/http/küche/"}, "/news/http/k%C3%BCche/"),
    "caddy at the root": ("caddy", {"@site( path.*)?": ""}, "/"),
    "caddy strips": ("caddy", {"(?s)@site path.*": "handle_path /quiz* {\nreverse_proxy 127.0.0.1:8080\n}\n}\n"}),
}
SETUPS = [
    *(pytest.param((kind,), id=kind) for kind in ("nginx", "caddy")),
    *(pytest.param(setup, id=name, marks=pytest.mark.full) for name, setup in VARIANTS.items()),
]
PHOTO = bytes(range(251)) * 12_000
UPLOAD = f"room.files.add(new File([new Uint8Array({len(PHOTO)}).map((_, at) => at % 251)], 'a ü%.bin'))"
INVITATION = "fetch(room.places.code, {method: 'POST', body: location.href}).then((answer) => answer.json())"


def joined(browser, url):
    page = browser.open(url)
    page.until("window.room?.online")
    return page


def open_socket(stack, proxy, path):
    tcp = socket.create_connection(("127.0.0.1", proxy.port))
    url = f"wss{proxy.url.removeprefix('https')}{path}"
    return stack.enter_context(connect(url, sock=tcp, ssl=proxy.trust, open_timeout=PATIENCE, max_queue=None))


def welcome(stack, proxy, key, page="", number=1):
    connection = open_socket(stack, proxy, f"{page}zyre.ws")
    connection.send(json.dumps({"type": "hello", "guest": f"{number:032}", "page": "1", "key": key}))
    return json.loads(connection.recv(PATIENCE))


@pytest.mark.full
@pytest.mark.parametrize("setup", SETUPS)
def test_a_page_joins_uploads_and_invites(setup, start_proxy, behind, browser, pages, stack, terminal):
    proxy = start_proxy(*setup)
    site = behind(proxy, documents=["notes"], develop=True)
    assert site.urls == (f"{proxy.url}#secret",)
    page = joined(browser, site.url.replace("/#", "#"))
    assert page.run(INVITATION)["url"] == site.url
    assert page.run(UPLOAD) == "a ü%.bin"
    client, file = stack.enter_context(proxy.client()), page.run("room.download") + "a%20%C3%BC%25.bin"
    assert client.get(file).content == PHOTO
    assert client.get(file, headers={"Range": "bytes=300-309"}).content == PHOTO[300:310]
    assert isinstance(open_socket(stack, proxy, "documents/notes?key=secret").recv(PATIENCE), bytes)
    (pages / "index.html").write_text("<h1>Saved</h1>")
    page.says("Saved")
    page.go(f"{proxy.url}rules?round=2")
    page.says("Rules")
    assert page.run("location.href") == f"{proxy.url}rules/?round=2"
    assert terminal() == ""


@pytest.mark.full
@pytest.mark.parametrize("setup", SETUPS)
def test_the_command_serves_webdav_and_knows_its_guests(setup, start_proxy, web, stack):
    proxy = start_proxy(*setup)
    host, client = web(*proxy.options, "--key", "secret", "--door", "true"), stack.enter_context(proxy.client())
    assert host.url == f"{proxy.url}#secret"
    assert host.host_url.startswith(f"{proxy.url}#")
    door, inbox = (welcome(stack, proxy, "secret", name)["page"] for name in ("door/", "inbox/"))
    assert not door["isHost"]
    forged = {"X-Forwarded-For": "127.0.0.99"}
    assert client.post(f"door/calls/{door['token']}/enter?name=Mia", headers=forged).json()["address"] == GUEST
    account = client.post(f"inbox/calls/{inbox['token']}/account").json()
    client.auth, folder = (account["user"], account["password"]), httpx.URL(f"{proxy.url}inbox/dav/")
    assert client.put(f"{folder}draft", content=PHOTO).status_code == 201
    assert client.request("MOVE", f"{folder}draft", headers={"Destination": f"{folder}photo"}).status_code == 201
    assert f">{folder.raw_path.decode()}photo<" in client.request("PROPFIND", folder).text
    direct = httpx.request("PROPFIND", f"{host.serving['upstream']}/inbox/dav/", auth=client.auth, **LOCAL)
    assert ">/inbox/dav/photo<" in direct.text
    assert client.get(f"{folder}photo").content == PHOTO


@pytest.mark.full
@pytest.mark.timeout(patience(240))
@pytest.mark.parametrize("kind", ["nginx", "caddy"])
def test_all_ready_pages_stay_below_the_path(kind, start_proxy, web, browser):
    proxy = start_proxy(kind, {"/quiz": "/photos"}, "/photos/")  # also the name of a page
    host = web(*proxy.options)
    page = enter(browser, below(host.url, "chat"), "Mia")
    for name in READY_PAGES:
        page.go(host.url.replace("/#", f"/{name}#"))
        page.until(f"location.pathname === '/photos/{name}/' && document.querySelector('body:not(.entering) header a')")
        loaded = page.run("performance.getEntriesByType('resource').map((one) => [one.name, one.responseStatus])")
        assert [url for url, status in loaded if "favicon" not in url and (proxy.url not in url or status >= 400)] == []
        code = page.run("import('./page.js').then(({ code }) => code()).then(([, link]) => link.textContent)")
        assert code == below(host.url, name)
    assert "--public-url" not in host.stop()


@pytest.mark.full
def test_a_hundred_guests_share_the_address_of_a_proxy(start_proxy, behind, stack):
    site = behind(proxy := start_proxy(), proxies=[])
    for number in range(100):
        welcome(stack, proxy, "secret", number=number)
    assert site.guests == 100


@pytest.mark.full
@pytest.mark.parametrize("kind", ["nginx", "caddy"])
def test_a_page_and_its_upload_outlive_a_restart(kind, start_proxy, behind, browser, tmp_path, terminal):
    site = behind(proxy := start_proxy(kind))
    page = joined(browser, site.url)
    page.run("room.files.add(new File([], 'first'))")  # loads the modules
    site.close()
    page.run("{ const real = fetch; fetch = (url, how) => real(url, how).then((one) => (window[how.method] = one)) }")
    page.run(f"void (window.uploading = {UPLOAD})")
    page.until("window.PUT?.status === 502")
    behind(proxy)
    assert (tmp_path / "in" / page.run("uploading")).read_bytes() == PHOTO
    assert (page.text(), terminal()) == ("Quiz", "")


@pytest.mark.full
def test_a_page_continues_at_another_proxy_and_skips_plain_addresses(start_proxy, behind, browser, stack, port):
    first = behind(proxy := start_proxy())
    nodes = [stack.enter_context(zyre.Node(name, interface="lo", port=port)) for name in ("plain", "second")]
    behind(proxy, nodes[0], port=0, address="127.0.0.2", hosts=["party.test"], public_url=None)
    until(lambda: first._app.gateway.access.site.others)
    second = behind(start_proxy("caddy", {"/quiz": "/spare"}, "/spare/"), nodes[1])
    until(lambda: all(len(site._app.gateway.access.site.others) == 2 for site in (first, second)))
    page = joined(browser, first.url)
    page.run("import('./files.js').then(() => {})")
    first.close()
    page.until(f"room.online && room.gateway === '{nodes[1].uuid}'")
    assert page.run(UPLOAD) == "a ü%.bin"
    assert page.run(INVITATION)["url"] == second.url


@pytest.mark.full
def test_the_proxy_may_ask_for_a_password(start_proxy, behind, browser):
    proxy = start_proxy("nginx", {"proxy_pass": "auth_basic party; auth_basic_user_file users; proxy_pass"})
    (proxy.folder / "users").write_text("mia:{PLAIN}word\n")
    site = behind(proxy)
    page = joined(browser, site.url.replace("//", "//mia:word@"))
    assert page.run(UPLOAD) == "a ü%.bin"
    assert page.run(INVITATION)["url"] == site.url
