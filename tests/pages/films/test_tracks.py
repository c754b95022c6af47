"""The default sound track and one subtitle play, and others can be chosen."""

from itertools import pairwise
from urllib.parse import urljoin

import pytest

from tests.pages.content import ffmpeg, film, needs_ffmpeg
from tests.pages.films.content import (
    FRENCH,
    GERMAN,
    bilingual,
    close,
    decoded,
    hears,
    pick,
    reads,
    reopen,
    srt,
    tone_of,
)
from tests.pages.test_films import VIDEO, plays_after
from tests.support.nodes import until
from tests.support.patience import PATIENCE
from tests.web.engines import in_engines
from zyre.web.files.media.ffmpeg import packets
from zyre.web.pages.films import conversion
from zyre.web.pages.films.damage import damage_of

pytestmark = [needs_ffmpeg, pytest.mark.slow]
CONTAINERS = pytest.mark.parametrize("name", ["Sea.mkv", pytest.param("Sea.mp4", marks=pytest.mark.full)])


def frames(data):
    lines = decoded(data, "-map 0:v -vsync passthrough -f framemd5").splitlines()
    return [line.split()[-1] for line in lines if not line.startswith(b"#")]


@pytest.mark.full
@CONTAINERS
def test_each_conversion_has_the_wanted_sound_and_copies_lose_no_frame(web, guest, tmp_path, name):
    path = bilingual(tmp_path / name)
    mia = guest(web("films", tmp_path).url)
    for fields, tone in (({"name": name}, FRENCH), ({"name": name, "sound": 0}, GERMAN)):
        until(lambda fields=fields: mia.call("convert", **fields) == 1)
        pieces = [mia.post("piece", number=1, copy=copy, **fields) for copy in (False, True)]
        assert {tone_of(answer.content) for answer in (*pieces, mia.post("converted", **fields))} == {tone}
    assert mia.post("piece", name=name, number=0, sound=2).status_code == 409
    lines = [line for line in mia.post("playlist", name=name, copy=True).text.split() if line[0] != "#"]
    stream = [mia.http.get(urljoin(mia.address("playlist"), line)).content for line in lines]
    assert len(lines) > 3
    assert [frame for piece in stream for frame in frames(piece)] == frames(path.read_bytes())
    (tmp_path / "all.ts").write_bytes(b"".join(stream))
    seconds = [packet.second for packet in packets(tmp_path / "all.ts", "%", "a", PATIENCE)]
    assert {round(later - second, 3) for second, later in pairwise(seconds)} == {0.021}  # no gap, and no overlap


@pytest.mark.full
@pytest.mark.parametrize("has_streams", [True, pytest.param(False, marks=pytest.mark.full)])
def test_a_choice_keeps_the_place_and_holds_for_the_next_episode(web, browser, tmp_path, has_streams):
    (tmp_path / "Sea.S01E02.mkv").write_bytes(bilingual(tmp_path / "Sea.S01E01.mkv").read_bytes())
    phone = browser.open(url := web("films", tmp_path).url)
    phone.says("2 episodes")
    phone.run(f"window.sources = [], {VIDEO}.onloadstart = () => sources.push({VIDEO}.src)")
    if not has_streams:
        phone.run(f"{VIDEO}.canPlayType = () => ''")
    phone.tap("S1 E1")
    hears(phone, FRENCH)
    reads(phone, "Ciao")
    phone.run(f"{VIDEO}.currentTime = 20")
    plays_after(phone, 22)  # across the end of a piece
    assert "sound=1&copy=true" in phone.run("sources[0]")
    pick(phone, "#sound", "German")
    pick(phone, "#subtitles", "Spanish")
    hears(phone, GERMAN)
    reads(phone, "Hola")
    assert phone.run(f"{VIDEO}.currentTime") > 21
    phone.run(f"{VIDEO}.currentTime = 59.5")
    phone.tap("Next: ")
    reads(phone, "Hola")
    assert phone.run("document.querySelector('#sound').value") == "0"
    pick(phone, "#sound", "French")
    pick(phone, "#subtitles", "Off")
    reads(phone)
    reopen(phone, url)
    phone.says("Watched")
    phone.tap("S1 E1")
    hears(phone, GERMAN)
    reads(phone, "Hola")


