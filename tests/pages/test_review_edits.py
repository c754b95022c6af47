"""An edit changes only the frame or the orientation of a photo, and no step of a review loses a photo."""

import io
import random
import shutil
from contextlib import suppress
from itertools import count

import pytest
from PIL import Image, ImageChops, ImageOps, ImageStat

from tests.pages.content import PLACE, TAKEN, exif, ffmpeg, heic, landscape, needs_ffmpeg
from tests.pages.place_cases import iptc, picture, pictures, resource, with_route, with_segments
from zyre.web.files.media.previews import PICTURES
from zyre.web.pages.review import other_writers
from zyre.web.pages.review.edits import edited
from zyre.web.pages.review.originals import Originals
from zyre.web.pages.review.stars import read_stars, write_stars
from zyre.web.site.page import Refusal
from zyre.web.site.page_trash import PageTrash

FRAME = (0, 0.25, 0.5, 1)
ALL_EDITS = pytest.mark.parametrize("box", [None, FRAME], ids=["turn", "crop"])


def upright(data):
    with Image.open(io.BytesIO(data)) as opened:
        return ImageOps.exif_transpose(opened)


def expected(data, box):
    shown = upright(data)
    if box is None:
        return shown.transpose(Image.Transpose.ROTATE_270)
    return shown.crop([round(part * size) for part, size in zip(box, shown.size * 2, strict=True)])


@ALL_EDITS
@pytest.mark.parametrize("ending", PICTURES)
def test_each_kind_of_picture_is_edited_exactly_or_refused(ending, box):
    kind = (Image.registered_extensions() | {".heic": "HEIF", ".heif": "HEIF"})[ending]
    if kind in ("GIF", "AVIF", "HEIF"):
        with pytest.raises(Refusal, match="cannot be changed here"):
            edited(heic() if kind == "HEIF" else picture(kind), box)
        return
    for notes in (b"", *(exif(orientation).tobytes() for orientation in range(1, 9))):
        after = edited(before := picture(kind, exif=notes, subsampling=0), box)
        assert upright(after).size == expected(before, box).size
        error = max(ImageStat.Stat(ImageChops.difference(upright(after), expected(before, box))).mean)
        assert error <= (2 if kind == "JPEG" and box else 0)
        if notes and kind != "BMP":
            with Image.open(io.BytesIO(after)) as opened:
                assert (opened.getexif().get_ifd(0x8769)[0x9003], PLACE in after) == (TAKEN, True)
    with pytest.raises(Refusal, match="still writes"):
        edited(before[:-20], box)


@ALL_EDITS
def test_notes_of_any_kind_stay(box):
    refused = set()
    for name, before in pictures().items():
        try:
            after = edited(before, box)
        except Refusal:
            refused.add(name)
            continue
        for word in (PLACE, b"Mia", b"376912"):
            assert after.replace(b"\0", b"").count(word) == before.replace(b"\0", b"").count(word), name
    assert refused == {"exif.avif", "xmp.avif", "big.tif", "pages.tif", "comment.gif"}


@ALL_EDITS
def test_a_gain_map_follows_its_photo_and_the_film_stays(box):
    before = picture("MPO", save_all=True, append_images=[landscape(2, (24, 16)).convert("L")]) + with_route()
    after = edited(with_segments(0xED, b"Photoshop 3.0\0" + resource(iptc()), data=before), box)
    assert after.endswith(with_route())
    with Image.open(io.BytesIO(after)) as opened:
        opened.seek(1)
        assert opened.copy().size == ((12, 12) if box else (24, 16))


@ALL_EDITS
@pytest.mark.parametrize("kind", ["PNG", "TIFF"])
@pytest.mark.parametrize("mode", ["1", "P", "LA", "RGBA", "I;16"])
def test_the_kind_of_colours_stays(kind, mode, box):
    source = (
        Image.frombytes(mode, (16, 8), random.Random(1).randbytes(512))
        if mode != "P"
        else upright(picture()).quantize(9)
    )
    source.save(before := io.BytesIO(), kind, compression="tiff_lzw")
    after, wanted = upright(edited(before.getvalue(), box)), expected(before.getvalue(), box)
    assert (after.mode, after.tobytes(), after.getpalette()) == (mode, wanted.tobytes(), wanted.getpalette())


@pytest.mark.parametrize("kind", ["PNG", "WEBP"])
def test_an_animation_is_not_made_a_still(kind):
    with pytest.raises(Refusal, match="cannot be changed here"):
        edited(picture(kind, save_all=True, append_images=[landscape(2, (48, 32))]), None)


