"""Subtitles stay with a film that is renamed without them, or the host is told."""

import pytest

from tests.pages.films.content import srt
from zyre.web.files.shared_folder import SharedFolder, Sharing
from zyre.web.limits import WebLimits
from zyre.web.pages.films.stray_subtitles import StraySubtitles
from zyre.web.pages.films.subtitles import ENDINGS, subtitles_of

SUBTITLES = ("rip.de.srt", "Subs/rip.fr.srt", "Subs/rip/English.srt")


@pytest.fixture
def films(tmp_path):
    (folder := tmp_path / "films" / "Subs" / "rip").mkdir(parents=True)
    folder = folder.parents[1]
    for name in ("rip.mp4", "Other film.mp4"):
        (folder / name).write_text(name)
    for name in (*SUBTITLES, "Other film.srt"):
        (folder / name).write_text(srt(name))
    return folder


def labels_after_start(folder, film):
    files = SharedFolder(folder, WebLimits(), Sharing(is_deep=True, endings=(".mp4",), companions=ENDINGS))
    files.files()
    return set(subtitles_of(folder / film, StraySubtitles(files, folder.parent).update()))


def test_subtitles_follow_two_renames_across_restarts(films, caplog):
    assert labels_after_start(films, "rip.mp4") == {"de", "fr", "English"}
    (films / "Sea").mkdir()
    for old, new in (("rip.mp4", "Sea.mp4"), ("Sea.mp4", "Sea/The Sea.mp4")):
        (films / old).rename(films / new)
        assert labels_after_start(films, new) == {"de", "fr", "English"}
        assert labels_after_start(films, "Other film.mp4") == {"Subtitles"}
    (films / "rip.mp4").write_text("another film takes the name")
    assert labels_after_start(films, "Sea/The Sea.mp4") == set()
    assert caplog.messages == []


def test_subtitles_of_an_unknown_film_are_named(films, caplog):
    (films / "rip.mp4").rename(films / "Sea.mp4")
    (films / "diary.txt").touch()
    assert labels_after_start(films, "Sea.mp4") == set()
    (message,) = caplog.messages
    assert all(name in message for name in SUBTITLES)
    assert "diary" not in message


@pytest.mark.slow
def test_a_running_page_sends_the_subtitles_of_a_moved_film(web, guest, films):
    mia = guest(web("films", films).url)
    (films / "Sea").mkdir()
    (films / "rip.mp4").rename(films / "Sea" / "Sea.mp4")
    mia.file()
    assert len(mia.call("about", name="Sea/Sea.mp4")["subtitleTracks"]) == len(SUBTITLES)
    assert "rip.de.srt" in mia.call("subtitles", name="Sea/Sea.mp4", label="de")
