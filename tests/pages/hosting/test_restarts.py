"""A restart loses nothing, whatever the page and the options."""

import json
import socket

import pytest

import zyre
from tests.pages.host import Host, at, opens
from tests.support.network import in_private_network
from tests.support.nodes import until
from tests.support.patience import PATIENCE
from zyre.cli import READY_PAGES
from zyre.cli.start.web.command import web as command
from zyre.cli.start.web.options import site_options
from zyre.web.pages.questions import answers_name, new_question

pytestmark = pytest.mark.slow

MIA = "1" * 32
#: The options of all commands. Only ``--key``, ``--new-link`` and ``--for`` have a say in the link and its data.
COMMON = {option.opts[0] for option in site_options(lambda: None).__click_params__}
#: The other options, with a value for a restart that must show the same data.
ADDED = {
    "home": {
        "--add": "other.html",
        "--function": "add",
        "--only": "chat,game,music,photos,vote,films,review,inbox,talk,notes,door,camera",
        "--without": "map",
        "--photos": "~/Zyre/Photos",
        "--films": "folder",
        "--review": "folder",
        "--inbox": "inbox",
        "--to": "copies",
        "--cable": None,
        "--cable-interface": "lo",
        "--talk": "slides.md",
        "--notes": "notes.md",
        "--door": "true",
        "--camera": "slides.md",
        "--hearts": None,
        "--silent": None,
    },
    "folder": {
        "--group": "fridge/temp",
        "--files": "folder",
        "--document": "notes",
        "--function": "add",
        "--read-only": None,
        "--rights": "own",
        "--no-reload": None,
    },
    "photos": {"--hearts": None, "--out": "out.csv"},
    "music": {"--silent": None},
    **{name: {"--out": "out.csv"} for name in ("vote", "talk", "game")},
}
#: Options that are meant to name other data, or to begin without it.
CHOOSING = {"--fresh", "folder --store", "chat --group", "photos --group"}
#: Only their paths and ``--internet`` choose the data of these pages when they are served alone.
OF_THE_LINK = {
    "door": {"--internet", "--time", "--devices", "--reach", "--run", "--places", "--out"},
    "camera": {"--format"},
    "inbox": {"--to", "--cable", "--cable-interface"},
}


@pytest.fixture(autouse=True)
def _files(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "folder").mkdir()
    for name in ("list.html", "other.html", "folder/index.html", "slides.md"):
        (tmp_path / name).write_text("# Title")


def stored(guest):
    guest.send("open", store=f"state {guest.welcome['groups'][0]}")
    return json.dumps(guest.frame("store")["items"])


@pytest.mark.parametrize(
    "arguments",
    [
        ("folder", "--group", "CLASS"),
        *(pytest.param(one.split(), marks=pytest.mark.full) for one in (*READY_PAGES, "home", "list.html")),
    ],
    ids=lambda arguments: arguments[0],
)
def test_the_link_and_its_guests_survive_a_crash(web, guest, arguments):
    def join(host):
        return guest(host.url.partition("#")[0] + "#" + key, secret=MIA).uuid

    first = web(*arguments)
    key = first.url.partition("#")[2].partition(".")[0]  # a camera's secret follows the dot
    uuid = join(first)
    first.kill()
    second = web(*arguments)
    assert (at(second, first.url), join(second)) == (second.url, uuid)


def test_open_pages_find_their_port_again(port):
    if not in_private_network():
        pytest.skip("other tests use the ports from 8080")
    with socket.create_server(("127.0.0.1", 8080)), Host("map", port=port) as first:
        assert first.http != 8080
    with Host("map", port=port) as second:
        assert second.url == first.url


@pytest.mark.full
@pytest.mark.parametrize("page", ["chat --group", "photos --group", "map", "folder --group", "folder --files"])
def test_a_link_opens_no_other_subject(web, page):
    (first := web(*page.split(), "PARTY")).kill()
    assert not opens(at(web(*page.split(), "FAMILY"), first.url))


