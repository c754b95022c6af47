"""Photos and films are in the order in which they were taken, whatever their names and file dates say."""

import io
import os
import struct
from datetime import datetime

import pytest
from PIL import Image

from tests.pages.content import GPS, PLACE, exif, film, landscape, needs_ffmpeg
from tests.pages.photos.test_wall import slide
from tests.pages.test_photos import shows
from zyre.web.files.media.endings import FILMS, PICTURES
from zyre.web.files.shared_folder import SharedFolder, Sharing
from zyre.web.limits import WebLimits
from zyre.web.pages.photos import chronology
from zyre.web.pages.photos.capture_time import read_capture_time
from zyre.web.pages.photos.chronology import Chronology

#: Pillow writes no metadata into these.
PICTURES_WITHOUT_DATE = (".gif", ".bmp")
#: ffmpeg writes no creation time into these.
FILMS_WITHOUT_DATE = (".avi", ".wmv", ".flv", ".mpg", ".mpeg", ".ts", ".mts", ".m2ts", ".ogv")


def shot(path, clock, offset=None, subseconds=None):
    """A photo of 14 August 2025, with its place."""
    notes = exif()
    fields = {0x9003: f"2025:08:14 {clock}", 0x9011: offset, 0x9291: subseconds}
    notes.get_ifd(0x8769).update({tag: text for tag, text in fields.items() if text})
    picture = landscape(path.name, (64, 48))
    path.parent.mkdir(exist_ok=True)
    if path.suffix in (".heic", ".heif"):
        pytest.importorskip("pillow_heif").from_pillow(picture).save(data := io.BytesIO(), exif=notes.tobytes())
        path.write_bytes(data.getvalue())
    else:
        picture.save(path, exif=notes.tobytes())
    return path


def clip(path, created, *more):
    codecs = ("libvpx", "libvorbis") if path.suffix == ".webm" else ("libx264", "aac")
    return film(path, 1, *codecs, "-metadata", f"creation_time={created}", *more)


def stated(path, modified=0):
    found = read_capture_time(path, modified)
    return found and found.time.isoformat()


def order_of(folder):
    files = SharedFolder(folder, WebLimits(), Sharing())
    files.files()
    times = Chronology(files)
    moments = next(moments for moments, is_complete in (times.update() for _ in range(100)) if is_complete)
    return sorted(moments, key=lambda name: moments[name].seconds)


@pytest.mark.parametrize("ending", [ending for ending in PICTURES if ending not in PICTURES_WITHOUT_DATE])
def test_each_picture_format_tells_its_time(tmp_path, ending):
    path = shot(tmp_path / f"IMG_20200101_000000{ending}", "10:00:01", "-03:30", "25")
    assert stated(path) == "2025-08-14T10:00:01.250000-03:30"


@needs_ffmpeg
@pytest.mark.parametrize("ending", [ending for ending in FILMS if ending not in FILMS_WITHOUT_DATE])
def test_each_film_format_tells_its_time(tmp_path, ending):
    assert stated(clip(tmp_path / f"a{ending}", "2025-08-14T08:00:00Z")) == "2025-08-14T08:00:00+00:00"


@needs_ffmpeg
def test_films_of_phones_tell_their_zone(tmp_path):
    tag = ("-movflags", "use_metadata_tags", "-metadata", "com.apple.quicktime.creationdate=2025-08-14T10:00:00+0900")
    assert stated(clip(tmp_path / "IMG_1.MOV", "2025-09-01T00:00:00Z", *tag)) == "2025-08-14T10:00:00+09:00"
    assert stated(clip(tmp_path / "VID_20250814_100000.mp4", "2025-08-14T04:30:40Z")) == "2025-08-14T10:00:00+05:30"
    assert stated(film(tmp_path / "undated.mp4", 1)) is None


@pytest.mark.parametrize(
    ("name", "expected"),
    [
        ("Screenshot_20250814-101500.png", "2025-08-14T10:15:00"),
        ("WhatsApp Image 2025-08-14 at 10.15.00.jpeg", "2025-08-14T10:15:00"),
        ("PXL_20250814_101500123.gif", "2025-08-14T10:15:00+00:00"),
        ("IMG-20250814-WA0007.jpg", "2025-08-14T12:00:00"),
        ("IMG_20251399.avi", None),
        ("120250814.bmp", None),
    ],
)
def test_a_file_without_metadata_goes_by_its_name(tmp_path, name, expected):
    (tmp_path / name).touch()
    assert stated(tmp_path / name) == expected


