"""A message or file that a page has accepted arrives once, or its program is told. Every promise ends."""

import pytest

import zyre
from tests.support.nodes import expect, until
from tests.web.engines import in_engines
from tests.web.fakes import Rig
from tests.web.phones import PAGE, STORED, crash, open_phone, reload
from tests.web.test_browser import PAGES, enter
from zyre.web import WebLimits, serve

LISTEN = """window.told = [];
  for (const type of ["refused", "repeated", "shout"])
    room.on(type, ({ what, text }) => told.push([type, text ?? what]));
  window.game ="""
OFFLINE = "cut(), dispatchEvent(new Event('offline'))"
#: Lets the timers that count seconds run 100 times as fast.
HURRY = "window.every = setInterval, window.setInterval = (act, pause) => every(act, pause / 100)"
FILE = "new File(['hello'], 'a.txt')"
KEY = "w7hq3mzk"


@pytest.fixture
def start(node, tmp_path):
    (tmp_path / "class.html").write_text(PAGE.replace("window.game =", LISTEN))
    return lambda **options: serve(
        node, tmp_path / "class.html", files=tmp_path / "inbox", key=KEY, functions=["drive"], **options
    )


def heard(node, phone):
    """Return the shouts that arrive before a last one."""
    phone.run("room.shout('end')")
    return list(iter(lambda: expect(node, zyre.Shout).text, "end"))


def test_a_repeated_frame_is_counted_but_not_sent_and_forgotten_receipts_show():
    rig = Rig()
    life = rig.connect()["receipts"]["life"]
    for number in (1, 2, 1, 2, 3):
        rig.send("shout", group="CLASS", content=[str(number)], by="earlier", n=number)
    assert [call[2] for call in rig.guest.calls] == [b"1", b"2", b"3"]
    assert rig.read()[-1] == {"type": "ack", "got": 5}
    assert rig.connect("later")["receipts"] == {"life": life, "highest": {"earlier": 3}}
    for page in range(100):
        rig.send("shout", group="CLASS", content=[""], by=str(page), n=1)
    assert rig.connect("later")["receipts"]["life"] != life


@pytest.mark.slow
def test_shouts_arrive_once_after_the_session_has_ended_and_after_a_reload(browser, node, start):
    with start(limits=WebLimits(patience=0.1)) as site:
        mia = open_phone(browser, site.url)
        mia.run("cut('in'), room.shout('unconfirmed')")
        uuid = expect(node, zyre.Shout).peer
        mia.run(f"{OFFLINE}, room.shout('waiting')")
        until(lambda: uuid not in node.peers)
        mia.run("mend(), room.sent()")
        assert (heard(node, mia), mia.run("told")) == (["waiting"], [])
        mia.run("cut('in'), room.shout('a'), cut(), room.shout('b'), room.shout(new Uint8Array([99]))")
        reload(mia)
        assert heard(node, mia) == ["a", "b", "c"]
        until(lambda: not mia.run(STORED))
        assert mia.run("told") == [["shout", "b"], ["shout", "c"]]


@pytest.mark.full
def test_an_open_tab_sends_for_one_that_sleeps_or_has_crashed(browser, node, start):
    with start() as site:
        mia = open_phone(browser, site.url)
        other = open_phone(browser, site.url, beside=mia)
        mia.run("cut(), room.set('seat', 3), room.shout('asleep')")
        uuid = expect(node, zyre.Shout).peer
        mia.run("mend(), room.sent()")
        assert (heard(node, mia), mia.run("told"), node.peers[uuid].headers["seat"]) == ([], [], "3")
        mia.run(f"{OFFLINE}, room.whisper('teacher', 'crashed')")
        crash(mia)
        assert expect(node, zyre.Whisper).text == "crashed"
        until(lambda: not other.run(STORED))


@pytest.mark.full
@pytest.mark.parametrize("event", ["repeated", "refused"])
def test_the_program_hears_of_a_message_that_a_stopped_gateway_may_have_had(browser, node, start, event):
    with start() as site:
        mia = open_phone(browser, site.url)
        mia.run(f"cut(), room.shout('doubtful'), {OFFLINE}, room.shout('sure')")
    with start(port=site.port):
        mia.run("mend()") if event == "repeated" else reload(mia)
        assert heard(node, mia) == (["doubtful", "sure"] if event == "repeated" else ["sure"])
        assert [one for one in mia.run("told") if one[0] != "shout"] == [[event, "doubtful"]]


