"""The chat, the map, and pages of users in Chromium. Each page is a phone of its own."""

import json
import re
from pathlib import Path

import pytest

import zyre
from tests.cli.command import Command
from tests.support.crowd import WITH_CROWD
from tests.support.nodes import expect, until
from tests.web.browser import PROJECTOR
from tests.web.conftest import PARTY
from zyre.support.event_json import timestamp
from zyre.web import WebLimits, serve
from zyre.web.site.app import PAGES

pytestmark = pytest.mark.slow

MANUAL = Path(__file__).parents[2] / "docs/guides/web/serve-from-python.md"
SAYS = "document.body.innerText.includes({!r})".format


def start(*arguments, port):
    """Start ``zyre web``, and return the command and its link."""
    command = Command("web", *arguments, "--interface", "lo", "--port", port, "--json")
    return command, json.loads(command.wait_for('"serving"'))["url"]


def enter(browser, url, name, **options):
    page = browser.open(url, **options)
    page.fill("#name", name)
    page.press("Enter")
    page.until("document.querySelector('#room').checkVisibility()")
    return page


@pytest.mark.full
def test_phones_and_a_projector_chat(browser, port):
    command, url = start("chat", "--host", PARTY, port=port)
    with command:
        mia = enter(browser, url, "Mia")
        assert mia.run("[isSecureContext, typeof crypto.randomUUID, typeof crypto.subtle]") == [
            False,
            *["undefined"] * 2,
        ]
        mia.fill("#room input", "first")
        mia.press()
        evil = enter(browser, url, "<img src=x onerror=document.title='owned'>", size=PROJECTOR, scheme="dark")
        evil.until(SAYS("first"))  # from the history
        evil.fill("#room input", "<b>bold</b>")
        evil.press()
        mia.until(SAYS("<b>bold</b>"))
        mia.until(SAYS("onerror=document.title"))
        assert [mia.run("document.title"), evil.run("document.title")] == ["Chat", "Chat"]


@pytest.mark.full
def test_a_chat_keeps_lines_and_links_and_sends_no_blank_text(browser, node):
    with serve(node, PAGES / "chat", groups=["CLASS"]) as site:
        mia = enter(browser, site.url, "Mia")
        paste = "new ClipboardEvent('paste', { clipboardData: data, cancelable: true })"
        for text in ("  ", "milk\r\nbread (https://example.org/a_(b)?c=d#e)."):
            mia.run("document.querySelector('#room input').select(), window.data = new DataTransfer(), 1")
            mia.run(f"data.setData('text/plain', {text!r}), document.activeElement.dispatchEvent({paste})")
            if "\n" not in text:  # the browser itself pastes one line
                mia.fill("#room input", text)
            mia.press()
        assert expect(node, zyre.Shout).text == "milk\nbread (https://example.org/a_(b)?c=d#e)."
        assert mia.run("document.querySelector('.said a').href") == "https://example.org/a_(b)?c=d#e"
        assert mia.run("document.querySelectorAll('.said').length") == 1
        mia.fill("#room input", "long " * 20_000)
        mia.press()
        mia.until(SAYS("too long"))
        assert mia.run("document.querySelector('#room input').value.length") == 100_000


@pytest.mark.full
def test_a_message_looks_unsent_until_the_computer_has_it(browser, node):
    with serve(node, PAGES / "chat", groups=["CLASS"]) as site:
        mia = enter(browser, site.url, "Mia")
        mia.run(
            "window.Socket = WebSocket, window.WebSocket = class { close() {} }, dispatchEvent(new Event('offline'))"
        )
        mia.fill("#room input", "hello")
        mia.press()
        mia.until("document.querySelector('.said.unsure')")
        mia.run("window.WebSocket = Socket, dispatchEvent(new Event('online'))")
        mia.until("document.querySelector('.said:not(.unsure)')")
        assert expect(node, zyre.Shout).text == "hello"


