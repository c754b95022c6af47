"""Photos and films lose their place before they leave a phone, and nothing else that people need."""

import pytest

from tests.pages import place_cases as cases
from tests.pages.content import needs_ffmpeg
from tests.pages.place_cases import box
from zyre.web import serve

image = pytest.importorskip("PIL.Image", reason="makes the photos")
pytestmark = pytest.mark.slow

PAGE = """<!doctype html><input type=file multiple><script type=module>
import { join } from "./zyre.js";
import { upload, upright, withoutPlace } from "./files.js";
const room = await join();
window.give = async (prepare) => {
  const names = [], send = async (file) => upload(room, await prepare(file));
  for (const file of document.querySelector("input").files) names.push(await send(file).catch(String));
  return names;
};
Object.assign(window, { upright, withoutPlace });
</script>"""
PLACE = "GPS-PLACE"
TAKEN, ORIENTATION, GPS, MORE = 0x9003, 0x112, 0x8825, 0x8769
DATE = "2026:07:01 12:30:00"


@pytest.fixture
def give(browser, node, tmp_path):
    """Choose files on a phone, prepare them with a function of files.js, and return the folder that gets them."""
    (tmp_path / "index.html").write_text(PAGE)
    with serve(node, tmp_path, files=tmp_path / "inbox") as site:
        phone = browser.open(site.url)
        phone.until("window.withoutPlace")

        def run(prepare, *paths):
            field = phone.call("Runtime.evaluate", expression="document.querySelector('input')")["result"]["objectId"]
            phone.call("DOM.setFileInputFiles", files=[str(path) for path in paths], objectId=field)
            return [tmp_path / "inbox" / name for name in phone.run(f"give({prepare})")]

        yield run


def photo(path, **options):
    """Write a photo of a phone that was held upright."""
    exif = image.Exif()
    exif[ORIENTATION] = 6
    exif.get_ifd(MORE)[TAKEN] = DATE
    exif.get_ifd(GPS).update({1: "N", 2: (52.0, 31.0, 0.0), 0x1B: PLACE.encode()})  # latitude, and a comment
    image.effect_noise((600, 400), 90).convert("RGB").save(path, exif=exif, **options)
    path.write_bytes(path.read_bytes() + PLACE.encode())  # phones add films and other notes at the end
    return path


def pixels(path):
    with image.open(path) as picture:
        return picture.size, picture.convert("RGB").tobytes()


def test_a_photo_keeps_its_pixels_its_date_and_its_orientation(give, tmp_path):
    names = ["a.jpg", "b.png", "c.webp", "d.avif"]
    photos = [photo(tmp_path / name) for name in names]
    photos.append(photo(tmp_path / "e.jpg", progressive=True, comment=PLACE))
    given = give("withoutPlace", *photos)
    for before, after in zip(photos, given, strict=True):
        assert after.name == before.name
        assert PLACE.encode() in before.read_bytes()
        assert PLACE.encode() not in after.read_bytes()
        assert pixels(after) == pixels(before)
        with image.open(after) as picture:
            assert not picture.getexif().get_ifd(GPS)
            if after.suffix == ".jpg":
                assert picture.getexif()[ORIENTATION] == 6
                assert picture.getexif().get_ifd(MORE) == {TAKEN: DATE}


def test_an_upright_photo_is_smaller_and_has_its_date(give, tmp_path):
    (after,) = give("(file) => upright(file, 300)", photo(tmp_path / "a.jpg"))
    assert PLACE.encode() not in after.read_bytes()
    with image.open(after) as picture:
        assert (picture.size, picture.getexif().get_ifd(MORE)) == ((200, 300), {TAKEN: DATE})


def test_an_animation_still_moves(give, tmp_path):
    frames = [image.new("RGB", (20, 20), colour) for colour in ("red", "blue", "lime")]
    frames[0].save(tmp_path / "a.gif", save_all=True, append_images=frames[1:], comment=PLACE, loop=0, duration=50)
    (after,) = give("withoutPlace", tmp_path / "a.gif")
    with image.open(after) as picture:
        assert (picture.n_frames, picture.info["loop"], picture.info["duration"]) == (3, 0, 50)
        assert "comment" not in picture.info


def test_a_film_has_the_same_positions_without_its_place(give, tmp_path):
    place = PLACE.encode()
    note = box(b"udta", box(b"\xa9xyz", place))
    moov = box(b"moov", box(b"mvhd", b"m" * 20), box(b"trak", box(b"tkhd", b"t"), note), note, box(b"meta", place))
    film = box(b"ftyp", b"qt  ") + box(b"wide") + box(b"mdat", b"film" * 50) + moov + box(b"uuid", place)
    (tmp_path / "a.mov").write_bytes(film)
    (tmp_path / "b.heic").write_bytes(b"....ftypheic " + place)  # damaged
    after, damaged = give("withoutPlace", tmp_path / "a.mov", tmp_path / "b.heic")
    assert place not in damaged.read_bytes()
    kept = after.read_bytes()
    assert (len(kept), place in kept, kept.index(b"film"), kept.index(b"tkhd")) == (
        len(film), False, film.index(b"film"), film.index(b"tkhd"),
    )  # fmt: skip


def test_other_files_stay_unchanged(give, tmp_path):
    files = cases.harmless()
    for name, content in files.items():
        (tmp_path / name).write_bytes(content)
    for prepare in ("withoutPlace", "upright"):
        given = give(prepare, *(tmp_path / name for name in files))
        assert [path.read_bytes() for path in given] == list(files.values())


def test_a_photo_of_an_unknown_kind_is_not_sent_with_its_place(give, tmp_path):
    photo(tmp_path / "a.tiff")
    (answer,) = give("withoutPlace", tmp_path / "a.tiff")
    assert "cannot remove the place" in answer.name


@needs_ffmpeg
def test_a_browser_passes_the_same_cases_as_the_computer(give, tmp_path):
    withheld = cases.withheld()
    files = cases.pictures() | cases.movies() | withheld
    for name, data in files.items():
        (tmp_path / name).write_bytes(data)
    paths = [tmp_path / name for name in files] + cases.real_films(tmp_path)
    pictures, movies = cases.pictures(), cases.movies()
    for before, after in zip(paths, give("withoutPlace", *paths), strict=True):
        if before.name in withheld or before.suffix in (".tif", ".tiff", ".mkv", ".webm"):
            assert "cannot remove the place" in after.name
            continue
        assert not cases.tells_place(after.read_bytes()), before.name
        if before.name in pictures:
            assert pixels(after) == pixels(before), before.name
        elif before.name in movies:
            assert after.read_bytes().index(b"pixels") == before.read_bytes().index(b"pixels"), before.name
        else:
            assert cases.played(after) == cases.played(before), before.name