@pytest.mark.full
def test_old_and_damaged_messages_are_reported_and_an_abandoned_request_stays_away(browser, node, start):
    asked = []
    node.service("drive")(lambda request: asked.append(request.text))
    with start() as site:
        mia = open_phone(browser, site.url)
        mia.run(f"{OFFLINE}, ['old', 'torn', 'new'].forEach((text) => room.shout(text))")
        mia.run("""import("./zyre-storage.js").then(async ({ load, store }) => {
            for (const [key, text] of await load("")) {
                if (text.includes("old")) store(key, JSON.stringify({ ...JSON.parse(text), stamp: { time: 1 } }));
                if (text.includes("torn")) store(key, text.slice(0, 40));
            }
        })""")
        reload(mia)
        assert heard(node, mia) == ["new"]
        assert sorted(mia.run("told"))[:2] == [["refused", "old"], ["refused", "shout"]]
        assert "no answer" in mia.run(f"{OFFLINE}, refusal(room.request('teacher', 'drive', 'late'))")
        mia.run("mend(), room.request('teacher', 'drive', 'now')")
        assert asked == ["now"]


@pytest.mark.full
def test_close_sends_more_than_a_burst(browser, node, start):
    with start(limits=WebLimits(burst=2)) as site:
        mia = open_phone(browser, site.url)
        mia.run("onunhandledrejection = () => told.push('unhandled'), 0")
        mia.run("[...'abcdefgh'].forEach((text) => room.shout(text)), room.files, room.close(), room.sent()")
        assert mia.run("told") == []
        assert "".join(expect(node, zyre.Shout).text for _ in range(8)) == "abcdefgh"


#: Each function of a room that can wait, and the others.
WAITING = {
    "sent": "(room.shout('x'), room.sent())",
    "request": "room.request('teacher', 'drive')",
    "remote": "room.remote('drive')()",
    "state": "room.state('OTHER')",
    "log": "room.log()",
    "call": "room.call('ring')",
    "barrier": "room.clock.barrier('start', 2)",
    "add": f"room.files.add({FILE})",
    "upload": f"files.upload(room, {FILE})",
    "list": "files.list(room)",
}
IMMEDIATE = {"on", "off", "subscribe", "address", "close", "show", "shout", "shoutTo", "whisper", "set", "now", "at"}
IMMEDIATE |= {"newId", "publish"}


@pytest.mark.slow
@pytest.mark.parametrize("end", ["close", pytest.param("new link", marks=pytest.mark.full)])
def test_every_promise_ends_with_the_room(browser, node, start, tmp_path, end):
    calls = f"[{', '.join(WAITING.values())}].map(refusal)"
    with start() as site:
        mia = open_phone(browser, site.url)
        mia.run("import('./files.js').then((module) => void (window.files = module))")
        names = "Object.keys(one).filter((name) => typeof one[name] === 'function')"
        assert set(mia.run(f"[room, room.clock, room.files].flatMap((one) => {names})")) <= {*WAITING, *IMMEDIATE}
        mia.run(f"{OFFLINE}, {HURRY}, room.page = {{}}, fetch = () => new Promise(() => 0), window.calls = {calls}, 0")
    with serve(node, tmp_path / "class.html", port=site.port):
        mia.run("room.close()" if end == "close" else "mend()")
        for results in (mia.run("Promise.all(calls)"), mia.run(f"room.show({{ x: 1 }}), Promise.all({calls})")):
            assert {result.partition(":")[0] for result in results} <= {"kept", "left", "offline", "store", "rights"}
        assert mia.run("told")[-2:] == [["refused", "show"], ["refused", "x"]]


@pytest.mark.full
def test_an_upload_without_an_answer_arrives_once_although_the_server_restarts(browser, start, tmp_path):
    with start() as site:
        mia = open_phone(browser, site.url)
        mia.run(
            f"{HURRY}, window.send = fetch, fetch = (url, how) => new Promise(() => send(url, how).catch(String)), 0"
        )
        mia.run(f"window.added = room.files.add({FILE}), 0")
        until((tmp_path / "inbox" / "a.txt").exists)
    with start(port=site.port):
        assert mia.run("fetch = send, setInterval = every, added") == "a.txt"
    assert [path.name for path in (tmp_path / "inbox").glob("*.txt")] == ["a.txt"]


@pytest.mark.full
@in_engines()
def test_the_chat_sends_and_offers_the_messages_of_an_earlier_page(browser, node):
    def say(text):
        mia.fill("#room input", text)
        mia.press()

    with serve(node, PAGES / "chat", groups=["CLASS"], key=KEY) as site:
        mia = enter(browser, site.url, "Mia")
        mia.run("WebSocket.prototype.send = () => {}, 0")
        say("Are you there?")
        mia.run("dispatchEvent(new Event('offline'))")
        say("I am late")
    with serve(node, PAGES / "chat", groups=["CLASS"], key=KEY, port=site.port):
        mia.run("location.reload()")
        assert expect(node, zyre.Shout).text == "I am late"
        mia.tap("Send again")
        assert expect(node, zyre.Shout).text == "Are you there?"
        mia.until("document.querySelectorAll('.said').length === 2 && !document.querySelector('.unsure')")
