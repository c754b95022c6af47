"""The ready pages in Chromium. Each page is a phone of its own."""

import json
import re
import time
from pathlib import Path

import pytest

import zyre
from tests.cli.command import Command
from tests.support.nodes import expect, until
from tests.web.browser import PROJECTOR
from tests.web.conftest import PARTY
from zyre.core.guests.limits import GRACE
from zyre.support.event_json import timestamp
from zyre.web import WebLimits, serve
from zyre.web.app import PAGES

pytestmark = pytest.mark.slow

MANUAL = Path(__file__).parents[2] / "docs" / "web.md"
SAYS = "document.body.innerText.includes({!r})".format


def start(*arguments, port):
    """Start ``zyre web``, and return the command and its link."""
    command = Command("web", *arguments, "--interface", "lo", "--port", port, "--json")
    return command, json.loads(command.wait_for('"serving"'))["url"]


def result(command):
    """Stop ``zyre web vote``, and return its count."""
    command.interrupt()
    command.end()
    return json.loads(command.lines[-1])["votes"]


def enter(browser, url, name, **options):
    page = browser.open(url, **options)
    page.fill("#name", name)
    page.press("Enter")
    page.until("document.querySelector('#room').checkVisibility()")
    return page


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


def test_a_chat_shows_what_was_said_while_a_phone_was_away(browser, node):
    def message(text, peer="A" * 32):
        return {"peer": peer, "name": "Tom", "text": text, "time": timestamp()}

    history = [message("one")]
    node.service("history", codec="json")(lambda request: history)
    with serve(node, PAGES / "chat", groups=["CLASS"], limits=WebLimits(patience=0.1)) as site:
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


def choose(page, option):
    page.click(option)
    page.until(f"document.querySelector('[aria-pressed=true]')?.innerText.includes({option!r})")


def test_a_vote_continues_when_its_gateway_is_killed(browser, port):
    arguments = ["vote", "Where do we eat?", "Pizza", "Ramen"]
    first, url = start(*arguments, port=port)
    with first:
        phones = [browser.open(url) for _ in range(3)]
        choose(phones[0], "Pizza")
        choose(phones[1], "Ramen")
        second, other_url = start(*arguments, port=port)
        with second:
            late = browser.open(other_url)
            late.until(SAYS("2 votes"))  # it has the earlier votes
            phones[2].until("performance.getEntriesByType('resource').length")
            for phone in phones:
                phone.until(SAYS("2 votes"))
            killed = time.monotonic()
            first.process.kill()
            choose(phones[2], "Ramen")
            choose(phones[0], "Ramen")
            for page in (*phones, late):
                page.until("document.body.innerText.includes('3 votes')")
                page.until("document.querySelector('[aria-label=\"Ramen: 3 votes\"]')")
            seconds = time.monotonic() - killed
            assert result(second) == {"Pizza": 0, "Ramen": 3}
            exits = [line for line in second.lines if '"exit"' in line and '"guest' in line]
            assert exits == [] or seconds > GRACE, "the guests have moved to the other gateway in time"


def test_a_vote_that_has_ended_says_so_and_the_next_one_replaces_it(browser, port):
    first, url = start("vote", "Where?", "Inside", "Outside", "--key", "w7hq3mzk", port=port)
    with first:
        phone = browser.open(url)
        choose(phone, "Inside")
        first.wait_for("Inside")  # the vote has arrived
        assert result(first) == {"Inside": 1, "Outside": 0}
        phone.until(SAYS("has ended"))
        assert phone.run("[...document.querySelectorAll('#options button')].every((one) => one.disabled)")
    http = url.partition("/#")[0].rpartition(":")[2]
    second, url = start("vote", "When?", "Today", "Never", "--key", "w7hq3mzk", "--http", http, port=port)
    with second:
        phone.until(SAYS("When?"))
        options = "[...document.querySelectorAll('#options button')].map((one) => one.innerText.split('\\n')[0])"
        assert phone.run(options) == ["Today", "Never"]
        choose(phone, "Never")
        phone.until("document.querySelector('[aria-label=\"Never: 1 votes\"]')")


