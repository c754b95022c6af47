"""Pictures and films on slides."""

import pytest

from tests.pages.content import film, needs_ffmpeg, photo
from tests.support.nodes import until
from tests.web.browser import PROJECTOR
from tests.web.engines import in_engines
from zyre.web.files.media.ffmpeg import probe
from zyre.web.site.page import Refusal

VIDEO = "document.querySelector('#slide video')"


def slides(folder, *names):
    (path := folder / "talk.md").write_text("\n---\n".join(f"![]({name})" for name in names), "utf-8")
    return path


@pytest.mark.parametrize(
    ("name", "place"),
    [
        (".\\Pics\\Lake.JPG", "pics/lake.jpg"),
        ("C:\\Users\\Ann\\lake.jpg", "lake.jpg"),
        ("file:///C:/Talk/pics/lake.jpg", "pics/lake.jpg"),
        ("/lake.jpg", "public/lake.jpg"),
        ("lake.jpg", "Attachments/lake.jpg"),
        ("my\\_lake.jpg", "my_lake.jpg"),
        ("lake.jpg?raw=true", "lake.jpg"),
        ("\xe4.jpg", "a\u0308.jpg"),
    ],
)
def test_a_name_from_another_system_finds_its_file(open_deck, tmp_path, name, place):
    wanted = photo(tmp_path / place, (30, 20))
    (found,) = open_deck(slides(tmp_path, name)).files._files.values()
    assert found.path.samefile(wanted)


def test_unreadable_files_are_named_until_they_are_there(open_deck, tmp_path, caplog, monkeypatch):
    monkeypatch.setenv("PATH", "")
    causes = {"cut.jpg": "damaged", "keys.json": "no picture or film", "old.avi": "ffmpeg is not installed"}
    for name in causes:
        (tmp_path / name).write_text("text")
    causes["late.tif"] = "no such file"
    deck = open_deck(slides(tmp_path, *causes))
    for name, cause in causes.items():
        assert cause in deck.files.describe(name)["problem"]
        assert any(name in line and cause in line for line in caplog.messages)
    with pytest.raises(Refusal):
        deck.files.answer("keys.json", False)
    photo(tmp_path / "late.tif", (30, 20))
    deck.update()
    assert deck.files.describe("late.tif")["problem"] == ""
    assert deck.files.answer("late.tif", False).media_type == "image/jpeg"


@needs_ffmpeg
@pytest.mark.full
def test_films_are_converted_if_needed_and_sent_without_their_place(web, guest, tmp_path):
    codecs = {"new.mov": "libx264", "old.mov": "mpeg4"}
    for name, codec in codecs.items():
        assert (
            b"47.3768"
            in film(tmp_path / name, 1, codec, "aac", "-metadata", "location=+47.3768+008.5417/").read_bytes()
        )
    mia = guest(web("talk", slides(tmp_path, *codecs)).url)
    until(lambda: "being converted" not in mia.post("slides").text)
    for name in codecs:
        (sent := tmp_path / f"sent {name}").write_bytes(data := mia.post("picture", name=name).content)
        assert (probe(sent).video, b"47.3768" in data, b"earth" in data) == ("h264", False, False)


@needs_ffmpeg
@pytest.mark.full
@in_engines("chromium", "webkit")
def test_the_speakers_phone_plays_a_film_and_only_the_projector_sounds(web, browser, tmp_path):
    film(tmp_path / "a.mp4", 120)
    host = web("talk", slides(tmp_path, "lost.png", "a.mp4"))
    projector, speaker, mia = (
        browser.open(host.host_url, PROJECTOR),
        browser.open(host.host_url),
        browser.open(host.url),
    )
    mia.says("lost.png cannot be read: there is no such file")
    projector.tap("Next")
    speaker.tap("Play the film")
    projector.until(f"{VIDEO}?.currentTime > 0 && {VIDEO}.offsetWidth === innerWidth")
    if projector.run(f"{VIDEO}.muted"):  # a browser may ask for a click for each film
        speaker.says("The projector is silent")
        projector.tap("Sound on")
    projector.until(f"!{VIDEO}.muted && !{VIDEO}.paused")
    mia.until(f"{VIDEO}?.muted && {VIDEO}.paused")
    assert speaker.run(f"{VIDEO}.muted")
    speaker.tap("Pause the film")
    projector.until(f"{VIDEO}.paused")


@needs_ffmpeg
@pytest.mark.full
def test_the_button_of_a_film_has_its_place_before_the_film_has_a_size(web, browser, tmp_path):
    film(tmp_path / "a.mp4", 2)
    speaker = browser.open(web("talk", slides(tmp_path, "a.mp4")).host_url)
    place = "document.querySelector('.film .play').getBoundingClientRect().top"
    speaker.until(f"{VIDEO}?.videoHeight > 0 && {VIDEO}.offsetHeight > {VIDEO}.offsetWidth / 2")
    height, with_size = speaker.run(f"[{VIDEO}.offsetHeight, {place}]")
    speaker.run(f"{VIDEO}.removeAttribute('poster'), {VIDEO}.removeAttribute('src'), {VIDEO}.load()")
    speaker.until(f"{VIDEO}.offsetHeight !== {height}")
    assert speaker.run(place) == with_size
