"""The example with Yjs and y-websocket from npm, in Chromium."""

import pytest

import zyre
from tests.support.nodes import until
from tests.web.npm_setup import TARGET, build
from zyre.web import serve

pytest.importorskip("pycrdt", reason="the extra documents is not installed")
pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def page():
    """The folder with the built page."""
    if not TARGET.exists():
        pytest.skip("Yjs is not installed: python -m tests.web.npm_setup")
    return build()


def write(page, text, at):
    """Type at a place, as a person does."""
    page.until("!document.querySelector('textarea').disabled")
    page.run(
        f"document.querySelector('textarea').focus(), document.querySelector('textarea').setSelectionRange({at}, {at})"
    )
    page.call("Input.insertText", text=text)


def shows(text):
    return f"document.querySelector('textarea').value === {text!r}"


def test_browsers_and_nodes_write_one_text(browser, node, port, page):
    with (
        zyre.Node("office", interface="lo", port=port) as office,
        serve(node, page, documents=["notes"]) as site,
    ):
        notes, others = (peer.document("notes", initial="Minutes")["text"] for peer in (node, office))
        mia, bob = browser.open(site.url), browser.open(site.url)
        write(mia, " \U0001f600", 7)
        bob.until(shows("Minutes \U0001f600"))
        write(bob, "Our ", 0)
        mia.until(shows("Our Minutes \U0001f600"))
        assert mia.run("document.querySelector('textarea').selectionStart") == 14, (
            "the cursor is behind the same letter"
        )
        mia.call("Input.insertText", text="!")
        bob.until(shows("Our Minutes \U0001f600!"))
        until(lambda: str(others) == str(notes) == "Our Minutes \U0001f600!", "the nodes have the text")
        bob.go("about:blank")
        others += " Bye"
        mia.until(shows("Our Minutes \U0001f600! Bye"))
        stranger = browser.open(site.url + "x")
        stranger.until("document.body.innerText.includes('This link is not valid')")


@pytest.mark.full
def test_a_composed_word_survives_an_edit_of_others(browser, node, page):
    with serve(node, page, documents=["notes"]) as site:
        notes = node.document("notes", initial="Minutes")["text"]
        mia, bob = browser.open(site.url), browser.open(site.url)
        write(mia, " ", 7)
        mia.call("Input.imeSetComposition", text="ni", selectionStart=2, selectionEnd=2)
        bob.until(shows("Minutes ni"))
        notes.insert(0, "Our ")
        bob.until(shows("Our Minutes ni"))
        mia.call("Input.insertText", text="\u4f60")
        for one in (mia, bob):
            one.until(shows("Our Minutes \u4f60"))


@pytest.mark.full
def test_unsent_edits_survive_their_page(browser, node, page):
    with serve(node, page, documents=["notes"]) as site:
        notes, mia = node.document("notes", initial="Minutes")["text"], browser.open(site.url)
        mia.until(shows("Minutes"))
        mia.run("WebSocket.prototype.send = () => {}, 0")
        write(mia, "Our ", 0)
        mia.run("""indexedDB.databases().then(([{ name }]) => new Promise((done) => {
            indexedDB.open(name).onsuccess = ({ target }) => {
                target.result.transaction("updates").objectStore("updates").count().onsuccess = () => done();
            };
        }))""")  # waits for the running transaction
        mia.go("chrome://kill")
        browser.open(site.url, beside=mia).until(shows("Our Minutes"))
        until(lambda: str(notes) == "Our Minutes")