def test_a_chat_shows_what_was_said_while_a_phone_was_away(browser, node):
    def message(text, peer="A" * 32):
        return {"peer": peer, "name": "Tom", "text": text, "time": timestamp()}

    history = [message("one")]
    node.service("history", codec="json")(lambda request: history)
    with serve(node, PAGES / "chat", groups=["CLASS"], functions=["history"], limits=WebLimits(patience=0.1)) as site:
        mia = enter(browser, site.url, "Mia")
        mia.until(SAYS("one"))
        mia.fill("#room input", "two")
        mia.press()
        own = expect(node, zyre.Shout).peer
        mia.run("window.Socket = WebSocket, window.WebSocket = class { close() {} }, 1")
        mia.run("window.dispatchEvent(new Event('offline'))")
        until(lambda: own not in node.peers)  # the server has forgotten the page
        history += [message("two", own), message("three")]
        mia.run("window.WebSocket = Socket, window.dispatchEvent(new Event('online'))")
        mia.until(SAYS("three"))
        said = "[...document.querySelectorAll('.said div')].map((one) => one.innerText)"
        assert mia.run(said) == ["one", "two", "three"]


def lines(page, selector):
    """The number of lines that the text of an element takes."""
    page.run(f"window.range = document.createRange(), range.selectNodeContents(document.querySelector({selector!r}))")
    return page.run("new Set([...range.getClientRects()].map((box) => Math.round(box.top))).size")


@pytest.mark.full
def test_texts_fit_on_a_phone(browser, node, tmp_path):
    buttons = "".join(f"<button>{dish}</button>" for dish in ("soup", "pizza", "salad", "lasagne", "dumplings"))
    (tmp_path / "index.html").write_text(f"""<!doctype html><meta name=viewport content="width=device-width">
        <link rel=stylesheet href=zyre.css>
        <header><h1>Photos</h1><span>12 pictures</span><button>Invite</button></header>
        <main><div class=card><div class=row>{buttons}</div></div></main>""")
    with serve(node, tmp_path, groups=["CLASS"]) as site:
        page = browser.open(site.url)
        page.until("getComputedStyle(document.querySelector('header')).display === 'flex'")
        assert page.run("document.documentElement.scrollWidth <= innerWidth")
        page.run("document.documentElement.style.fontSize = '200%'")  # as some people need it
        assert lines(page, "h1") == 1


@pytest.mark.full
def test_a_page_says_that_it_connects(browser, node, tmp_path):
    (tmp_path / "index.html").write_text("""<!doctype html><header></header><main id=room></main><script type=module>
        window.WebSocket = class { close() {} }; // a connection that does not come about
        (await import("./page.js")).enter({ asks: false });</script>""")
    with serve(node, tmp_path, groups=["CLASS"]) as site:
        browser.open(site.url).until(SAYS("Connecting"))


#: A page that keeps all events, and can lose its connection without notice, like a phone that sleeps.
OWN_PAGE = """<!doctype html><title>Own page</title><script type="module">
  window.WebSocket = class extends WebSocket { constructor(url) { super(url); window.socket = this; } };
  const { join } = await import("./zyre.js");
  window.events = [];
  window.room = await join("CLASS", { name: "Mia" });
  room.on("welcome", (event) => events.push(event.fresh ? "fresh" : "resumed"));
  room.on("shout", (event) => events.push(event.text));
  // This function was called without an event. Its error ended all attempts to connect again.
  room.on("offline", (event) => events.push(event.type)).on("offline", () => { throw new Error("a mistake"); });
  window.sleep = () => { socket.onclose = socket.onmessage = null; socket.close(); };
  window.wake = () => document.dispatchEvent(new Event("visibilitychange"));
</script>"""


@pytest.fixture
def own_page(tmp_path):
    (tmp_path / "index.html").write_text(OWN_PAGE)
    return tmp_path


