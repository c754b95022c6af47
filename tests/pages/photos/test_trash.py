"""Whatever the wall and the review remove is in the one trash, and no tap acts on another photo."""

import os
import time

import pytest

from tests.pages import taps
from tests.pages.content import photo
from tests.pages.host import at
from tests.pages.remote import press
from tests.pages.test_photos import shows
from tests.support.nodes import until
from zyre.files import Trash
from zyre.files.trash.trash_bin import TrashBin
from zyre.web.pages.photos.looks import key_of
from zyre.web.pages.review.originals import Originals
from zyre.web.site.page_trash import PageTrash, new_ticket

MIA = "5a" * 16
REMOVING_CALLS = {"photos": "remove", "review": "delete"}
TWINS = ("a.JPG", "a.CR2", "a.xmp", "a.CR2.xmp")


def contents(folder):
    return {path.name: path.read_bytes() for path in folder.iterdir() if path.is_file()}


def twins(folder):
    for name in TWINS[1:]:
        photo(folder / TWINS[0], (60, 40)).with_name(name).write_text(name)
    for name in TWINS:
        os.utime(folder / name, (1e9, 1e9))
    return [folder / name for name in TWINS]


def crash(host):
    host.process.kill()
    host.end()


def double_tap(page, selector):
    """The second tap follows the first as soon as the screen has changed, at the latest after 180 ms."""
    page.until(f"document.querySelector({selector!r})?.checkVisibility() && !document.querySelector('[data-settling]')")
    box = page.run(f"document.querySelector({selector!r}).getBoundingClientRect().toJSON()")
    place = {"x": box["x"] + box["width"] / 2, "y": box["y"] + box["height"] / 2, "button": "left", "clickCount": 1}
    for pause in (0.18, 0):
        for kind in ("mousePressed", "mouseReleased"):
            page.call("Input.dispatchMouseEvent", type=kind, **place)
        time.sleep(pause)


@pytest.mark.parametrize("named", ["a.JPG", "a.CR2", ""])
def test_the_command_restores_twins_together(tmp_path, named):
    files, before = twins(tmp_path), contents(tmp_path)
    PageTrash(tmp_path).remove_together(files, by="Mia", ticket=new_ticket(""))
    assert contents(tmp_path) == {}
    Trash(tmp_path).restore(named)
    assert contents(tmp_path) == before


def test_the_restore_of_a_folder_gives_a_new_photo_no_old_twins(tmp_path):
    PageTrash(tmp_path).remove_together(twins(tmp_path), by="Mia", ticket=new_ticket(""))
    (tmp_path / "a.JPG").write_text("new")
    Trash(tmp_path).restore()
    assert contents(tmp_path) == {"a.JPG": b"new"}


def test_twins_stay_together_if_one_cannot_be_moved(tmp_path, monkeypatch):
    files, before, delete = twins(tmp_path), contents(tmp_path), TrashBin.delete

    def fill_disk(self, file, *more, **options):
        if file.suffix == ".xmp":
            raise OSError(28, "No space left on device")
        delete(self, file, *more, **options)

    monkeypatch.setattr(TrashBin, "delete", fill_disk)
    with pytest.raises(OSError, match="No space"):
        PageTrash(tmp_path).remove_together(files, by="Mia", ticket=new_ticket(""))
    assert contents(tmp_path) == before


def test_a_long_name_is_shortened_for_all_twins_alike(tmp_path):
    files = [tmp_path / ("m" * 247 + ending) for ending in (".jpg", ".jpg.xmp")]
    for path in files:
        path.touch()
    (trash := PageTrash(tmp_path)).remove_together(files, by="", ticket="one")
    files[0].touch()
    picture, sidecar = trash.restore(trash.find("one")).values()
    assert (picture.endswith(" (2).jpg"), sidecar) == (True, f"{picture}.xmp")


