"""``zyre web photos``."""

import io
import os
import zipfile
from pathlib import Path

import pytest
from PIL import Image

from tests.pages.content import GPS, PLACE, TAKEN, photo
from tests.support.nodes import until

NAMES = "[...document.querySelectorAll('#wall li:not(.gone) img')].map((one) => one.alt)"


def shows(page, *names):
    page.until(f"JSON.stringify({NAMES}) === JSON.stringify({list(names)})")


@pytest.mark.slow
def test_photos_of_the_host_leave_without_their_place(web, guest, tmp_path):
    original = photo(tmp_path / "Lake \u00e4.jpg").read_bytes()
    cousin = guest(web("photos", tmp_path).url)
    sent = cousin.file("Lake \u00e4.jpg").content
    assert (PLACE in sent, len(sent), sent[-50_00:]) == (False, len(original), original[-50_00:])
    assert cousin.file("Lake \u00e4.jpg", Range="bytes=100-399").content == sent[100:400]
    assert PLACE not in cousin.file("Lake \u00e4.jpg", Range="bytes=0-9,100-399").content
    assert b"Exif" not in cousin.post("preview", name="Lake \u00e4.jpg").content
    with zipfile.ZipFile(io.BytesIO(cousin.http.get(cousin.address("all")).content)) as archive:
        (entry,) = archive.infolist()
        assert (entry.filename, entry.date_time) == ("Lake \u00e4.jpg", (2024, 7, 14, 18, 30, 4))
        assert archive.read(entry) == sent
    assert (tmp_path / "Lake \u00e4.jpg").read_bytes() == original


@pytest.mark.slow
def test_only_its_owner_and_the_host_remove_a_picture(web, guest, tmp_path):
    photo(tmp_path / "host.jpg")
    command = web("photos", tmp_path)
    mia, ben, host = guest(command.url), guest(command.url), guest(command.host_url)
    mia.upload("mia.jpg", b"picture")
    assert [ben.post("remove", name="mia.jpg").status_code, mia.post("remove", name="host.jpg").status_code] == [
        409
    ] * 2
    ticket = mia.call("remove", name="mia.jpg")
    ben.upload("mia.jpg", b"another")
    assert mia.call("restore", ticket=ticket) == "mia (2).jpg"
    assert [mia.post("remove", name="mia.jpg").status_code, ben.post("remove", name="mia (2).jpg").status_code] == [
        409
    ] * 2
    mia.call("restore", ticket=mia.call("remove", name="mia (2).jpg"))
    host.call("remove", name="mia.jpg")
    command.stop()
    assert sorted(path.name for path in tmp_path.rglob("*.jpg")) == ["host.jpg", "mia (2).jpg"]


@pytest.mark.slow
def test_a_photo_goes_from_a_phone_to_a_cousin(web, browser, tmp_path):
    mine = photo(tmp_path / "<b>beach.jpg", (600, 400), orientation=6)
    os.utime(mine, (1_720_000_000, 1_720_000_000))
    host = web("photos", tmp_path / "party")
    phone, cousin = browser.open(host.url), browser.open(host.url)
    phone.choose(mine)
    cousin.until("document.querySelector('#wall img')?.naturalHeight === 560")  # upright
    with Image.open(kept := tmp_path / "party" / mine.name) as picture:
        notes = picture.getexif()
        assert (picture.size, GPS in notes, notes.get_ifd(0x8769)[0x9003]) == ((600, 400), False, TAKEN)
    assert (kept.stat().st_size, kept.stat().st_mtime) == (mine.stat().st_size, 1_720_000_000)
    photo(tmp_path / "party" / "camera.jpg")
    shows(cousin, "camera.jpg", mine.name)
    cousin.touch("#wall .open")
    cousin.until("document.querySelector('#viewer img')?.naturalWidth === 1200")
    cousin.touch("#viewer .view", (0.9, 0.5), (0.5, 0.5), (0.1, 0.5))
    cousin.until("document.querySelector('#viewer img')?.naturalHeight === 600")
    assert not cousin.run("document.querySelector('#remove').checkVisibility({ visibilityProperty: true })")
    shows(phone, "camera.jpg", mine.name)
    phone.choose(mine)  # again, as after an interruption
    phone.touch("#wall li:last-child .open")
    phone.tap("Remove")
    until(lambda: not kept.exists())
    phone.tap("Undo")
    until(kept.exists)
    shows(cousin, "camera.jpg", mine.name)