def test_all_tabs_of_a_phone_have_one_vote(browser, port):
    command, url = start("vote", "Where?", "Inside", "Outside", port=port)
    with command:
        phone, other = browser.open(url), browser.open(url)
        choose(phone, "Inside")
        other.until("document.querySelector('[aria-label=\"Inside: 1 votes\"]')")
        phone.run("window.isOld = true, sessionStorage.clear(), location.reload()")  # as in a new tab
        phone.until("!window.isOld")
        phone.until("document.querySelector('[aria-pressed=true]')?.innerText.includes('Inside')")
        choose(phone, "Outside")
        other.until("document.querySelector('[aria-label=\"Outside: 1 votes\"]')")
        other.until("document.querySelector('[aria-label=\"Inside: 0 votes\"]')")
        phone.run("document.body.append(Object.assign(document.createElement('iframe'), { src: location.href }))")
        phone.until("document.querySelector('.notice').innerText.includes('open in another tab')")


def test_a_restarted_vote_counts_only_phones_that_return(browser, port):
    """Phones went on showing votes of the former run, which the printed result does not have."""
    arguments = ["vote", "Where?", "Inside", "Outside", "--key", "w7hq3mzk"]
    first, url = start(*arguments, port=port)
    with first:
        phone, other = browser.open(url), browser.open(url)
        choose(phone, "Inside")
        choose(other, "Outside")
        phone.until(SAYS("2 votes"))
        other.go("about:blank")
        result(first)
        phone.until(SAYS("has ended"))
    second, _ = start(*arguments, "--http", url.partition("/#")[0].rpartition(":")[2], port=port)
    with second:
        phone.until(SAYS("1 vote"))
        phone.until("document.querySelector('[aria-label=\"Inside: 1 votes\"]')")
        second.wait_for("Inside")
        assert result(second) == {"Inside": 1, "Outside": 0}


def test_a_tab_does_not_take_back_the_vote_of_a_later_tab(browser, port):
    """The first tab sent its old choice again when people returned to it."""
    command, url = start("vote", "Where?", "Inside", "Outside", port=port)
    with command:
        phone, other = browser.open(url), browser.open(url)
        choose(phone, "Inside")
        phone.run("document.body.append(Object.assign(document.createElement('iframe'), { src: location.href }))")
        phone.until(SAYS("open in another tab"))
        tab = "document.querySelector('iframe').contentDocument.querySelector('#options button:last-child')"
        phone.until(f"{tab} && !{tab}.disabled")
        phone.run(f"{tab}.click()")
        other.until("document.querySelector('[aria-label=\"Outside: 1 votes\"]')")
        phone.run("document.querySelector('iframe').remove(), document.dispatchEvent(new Event('visibilitychange')), 1")
        phone.until("document.querySelector('[aria-pressed=true]')?.innerText.includes('Outside')")
        assert result(command) == {"Inside": 0, "Outside": 1}


def lines(page, selector):
    """The number of lines that the text of an element takes."""
    page.run(f"window.range = document.createRange(), range.selectNodeContents(document.querySelector({selector!r}))")
    return page.run("new Set([...range.getClientRects()].map((box) => Math.round(box.top))).size")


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


def test_a_count_beside_a_long_option_stays_in_one_line(browser, node):
    option = "Plant three apple trees and build a bench around the largest of them"
    votes = {f"{number:032X}": option for number in range(13)}
    node.service("vote", codec="json")(lambda request: {"question": "Q", "options": [option], "votes": votes})
    with serve(node, PAGES / "vote", groups=["CLASS"]) as site:
        page = browser.open(site.url)
        page.until(SAYS("13 votes"))
        assert lines(page, "#options span:last-child") == 1


def test_a_page_says_that_it_connects(browser, node, tmp_path):
    (tmp_path / "index.html").write_text("""<!doctype html><header></header><main id=room></main><script type=module>
        window.WebSocket = class { close() {} }; // a connection that does not come about
        (await import("./page.js")).enter({ asks: false });</script>""")
    with serve(node, tmp_path, groups=["CLASS"]) as site:
        browser.open(site.url).until(SAYS("Connecting"))


