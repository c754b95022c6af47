"""No route gives a guest the place where a film was taken."""

import re
from pathlib import Path

import pytest

from tests.pages import place_cases as cases
from tests.pages.content import exif, ffmpeg, film, needs_ffmpeg
from tests.pages.films.content import srt
from tests.pages.test_films import plays_after
from tests.support.nodes import until
from zyre.web.files.media.place_removal import matroska
from zyre.web.files.media.place_removal.any_file import patched
from zyre.web.pages import films
from zyre.web.pages.films.damage import damage_of
from zyre.web.pages.films.fingerprint import fingerprint_of

pytestmark = needs_ffmpeg

#: The calls of the page, with their arguments besides the film's name.
CALLS = {
    **dict.fromkeys(("about", "fingerprint", "damage", "lack"), ({},)),
    **dict.fromkeys(("playlist", "convert", "converted"), ({"copy": False}, {"copy": True})),
    "piece": ({"number": 0, "copy": False}, {"number": 0, "copy": True}),
    "preview": ({"large": False}, {"large": True}),
    "folder_poster": ({"up": 0},),
    "subtitles": ({"label": "en"},),
    "inner_subtitles": ({"number": 0},),
}
TAG = ("-metadata", f"location={cases.ISO}")


def with_place_in_frames(path):
    """As in AVCHD, the video stream has the place, in a message for the decoder."""
    message = f"17ee8c60f84d11d98cd60800200c9a66+freeGPS {cases.NORTH} {cases.EAST}"
    return film(path, 5, "libx264", "aac", "-bsf:v", f"h264_metadata=sei_user_data={message}", *TAG)


def test_the_list_of_calls_is_complete():
    sources = "".join(path.read_text("utf-8") for path in Path(films.__file__).parent.glob("*.py"))
    assert set(re.findall(r"@page\.call\s+(?:async )?def (\w+)", sources)) == CALLS.keys()


@pytest.mark.slow
def test_no_route_of_the_films_gives_the_place(web, guest, tmp_path):
    (folder := tmp_path / "Trip").mkdir()
    paths = [*cases.real_films(folder)[::2], with_place_in_frames(folder / "car.mp4")]
    (folder / "real.en.srt").write_text(f"{cases.SUBTITLES}\n{srt('Hello at 3:30')}")
    for name in ("real.jpg", "poster.jpg"):
        (folder / name).write_bytes(cases.picture(exif=exif()))
    before = [path.read_bytes() for path in paths]
    assert all(map(cases.tells_place, before))
    mia = guest(web("films", tmp_path).url)
    for path in paths:
        name, is_withheld = f"Trip/{path.name}", path.stem == "car"
        answers = [mia.file(name), mia.file(name, Range="bytes=3-")]
        assert [answer.status_code for answer in answers] == ([403, 403] if is_withheld else [200, 206])
        assert mia.call("about", name=name)["isWithheld"] == is_withheld
        for copy in (False, True):
            until(lambda name=name, copy=copy: mia.call("convert", name=name, copy=copy) == 1)
            assert mia.post("converted", name=name, copy=copy).status_code == 200
        until(lambda name=name: mia.post("inner_subtitles", name=name, number=0).text != "null")
        answers += [mia.post(call, name=name, **fields) for call, forms in CALLS.items() for fields in forms]
        assert [answer.url.path for answer in answers if cases.tells_place(answer.content)] == [], name
    assert "Hello at 3:30" in mia.call("subtitles", name="Trip/real.mp4", label="en")
    assert [path.read_bytes() for path in paths] == before


@pytest.mark.slow
def test_a_film_that_is_added_as_a_song_loses_its_place(web, guest, tmp_path):
    data = film(tmp_path / "concert.mp4", 2, "libx264", "aac", "-metadata", f"comment={cases.ISO}").read_bytes()
    mia = guest(web("music", "--silent").url)
    assert mia.upload("a.MP4", data).status_code == 201
    cleaned = mia.file("a.MP4").content
    assert (cases.tells_place(data), cases.tells_place(cleaned), len(cleaned)) == (True, False, len(data))


def test_the_fingerprint_does_not_depend_on_the_place(tmp_path):
    for name, place in (("a.mp4", b"+47.3769+008.5417/"), ("b.mp4", b"+48.8584+002.2945/")):
        (tmp_path / name).write_bytes(cases.movie(cases.box(b"udta", cases.box(b"\xa9xyz", place))))
    assert fingerprint_of(tmp_path / "a.mp4") == fingerprint_of(tmp_path / "b.mp4") != ""


def test_without_ffmpeg_the_page_says_why_a_film_is_withheld(tmp_path, monkeypatch):
    monkeypatch.setattr("zyre.web.pages.films.damage.has_ffmpeg", lambda: False)
    (tmp_path / "a.mov").write_bytes(cases.withheld()["frames.mov"])
    assert damage_of(tmp_path / "a.mov") == "the pictures of the film have the place"


@pytest.mark.slow
@pytest.mark.parametrize(("first", "is_read"), [("Good evening", False), ("12:00:01 no signal", True)])
def test_a_long_film_is_read_to_its_end_only_if_its_subtitles_may_be_a_route(tmp_path, monkeypatch, first, is_read):
    late = f"2\n00:01:50,000 --> 00:01:51,000\n{cases.ISO if is_read else 'Good night'}\n"
    (tmp_path / "a.srt").write_text(f"{srt(first)}\n{late}")
    sources = ("-f", "lavfi", "-i", "testsrc=s=32x32:r=10:d=120", "-i", tmp_path / "a.srt")
    ffmpeg(*sources, "-c:v", "mpeg4", *TAG, tmp_path / "a.mkv")
    data, reads = (tmp_path / "a.mkv").read_bytes(), []
    monkeypatch.setattr(matroska, "_SAMPLE_BYTES", len(data) // 10)
    patches = matroska.matroska_patches(lambda start, end: reads.append(start) or data[start:end], len(data))
    assert not cases.tells_place(patched(data, 0, tuple(sorted(patches))))
    assert any(0.4 < start / len(data) < 0.7 for start in reads) == is_read


@pytest.mark.full
def test_a_phone_plays_a_film_whose_file_is_withheld(web, browser, tmp_path):
    with_place_in_frames(tmp_path / "Car.mp4")
    film(tmp_path / "Lake.mp4", 5, "libx264", "aac", *TAG)
    phone = browser.open(web("films", tmp_path).url)
    for title, can_save in (("Car", False), ("Lake", True)):
        phone.tap(title)
        plays_after(phone, 0.1)
        assert phone.run("!document.querySelector('#save').hidden") == can_save
        phone.tap("Close")