@pytest.mark.full
@in_engines()
@CONTAINERS
def test_each_browser_changes_tracks_and_shows_one_subtitle(web, browser, tmp_path, name):
    bilingual(tmp_path / name, default=0)
    (tmp_path / "Sea.en.srt").write_text(srt("I <3 <you>"))
    phone = browser.open(web("films", tmp_path).url)
    phone.touch(".tile")
    phone.run(f"{VIDEO}.muted = true")  # without a loudspeaker, Firefox plays nothing else
    plays_after(phone, 2)
    reads(phone, "Ciao")
    phone.run(f"{VIDEO}.currentTime = 30")
    plays_after(phone, 30.2)
    pick(phone, "#sound", "French")
    phone.until(f"{VIDEO}.src.includes('sound=1')")
    plays_after(phone, 1)
    assert phone.run(f"{VIDEO}.currentTime") > 25
    plays_after(phone, 33)
    reads(phone, "Ciao")
    pick(phone, "#subtitles", "English")
    reads(phone, "I <3 <you>")


@pytest.mark.full
def test_unreadable_files_are_named_on_the_page_and_in_the_terminal(web, browser, tmp_path):
    film(tmp_path / "Whole.mp4")
    (tmp_path / "Whole.en.srt").write_bytes(bytes(range(256)))
    (tmp_path / "Whole.pl.txt").write_bytes("{0}{300}Proszę usiąść".encode("cp1250"))
    (tmp_path / "Empty.mp4").touch()
    host = web("films", tmp_path)
    phone = browser.open(host.url)
    phone.tap("Whole")
    phone.says("Whole.en.srt cannot be read: it is not text.")
    reads(phone, "Proszę usiąść")
    assert phone.run(f"{VIDEO}.textTracks[0].cues[0].endTime") == 60  # at the film's 5 frames per second
    close(phone)
    phone.tap("Empty")
    phone.says("Empty.mp4 cannot be read: it is empty.")
    terminal = " ".join(host.stop().split())
    assert all(text in terminal for text in ("Whole.en.srt", "not text", "Empty.mp4", "is empty"))
    assert "Whole.pl.txt" not in terminal


@pytest.mark.full
@CONTAINERS
def test_a_film_without_its_end_is_noticed(tmp_path, name):
    path = film(tmp_path / name, 60, "libx264", "aac", "-movflags", "+faststart")
    assert damage_of(path) == ""
    path.write_bytes(path.read_bytes()[: path.stat().st_size // 2])
    assert "end is missing" in damage_of(path)


@pytest.mark.full
def test_open_gops_are_not_copied(web, guest, tmp_path):
    """Chromium failed after a jump in the kept copy."""
    for is_open in (0, 1):
        options = f"-f lavfi -i testsrc=s=96x54:d=12 -pix_fmt yuv420p -g 50 -x264-params open-gop={is_open}:b-adapt=0"
        ffmpeg(*options.split(), tmp_path / f"{is_open}.mkv")
    mia = guest(web("films", tmp_path).url)
    assert ["copy" in mia.post("playlist", name=name, copy=True).text for name in ("0.mkv", "1.mkv")] == [True, False]


@pytest.mark.full
def test_unused_conversions_make_room(tmp_path, monkeypatch, stack):
    whole = conversion.WholeFilms(tmp_path / "converted", frees_space=True)
    stack.callback(whole.close)
    monkeypatch.setattr(conversion, "_UNUSED_FILE_TIMEOUT", -1)
    for path in (film(tmp_path / name, 1) for name in ("a.mkv", "b.mkv")):
        until(lambda path=path: whole.progress(path) == 1)
    assert list((tmp_path / "converted").glob("*.mp4")) == [whole.path_of(path)]
