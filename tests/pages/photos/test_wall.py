"""Sending, ordering, saving and showing the pictures of the wall."""

import os
import shutil

import pytest

from tests.pages.content import PLACE, photo
from tests.pages.host import Host
from tests.pages.test_photos import NAMES, shows
from tests.support.nodes import until
from tests.web.browser import PROJECTOR
from tests.web.engines import in_engines
from zyre.web.pages.folder_obstacle import folder_obstacle
from zyre.web.pages.photos.chronology import Moment
from zyre.web.pages.photos.first_screen import first_files

#: A share sheet that refuses its first call, as browsers do if the tap was too long ago.
SHEET = """window.sheets = []; let calls = 0; navigator.canShare = () => true;
navigator.share = async ({ files }) => {
    if (!calls++) throw new DOMException("", "NotAllowedError");
    sheets.push(files.map(({ name, type, size }) => [name, type, size]));
}; 1"""


def album(folder, count):
    return [photo(folder / f"{number:03}.jpg", (60, 40)) for number in range(count)]


def slide(page, name):
    page.until(f"document.querySelector('#slides img:last-child')?.alt === '{name}'")


def test_the_first_screen_has_the_best_and_the_last_taken():
    files = [{"name": f"{number}", "time": number, "changed": 601} for number in range(1000)]
    files[5]["changed"] = 602  # a guest has added it, so it comes before a photo of the same second
    moments = {"5": Moment(2000, 0), "6": Moment(2000, 0), "4": Moment(2001, 3600)}
    first = first_files(files, moments, {"7": 1, "999": 2, "gone": 3}, since=601)
    names = [file["name"] for file in first]
    assert (names[:5], names[60:], first[0]["taken"]) == (["4", "5", "6", "999", "998"], ["7"], (2001, 3600))


def test_obstacles_of_a_folder(tmp_path, monkeypatch):
    assert folder_obstacle(tmp_path) is None
    assert "not there" in folder_obstacle(tmp_path / "card").sentence
    full = shutil.disk_usage(tmp_path)._replace(free=0)
    monkeypatch.setattr(shutil, "disk_usage", lambda folder: full)
    assert "full" in folder_obstacle(tmp_path).sentence
    monkeypatch.setattr(os, "access", lambda *_: False)
    assert "cannot be written" in folder_obstacle(tmp_path).sentence


@pytest.mark.full
@pytest.mark.parametrize("page", ["photos", "review"])
def test_only_the_content_makes_a_duplicate(web, guest, tmp_path, page):
    hosts = photo(tmp_path / "host.jpg").read_bytes()
    mia = guest(web(page, tmp_path).url)
    uploads = [("copy.jpg", hosts), ("a.jpg", b"one"), ("b.jpg", b"one"), ("a.jpg", b"two"), ("a.jpg", b"two")]
    names = [mia.upload(name, data, time=1e9).json()["name"] for name, data in uploads]
    assert names == ["host.jpg", "a.jpg", "a.jpg", "a (2).jpg", "a (2).jpg"]
    assert {path.name for path in tmp_path.glob("*.jpg")} == set(names)
    assert mia.post("remove", name="host.jpg").is_error


@pytest.mark.full
def test_the_sender_reads_what_has_become_of_each_file(web, browser, tmp_path):
    first, second, third = album(tmp_path, 3)
    phone = browser.open(web("photos", tmp_path / "wall").url)
    phone.choose(first, second)
    phone.says("2 sent")
    phone.run("window.isOld = true, location.reload()")
    phone.until("!window.isOld && document.body.innerText.includes('2 sent')")
    os.utime(first, (1e9, 1e9))
    before, data = second.stat(), second.read_bytes()
    second.write_bytes(data.replace(b"Camera 7", b"Camera 8"))  # another photo with the same name, size and date
    os.utime(second, ns=(before.st_atime_ns, before.st_mtime_ns))
    third.write_bytes(b"")
    phone.choose(first, second, third)
    phone.says("1 sent, 1 was already there, 1 failed")
    shows(phone, "001 (2).jpg", "001.jpg", "000.jpg")
    assert not phone.run("performance.getEntriesByType('resource').some(({ name }) => name.includes('000.jpg?id='))")


@pytest.mark.full
def test_selected_pictures_are_downloaded_or_shared(web, browser, tmp_path):
    """Chromium drops the eleventh download of a burst, and shares at most ten files."""
    *wanted, _ = album(tmp_path / "wall", 13)
    phone = browser.open(web("photos", tmp_path / "wall").url)
    phone.says("Select")
    phone.call("Page.setDownloadBehavior", behavior="allow", downloadPath=str(saved := tmp_path / "saved"))

    def save_twelve():
        phone.tap("Select")
        phone.tap("All")
        phone.touch("[alt='012.jpg']")
        phone.tap("Save 12 pictures")

    save_twelve()
    phone.says("12 pictures sent to Downloads")
    sizes = {path.name: path.stat().st_size for path in wanted}
    until(lambda: {path.name: path.stat().st_size for path in saved.glob("*.jpg")} == sizes)
    assert PLACE not in (saved / "000.jpg").read_bytes()
    phone.tap("Done")
    phone.run(SHEET)
    save_twelve()
    phone.tap("Save 10 pictures")
    phone.says("12 pictures passed on")
    files = [[name, "image/jpeg", size] for name, size in sizes.items()]
    assert phone.run("sheets") == [files[:10], files[10:]]