def test_odd_metadata_does_no_harm(tmp_path):
    assert stated(shot(tmp_path / "a.jpg", "10:00:00", "   :  ", "  ")) == "2025-08-14T10:00:00"
    assert stated(shot(tmp_path / "b.jpg", "  :  :  ")) is None
    landscape(1, (8, 8)).save(tmp_path / "c.jpg", xmp=b'<x photoshop:DateCreated="2025-08-14T10:00:00+02:00"/>')
    assert stated(tmp_path / "c.jpg") == "2025-08-14T10:00:00+02:00"
    (tmp_path / "d.mp4").write_bytes(struct.pack(">I4sI4s", 28, b"moov", 20, b"mvhd") + b"\1" + b"\xff" * 11)
    assert stated(tmp_path / "d.mp4") is None
    whole = (tmp_path / "a.jpg").read_bytes()
    for size in range(400):
        (tmp_path / "cut.jpg").write_bytes(whole[:size])
        assert stated(tmp_path / "cut.jpg") in (None, "2025-08-14T10:00:00")


def test_a_photo_above_the_limit_of_pillow_tells_its_time(tmp_path, monkeypatch):
    path = shot(tmp_path / "a.jpg", "10:00:00")
    monkeypatch.setattr(Image, "MAX_IMAGE_PIXELS", 100)
    assert stated(path) == "2025-08-14T10:00:00"


def test_no_pixels_are_decoded(tmp_path, monkeypatch):
    landscape(1, (8, 8)).save(tmp_path / "a.png")
    monkeypatch.setattr("PIL.ImageFile.ImageFile.load", lambda picture: pytest.fail("the picture was decoded"))
    assert stated(tmp_path / "a.png") is None


def trip(folder):
    """The files of a day in Tokyo, in their true order. Neither their names nor their dates have that order."""
    paths = [
        shot(folder / "z.jpg", "09:00:00", "+09:00"),
        shot(folder / "camera.jpg", "09:30:00"),
        clip(folder / "film.mp4", "2025-08-14T01:00:00Z", "-metadata", "location=+35.6586+139.7454/"),
        shot(folder / "home zone.png", "03:30:00", "+02:00"),
        shot(folder / "burst b.jpg", "11:00:00", "+09:00", "09"),
        shot(folder / "burst a.jpg", "11:00:00", "+09:00", "1"),
        folder / "undated.gif",
    ]
    landscape(1, (64, 48)).save(paths[-1])
    for number, path in enumerate(paths):
        seconds = datetime.fromisoformat("2025-08-20T00:00Z").timestamp() - number
        os.utime(path, (seconds, seconds))
    return paths


@needs_ffmpeg
def test_a_trip_has_its_order(tmp_path):
    names = [path.name for path in trip(tmp_path)]
    assert order_of(tmp_path) == names


def test_pages_get_a_large_folder_in_parts_and_then_only_changes(tmp_path, monkeypatch):
    monkeypatch.setattr(chronology, "_READ_SLICE_SECONDS", -1)  # one file for each call
    shot(tmp_path / "a.jpg", "10:00:00", "+01:00")
    shot(tmp_path / "b.jpg", "20:00:00")
    files = SharedFolder(tmp_path, WebLimits(), Sharing())
    files.files()
    times = Chronology(files).times
    answers = [times(None) for _ in range(3)]
    assert [answer["isComplete"] for answer in answers] == [False, False, True]
    shot(tmp_path / "c.jpg", "21:00:00", "+05:00")
    files.files()
    changes = times(None, after=answers[-1]["revision"])["moments"]
    assert {name: moment.offset for name, moment in changes.items()} == {"b.jpg": 5 * 3600, "c.jpg": 5 * 3600}


@needs_ffmpeg
@pytest.mark.slow
def test_uploads_keep_their_order_on_the_wall_and_in_the_slide_show_but_lose_their_place(web, browser, tmp_path):
    paths = trip(tmp_path / "phones")
    names = [path.name for path in paths]
    host = web("photos", wall := tmp_path / "wall")
    phone = browser.open(host.url)
    phone.choose(*sorted(paths))
    shows(phone, *reversed(names))
    with Image.open(wall / "z.jpg") as picture:
        assert GPS not in picture.getexif()
    assert not any(place in (wall / name).read_bytes() for name in names for place in (PLACE, b"loci"))
    late = browser.open(host.url)
    shows(late, *reversed(names))
    late.tap("Slide show")
    slide(late, "z.jpg")
    late.press("ArrowRight")
    slide(late, "camera.jpg")
    late.run("addEventListener('ended', ({ target }) => (window.played = target.ariaLabel), true)")
    late.press("ArrowRight")
    late.until("window.played === 'film.mp4'")
    slide(late, "home zone.png")