def test_what_a_review_of_version_1_1_has_kept_moves_to_the_trash(tmp_path):
    kept = {
        "deleted/7/day/a.jpg": "day/a.jpg",
        "attached/7/original": ".zyre-originals/edited/day/a.jpg",
        "attached/7/sidecar": "day/a.jpg.xmp",
        "attached/7/sidecar.XMP": "day/a.XMP",
        "replaced/8/b.jpg": "b.jpg",
    }
    for place, name in kept.items():
        (path := tmp_path / ".zyre-originals" / place).parent.mkdir(parents=True, exist_ok=True)
        path.write_text(name)
    Originals(trash := PageTrash(tmp_path))
    assert not (tmp_path / ".zyre-originals").exists()
    assert [len(trash.restore(removal)) for removal in trash.removals()] == [1, 4]
    assert [(tmp_path / name).read_text() for name in kept.values()] == [*kept.values()]


@pytest.mark.slow
@pytest.mark.parametrize("page", REMOVING_CALLS)
def test_twins_are_removed_and_restored_singly_after_a_crash(web, guest, tmp_path, page):
    folder = tmp_path / "DCIM" / "100CANON"
    twins(folder), photo(other := tmp_path / "DCIM" / "101CANON" / "a.JPG", (40, 60))
    link = "host_url" if page == "photos" else "url"  # a review has no link for its host
    before, host = contents(folder), guest(getattr(first := web(page, tmp_path), link))
    for name in ("DCIM/100CANON/a.JPG", "DCIM/101CANON/a.JPG"):
        host.call(REMOVING_CALLS[page], name=name)
    assert (contents(folder), len(Trash(tmp_path).files())) == ({}, 5)
    crash(first)
    (folder / "a.JPG").write_text("new")
    host = guest(getattr(web(page, tmp_path), link))
    ticket = host.call("removed")[1]["ticket"]
    assert host.post("removed_preview", ticket=ticket).content.startswith(b"\xff\xd8")
    assert host.call("restore", ticket=ticket) == "DCIM/100CANON/a (2).JPG"
    assert contents(folder) == {"a.JPG": b"new"} | {f"a (2){name[1:]}": data for name, data in before.items()}
    assert (other.exists(), host.post("restore", ticket=ticket).status_code) == (False, 409)


@pytest.mark.slow
def test_a_guest_keeps_the_right_to_its_own_pictures_across_a_crash(web, guest, tmp_path):
    (left := tmp_path / ".zyre-removed" / "7" / "old.jpg").parent.mkdir(parents=True)
    left.write_text("old")
    mia = guest((first := web("photos", tmp_path)).url, secret=MIA)
    for name in ("b.jpg", "c.jpg", "a.jpg"):
        mia.upload(name, name.encode())
    (tmp_path / "a.CR2").write_text("the host's")
    crash(first)
    seen = key_of(tmp_path, "b.jpg")
    (tmp_path / "b.jpg").write_text("other")
    second = web("photos", tmp_path)
    mia, ben, host = guest(at(second, first.url), secret=MIA), guest(second.url), guest(second.host_url)
    assert mia.post("remove", name="b.jpg").is_error
    assert host.post("remove", name="b.jpg", key=seen).is_error
    own, moderated = mia.call("remove", name="a.jpg"), host.call("remove", name="c.jpg")
    assert contents(tmp_path).keys() == {"a.CR2", "b.jpg"}
    lists = [[one["name"] for one in who.call("removed")] for who in (ben, mia, host)]
    assert lists == [[], ["a.jpg"], ["c.jpg", "a.jpg", "old.jpg"]]
    for call in ("restore", "removed_preview"):
        assert ben.post(call, ticket=own).is_error
        assert mia.post(call, ticket=moderated).is_error