@needs_ffmpeg
def test_sixteen_bits_do_not_become_eight(tmp_path):
    paths = [tmp_path / "a.png", tmp_path / "a.tif"]
    ffmpeg("-f", "lavfi", "-i", "testsrc=s=16x16:r=1:d=1,format=rgb48le", *paths)
    for path in paths:
        with pytest.raises(Refusal, match="would not keep"):
            edited(path.read_bytes(), FRAME)


# -- originals --------------------------------------------------------------------------------------------------------


def crop(data):
    return edited(data, FRAME)


def restore_deleted(folder):
    trash = PageTrash(folder)
    names = [trash.restore(one)[one.files[0].path] for one in trash.removals() if one.files[0].kind == "deleted"]
    for name in names:
        Originals(trash).on_restored(name)
    return names


@pytest.fixture
def shot(tmp_path, monkeypatch):
    monkeypatch.setattr(other_writers, "_QUIET_PERIOD", 0)
    (tmp_path / "a.jpg").write_bytes(picture())
    return tmp_path / "a.jpg"


@pytest.mark.parametrize("seed", range(12))
def test_no_history_loses_or_mixes_up_photos(shot, tmp_path, monkeypatch, seed):
    """The camera uses one name again and again. A content is the number of its photo, and a mark for each edit."""
    monkeypatch.setattr(other_writers, "_has_writer", lambda path: False)
    chance, numbers, taken = random.Random(seed), count(), set()
    shot.unlink()
    for _ in range(30):
        originals, step = (
            Originals(PageTrash(tmp_path)),
            chance.choice(["edit", "edit", "revert", "delete", "restore", "shoot"]),
        )
        if not shot.exists() or (step == "shoot" and shot.read_bytes().endswith(b"+")):
            shot.write_bytes(b"%d" % next(numbers))
            taken.add(shot.read_bytes())
        before = shot.read_bytes()
        if step == "edit":
            originals.edit("a.jpg", lambda data: data + b"+")
        elif step == "revert":
            with suppress(Refusal):
                originals.revert("a.jpg")
            assert shot.read_bytes() == before.rstrip(b"+")
        elif step == "delete":
            originals.delete("a.jpg")
        elif step == "restore":
            restore_deleted(tmp_path)
        assert taken <= {path.read_bytes() for path in tmp_path.rglob("*") if path.is_file()}
    restore_deleted(tmp_path)
    originals.confirm()
    assert {path.read_bytes().rstrip(b"+") for path in tmp_path.glob("*.jpg")} == taken


def test_stars_and_the_original_follow_a_deleted_photo(shot, tmp_path):
    shot.chmod(0o640)
    mode = shot.stat().st_mode
    (originals := Originals(PageTrash(tmp_path))).edit("a.jpg", crop)
    write_stars(shot, 4)
    originals.delete("a.jpg")
    shot.write_bytes(b"the next photo")
    assert (read_stars(shot), originals.has("a.jpg")) == (0, False)
    assert restore_deleted(tmp_path) == ["a (2).jpg"]
    originals.revert("a (2).jpg")
    back = tmp_path / "a (2).jpg"
    assert (back.read_bytes(), read_stars(back), back.stat().st_mode) == (picture(), 4, mode)


@pytest.mark.only_on_linux("has no /proc")
def test_a_file_that_is_still_open_is_left_alone(shot, tmp_path):
    (originals := Originals(PageTrash(tmp_path))).edit("a.jpg", crop)
    with shot.open("ab"), (tmp_path / "a.jpg.xmp").open("ab"):
        for step in (
            lambda name: originals.edit(name, crop),
            originals.revert,
            originals.delete,
            lambda name: write_stars(shot, 1),
        ):
            with pytest.raises(Refusal, match="still writes"):
                step("a.jpg")


def test_a_photo_that_is_saved_during_an_edit_stays(shot, tmp_path):
    with pytest.raises(Refusal, match="still writes"):
        Originals(PageTrash(tmp_path)).edit("a.jpg", lambda data: shot.write_bytes(b"newer") and crop(data))
    assert (shot.read_bytes(), Originals(PageTrash(tmp_path)).has("a.jpg")) == (b"newer", False)


@pytest.mark.parametrize("has_checks", [True, False])
def test_a_damaged_original_replaces_nothing_and_outlasts_confirm(shot, tmp_path, has_checks):
    (originals := Originals(PageTrash(tmp_path))).edit("a.jpg", crop)
    originals.edited[0].write_bytes(picture()[:-90])
    if not has_checks:
        shutil.rmtree(originals.root / "checks")
    with pytest.raises(Refusal, match="is damaged"):
        Originals(PageTrash(tmp_path)).revert("a.jpg")
    originals.confirm()
    assert (shot.read_bytes(), (originals.root / "edited/a.jpg.damaged").exists()) == (crop(picture()), True)
