"""Only the place is removed from photos and films."""

import io
import random
import subprocess
import zipfile
import zlib
from contextlib import suppress
from xml.etree import ElementTree

import pytest
from PIL import Image, PngImagePlugin

from tests.pages import place_cases as cases
from tests.pages.content import GPS, PLACE, TAKEN, exif, film, landscape, needs_ffmpeg, photo
from zyre.web.files.media.endings import FILMS
from zyre.web.files.media.place_removal.any_file import (
    SIDECARS,
    Withheld,
    WithoutPlace,
    patched,
    place_patches,
    remove_place,
)

XMP = b"""<x:xmpmeta xmlns:x="adobe:ns:meta/"><rdf:RDF xmlns:rdf="http://www.w3.org/1999/02/22-rdf-syntax-ns#">
<rdf:Description xmp:Rating="4" exif:GPSLatitude="47,22.6N" drone-dji:GpsLongitude='+8.5417'>
<photoshop:City>Zurich</photoshop:City><exif:GPSLongitude>8,32.5E</exif:GPSLongitude><dc:title>Lake</dc:title>
</rdf:Description></rdf:RDF></x:xmpmeta>"""


@pytest.mark.parametrize("ending", ["jpg", "png", "webp", "avif", "tiff"])
def test_a_photo_loses_its_place_and_nothing_else(tmp_path, ending):
    path = photo(tmp_path / f"a.{ending}", (120, 80))
    before = path.read_bytes()
    assert PLACE in before
    remove_place(path)
    after = path.read_bytes()
    assert PLACE not in after
    assert len(after) == len(before)
    with Image.open(path) as picture, Image.open(io.BytesIO(before)) as original:
        notes = picture.getexif()
        assert (GPS in notes, notes[0x110], notes.get_ifd(0x8769)[0x9003]) == (False, "Camera 7", TAKEN)
        assert picture.tobytes() == original.tobytes()
    assert place_patches(path) == ()


def test_places_in_the_notes_of_photo_programs_are_removed(tmp_path):
    data = photo(path := tmp_path / "a.jpg", (120, 80), xmp=XMP).read_bytes()
    records = b"\x1c\x02\x5a\0\x06Geneva\x1c\x02\x78\0\x04Boat"
    iptc = b"Photoshop 3.0\08BIM\x04\x04\0\0" + len(records).to_bytes(4) + records
    path.write_bytes(data[:2] + b"\xff\xed" + (len(iptc) + 2).to_bytes(2) + iptc + data[2:])
    remove_place(path)
    data = path.read_bytes()
    assert [word for word in (b"47,22", b"8.5417", b"Zurich", b"8,32", b"Geneva") if word in data] == []
    assert all(word in data for word in (b'Rating="4"', b"<dc:title>Lake</dc:title>", b"Boat"))


@pytest.mark.parametrize("place", cases.COORDINATES)
def test_coordinates_are_found_as_people_and_links_write_them(tmp_path, place):
    kept = b"Mia, 14.07.2024 to 16.07.2024, f/2.8, 1,2000,3,4000,5: "
    remove_place(path := photo(tmp_path / "a.jpg", (8, 8), xmp=XMP.replace(b"Lake", kept + place.encode())))
    title = path.read_bytes().split(b"dc:title>")[1]
    assert title.startswith(kept)
    assert not set(title.removeprefix(kept)) & set(b"0123456789")


def test_files_that_cannot_be_cleaned_are_withheld(tmp_path):
    for name, data in cases.withheld().items():
        (tmp_path / name).write_bytes(data)
        with pytest.raises(Withheld):
            place_patches(tmp_path / name)


def test_files_without_a_place_stay_unchanged(tmp_path):
    for name, data in cases.harmless().items():
        (tmp_path / name).write_bytes(data)
        assert place_patches(tmp_path / name) == (), name


def test_compressed_notes_of_a_png_are_removed(tmp_path):
    notes = PngImagePlugin.PngInfo()
    notes.add_itxt("XML:com.adobe.xmp", XMP.decode(), zip=True)
    notes.add_text("Title", "Lake")
    landscape(1, (30, 20)).save(path := tmp_path / "a.png", pnginfo=notes, exif=exif())
    remove_place(path)
    assert zlib.compress(XMP) not in path.read_bytes()
    with Image.open(path) as picture:
        assert picture.text == {"Title": "Lake"}
    with Image.open(path) as picture:
        picture.verify()  # the checksums


@pytest.mark.full
@needs_ffmpeg
@pytest.mark.parametrize(
    ("name", "flags"), [("a.mp4", "faststart"), ("a.mov", "faststart"), ("a.mov", "use_metadata_tags")]
)
def test_a_film_loses_its_place_and_keeps_its_date(tmp_path, name, flags):
    notes = ("-metadata", "location=+47.3769+008.5417/", "-metadata", "creation_time=2024-07-14T18:30:05Z")
    path = film(tmp_path / name, 1, "libx264", "aac", *notes, "-movflags", flags)
    motion = photo(tmp_path / "motion.jpg", (60, 40))
    motion.write_bytes(motion.read_bytes() + path.read_bytes())

    def described():
        return subprocess.run(
            ["ffmpeg", "-i", path, "-f", "null", "-"], capture_output=True, text=True, check=True
        ).stderr

    assert "+47.37" in described()
    remove_place(path)
    assert "47.37" not in described()
    assert "2024-07-14T18:30:05" in described()
    remove_place(motion)
    assert motion.read_bytes().endswith(path.read_bytes())


