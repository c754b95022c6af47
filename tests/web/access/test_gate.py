"""Every route passes the gate, and a link that ends takes its addresses and its connections with it."""

import json
import re
import time
from contextlib import ExitStack

import httpx
import pytest
from starlette.responses import PlainTextResponse
from starlette.routing import Mount, Route, WebSocketRoute
from websockets.exceptions import ConnectionClosed
from websockets.sync.client import connect

from tests.pages.host import Guest, opens
from tests.support.nodes import until
from tests.support.patience import PATIENCE
from tests.web.http_client import LOCAL, unlock
from zyre.cli import READY_PAGES
from zyre.cli.start.web.page_folders import PageFolders
from zyre.cli.start.web.run import _start_programs
from zyre.web import serve
from zyre.web.access import invitation
from zyre.web.access.gate import Public
from zyre.web.access.link_history import LinkHistory
from zyre.web.access.new_links import new_invitation
from zyre.web.files.site_files import SiteFiles
from zyre.web.site.page import Surroundings
from zyre.web.site.page_routes import serve_pages
from zyre.web.site.server import Listening

HELLO = json.dumps({"type": "hello", "guest": "1" * 32, "page": "/", "version": "", "key": "secret"})


@pytest.fixture
def stack():
    with ExitStack() as stack:
        yield stack


@pytest.fixture
def expire(monkeypatch):
    """Lets two hours pass, while the clock of the computer is set back."""

    def let_pass():
        real = time.time
        monkeypatch.setattr(invitation, "_BEGAN", invitation._BEGAN + 7200)
        monkeypatch.setattr(time, "time", lambda: real() - 3 * 86400)

    return let_pass


@pytest.fixture
def folder_site(node, tmp_path):
    (tmp_path / "index.html").write_text("<h1>Club</h1>")
    options = {"files": tmp_path / "files", "documents": ["name"], "develop": True}
    with serve(node, tmp_path, groups=["CLUB"], key="secret", seconds=3600, port=0, **options) as site:
        yield site


@pytest.fixture
def home_site(node, tmp_path, home):
    surroundings = Surroundings(node, tmp_path, "secret", lambda *texts, **fields: None, False, False)
    with ExitStack() as stack:  # the pages must end before their node
        folders = PageFolders(stack, surroundings.data, "", is_stored=False, is_direct=False)
        pages = _start_programs(stack, surroundings, folders, {name: {} for name in READY_PAGES}, ())
        link = new_invitation(key="secret", seconds=3600, documents=["name"])
        yield stack.enter_context(serve_pages(pages, link, "host", Listening(0), LinkHistory())[0])


def routes_of(routes, page=""):
    for route in routes:
        if isinstance(route, Mount) and route.routes:
            yield from routes_of(route.routes, route.path.strip("/"))
        else:
            yield page, route


def open_socket(stack, url, **headers):
    socket = connect(url.replace("http", "ws", 1), proxy=None, additional_headers=headers, max_queue=None)
    return stack.enter_context(socket)


def close_code(socket):
    with pytest.raises(ConnectionClosed) as closed:  # noqa: PT012
        for _ in range(1000):
            socket.recv(PATIENCE)
    return closed.value.rcvd.code


def request_for(route, guest):
    """Return a function that uses a route as a page does."""
    path, welcome, auth = route.path.lstrip("/"), guest.welcome, None
    if path == "dav":
        account = guest.call("account")
        path, auth = "dav/name", (account["user"], account["password"])
    elif path == "kept":
        path = "kept/index.html"
    elif path.startswith("calls/"):
        path = path.replace("{token}", welcome["page"]["token"])
    else:
        assert path.startswith("files/"), f"this test does not know the route {route}"
        path = welcome["upload" if "PUT" in route.methods else "files"] + path.split("/")[2]
    method, url = min(getattr(route, "methods", ["PUT"])), guest.base + re.sub(r"{name.*}", "name", path)
    return lambda: guest.http.request(method, url, auth=auth).status_code


@pytest.mark.parametrize("kind", ["folder_site", pytest.param("home_site", marks=pytest.mark.slow)])
def test_every_route_ends_with_its_link_or_has_only_the_pages_themselves(request, kind, stack, expire):
    site, guests, requests, urls = request.getfixturevalue(kind), {}, {}, []
    for page, route in routes_of(site._app.routes):
        guest = guests[page] = guests.get(page) or stack.enter_context(Guest(site.url, page))
        name = route.path.lstrip("/")
        if isinstance(route.app, Public):
            assert isinstance(route.app.app, SiteFiles)
        elif isinstance(route, WebSocketRoute):
            urls.append(f"{guest.base}{name.replace('{name:path}', 'name')}?key=secret")
        elif name == "zyre.qr":
            answer = guest.http.post(guest.base + name, content=f"{guest.base}#guess").json()
            assert (answer["url"], answer["wifi"]) == (f"{guest.base}#guess", None)
        elif name == "zyre.link":
            requests[page, name] = lambda guest=guest: (
                guest.http.post(f"{guest.base}zyre.link", content="secret").status_code
            )
        elif name in READY_PAGES:
            assert guest.http.get(guest.base + name).is_redirect
        else:
            requests[page, name] = request_for(route, guest)

    def open_all():
        sockets = [open_socket(stack, url) for url in urls if "/documents/" in url]
        for number, url in enumerate(url for url in urls if "/documents/" not in url):
            sockets.append(open_socket(stack, url))
            sockets[-1].send(HELLO.replace("1" * 32, f"{number:032}"))
        return sockets

    sockets = open_all()
    assert all(socket.recv(PATIENCE) for socket in sockets)
    assert [name for name, status in requests.items() if status() in (401, 403)] == []
    expire()
    assert {status() for status in requests.values()} == {403}
    assert {close_code(socket) for socket in sockets} == {4003}
    for socket in open_all():
        with pytest.raises(ConnectionClosed, match="expired"):
            socket.recv(PATIENCE)