def test_each_option_is_known_to_keep_or_to_choose_the_data():
    for name, one in command.commands.items():
        options = {option.opts[0] for option in one.params if option.param_type_name == "option"} - COMMON
        others = {option for option in options if CHOOSING.isdisjoint((option, f"{name} {option}"))}
        assert others == {*ADDED.get(name, ()), *OF_THE_LINK.get(name, ())}, name


@pytest.mark.parametrize("name", [pytest.param(name, marks=[pytest.mark.full] * (name != "folder")) for name in ADDED])
def test_no_option_hides_stored_data(web, guest, name):
    arguments = {"folder": ["list.html"], "home": ["--add", "list.html"]}.get(name, [name])
    pages = ["list", "game", "music", "photos", "vote"] if name == "home" else [""]
    first = web(*arguments)
    for page in pages:
        phone = guest(first.url, page)
        assert not phone.write({phone.uuid: "milk"}, "items")
    first.kill()
    added = [word for pair in ADDED[name].items() for word in pair if word is not None]
    second = web(*added, *arguments) if name == "home" else web(*arguments, *added)
    assert [page for page in pages if "milk" not in stored(guest(second.url, page))] == []


def test_an_option_keeps_the_guests_of_door_and_inbox_and_a_new_link_ends_their_logins(web, guest):
    def start(*options):
        host = web("--only", "door,inbox,notes", *options)
        return host, guest(host.url, "door", secret=MIA), guest(host.url, "inbox", secret=MIA)

    def works(account):
        login = account["user"], account["password"]
        return inbox.http.request("PROPFIND", f"{inbox.base}dav/", auth=login).status_code == 207

    first, door, inbox = start()
    entry, old = door.call("enter", name="Mia"), inbox.call("account", name="Holiday")
    first.kill()

    second, door, inbox = start("--notes", "notes.md")
    new = inbox.call("account")
    assert (door.call("about")["own"], new["folder"]) == (entry, "Holiday")
    assert (opens(at(second, first.url)), works(old), works(new)) == (False, False, True)
    second.kill()

    third, door, inbox = start()
    assert (door.call("about")["own"], works(old), works(new)) == (entry, True, False)
    third.kill()

    for options in ("--notes", "notes.md", "--new-link"), ():
        host, door, inbox = start(*options)
        assert (door.call("about")["own"], inbox.call("account")["folder"]) == (None, "Holiday")
        assert (works(old), works(new)) == (False, False)
        assert (opens(at(host, first.url)), opens(at(host, second.url))) == (False, False)
        host.kill()
    assert opens(at(start()[0], host.url)), "the link is replaced only once"


@pytest.mark.full
@pytest.mark.parametrize(
    ("usual", "once"), [((), ("--for", 600)), (("--key", "printed code"), ())], ids=["--for", "without --key"]
)
def test_the_passwords_of_an_inbox_return_with_their_link(web, guest, usual, once):
    def password(*options):
        found = guest((host := web("inbox", *options)).url, secret=MIA).call("account")["password"]
        host.stop()
        return found

    first = password(*usual)
    assert password(*once) != first
    assert password(*usual) == first


@pytest.mark.full
def test_the_link_of_a_camera_returns_with_its_secret_after_a_timed_one(web):
    (first := web("camera")).stop()
    web("camera", "--for", 600).stop()
    assert at(last := web("camera"), first.url) == last.url


@pytest.mark.full
def test_a_timed_link_leaves_the_guests_of_a_door_as_they_are(web, guest):
    for options, names in ((), []), (("--for", 600), []), ((), ["Mia"]):
        door = guest((host := web("--only", "door,map", *options)).host_url, "door")
        assert [one["name"] for one in door.call("about")["guests"]] == names
        door.call("enter", name="Ben" if options else "Mia")
        host.kill()


@pytest.mark.full
@pytest.mark.parametrize("options", [("--keep-link",), ("--for", 600), ("--encrypt", "--name", "hall")], ids=str)
def test_no_common_option_hides_a_vote(web, guest, options):
    phone = guest((first := web("vote", "Where?", "Lake", "Out")).url)
    assert not phone.write({phone.uuid: "Lake"}, answers_name(new_question("Where?", ["Lake", "Out"])))
    first.kill()
    (second := web("vote", "Where?", "Lake", "Out", *options)).stop()
    assert second.record("votes")["votes"] == {"Lake": 1, "Out": 0}