@pytest.mark.slow
def test_the_review_changes_only_the_version_that_the_guest_sees(web, guest, tmp_path):
    photo(tmp_path / "a.jpg", (60, 40))
    mia = guest(web("review", tmp_path).url)
    (listed,) = mia.file().json()
    subject = {"name": "a.jpg", "version": [listed["changed"], listed["size"]]}
    for call in ("turn", "turn"):
        mia.call(call, **subject)
    during_the_turns = [(listed["changed"] + (tmp_path / "a.jpg").stat().st_ctime) / 2, listed["size"]]
    mia.call("turn", name="a.jpg", version=during_the_turns)
    assert "just changed" in mia.post("crop", box=[0, 0, 1, 0.5], **subject).text
    other = photo(tmp_path / "a.jpg", (90, 40)).read_bytes()
    for call, fields in {"turn": {}, "revert": {}, "delete": {}, "rate": {"stars": 1}}.items():
        assert "just changed" in mia.post(call, **subject, **fields).text
    assert contents(tmp_path) == {"a.jpg": other}


@pytest.mark.slow
def test_a_double_tap_on_close_does_not_reach_the_wall(web, browser, tmp_path):
    photo(tmp_path / "a.jpg", (60, 40))
    phone = browser.open(web("photos", tmp_path, "--hearts").url)
    taps.tap_at(phone, taps.place_of(phone, "#wall .open"))
    phone.until("viewer.open")
    phone.run("window.taps = 0, document.addEventListener('click', () => taps++)")
    taps.double_tap(phone, "#close", "!viewer.open")
    assert phone.run("taps") == 1


@pytest.mark.slow
def test_a_double_tap_and_a_late_tap_spare_the_other_photos_of_a_review(web, browser, tmp_path):
    for name in ("1.jpg", "2.jpg", "3.jpg"):
        photo(tmp_path / name, (60, 40))
    phone = browser.open(web("review", tmp_path).url)
    phone.says("3.jpg")
    double_tap(phone, "#delete")
    phone.says("Deleted: 3.jpg")
    # Press Delete and a star at the moment at which the next photo takes the screen.
    phone.run("""new MutationObserver((_, observer) => {
        if (document.querySelector("#picture img").alt !== "4.jpg") return;
        observer.disconnect();
        window.settling = [...document.querySelectorAll("#tools button, #stars button")].map((one) => one.ariaDisabled);
        for (const key of ["5", "Delete"]) dispatchEvent(new KeyboardEvent("keydown", { key }));
    }).observe(document.querySelector("#picture img"), { attributes: true })""")
    phone.until("!document.querySelector('#strip [alt=\"3.jpg\"]')")
    photo(tmp_path / "4.jpg", (60, 40))
    phone.until("window.settling")
    assert set(phone.run("settling")) == {"true"}
    phone.tap("Trash")
    phone.tap("Restore")
    phone.says("The trash is empty")
    assert contents(tmp_path).keys() == {"1.jpg", "2.jpg", "3.jpg", "4.jpg"}


@pytest.mark.slow
def test_hearts_follow_their_picture_through_the_trash(web, browser, tmp_path):
    photo(tmp_path / "a.jpg", (60, 40)), photo(tmp_path / "b.jpg", (60, 40))
    phone = browser.open(web("photos", tmp_path, "--hearts").host_url)
    shows(phone, "b.jpg", "a.jpg")
    double_tap(phone, "#wall .heart")
    phone.until("document.querySelector('[aria-label=\"1 heart for b.jpg\"]:not(.unsure)')")
    phone.touch("[alt='b.jpg']")
    double_tap(phone, "#remove")
    shows(phone, "a.jpg")
    photo(tmp_path / "b.jpg", (40, 60))
    phone.until("document.querySelector('#wall [aria-label=\"0 hearts for b.jpg\"]')")
    phone.tap("Trash")
    phone.tap("Restore")
    phone.until("document.querySelector('#wall [aria-label=\"1 heart for b (2).jpg\"]')")
    press(phone, "Escape")
    until(lambda: contents(tmp_path).keys() == {"a.jpg", "b.jpg", "b (2).jpg"})
