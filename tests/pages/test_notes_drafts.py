"""Text that was typed into the notes arrives once, whichever tab sends it."""

import json
from random import Random

import pytest

from tests.support.nodes import until
from tests.web.phones import STORED, crash
from zyre.documents.replica import new_document
from zyre.web.pages.notes.receipts import Span, count_of, note_count

AREA = "document.querySelector('textarea')"
#: With ``lose = "answers"``, calls arrive but fail. With "calls", they do not arrive.
NETWORK = """window.send = fetch, window.fetch = async (...all) => {
    const answer = window.lose === "calls" || (await send(...all));
    if (window.lose) throw new TypeError("cut");
    return answer;
}, 0"""


def open_notes(browser, url, **options):
    tab = browser.open(url, **options)
    tab.until(f"{AREA}?.readOnly === false")
    tab.run(NETWORK)
    return tab


def append(tab, text):
    tab.run(f"{AREA}.value += {text!r}, {AREA}.dispatchEvent(new Event('input'))")


def test_receipts_of_two_computers_merge_and_stay_small():
    one, other = new_document(), new_document()
    for count in range(1, 300):
        note_count(one if count % 7 else other, Span(5, count - 1, count, True))
    other.apply_update(one.get_update())
    assert (count_of(other, 5), str(other["text"])) == (299, "")
    assert len(one.get_update()) < 50


@pytest.mark.full
def test_edits_count_once_after_the_computer_has_crashed(web, guest, tmp_path):
    mia = guest((host := web("notes", tmp_path / "notes.md")).url)
    mia.call("sync", base="", text="milk", ticket=f"{1:012} 0 4 counted")
    host.process.kill()
    host.end()
    mia = guest(web("notes", tmp_path / "notes.md").url)
    assert mia.call("sync", base="", text="milk, tea", ticket=f"{1:012} 0 9 counted")["count"] == 4
    assert mia.call("sync", base="milk", text="milk, tea", ticket=f"{1:012} 4 9 counted")["edits"] == []
    mia.call("sync", base="", text="tea", ticket=f"{2:012} 0 3 counted", repeated=True)  # of another person
    assert mia.call("sync", base="", text="")["edits"] == [[0, 0, "tea milk, tea"]]


@pytest.mark.full
@pytest.mark.parametrize("seed", range(2))
def test_each_line_arrives_once_after_cuts_and_crashes_of_two_tabs(web, browser, tmp_path, seed):
    host, random = web("notes", path := tmp_path / "notes.md"), Random(seed)
    tabs = [open_notes(browser, host.url)]
    tabs.append(open_notes(browser, host.url, beside=tabs[0]))
    lines = [chr(0x4E00 + number) * 2 for number in range(24)]
    for line in lines:
        random.shuffle(tabs)
        tabs[0].run(f"window.lose = {random.choice(['', 'answers', 'calls'])!r}")
        append(tabs[0], f"{line}\n")
        tabs[0].until("!document.body.innerText.includes('Saving')")
        if random.random() < 0.2:
            crash(tabs[0])
            tabs[0] = open_notes(browser, host.url, beside=tabs[1])
    for tab in tabs:
        tab.run("window.lose = ''")
        tab.says("Saved in")
    until(lambda: not tabs[0].run(STORED))
    host.stop()
    assert sorted(path.read_text("utf-8").split()) == lines


@pytest.mark.full
def test_a_text_that_version_0_3_has_stored_arrives_once(web, guest, browser, tmp_path):
    host = web("notes", path := tmp_path / "notes.md")
    tab = open_notes(browser, host.url)
    old = guest(host.url, secret=tab.run("localStorage.zyre"))
    change = {"base": "", "text": "milk", "ticket": "0.5"}
    old.call("sync", **change)
    item = f"localStorage['zyre-notes {old.welcome['groups'][0]} ' + location.hash]"
    tab.run(f"{item} = {json.dumps({'base': '', 'change': change, 'text': 'milk, tea'})!r}")
    tab.until(f"{AREA}.value === 'milk, tea' && !{item}")
    host.stop()
    assert path.read_text() == "milk, tea"


@pytest.mark.full
def test_people_read_that_a_text_cannot_be_stored_or_has_no_room(web, browser, tmp_path):
    host = web("notes", tmp_path / "notes.md")
    tab = open_notes(browser, host.url)
    append(tab, ("word " * 1000 + "\n") * 100)
    tab.says("The notes are full")
    crash(tab)
    tab = open_notes(browser, host.url, beside=tab)
    tab.says("An earlier text of this browser was not sent")
    tab.run("IDBObjectStore.prototype.put = Storage.prototype.setItem = () => { throw 'full' }, lose = 'calls'")
    append(tab, "tea")
    tab.says("cannot store it")
    tab.run("lose = ''")
    tab.says("Saved in")


@pytest.mark.full
def test_text_for_a_replaced_link_is_offered(web, browser, tmp_path):
    tab = open_notes(browser, (host := web("notes", tmp_path / "notes.md")).url)
    host.stop()
    append(tab, "milk")
    crash(tab)
    host = web("notes", tmp_path / "notes.md", "--new-link", "--http", host.http)
    open_notes(browser, host.url, beside=tab).says("written with another link")


@pytest.mark.full
@pytest.mark.only_on_linux("cannot limit the files of another process")
def test_the_page_says_when_the_disk_is_full(web, browser, tmp_path):
    import resource

    tab = open_notes(browser, (host := web("notes", path := tmp_path / "notes.md")).url)
    usual = resource.prlimit(host.process.pid, resource.RLIMIT_FSIZE)
    resource.prlimit(host.process.pid, resource.RLIMIT_FSIZE, (1, usual[1]))
    append(tab, "milk")
    tab.says("cannot write notes.md")
    resource.prlimit(host.process.pid, resource.RLIMIT_FSIZE, usual)
    tab.says("Saved in")
    assert path.read_text() == "milk"
