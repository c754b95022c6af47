"""The home page, pages that people add to it, and what links open."""

import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

import httpx
import pytest
from click.testing import CliRunner
from websockets.exceptions import ConnectionClosed

from tests.cli.command import run
from tests.pages.host import below, opens
from tests.support.nodes import until
from tests.support.patience import PATIENCE
from tests.web.http_client import LOCAL, unlock
from zyre.cli import READY_PAGES, cli
from zyre.web.pages.home.tiles import HEADINGS

MANUAL = Path(__file__).parents[3] / "docs/guides/web/add-a-program.md"
PROGRAM = """
def start(page):
    @page.call
    def add(guest, number: int, factor: float = 1.0, note: str = ""):
        return [guest.name, guest.is_host, number * factor]
"""
MODULES = """
import sys

def start(page):
    @page.call
    def modules(guest):
        return list(sys.modules)
"""
HINDERED = """
from zyre.web import Obstacle

def start(page):
    page.obstacle = lambda: None if (page.source / "plug").exists() else Obstacle("The <b>bell is off.", "Plug it in.")
"""
GROUPS = """Object.fromEntries([...document.querySelectorAll("#tiles section")].map((group) =>
    [group.firstChild.innerText, [...group.querySelectorAll("b")].map((title) => title.innerText)]))"""


def test_each_ready_page_has_one_heading():
    assert sorted(name for names in HEADINGS.values() for name in names) == sorted(READY_PAGES)


@pytest.mark.full
def test_tiles_are_grouped_and_name_an_obstacle_while_it_lasts(web, browser, tmp_path):
    (folder := tmp_path / "bell").mkdir()
    (folder / "index.html").write_text('<title>Bell</title><meta name="description" content="Call all">')
    (folder / "program.py").write_text(HINDERED)
    host = web("--add", folder, "--only", "chat,game,vote")
    phone = browser.open(host.url)
    phone.says("The <b>bell is off.")
    assert list(phone.run(GROUPS).items()) == [
        ("Watch, listen and play", ["Game"]),
        ("Discuss and decide", ["Vote", "Chat"]),
        ("Not ready", ["Bell"]),
    ]
    assert host.record("obstacle")["remedy"] == "Plug it in."
    (folder / "plug").touch()
    phone.says("Call all")
    assert "Not ready" not in phone.text()
    assert next(iter(phone.run(GROUPS))) == "From your host"


@pytest.mark.slow
def test_only_pages_that_do_not_work_have_an_obstacle(web, guest, monkeypatch):
    monkeypatch.setenv("SDL_AUDIODRIVER", "missing")
    mia = guest(web().url)

    def tiles_with(field):
        return {tile["name"] for tile in mia.call("tiles") if tile[field]}

    until(lambda: tiles_with("hint") == {"door", "music"})
    assert tiles_with("obstacle") == {"films", "camera"}


@pytest.mark.slow
def test_an_inbox_is_ready_while_its_backup_is_not(web, guest, tmp_path):
    (tmp_path / "inbox").mkdir()
    (tmp_path / "inbox/a.jpg").write_bytes(b"photo")
    (tmp_path / "no folder").touch()
    mia = guest(web("--only", "inbox,chat", "--inbox", tmp_path / "inbox", "--to", tmp_path / "no folder/copies").url)

    def tile():
        return next(tile for tile in mia.call("tiles") if tile["name"] == "inbox")

    until(lambda: tile()["hint"])
    assert not tile()["obstacle"]


@pytest.mark.slow
def test_one_code_leads_to_all_pages_and_stays_the_same(web, guest, home):
    first = web()
    assert [tile["name"] for tile in guest(first.url).call("tiles")] == list(READY_PAGES)
    assert all(guest(first.url, name).welcome["page"]["name"] == name for name in READY_PAGES)
    assert first.stop() == ""
    assert sorted(path.name for path in (home / "Zyre").iterdir()) == ["Films", "Inbox", "Photos", "Review"]
    second = web("--http", first.http, "--without", "door")
    assert second.url == first.url
    second.stop()
    for option, value in (("--photos", home / "private"), ("--door", "echo open")):
        assert web(option, value).url.partition("#")[2] != first.url.partition("#")[2]


@pytest.mark.skipif(not shutil.which("setpriv"), reason="setpriv makes permissions hold for root")
@pytest.mark.parametrize(
    "is_new", [pytest.param(True, marks=pytest.mark.slow), pytest.param(False, marks=pytest.mark.full)]
)
def test_a_read_only_folder_stops_only_the_pages_that_need_it(home, port, is_new):
    names = ["Films", "Inbox", "Photos", "Review"]
    (top := home / "Zyre").mkdir()
    for name in () if is_new else names:
        (top / name).mkdir(0o555)
    top.chmod(0o555)
    as_user = ["setpriv", "--bounding-set=-dac_override", "--inh-caps=-dac_override"] * (os.getuid() == 0)
    command = [*as_user, sys.executable, "-m", "zyre", "web", "--interface=lo", f"--port={port}", "--http=0", "--for=1"]
    done = subprocess.run(command, capture_output=True, text=True, timeout=3 * PATIENCE, check=False)
    assert (done.returncode, "http://127.0.0.1:" in done.stdout) == (0, True), done.stderr
    assert sorted(map(str.title, re.findall(r"starts without (\w+)", done.stderr))) == names * is_new


