"""``zyre web review``."""

import pytest
from PIL import Image, ImageOps

from tests.pages.content import PLACE, photo
from tests.support.nodes import until
from tests.web.browser import TABLET
from zyre.web.pages.review.edits import edited
from zyre.web.pages.review.stars import read_stars, write_stars


def upright(path):
    with Image.open(path) as picture:
        return ImageOps.exif_transpose(picture)


@pytest.mark.parametrize("orientation", range(1, 9))
def test_a_turn_changes_one_byte_of_a_jpeg(tmp_path, orientation):
    before = photo(path := tmp_path / "a.jpg", (60, 40), orientation).read_bytes()
    expected = upright(path).transpose(Image.Transpose.ROTATE_270)
    path.write_bytes(edited(before, None))
    assert upright(path).tobytes() == expected.tobytes()
    assert sum(old != new for old, new in zip(before, path.read_bytes(), strict=True)) == 1


def test_stars_keep_the_notes_of_other_programs(tmp_path):
    sidecar = tmp_path / "a.jpg.xmp"
    sidecar.write_text('<rdf:RDF><rdf:Description darktable:history="7"/></rdf:RDF>')
    for stars in (4, 2):
        write_stars(tmp_path / "a.jpg", stars)
        assert read_stars(tmp_path / "a.jpg") == stars
    assert ('darktable:history="7"' in sidecar.read_text(), sidecar.read_text().count("Rating")) == (True, 1)


@pytest.mark.slow
def test_originals_survive_a_crash_until_they_are_confirmed(web, guest, tmp_path):
    a, b = photo(tmp_path / "DCIM" / "a.jpg"), photo(tmp_path / "b.jpg")
    (tmp_path / "half.jpg").write_bytes(b.read_bytes()[:50])
    originals, time = [a.read_bytes(), b.read_bytes()], a.stat().st_mtime_ns
    mia = guest((first := web("review", tmp_path)).url)
    mia.call("crop", name="DCIM/a.jpg", box=[0, 0, 0.5, 0.5])
    mia.call("turn", name="DCIM/a.jpg")
    mia.call("delete", name="b.jpg")
    assert (upright(a).size, a.stat().st_mtime_ns, b.exists()) == ((400, 600), time, False)
    for box in ([0, 0, 2, 1], [0.5, 0, 0.5, 1], [0, 0, "1", 1], []):
        assert mia.post("crop", name="DCIM/a.jpg", box=box).status_code == 409
    assert "cannot be read" in mia.post("turn", name="half.jpg").text
    first.process.kill()
    first.end()
    mia = guest((second := web("review", tmp_path)).url)
    mia.call("revert", name="DCIM/a.jpg")
    cropped, deleted = mia.call("removed")
    assert (cropped["name"], cropped["isVersion"], deleted["isVersion"]) == ("DCIM/a.jpg", True, False)
    assert mia.call("restore", ticket=deleted["ticket"]) == "b.jpg"
    assert [a.read_bytes(), b.read_bytes()] == originals
    mia.call("turn", name="b.jpg")
    mia.call("confirm")
    assert mia.call("restore", ticket=mia.call("removed")[0]["ticket"]) == "b (2).jpg"
    assert (tmp_path / "b (2).jpg").read_bytes() == originals[1]
    assert second.stop() == ""
    assert not (tmp_path / ".zyre-originals").exists()


@pytest.mark.slow
def test_a_tablet_rates_crops_and_deletes_while_the_camera_writes(web, browser, tmp_path):
    tablet = browser.open(web("review", tmp_path).url, TABLET)
    tablet.says("Waiting for the first photo")
    for name in ("1.jpg", "2.jpg"):
        path = photo(tmp_path / "100CANON" / name)
        tablet.until(f"document.querySelector('#picture [alt=\"100CANON/{name}\"]')?.naturalWidth === 1200")
    assert tablet.run("document.querySelector('#picture').clientHeight") > 200
    tablet.tap("4 stars")
    until(lambda: read_stars(path) == 4)
    tablet.tap("Crop")
    tablet.touch("[data-edges='23']", (0.5, 0.5), (-1, -1), (-3, -2))
    tablet.tap("Crop to the frame")
    tablet.until("document.querySelector('#picture img').naturalWidth % 1200")
    tablet.until("!document.querySelector('#picture img').style.backgroundImage")
    assert upright(path).width < 900
    tablet.tap("Delete")
    until(lambda: not path.exists())
    tablet.tap("Undo")
    until(path.exists)
    tablet.tap("Keep or delete")
    tablet.until("document.activeElement.matches('#confirming .main')")
    assert tablet.run("[...document.querySelectorAll('dialog .main')].map((one) => one.innerText)") == [
        "Keep the originals"
    ]
    tablet.tap("Move 1 original to the trash")
    until(lambda: not (tmp_path / ".zyre-originals").exists())


@pytest.mark.slow
def test_only_the_host_has_the_place_of_a_photo(web, guest, tmp_path):
    data, folder = photo(tmp_path / "mine.jpg").read_bytes(), photo(tmp_path / "shots" / "camera.jpg").parent
    mia = guest(web("review", folder).url)
    assert [mia.upload(name, data).json()["name"] for name in ("mine.jpg", "again.jpg")] == ["mine.jpg"] * 2
    assert (folder / "mine.jpg").read_bytes() == data
    for name in ("mine.jpg", "camera.jpg"):
        for answer in (mia.file(name), mia.post("preview", name=name, large=True)):
            assert (answer.status_code, PLACE in answer.content) == (200, False)