@pytest.mark.full
def test_a_page_has_the_same_data_alone_and_behind_a_home_page(web, guest):
    first = web("list.html")
    assert not guest(first.url).write({"milk": 1})
    first.stop()
    assert "milk" in stored(guest(web("--only", "map", "--add", "list.html").url, "list"))


LOGGER = """
def start(page):
    log = page.node.eventlog(page.group)
    state, notes = page.node.state(f"{page.name} visits"), page.node.document(f"{page.name} notes")

    @page.call
    def visit(guest):
        log.append("visit").wait_stored(60)
        state["count"] = state.get("count", 0) + 1
        notes["text"] += "x"
        return len(list(log.read(since="beginning").at_hand())), state["count"], len(notes["text"])
"""


@pytest.mark.full
def test_each_added_page_keeps_its_data_whichever_pages_are_beside_it(web, guest, tmp_path):
    visits = {"ant": 0, "bee": 0}
    for name in visits:
        (tmp_path / name).mkdir()
        (tmp_path / name / "index.html").write_text("<title>Log</title>")
        (tmp_path / name / "program.py").write_text(LOGGER)
    for names in ("ant", "bee"), ("bee",), ("ant",), ("bee", "ant"):
        host = web("--only", "map", *(f"--add={name}" for name in names))
        for name in names:
            visits[name] += 1
            assert guest(host.url, name).call("visit") == [visits[name]] * 3
        host.kill()


PRINTER = """
def start(page):
    @page.call
    def order(guest):
        jobs, log = page.node.jobs("PRINT"), page.node.eventlog("ORDERS")
        jobs.put("a page")
        log.append("a page").wait_stored(60)
        return len(jobs.list()), len(list(log.read(since="beginning").at_hand()))
"""


@pytest.mark.full
def test_jobs_and_logs_that_a_call_opens_stay_with_its_page(web, guest, tmp_path):
    for name in "ant", "bee", "cat":
        (tmp_path / name).mkdir()
        (tmp_path / name / "index.html").write_text("<title>Print</title>")
    (tmp_path / "bee/program.py").write_text(PRINTER)
    for count, names in enumerate([("ant", "bee", "cat"), ("bee",), ("cat", "bee", "ant")], 1):
        host = web("--only", "map", *(f"--add={name}" for name in names))
        assert guest(host.url, "bee").call("order") == [count, count]
        host.kill()


FRIDGE = """<!doctype html><title>Fridge</title><body><script type="module">
  import { join } from "./zyre.js";
  const room = await join();
  window.list = await room.state();
  room.subscribe("fridge/temp", (value) => document.body.append(`${value} degrees `));
  window.add = () => room.remote("add")(1, 2).catch(({ message }) => message);
  window.forbidden = () => room.remote("defrost")().catch(({ message }) => message);
</script>"""


@pytest.mark.full
def test_an_open_page_goes_on_and_reaches_a_program_without_groups(web, browser, port, tmp_path):
    (tmp_path / "fridge.html").write_text(FRIDGE)
    first = web("fridge.html")
    phone = browser.open(first.url)
    phone.until("window.list")
    phone.run("list.set({ milk: 1 })")
    first.kill()
    with zyre.Node("sensor", interface="lo", port=port) as node:

        @node.function
        def add(x: int, y: int) -> int:
            return x + y

        @node.function
        def defrost() -> None: ...

        node.publish("fridge/temp", 4, retain=True)
        second = web(
            "fridge.html", "--group", "fridge/temp", "--function", "add", "--http", first.http, "--name", "hall"
        )
        node.wait_for("hall", timeout=PATIENCE)
        for page in (phone, browser.open(second.url)):
            page.says("4 degrees")
            page.until("list.data.milk === 1")
            until(lambda page=page: page.run("add()") == 3)
            assert "does not include the function" in page.run("forbidden()")