@pytest.fixture
def photos(browser, port, tmp_path):
    """The link of ``zyre web photos``, a phone that has opened it, and a function that chooses files there."""
    command, url = start("photos", tmp_path / "party", port=port)
    with command:
        phone = browser.open(url)
        phone.until(
            "document.querySelector('#add input')?.onchange && document.querySelector('#add').checkVisibility()"
        )
        field = phone.call("Runtime.evaluate", expression="document.querySelector('#add input')")["result"]["objectId"]

        def add(*names):
            phone.call("DOM.setFileInputFiles", files=[str(tmp_path / name) for name in names], objectId=field)

        yield url, phone, add


def test_photos_from_a_phone_appear_upright_on_all_screens(browser, photos, tmp_path):
    image = pytest.importorskip("PIL.Image", reason="makes the photo")
    photo = image.new("RGB", (60, 40), "red")
    turned = image.Exif()
    turned[0x112] = 6  # the phone was held upright
    photo.save(tmp_path / "<b>beach.jpg", exif=turned)
    url, _, add = photos
    wall = browser.open(url, PROJECTOR)
    add("<b>beach.jpg")
    wall.until("document.querySelector('#wall img')?.naturalHeight === 60")
    with image.open(tmp_path / "party" / "<b>beach.jpg") as kept:
        assert (kept.size, dict(kept.getexif())) == ((60, 40), {0x112: 6})
    photo.save(tmp_path / "party" / "camera.jpg")  # a camera copies a picture into the folder
    wall.until("document.querySelector('[alt=\"camera.jpg\"]')?.naturalHeight === 40")
    (tmp_path / "party" / "camera.jpg").unlink()
    wall.until("document.images.length === 1")


def test_a_picture_that_is_refused_does_not_keep_back_the_others(photos, tmp_path):
    _, phone, add = photos
    for name in ("beach.mp4.bak", "beach.mp4"):
        (tmp_path / name).write_bytes(b"film")
    add("beach.mp4.bak", "beach.mp4")
    phone.until(SAYS("A file with this name is not accepted"))
    assert (tmp_path / "party" / "beach.mp4").read_bytes() == b"film"


def test_pictures_that_are_added_during_an_upload_wait_for_it(photos, tmp_path):
    """The second choice removed the message about a file of the first one."""
    _, phone, add = photos
    for name in ("empty.jpg", "one.mp4", "two.mp4"):
        (tmp_path / name).write_bytes(b"film" if name != "empty.jpg" else b"")
    phone.run("window.send = fetch, window.fetch = async (...all) => (await window.gate, send(...all)), 1")
    phone.run("window.gate = new Promise((open) => (window.open = open)), 1")
    add("empty.jpg", "one.mp4")
    add("two.mp4")
    phone.run("window.open(), 1")
    phone.until("document.querySelectorAll('#wall li').length === 2")
    phone.until(SAYS("empty.jpg: This file is empty."))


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
    with serve(node, tmp_path, groups=["CLASS"]) as site:
        mia, other = browser.open(site.url), browser.open(site.url)
        wall = browser.open(site.url.replace("#", "state.html#"))
        wall.until(SAYS('{"ticket 1":"toaster"}'))
        until(lambda: len(node.peers) == 3)
        mia.until("document.querySelector('button').onclick !== null")
        mia.click("Ramen!")
        other.until(SAYS("Mia: ramen"))
        assert expect(node, zyre.Shout).json() == {"vote": "ramen"}
        node.shout("CLASS", {"ticket 2": "lamp"}, codec="json", mode="reliable")
        wall.until(SAYS('{"ticket 2":"lamp"}'))


def test_a_map_shows_peers_and_traffic(browser, node, port):
    command, url = start("map", port=port)
    with command:
        page = browser.open(url)
        page.until(SAYS("CLASS"))
        has_counted = r"/[1-9]\d* message/.test(document.body.innerText)"
        until(lambda: node.shout("CLASS", "hello") and page.run(has_counted))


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
    with serve(node, tmp_path, groups=["ZOO", "APES"], limits=WebLimits(frame=200_000)) as site:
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
