"""Pages take over the data that pages of a release have kept in the browser. See samples/README.md."""

import base64
import json

import pytest

import zyre
from tests.compatibility.make_browser_samples import LINK
from tests.compatibility.test_samples import SAMPLES, samples_of
from tests.pages.stage.test_hidden_key import IS_SPEAKER
from tests.pages.test_films import plays_after
from tests.support.nodes import expect, until
from tests.support.patience import PATIENCE
from tests.web.phones import PAGE, open_phone

RESTORE = """async (text) => {
    const bytes = (blob) => Uint8Array.from(atob(blob), (letter) => letter.charCodeAt());
    const { local, databases } = JSON.parse(text, (_, item) => item?.blob ? new Blob([bytes(item.blob)], item) : item);
    Object.assign(localStorage, local);
    for (const { name, version, tables } of databases) {
        const request = indexedDB.open(name, version);
        request.onupgradeneeded = () => {
            for (const { name, keyPath, keys, values } of tables) {
                const table = request.result.createObjectStore(name, { keyPath });
                values.forEach((value, index) => table.put(value, keyPath ? undefined : keys[index]));
            }
        };
        await new Promise((resolve) => (request.onsuccess = resolve));
        request.result.close();
    }
}"""

pytestmark = [pytest.mark.full, pytest.mark.lan]


@pytest.fixture(params=samples_of("browser.json"))
def kept(request):
    return json.loads((SAMPLES / request.param).read_text("utf-8"))


def restore(browser, host, storage):
    """Return a tab of a new phone that has this storage for the site."""
    tab = browser.open(host.url.replace("#", "zyre.css#"))
    tab.until("location.pathname === '/zyre.css'")
    tab.run(f"({RESTORE})({json.dumps(json.dumps(storage))})")
    return tab


def test_unsent_writes_and_messages_arrive(kept, web, browser, home, port):
    (home / "class.html").write_text(PAGE.replace("{ name:", "{ keepMessages: 1e10, name:"))
    with zyre.Node("desk", interface="lo", port=port, groups=["CLASS"]) as desk:
        host = web(home / "class.html", *LINK)
        expect(desk, zyre.Enter)
        open_phone(browser, host.url, beside=restore(browser, host, kept["unsent"]))
        shouts = [expect(desk, zyre.Shout, peer=kept["unsent"]["uuid"]).content for _ in range(2)]
        assert shouts == [(b"text",), (b"\0\xff",)]
        game = desk.state("CLASS")
        until(lambda: dict(game) == {"title": "Größe ✓", "blob": b"\0\xff"}, "the values")
        until(lambda: dict(game.map("votes")) == {"mia": "yes"} and game.counter("likes").value == 3, "map and counter")
        assert desk.eventlog("CLASS").read(since="beginning").get(PATIENCE).json() == "first"


def test_a_kept_film_plays_that_the_computer_lacks(kept, web, browser, tmp_path):
    host = web("films", tmp_path, *LINK)
    phone = browser.open(host.url, beside=restore(browser, host, kept["films"]))
    phone.tap("Pippi")
    plays_after(phone, 0.5)


@pytest.mark.parametrize("kept", samples_of("browser.json", since="b217c3594"), indirect=True)
def test_a_renamed_film_goes_on_at_its_place(kept, web, browser, tmp_path):
    """Only the stored fingerprint tells the film from the other one, which has the same size."""
    content = base64.b64decode(kept["place"].pop("film"))
    (tmp_path / "Ocean.mp4").write_bytes(content)
    (tmp_path / "Other.mp4").write_bytes(content[:-1] + b"?")
    host = web("films", tmp_path, *LINK)
    phone = browser.open(host.url, beside=restore(browser, host, kept["place"]))
    phone.until("/Ocean/.test(document.querySelector('#begun').innerText)")
    phone.says("Go on at 0:3")


@pytest.mark.parametrize("kept", samples_of("browser.json", since="480f5721"), indirect=True)
def test_a_draft_arrives_in_the_notes(kept, web, browser, tmp_path):
    host = web("notes", notes := tmp_path / "notes.md", *LINK)
    browser.open(host.url, beside=restore(browser, host, kept["draft"]))
    until(lambda: notes.exists() and notes.read_text("utf-8") == "Käse ✓", "the text in the file")


@pytest.mark.parametrize("kept", samples_of("browser.json", since="480f5721"), indirect=True)
def test_a_bookmark_with_an_alias_opens_the_speakers_view(kept, web, browser, home):
    for name, text in kept["alias"]["files"].items():
        (home / name).parent.mkdir(parents=True)
        (home / name).write_text(text)
    host = web("talk", *LINK)
    bookmark = host.url.partition("#")[0] + kept["alias"]["alias"]
    browser.open(bookmark, beside=restore(browser, host, kept["alias"])).until(IS_SPEAKER)