@pytest.mark.full
def test_the_start_loads_no_reader_of_files(web, guest, tmp_path):
    (folder := tmp_path / "probe").mkdir()
    (folder / "index.html").touch()
    (folder / "program.py").write_text(MODULES)
    loaded = guest(web("--add", folder).url, "probe").call("modules")
    assert "zyre.web.pages.films.program" in loaded
    assert {"chardet", "pysubs2", "tinytag", "pypdfium2"}.isdisjoint(loaded)


@pytest.mark.full
def test_calls_check_the_guest_and_the_arguments(web, guest, tmp_path):
    (folder := tmp_path / "My Page").mkdir()
    (folder / "index.html").write_bytes("<TITLE>K\u00e4se &amp; wine</TITLE>".encode("cp1252"))
    (folder / "program.py").write_text(PROGRAM)
    host = web("--add", folder, "--only", "chat")
    assert guest(host.url, name="Ben").call("tiles")[0]["title"] == "K\u00e4se & wine"
    mia = guest(host.url, "my-page")
    assert mia.call("add", number=2, factor=3) == ["Mia", False, 6.0]
    assert mia.http.get(mia.address("add?number=4&note=1&version=7")).json() == ["Mia", False, 4.0]
    assert guest(host.host_url, "my-page").call("add", number=1)[1] is True
    wrong = ("{}", "[1]", "{", '{"number":"2"}', '{"number":true}', '{"number":1,"x":1}', '{"number":1,"factor":NaN}')
    for body in (*wrong, '{"number":1,"note":NaN}', '{"number":1,"guest":1}', "[" * 100_000):
        assert mia.http.post(mia.address("add"), content=body).status_code == 400, body[:40]
    assert mia.http.post(mia.address("add").replace(mia.uuid, "0" * 32), json={"number": 1}).status_code == 403
    unlock(mia.http, f"{mia.base}#{host.url.partition('#')[2]}")
    assert [mia.post("missing").status_code, mia.http.get(f"{mia.base}program.py").status_code] == [404, 404]
    assert httpx.get(mia.base.rstrip("/"), follow_redirects=True, **LOCAL).status_code == 200
    assert host.stop() == ""


@pytest.mark.full
@pytest.mark.parametrize(
    ("arguments", "cause"),
    [
        (["--only", "flims"], "no page 'flims'"),
        (["--only", "none"], "no page is left"),
        (["films", "gone"], "not exist"),
    ],
)
def test_wrong_arguments_are_refused(arguments, cause):
    code, _, error = run("web", *arguments, "--interface", "lo", "--port", 0)
    assert (code, cause in error) == (2, True), error


@pytest.mark.parametrize(
    ("arguments", "has_page", "is_ready"),
    [([], True, False), (["--group", "A"], False, False), ([], False, True), (["films"], True, True)],
)
def test_a_folder_with_the_name_of_a_ready_page_is_still_served(tmp_path, monkeypatch, arguments, has_page, is_ready):
    (tmp_path / "films").mkdir()
    (tmp_path / "films" / ("index.html" if has_page else "a.mp4")).touch()
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr("zyre.cli.start.web.run.run_pages", lambda *given: print("ready"))
    result = CliRunner().invoke(cli, ["web", "films", *arguments, "--interface", "lo", "--port", "0", "--for", "0.01"])
    assert (result.exit_code, result.output == "ready\n") == (0, is_ready), result.output


@pytest.mark.full
def test_a_tied_computer_takes_over_all_but_its_private_pages(web, guest):
    first, second = (web("--only", "photos,door", "--cluster", "family") for _ in range(2))
    link = first.host_url.replace(f":{first.http}/", f":{second.http}/")
    until(lambda: opens(link, "photos"))
    guest(second.url, "photos").upload("a.jpg", b"picture")
    assert guest(link, "photos").post("remove", name="a.jpg").status_code == 409
    code = httpx.post(link.partition("#")[0] + "zyre.qr", content=link, **LOCAL).json()["url"]
    assert not guest(code, "photos").welcome["page"]["isHost"]
    for url in (link, code):
        with pytest.raises(ConnectionClosed, match="does not open this page"):
            guest(url, "door")


@pytest.mark.full
def test_the_page_in_the_manual_works_and_the_name_is_asked_once(web, browser, tmp_path):
    (folder := tmp_path / "bell").mkdir()
    for name, language in (("index.html", "html"), ("program.py", "python")):
        (folder / name).write_text(
            re.search(f"```{language}\n(.*?)```", MANUAL.read_text("utf-8"), re.DOTALL)[1], "utf-8"
        )
    host = web("--add", folder)
    phone = browser.open(host.url)
    phone.tap("Chat")
    phone.fill("#name", "Mia")
    phone.press()
    phone.tap("All pages")
    phone.tap("Dinner bell")
    phone.until("document.querySelector('main button')?.onclick")
    phone.tap("Ring")
    phone.says("Mia has rung")
    phone.tap("All pages")
    phone.says("1 ring")
    phone.go(below(host.url, "game"))
    phone.until("document.querySelector('.me')?.innerText === 'Mia'")


@pytest.mark.full
def test_a_phone_writes_the_link_for_guests_on_a_tag(web, browser):
    host = web("door", "--wifi", "Hotel", "--wifi-password", "seaview12")
    phone = browser.open(host.host_url)
    phone.says("Put me on the list")
    phone.run("window.NDEFReader = class { async write(message) { window.written = message; } }, 1")  # as on Android
    phone.tap("Invite")
    phone.says("Hotel, password seaview12")
    phone.tap("Write on an NFC tag")
    phone.says("The tag has the link now")
    assert phone.run("written") == {"records": [{"recordType": "url", "data": host.url}]}