@pytest.mark.full
def test_a_file_that_is_refused_does_not_keep_back_the_others(web, browser, tmp_path):
    """A second choice during an upload removed the message about a file of the first one."""
    (tmp_path / "empty.jpg").touch()
    for name in ("one.jpg.bak", "notes.txt"):
        (tmp_path / name).write_text(name)
    photo(tmp_path / "one.jpg"), photo(tmp_path / "two.jpg")
    phone = browser.open(web("photos", tmp_path / "party").url)
    phone.says("No pictures yet")
    phone.run("window.send = fetch, window.fetch = async (...all) => (await window.gate, send(...all)), 1")
    phone.run("window.gate = new Promise((open) => (window.open = open)), 1")
    phone.choose(*(tmp_path / name for name in ("empty.jpg", "one.jpg.bak", "notes.txt", "one.jpg")))
    phone.choose(tmp_path / "two.jpg")
    phone.run("window.open(), 1")
    phone.until("document.querySelectorAll('#wall li').length === 2")
    phone.says("empty.jpg: This file is empty.")
    phone.says("A file with this name is not accepted")
    phone.says("this page does not show such files")


@pytest.mark.full
def test_no_picture_moves_under_a_finger(web, browser, tmp_path):
    photo(tmp_path / "a.jpg"), photo(tmp_path / "b.jpg")
    phone = browser.open(web("photos", tmp_path).url)
    shows(phone, "b.jpg", "a.jpg")
    place = "document.querySelector('[alt=\"a.jpg\"]').getBoundingClientRect().toJSON()"
    before = phone.run(place)
    phone.run("dispatchEvent(new PointerEvent('pointerdown'))")
    (tmp_path / "b.jpg").unlink()
    photo(tmp_path / "c.jpg")
    phone.until("count.textContent === '2 pictures' && document.querySelector('#wall .gone')")
    shows(phone, "a.jpg")
    assert phone.run(place) == before
    phone.run("dispatchEvent(new PointerEvent('pointerup'))")
    shows(phone, "c.jpg", "a.jpg")


@pytest.mark.full
def test_hearts_count_across_two_computers(web, browser, tmp_path):
    photo(tmp_path / "north" / "goal.jpg"), photo(tmp_path / "south" / "cup.jpg")
    north, south = (web("photos", tmp_path / name, "--hearts", "--key", "w7hq3mzk") for name in ("north", "south"))
    mia, ben = browser.open(north.url), browser.open(south.url)
    for phone in (mia, ben):
        phone.until(f"{NAMES}.length === 2")
        phone.tap("for goal.jpg")
    for phone in (mia, ben):
        phone.until("document.querySelector('#wall .heart').ariaLabel === '2 hearts for goal.jpg'")
    north.process.kill()
    mia.until(f"document.querySelector('#all').href.includes(':{south.http}/')")
    mia.choose(photo(tmp_path / "late.jpg"))
    until((tmp_path / "south" / "late.jpg").exists)
    south.stop()
    assert Path(south.record("saved")["path"]).read_text("utf-8-sig").split() == ["picture,hearts", "goal.jpg,2"]


@pytest.mark.slow
def test_a_shout_to_a_page_without_guests_causes_no_warning(web, tmp_path):
    """The page of photos announces each new picture, also when all phones have left."""
    (folder := tmp_path / "bell").mkdir()
    (folder / "index.html").write_text("<title>Bell</title>")
    (folder / "program.py").write_text(
        "def start(page):\n    page.on_end(lambda: page.node.shout(page.group, 'bye'))\n"
    )
    assert "no other node" not in web("--add", folder, "--only", "none").stop()
