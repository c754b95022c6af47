"""A lone raw file is shown by its embedded JPEG. The files are generated, in the layouts of three makers."""

import io
import struct
from datetime import datetime

import pytest
from PIL import Image

from tests.pages.content import PLACE, TAKEN, exif, photo
from tests.pages.test_photos import shows
from zyre.web.files.media import raw_files
from zyre.web.files.media.previews import shrink
from zyre.web.files.media.reading import Unreadable
from zyre.web.files.shared_listing import Listing, Sharing
from zyre.web.pages.photos.capture_time import read_capture_time
from zyre.web.pages.photos.looks import read_look

#: The header of a lossless JPEG with 6000 x 4000 pixels, and one that ends in nonsense.
SENSOR = b"\xff\xd8\xff\xc4\0\2\xff\xc3" + struct.pack(">HBHHB", 17, 14, 4000, 6000, 3) + b"\xff\xd8\xff\xdb nonsense"


def jpeg(size, **options):
    picture = Image.new("RGB", size, "blue")
    picture.paste("red", (0, 0, size[0] // 2, size[1]))
    picture.save(data := io.BytesIO(), "JPEG", **options)
    return data.getvalue()


def tiff(tags):
    (notes := Image.Exif()).update(tags)
    return notes.tobytes()[6:]


def nef(size=(1200, 600)):
    return exif(6).tobytes()[6:] + jpeg((160, 120)) + SENSOR + jpeg(size, exif=tiff({0x112: 1}), dpi=(72, 72))


def cr3():
    boxes = {b"ftyp": b"crx ", b"CMT1": tiff({0x112: 6}), b"CMT2": tiff({0x9003: TAKEN}), b"PRVW": jpeg((1200, 600))}
    return b"".join((8 + len(body)).to_bytes(4) + name + body for name, body in boxes.items()) + SENSOR


def raf():
    return b"FUJIFILMCCD-RAW ".ljust(148, b"\0") + jpeg((1200, 600), exif=exif(6).tobytes()) + SENSOR


@pytest.mark.parametrize("make", [nef, cr3, raf])
def test_the_preview_is_upright_and_has_the_date_of_the_raw_file(tmp_path, make):
    (path := tmp_path / f"a.{make.__name__.upper()}").write_bytes(make())
    small = Image.open(io.BytesIO(shrink(path, 64)))
    assert (small.size, read_look(path).ratio) == ((32, 64), 0.5)
    assert small.getpixel((16, 4))[0] > 200 > small.getpixel((16, 60))[0]
    assert read_capture_time(path, 0).time == datetime(2024, 7, 14, 18, 30, 5)


def test_the_largest_small_preview_is_found_wherever_it_begins(monkeypatch):
    data = nef((600, 300))
    start = data.index(SENSOR) + len(SENSOR)
    for block in range(start - 2, start + 5):
        monkeypatch.setattr(raw_files, "_BLOCK_BYTES", block)
        assert raw_files.find_preview(io.BytesIO(data)) == start


def test_a_cut_file_has_a_cause(tmp_path):
    data, path = cr3(), tmp_path / "a.cr3"
    for length in range(0, 400, 3):
        path.write_bytes(data[:length])
        with pytest.raises(Unreadable):
            shrink(path, 64)
        read_look(path)
        read_capture_time(path, 0)


def test_one_file_of_each_photo_is_listed(tmp_path):
    for name in ["a.JPG", "a.CR3", "b.CR3", "b.xmp", "c.dng", "c.NEF", "d.HIF", "d.CR3", "e.mov", "e.ARW"]:
        (tmp_path / name).touch()
    listing = Listing(tmp_path, Sharing(endings=(".jpg", ".hif", ".mov"), shows_lone_raws=True))
    assert {file["name"] for file in listing.files} == {"a.JPG", "b.CR3", "c.dng", "d.HIF", "e.mov", "e.ARW"}
    assert listing.left_out == {}


@pytest.mark.slow
def test_a_lone_raw_file_is_a_photo_like_any_other(web, guest, browser, tmp_path):
    (card := tmp_path / "card").mkdir()
    (card / "a.NEF").write_bytes(nef())
    (card / "a.xmp").write_text("stars")
    site = web("photos", card)
    mia, host = guest(site.url), guest(site.host_url)
    shows(browser.open(site.url), "a.NEF")
    saved = mia.file("a.NEF").content
    assert (len(saved), PLACE in saved) == (len(nef()), False)
    mia.upload("a.jpg", photo(tmp_path / "a.jpg", (60, 40)).read_bytes())
    assert mia.post("preview", name="a.NEF").content.startswith(b"\xff\xd8")
    ticket = host.call("remove", name="a.NEF")
    assert [path.name for path in card.glob("a*")] == ["a (2).jpg"]
    assert [one["name"] for one in host.call("removed")] == ["a.NEF"]
    assert host.post("removed_preview", ticket=ticket).content.startswith(b"\xff\xd8")
    assert (host.call("restore", ticket=ticket), (card / "a.xmp").exists()) == ("a.NEF", True)