@pytest.mark.full
def test_a_phone_that_slept_gets_what_it_missed(browser, node, own_page):
    with serve(node, own_page, groups=["CLASS"]) as site:
        page = browser.open(site.url)
        page.until("window.wake")
        for number in range(3):
            page.run("sleep()")
            node.shout("CLASS", f"during sleep {number}")
            page.run(f"room.shout('from the sleeping phone {number}')")
            page.run("wake()")
            page.until(f"events.includes('during sleep {number}')")
            assert expect(node, zyre.Shout).text == f"from the sleeping phone {number}"
        expected = [entry for number in range(3) for entry in ("offline", "resumed", f"during sleep {number}")]
        assert page.run("events") == expected
        page.run("events.length = 0, window.dispatchEvent(new Event('offline'))")  # a lost network is known at once
        page.until("events[0] === 'offline' && events[1] === 'resumed'")


@pytest.mark.full
def test_a_phone_that_slept_too_long_gets_the_whole_state(browser, node, own_page):
    with serve(node, own_page, groups=["CLASS"], limits=WebLimits(patience=0.1)) as site:
        page = browser.open(site.url)
        page.until("window.wake")
        (guest,) = node.peers
        page.run("sleep()")
        until(lambda: guest.uuid not in node.peers)
        page.run("wake()")
        page.until("events.includes('fresh')")
        assert [peer.uuid for peer in node.peers] == [guest.uuid]


def test_the_pages_in_the_manual_work(browser, node, tmp_path):
    """The page that sends votes, and the same page with lines from an earlier manual, which show a dict."""
    vote = re.search("```html\n(.*?)```", MANUAL.read_text(), re.DOTALL)[1]
    state = """const show = (state) => (document.querySelector("ul").textContent = JSON.stringify(state));
        const ask = async () => show(await room.request(room.gateway, "state"));
        room.on("shout", ({ json }) => show(json)).on("welcome", ask);
        ask();"""
    (tmp_path / "index.html").write_text(vote)
    (tmp_path / "state.html").write_text(vote.replace("</script>", f"{state}</script>"))
    node.service("state", codec="json")(lambda request: {"ticket 1": "toaster"})
    with serve(node, tmp_path, groups=["CLASS"], functions=["state"]) as site:
        mia = browser.open(site.url)
        until(lambda: node.peers)  # all three are called Mia, and only the first gets no number
        other = browser.open(site.url)
        wall = browser.open(site.url.replace("#", "state.html#"))
        wall.until(SAYS('{"ticket 1":"toaster"}'))
        until(lambda: len(node.peers) == 3)
        mia.until("document.querySelector('button').onclick !== null")
        mia.click("Ramen!")
        other.until(SAYS("Mia: ramen"))
        assert expect(node, zyre.Shout).json() == {"vote": "ramen"}
        node.shout("CLASS", {"ticket 2": "lamp"}, codec="json", mode="reliable")
        wall.until(SAYS('{"ticket 2":"lamp"}'))


@pytest.mark.full
def test_a_map_shows_peers_and_traffic(browser, node, port):
    command, url = start("map", port=port)
    with command:
        page = browser.open(url)
        page.until("document.querySelector('.hub')?.textContent === 'CLASS'")
        page.touch("summary")
        has_counted = r"/[1-9]\d* message/.test(document.body.innerText) && !!document.querySelector('#dots circle')"
        until(lambda: node.shout("CLASS", "hello") and page.run(has_counted))


@pytest.mark.full
def test_a_map_bundles_a_thousand_nodes_and_finds_one(browser, port):
    with Command("web", "map", "--interface", "lo", "--port", port, "--json", first=WITH_CROWD) as command:
        page = browser.open(json.loads(command.wait_for('"serving"'))["url"])
        page.until(SAYS("1,001 nodes, 13 groups"))
        assert page.run("[...document.querySelectorAll('.peer, .hub')].length") <= 18
        page.fill("search input", "Light-0996")
        page.until("document.querySelector('.peer title').textContent === 'light-0996'")


UPLOADS = """<!doctype html><script type="module">
  import { join } from "./zyre.js";
  import { upload } from "./files.js";
  const room = (window.room = await join()), send = window.fetch, size = 12_000_000;
  window.ranges = [];
  window.fetch = (url, options) => {
    ranges.push(options.headers["Content-Range"]);
    return send(url, options);
  };
  window.give = (name, progress) =>
    upload(room, new File([new Uint8Array(size)], name, { lastModified: 1 }), { progress }).catch(String);
</script>"""


