"""``zyre web`` on Windows, with browsers and a node on Linux."""

import socket
import struct
from urllib.parse import quote

import httpx
import pytest

import zyre
from tests.pages.content import PLACE, photo
from tests.pages.host import Guest, below, enter
from tests.pages.test_vote import choose, result, table
from tests.support.nodes import expect, until
from tests.support.patience import PATIENCE
from tests.web.http_client import unlock
from zyre.cli import READY_PAGES

from .computer import windows_path

pytestmark = [pytest.mark.full, pytest.mark.lan]


def address(host):
    return httpx.URL(host.url).host, host.http


def test_every_ready_page_opens(laptop, browser, tmp_path):
    photo(tmp_path / "card" / "100CANON" / "IMG_4008.jpg")
    (tmp_path / "films").mkdir()
    (tmp_path / "films" / "Pippi.mp4").write_bytes(b"a film")
    host = laptop.web("--review", tmp_path / "card", "--films", tmp_path / "films", "--door", "echo Room 214")
    texts = {"films": "Pippi", "review": "IMG_4008", "game": "Mia", "music": "No song yet", "talk": "1 / 8"}
    texts |= {"inbox": "No photo yet", "door": "Welcome", "map": "node", "vote": "Ask a question"}
    phone = enter(browser, below(host.url, "chat"), "Mia")
    for name in READY_PAGES:
        phone.go(below(host.url, name))
        phone.until("document.querySelector('#room')?.checkVisibility()")
        phone.says(texts.get(name, ""))
    assert "Traceback" not in host.stop()


def test_a_vote_survives_a_crash(laptop, browser, tmp_path):
    arguments = "vote", "何を食べる", "寿司", "Pizza", "--keep-link", "--out", tmp_path / "result.csv"
    host = laptop.web(*arguments)
    choose(mia := browser.open(host.url), "寿司")
    host.process.kill()
    host.end()
    again = laptop.web(*arguments)
    assert again.url == host.url
    assert "continues" in again.record("round")["text"]
    choose(browser.open(host.url), "Pizza")
    mia.says("2 votes")
    assert result(again) == {"寿司": 1, "Pizza": 1}
    assert table(tmp_path / "result.csv")[1] == ["何を食べる", "寿司", "1"]


def test_a_page_talks_to_a_node_on_linux(laptop, browser, port, tmp_path):
    (tmp_path / "index.html").write_text("""<body><script type="module">
        import { join } from "./zyre.js";
        const room = await join("G", { name: "Mia" });
        room.on("whisper", (event) => room.shout(event.text + "!"));
        document.body.append("joined");
    </script>""")
    with zyre.Node("anna", interface="va", port=port, groups=["G"]) as anna:
        browser.open(laptop.web(tmp_path, "--group", "G").url).says("joined")
        anna.whisper(expect(anna, zyre.Join, name="Mia").peer, "日本")
        assert expect(anna, zyre.Shout).text == "日本!"


def test_a_photo_goes_from_phone_to_phone(laptop, browser, tmp_path):
    host = laptop.web("photos", tmp_path / "party")
    phone, cousin = browser.open(host.url), browser.open(host.url)
    phone.choose(photo(tmp_path / "海 12:30.jpg"))
    cousin.until("document.querySelector('#wall img')?.naturalHeight > 0")
    assert PLACE not in (tmp_path / "party" / "海 12%3A30.jpg").read_bytes()


def test_uploads_with_forbidden_names_are_kept_apart(laptop, tmp_path):
    names = ["nul.jpg", "COM1.jpg", 'a<b>"?*|.jpg', "C:a.jpg", "a\\b.jpg", "Sea.jpg", "sea.jpg", "x" * 300 + ".jpg"]
    with Guest(laptop.web("photos", tmp_path).url) as mia:
        for name in names:
            answer = mia.upload(quote(name), name.encode())
            assert answer.status_code == 201, (name, answer.text)
            assert mia.file(quote(answer.json()["name"])).content == name.encode()
    assert {path.read_text() for path in tmp_path.glob("*.jpg")} == set(names)


def test_an_upload_continues_while_its_broken_connection_is_open(laptop, tmp_path):
    host = laptop.web("photos", tmp_path)
    with Guest(host.url) as mia, socket.create_connection(address(host)) as broken:
        path = f"{mia.welcome['upload']}a.jpg?id={'a' * 16}"
        head = f"PUT /{path} HTTP/1.1\r\nHost: {address(host)[0]}\r\nContent-Range: bytes 0-4/5\r\nContent-Length: 5"
        broken.sendall(f"{head}\r\n\r\nph".encode())
        until((tmp_path / ".zyre-uploads" / ("a" * 16)).exists, "the upload has begun")
        answer = mia.http.put(mia.base + path, headers={"Content-Range": "bytes 0-4/5"}, content=b"photo")
        assert answer.json() == {"have": 5, "name": "a.jpg"}
        assert not list((tmp_path / ".zyre-uploads").iterdir())


def test_private_files_stay_private_under_their_other_names(laptop, computer, tmp_path):
    for name in (".hidden.jpg", "site.env", "public.jpg"):
        (tmp_path / name).write_text("text")
    code = """if True:
        import ctypes, sys
        ctypes.windll.kernel32.GetShortPathNameW(sys.argv[1], short := ctypes.create_unicode_buffer(999), 999)
        print(short.value)"""
    short = computer.run("-c", code, windows_path(tmp_path / ".hidden.jpg")).stdout
    short = short.strip().rpartition("\\")[2]
    assert "~" in short
    names = [short, "SITE.ENV", "site.env.", "site.env ", "site.env::$DATA", "nul", "con", "C:/windows/win.ini", "a*"]
    link = laptop.web(tmp_path).url
    site = link.partition("#")[0]
    with Guest(laptop.web("photos", tmp_path).url) as mia:
        unlock(mia.http, link)
        assert mia.http.get(site + "PUBLIC.JPG").text == mia.file("PUBLIC.JPG").text == "text"
        for name in map(quote, names):
            assert (mia.http.get(site + name).status_code, mia.file(name).status_code) == (404, 404), name


def test_the_server_survives_phones_that_reset_their_connections(laptop):
    host = laptop.web("chat")
    for number in range(60):
        with socket.create_connection(address(host), PATIENCE) as phone:
            phone.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
            if number % 2:
                phone.sendall(f"GET / HTTP/1.1\r\nHost: {address(host)[0]}\r\n\r\n".encode())
                phone.recv(1)
    Guest(host.url).close()
    assert "Traceback" not in host.stop()


def test_the_name_of_a_guest_is_no_command_for_the_door(laptop):
    with Guest(laptop.web("door", "--run", "echo Hello %ZYRE_GUEST_NAME%").url) as tom:
        tom.call("enter", name="Tom & echo Jerry")
        assert tom.call("about")["own"]["said"] == "Hello Tom _ echo Jerry"


@pytest.mark.parametrize(
    ("line", "cause"),
    [
        ("door --internet va", "Linux"),
        ("inbox C:/in --to C:/users --cable", "Linux"),
        ("chat --hotspot", "NetworkManager"),
    ],
)
def test_options_for_linux_say_so(laptop, line, cause):
    code, error = laptop.join(f"web {line}").end()
    assert (code in (2, 3), cause in error, "Traceback" in error) == (True, True, False), error
