"""If the installed ffmpeg lacks a part, zyre takes another one, or names it to the guest and to the host."""

import os
import shutil
from contextlib import closing

import pytest

from tests.pages.content import film, needs_ffmpeg, song
from tests.support.nodes import until
from zyre.web.files.media import ffmpeg_errors, h264_encoders
from zyre.web.files.media.ffmpeg import ffmpeg, has_ffmpeg, probe
from zyre.web.files.media.ffmpeg_errors import Incomplete
from zyre.web.files.media.previews import Previews
from zyre.web.pages.films.conversion import WholeFilms, lack_for
from zyre.web.pages.music.sound import measure
from zyre.web.site.page import Refusal

pytestmark = [needs_ffmpeg, pytest.mark.slow, pytest.mark.not_on_windows("runs no script of the shell")]

SOURCE = ("-f", "lavfi", "-i", "testsrc=d=0.1")


@pytest.fixture
def holiday(tmp_path):
    return film(tmp_path / "films" / "holiday.avi", 2, "mpeg4")


@pytest.fixture
def install(tmp_path, monkeypatch):
    """Installs a script as ffmpeg. It runs these lines of the shell, and then the real program."""

    def install(lines):
        (script := tmp_path / "bin" / "ffmpeg").parent.mkdir()
        script.write_text(f'#!/bin/bash\n{lines}\nexec {shutil.which("ffmpeg")} "$@"\n')
        script.chmod(0o755)
        monkeypatch.setenv("PATH", str(script.parent), prepend=os.pathsep)

    ffmpeg_errors._warn_once.cache_clear()
    return install


def without(*names):
    """Lines with which the real ffmpeg does not find these parts."""
    return "\n".join(f'set -- "${{@//{name}/no_{name}}}"' for name in names)


def convert(path):
    with closing(WholeFilms(path.parent / "whole")) as whole:
        until(lambda: whole.progress(path) == 1)
        return probe(whole.path_of(path))


@pytest.mark.parametrize(
    "arguments",
    [
        (*SOURCE, "-c:v", "absent", "-f", "null", "-"),
        (*SOURCE, "-vf", "absent", "-f", "null", "-"),
        (*SOURCE, "-vf", "scale=absent=1", "-f", "null", "-"),
        (*SOURCE, "-absent", "1", "-f", "null", "-"),
        (*SOURCE, "-f", "absent", "-"),
        ("-f", "absent", "-i", "-", "-f", "null", "-"),
    ],
)
def test_the_words_of_the_real_ffmpeg_are_understood(arguments):
    with pytest.raises(Incomplete, match=r"absent$"):
        ffmpeg(*arguments)


def test_a_missing_ffprobe_is_named(install, tmp_path, monkeypatch, caplog):
    install("")
    monkeypatch.setenv("PATH", str(tmp_path / "bin"))
    assert not has_ffmpeg()
    assert "has ffmpeg, but lacks ffprobe" in caplog.text


def test_the_next_encoder_that_works_is_taken(holiday, install):
    # Debian's ffmpeg has no OpenH264, so x264 does its work.
    install(without("libx264") + '\nset -- "${@/libopenh264/libx264}"')
    assert h264_encoders.h264_arguments("fast")[:2] == ("-c:v", "libopenh264")
    assert convert(holiday).video == "h264"
    assert lack_for(holiday) == ""


def test_guest_and_host_learn_that_no_encoder_works(holiday, install, web, guest, browser):
    install(without(*h264_encoders._ENCODERS))
    host = web("films", holiday.parent)
    for call, fields in (("convert", {}), ("piece", {"number": 0})):
        assert "no encoder for H.264" in guest(host.url).post(call, name=holiday.name, **fields).text
    phone = browser.open(host.url)
    phone.tap("holiday")
    phone.says("no encoder for H.264")
    assert host.stop().count("no encoder for H.264. Install a complete ffmpeg") == 1


def test_a_missing_filter_is_not_taken_for_a_damaged_film(holiday, install, tmp_path, caplog):
    install(without("yadif"))
    with pytest.raises(Incomplete, match="lacks no_yadif"):
        Previews(tmp_path / "previews").get(holiday)
    with pytest.raises(Refusal, match="lacks no_yadif"):
        convert(holiday)
    assert "lacks no_yadif" in lack_for(holiday)
    assert caplog.text.count("Install a complete ffmpeg") == 1


def test_a_missing_decoder_is_not_taken_for_a_damaged_song(install, tmp_path):
    path = song(tmp_path / "song.wma", 1)
    install("echo 'Decoding requested, but no decoder found for: wmav2' >&2; exit 234")
    with pytest.raises(Incomplete, match="no decoder for wmav2"):
        measure(path)


@pytest.mark.parametrize(("error", "asks_about_disk"), [("No space left on device", True), ("Cannot allocate", False)])
def test_other_errors_reach_the_terminal(holiday, install, caplog, error, asks_about_disk):
    install(f'if [[ "$*" == *-progress* ]]; then echo "{error}" >&2; exit 1; fi')
    with pytest.raises(Refusal) as refusal:
        convert(holiday)
    assert ("disk" in str(refusal.value)) == asks_about_disk
    assert f"ffmpeg could not convert holiday.avi: {error}" in caplog.text


def test_an_ffmpeg_that_does_not_start_counts_as_missing(install, caplog):
    install("echo 'ffmpeg: error while loading shared libraries: libx265.so.199' >&2; exit 127")
    assert not has_ffmpeg()
    assert "libx265.so.199" in caplog.text