def test_an_upload_continues_after_its_page_was_closed(browser, node, tmp_path):
    (tmp_path / "site").mkdir()
    (tmp_path / "site" / "index.html").write_text(UPLOADS)
    with serve(node, tmp_path / "site", files=tmp_path / "inbox") as site:
        page = browser.open(site.url)
        page.until("window.give")
        assert page.run("give('film.bin', () => { throw 'closed' })") == "closed"  # after the first piece
        page.go("about:blank")
        page.go(site.url)
        page.until("window.give")
        assert page.run("give('film.bin')") == "film.bin"
        assert page.run("ranges") == ["bytes */12000000", "bytes 8388608-11999999/12000000"]
        names = page.run("Promise.all([give('film.bin'), give('film.bin')])")  # these are new uploads
        assert sorted(names) == ["film (2).bin", "film (3).bin"]
    sizes = {path.name: path.stat().st_size for path in (tmp_path / "inbox").rglob("*") if path.is_file()}
    assert sizes == dict.fromkeys(["film.bin", *names], 12_000_000)


@pytest.mark.full
def test_an_upload_continues_at_a_restarted_server(browser, node, tmp_path):
    (tmp_path / "site").mkdir()
    (tmp_path / "site" / "index.html").write_text(UPLOADS)
    files = tmp_path / "inbox"
    with serve(node, tmp_path / "site", files=files, key="w7hq3mzk") as site:
        page = browser.open(site.url)
        page.until("window.give")
        page.run("""(() => {
            const send = window.fetch, gate = new Promise((open) => (window.open = open));
            window.fetch = async (...request) => (await gate, send(...request));
            window.room.on("welcome", () => (window.isBack = true));
            give("film.bin").then((name) => (window.uploaded = name));
        })()""")
    with serve(node, tmp_path / "site", files=files, key="w7hq3mzk", port=site.port):
        page.until("window.isBack")
        page.run("open()")  # sends the first piece to an address of the former server
        page.until("window.uploaded === 'film.bin'")


def test_a_page_gets_answers_of_all_kinds_and_speaks_to_its_groups(browser, node, tmp_path):
    (tmp_path / "index.html").write_text("""<!doctype html><script type="module">
        import { join } from "./zyre.js";
        window.join = join;
        window.room = await join(["ZOO", "APES"], { name: 7, headers: { score: 0 } });
        window.show = (value) => (value instanceof Uint8Array ? `bytes ${[...value]}` : JSON.stringify(value));
        </script>""")
    node.service("null", codec="json")(lambda request: None)
    node.service("text")(lambda request: "yes")
    node.service("photo")(lambda request: b"\x89PNG")
    node.service("nothing")(lambda request: None)
    node.join("ZOO")
    node.join("APES")
    with serve(node, tmp_path, groups=["ZOO", "APES"], limits=WebLimits(frame=200_000), functions=["*"]) as site:
        page = browser.open(site.url)
        page.until("window.show")
        services = ["null", "text", "photo", "nothing"]
        script = f"Promise.all({services}.map((name) => room.request(room.gateway, name).then(show)))"
        assert page.run(script) == ["null", '"yes"', "bytes 137,80,78,71", None]
        assert [(peer.name, dict(peer.headers)) for peer in node.peers] == [("7", {"score": "0"})]
        assert "at most 64 values" in page.run(
            "(() => { try { room.shout(...Array(65)) } catch (error) { return `${error}` } })()"
        )
        assert "not a list of texts" in page.run("join([5]).catch(String)")
        page.run("room.shout('x'.repeat(100_000))")  # WebLimits.frame allows it
        message = expect(node, zyre.Shout)
        assert (message.group, len(message.text)) == ("ZOO", 100_000)
        page.run("room.shoutTo('APES', 'banana')")
        message = expect(node, zyre.Shout)
        assert (message.group, message.text) == ("APES", "banana")