@pytest.mark.full
def test_an_iphone_learns_the_way_to_its_gallery_and_the_files_that_failed(web, browser, tmp_path):
    album(tmp_path, 1)
    with photo(tmp_path / "packed.jpg", (60, 40)).open("ab") as file:
        file.write(b"\0\0\0\x10ftypisom\0\0\0\0" * 20)  # too many films to search them for a place
    (tmp_path / "text.jpg").write_text("no picture")
    phone = browser.open("about:blank")
    phone.call("Emulation.setUserAgentOverride", userAgent="iPhone")
    phone.go(web("photos", tmp_path).url)
    shows(phone, "packed.jpg", "000.jpg")
    phone.call("Page.setDownloadBehavior", behavior="deny")
    phone.tap("Select")
    phone.tap("Save all as pictures")
    for text in ("1 picture sent to Downloads, 1 not saved", "packed.jpg: This file is not sent", "Save to Photos"):
        phone.says(text)
    phone.until("document.querySelector('#originals img').naturalWidth === 60")


@pytest.mark.full
def test_best_and_newest_on_a_narrow_phone(web, browser, tmp_path):
    album(tmp_path, 2)
    phone = browser.open(web("photos", tmp_path, "--hearts").host_url, (320, 568))
    phone.tap("for 000.jpg")
    phone.until("document.querySelector('.heart[aria-pressed=true]')")
    phone.tap("Best")
    shows(phone, "000.jpg", "001.jpg")
    phone.tap("Newest")
    shows(phone, "001.jpg", "000.jpg")
    for bar, opener in (("#add", "#best"), ("#views", "#wall .open"), ("#viewer .bar", "#close")):
        controls = f"[...document.querySelectorAll('{bar} :is(button, .button):not([hidden])')]"
        boxes = phone.run(f"{controls}.map((one) => one.getBoundingClientRect().toJSON())")
        assert all(box["top"] == boxes[0]["top"] and 0 <= box["left"] <= box["right"] - 44 <= 276 for box in boxes), bar
        phone.touch(opener)
        phone.until(f"document.querySelector('#viewer').open === {str('open' in opener).lower()}")


@pytest.mark.full
@in_engines()
def test_a_large_wall_has_only_the_tiles_near_the_screen(web, browser, tmp_path):
    album(tmp_path, 600)
    phone = browser.open(web("photos", tmp_path).url)
    phone.until(f"{NAMES}[0] === '599.jpg' && {NAMES}.length > 100")
    height = phone.run("document.body.scrollHeight")
    phone.run(f"scrollTo(0, {height})")
    phone.until("document.querySelector('[alt=\"000.jpg\"]')?.naturalWidth")
    assert len(phone.run(NAMES)) < 300
    assert phone.run("document.body.scrollHeight") == pytest.approx(height, abs=5)


@pytest.mark.full
@in_engines()
def test_the_slide_show_takes_in_new_pictures_and_skips_damaged_ones(web, browser, tmp_path):
    album(tmp_path, 1)
    screen = browser.open(web("photos", tmp_path).url, PROJECTOR)
    screen.tap("Slide show")
    slide(screen, "000.jpg")
    screen.press("Enter")
    screen.says("Paused")
    (tmp_path / "cut.jpg").write_bytes(b"\xff\xd8")
    for count, name in enumerate(("early.jpg", "late.jpg"), 2):
        photo(tmp_path / name)
        screen.until(f"document.querySelector('#count').textContent === '{count} pictures'")
    screen.press("ArrowRight")
    slide(screen, "early.jpg")
    (tmp_path / "early.jpg").unlink()
    slide(screen, "late.jpg")
    screen.press("Enter")
    slide(screen, "000.jpg")
    screen.run("history.back()")
    screen.until("!document.querySelector('#show').open && !document.fullscreenElement")


@pytest.mark.full
@in_engines("webkit")
def test_all_downloads_arrive_in_webkit_without_encryption(stack, port, browser, tmp_path):
    sizes = {path.name: path.stat().st_size for path in album(tmp_path, 12)}
    phone = browser.open(stack.enter_context(Host("photos", tmp_path, port=port, interface="va")).url)
    phone.tap("Select")
    assert not phone.run("isSecureContext")
    phone.tap("Save all as pictures")
    phone.says("12 pictures sent to Downloads")
    until(lambda: {path.name: path.stat().st_size for path in browser.folder.rglob("*.jpg")} == sizes)


@pytest.mark.full
def test_large_folders_are_read_for_sharing_only_when_a_second_computer_comes(web, guest, tmp_path):
    north, south, options = tmp_path / "north", tmp_path / "south", ("--hearts", "--key", "w7hq3mzk")
    for folder in (north, south):
        album(folder, 201)
        photo(folder / f"{folder.name}.jpg")
    assert guest(web("photos", north, *options).url).call("about")["count"] == 202
    assert not (north / ".zyre-share").exists()
    web("photos", south, *options)
    until(lambda: (north / "south.jpg").exists() and (south / "north.jpg").exists())
