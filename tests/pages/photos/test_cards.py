"""A camera's card on the wall: its subfolders, its raw files, and its files without a picture."""

import io
import struct
import zipfile

import pytest
from PIL import Image

from tests.pages.content import exif, film, heic, landscape, needs_ffmpeg, photo
from tests.pages.photos.test_previews import BAD
from tests.pages.test_photos import shows
from zyre.web.files.fingerprint import fingerprint_of
from zyre.web.files.media.endings import PICTURES
from zyre.web.files.media.previews import shrink
from zyre.web.files.twins import files_of
from zyre.web.pages.photos.looks import Damage, read_look


@pytest.mark.parametrize(
    ("together", "apart"),
    [
        ("a.JPG a.CR3 a.dng a.xmp a.jpg.XMP a.CR3.xmp a.CR3.pp3", "a.png a.png.xmp a.b.CR3 ab.CR3 a.txt"),
        ("a.heic a.AAE a.xmp", ""),
        ("a.jpg a.jpg.xmp", "a.psd a.xmp"),
        ("a.png", "a.jpg a.nef a.xmp a.nef.xmp"),
        ("a.HIF a.CR3", ""),
        ("a.dng a.nef a.xmp a.nef.xmp", "a.psd"),
        ("a.mov", "a.dng a.xmp"),
    ],
)
def test_the_files_of_one_photo(tmp_path, together, apart):
    for name in f"{together} {apart}".split():
        (tmp_path / name).touch()
    assert {path.name for path in files_of(tmp_path / together.split()[0])} == set(together.split())


def test_stored_fingerprints_stay_valid(tmp_path):
    (tmp_path / "a").write_bytes(bytes(range(251)) * 1000)
    assert fingerprint_of(tmp_path / "a") == "d4fbf2a51819a3e1"


@pytest.mark.parametrize("orientation", [1, 6])
@pytest.mark.parametrize("ending", PICTURES)
def test_a_tile_has_the_shape_of_its_picture(tmp_path, ending, orientation):
    path = tmp_path / f"a{ending}"
    if ending in (".heic", ".heif"):
        path.write_bytes(heic((128, 64), orientation))
    else:
        landscape(1, (128, 64)).save(path, exif=exif(orientation).tobytes())
    small = Image.open(io.BytesIO(shrink(path, 64)))
    assert read_look(path).ratio == small.width / small.height


@needs_ffmpeg
def test_a_film_of_a_phone_is_upright_and_a_script_is_no_film(tmp_path):
    data = film(tmp_path / "wide.mp4", 1).read_bytes()
    plain, turned = (struct.pack(">2i4x2i", *(one << 16 for one in matrix)) for matrix in ((1, 0, 0, 1), (0, 1, -1, 0)))
    (tmp_path / "tall.mov").write_bytes(data.replace(plain, turned))
    assert [read_look(tmp_path / name).ratio for name in ("wide.mp4", "tall.mov")] == [1.778, 0.562]
    (tmp_path / "app.ts").write_text("export {};\n")
    assert isinstance(read_look(tmp_path / "app.ts"), Damage)


def test_a_picture_that_is_only_too_large_stays_on_the_wall(tmp_path):
    for name, (data, _) in BAD.items():
        (tmp_path / name).write_bytes(data)
    kept = {name for name in BAD if not isinstance(read_look(tmp_path / name), Damage)}
    assert kept == {"cut.jpg", "huge.png", "huge.jpg", "progressive.jpg"}  # only decoding shows that the first is cut


@pytest.mark.slow
def test_guests_get_the_pictures_of_a_card_and_nothing_else(web, guest, browser, home, tmp_path):
    card, shown = home, ["DCIM/100CANON/IMG_1.JPG", "DCIM/101CANON/IMG_1.JPG"]
    private = [".hidden/a.jpg", "PRIVATE/M4ROOT/THMBNL/a.JPG", "Zyre/Inbox/Ben/a.jpg", "DCIM/notes.txt"]
    private += ["DCIM/100CANON/IMG_1.CR2", "DCIM/100CANON/IMG_1.xmp"]
    for name in (*shown, *private):
        photo(card / name, (60, 40), format="JPEG")
    (card / "outside").symlink_to(photo(tmp_path / "elsewhere" / "a.jpg").parent)
    (card / "alias").symlink_to(card / ".hidden")
    (card / "DCIM/100CANON/IMG_2.CR2").write_bytes(b"II*\0 without a preview")
    (card / "text.jpg").write_text("text")
    (card / "cut.jpg").write_bytes(BAD["cut.jpg"][0])
    mia = guest((host := web("photos", card)).url)
    assert {mia.file(name).status_code for name in (*private, "outside/a.jpg", "alias/a.jpg")} == {404}
    unseen = {"text.jpg", "cut.jpg", "DCIM/100CANON/IMG_2.CR2"}
    assert set(zipfile.ZipFile(io.BytesIO(mia.post("all").content)).namelist()) == {*shown, *unseen}
    phone = browser.open(host.url)
    phone.until("count.textContent === '2 pictures' && document.querySelectorAll('#wall li').length === 2")
    shows(phone, *reversed(shown))
    assert host.record("subfolders")["folders"] == ["DCIM"]
    terminal = host.stop()
    assert ("IMG_2.CR2" in terminal, "IMG_1.CR2" in terminal, "cut.jpg" in terminal) == (True, False, True)