def test_a_route_that_checks_no_link_can_send_nothing(folder_site, stack):
    async def talk(socket):
        await socket.accept()
        await socket.send_text("private")

    folder_site._app.routes[:0] = [Route("/new", PlainTextResponse("private")), WebSocketRoute("/new", talk)]
    url = folder_site.url.replace("#secret", "new")
    assert httpx.get(url, **LOCAL).text == "This address needs a link."
    with pytest.raises(ConnectionClosed, match="needs a link"):
        open_socket(stack, url).recv(PATIENCE)


def test_a_running_download_ends(folder_site, tmp_path, stack, expire, caplog):
    with (tmp_path / "files" / "film.mp4").open("wb") as film:
        film.truncate(100 << 20)
    mia = stack.enter_context(Guest(folder_site.url))
    answer = stack.enter_context(mia.http.stream("GET", f"{mia.base}{mia.welcome['files']}film.mp4"))
    expire()
    with pytest.raises(httpx.RemoteProtocolError):
        answer.read()
    assert [record for record in caplog.records if record.levelname == "ERROR"] == []


@pytest.mark.parametrize("kind", ["folder_site", pytest.param("home_site", marks=pytest.mark.slow)])
def test_a_running_upload_ends(request, kind, tmp_path, home, stack, expire):
    mia = stack.enter_context(Guest(request.getfixturevalue(kind).url, "inbox" * (kind == "home_site")))
    place, auth, folder, draft = mia.welcome.get("upload"), None, tmp_path, "a" * 16
    if kind == "home_site":
        account = mia.call("account")
        place, auth, folder, draft = "dav/", (account["user"], account["password"]), home, ".zyre-*.part"

    def pieces():
        yield b"first"
        until(lambda: any(folder.rglob(draft)))
        expire()
        yield b"later"

    headers = {"Content-Length": "10"} | ({} if auth else {"Content-Range": "bytes 0-9/10"})
    answer = mia.http.put(f"{mia.base}{place}late.txt?id={'a' * 16}", content=pieces(), headers=headers, auth=auth)
    assert (answer.status_code, list(folder.rglob("late.txt"))) == (403, [])


def test_fewer_rights_for_a_key_apply_to_its_open_pages(folder_site, stack):
    mia = stack.enter_context(Guest(folder_site.invite(["CLUB"], key="other").url))
    folder_site.invite(["CLUB"], key="other", read_only=True)
    assert mia.http.put(f"{mia.base}{mia.welcome['upload']}a.txt").status_code == 403
    assert (close_code(mia.socket), mia.file().status_code) == (4000, 200)


def test_a_used_link_opens_the_document_only_for_its_holder(folder_site, stack):
    url = folder_site.invite(["CLUB"], documents=["name"], once=True).url
    editor = url.replace("#", "documents/name?key=")
    mia = stack.enter_context(Guest(url, secret="1" * 32))
    cookie = mia.socket.response.headers["Set-Cookie"].partition(";")[0]
    assert open_socket(stack, editor, Cookie=cookie).recv(PATIENCE)
    assert open_socket(stack, f"{editor}&guest={'1' * 32}").recv(PATIENCE)
    for socket in [open_socket(stack, editor + more) for more in ("", f"&guest={mia.uuid}")]:
        with pytest.raises(ConnectionClosed, match="used already"):
            socket.recv(PATIENCE)
    url = folder_site.invite(["CLUB"], documents=["name"], once=True).url
    assert open_socket(stack, url.replace("#", "documents/name?key=")).recv(PATIENCE)
    assert not opens(url)


@pytest.mark.slow
def test_a_browser_joins_and_edits_with_a_link_that_works_once(folder_site, browser):
    url = folder_site.invite(["CLUB"], documents=["name"], once=True).url
    both = """Promise.all([
      new Promise((done) => Object.assign(new WebSocket(location.href.replace("#", "documents/name?key=")),
        { onmessage: () => done(true), onclose: () => done(false) })),
      import("./zyre.js").then(({ join }) => join()).then(() => true, () => false)])"""
    assert [browser.open(url).run(both) for _ in range(2)] == [[True, True], [False, False]]


def test_shared_files_need_the_link_also_in_the_folder_of_the_pages(node, tmp_path, stack):
    for name in ("index.html", "logo.png", "private.jpg"):
        (tmp_path / name).write_text('<img src="logo.png">')
    with serve(node, tmp_path, files=tmp_path) as site, Guest(site.url) as mia:
        names = ("", "logo.png", "private.jpg")
        assert [mia.http.get(mia.base + name).status_code for name in names] == [200, 200, 403]
        unlock(mia.http, site)
        assert mia.http.get(f"{mia.base}private.jpg").status_code == 404
        assert mia.file("private.jpg").status_code == 200