def test_ranges_of_a_file_are_those_of_the_cleaned_file(tmp_path):
    data, patches = photo(path := tmp_path / "a.jpg", (60, 40), xmp=XMP).read_bytes(), place_patches(path)
    remove_place(path)
    for size in (1, 7, 100):
        pieces = (patched(data[at : at + size], at, patches) for at in range(0, len(data), size))
        assert b"".join(pieces) == path.read_bytes()


@pytest.mark.parametrize("ending", ["jpg", "png", "avif", "tiff"])
def test_damaged_files_raise_nothing_and_keep_their_size(tmp_path, ending):
    data, chance = photo(path := tmp_path / f"a.{ending}", (8, 8)).read_bytes(), random.Random(1)
    for _ in range(300):
        damaged = bytearray(data[: chance.randint(1, len(data))] if chance.random() < 0.3 else data)
        for _ in range(4):
            damaged[chance.randrange(len(damaged))] = chance.choice([0, 255, chance.randrange(256)])
        path.write_bytes(damaged)
        with suppress(Withheld):
            remove_place(path)
        assert path.stat().st_size == len(damaged)


def cleaned(path, data):
    assert cases.tells_place(data), path.name
    path.write_bytes(data)
    remove_place(path)
    after = path.read_bytes()
    assert (cases.tells_place(after), len(after), after.count(b"Mia")) == (False, len(data), data.count(b"Mia")), path
    return after


def test_each_kind_of_note_loses_only_the_place(tmp_path):
    for name, data in cases.pictures().items():
        with Image.open(io.BytesIO(cleaned(tmp_path / name, data))) as after, Image.open(io.BytesIO(data)) as before:
            assert after.tobytes() == before.tobytes(), name
            if name.startswith("utf"):
                assert [*ElementTree.fromstring(after.info["xmp"].decode(name[:-4]))[0][0].attrib.values()] == ["Mia"]
    for name, data in cases.movies().items():
        assert b"pixels" in cleaned(tmp_path / name, data)


@needs_ffmpeg
@pytest.mark.full
def test_real_films_play_as_before(tmp_path):
    for path in cases.real_films(tmp_path):
        before = cases.played(path)
        cleaned(path, path.read_bytes())
        assert cases.played(path) == before


def test_a_file_that_gets_its_place_while_it_is_sent_is_broken_off(tmp_path):
    (tmp_path / "a.jpg").write_bytes(cases.picture())
    sending = WithoutPlace(tmp_path / "a.jpg")
    with pytest.raises(OSError, match="has changed"):
        sending.piece(photo(tmp_path / "a.jpg", (8, 8)).read_bytes(), 0)


@pytest.mark.slow
def test_no_outlet_gives_the_place_and_withheld_files_are_named(web, guest, tmp_path):
    others = {name: data for name, data in cases.withheld().items() if not name.endswith(FILMS)}
    # The wall shows no file of another kind, unless it has the ending of a picture.
    withheld = {
        name + ".jpg" * (name in others): data
        for name, data in cases.withheld().items()
        if not name.lower().endswith(SIDECARS)
    }
    files = {name + ".jpg" * ("." not in name): data for name, data in (cases.pictures() | cases.movies()).items()}
    files |= withheld
    for name, data in (files | others).items():
        (tmp_path / name).write_bytes(data)
    mia = guest((host := web("photos", tmp_path)).url)
    packed = mia.post("all").content
    assert not cases.tells_place(packed)
    with zipfile.ZipFile(io.BytesIO(packed)) as archive:
        assert files.keys() - archive.namelist() == withheld.keys()
        note = archive.read("LEFT OUT BY ZYRE.txt").decode()
    for name, data in files.items():
        answers = [mia.file(name), mia.file(name, Range="bytes=3-"), mia.upload(f"new {name}", data)]
        assert [answer.status_code for answer in answers] == ([403, 403, 415] if name in withheld else [200, 206, 201])
        assert not any(cases.tells_place(answer.content) for answer in answers), name
        assert (tmp_path / name).read_bytes() == data
    assert {(mia.file(name).status_code, mia.upload(name, data).status_code) for name, data in others.items()} == {
        (404, 415)
    }
    assert not any(cases.tells_place(mia.post("preview", name=name).content) for name in cases.pictures())
    stored = [*tmp_path.glob("new *"), *tmp_path.glob(".zyre-uploads/*")]
    assert not any(cases.tells_place(path.read_bytes()) for path in stored)
    terminal = host.stop()
    assert [name for name in withheld if name not in terminal or name not in note] == []
