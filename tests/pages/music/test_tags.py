"""Titles, artists and covers."""

import io

import pytest
from PIL import Image

from tests.pages.content import ffmpeg, needs_ffmpeg
from tests.pages.music.files import id3, tagged
from zyre.web.pages.music.sound import measure
from zyre.web.pages.music.tags import read_cover, read_tags

OLD_TAGS = [
    ("cp1252", "Über den Dächern", "Jürgen Müßig"),
    ("cp1252", "Don\N{RIGHT SINGLE QUOTATION MARK}t go", "Renée"),
    ("cp1252", "Coração", "João"),
    ("cp1252", "Mañana", "José"),
    ("cp1252", "På väg", "Søren"),
    ("cp1250", "Żółta łódź", "Paweł Wąs"),
    ("cp1250", "Píseň o řece", "Jiří Dvořák"),
    ("cp1251", "Группа крови", "Кино"),
    ("cp1251", "Катюша", "Ансамбль"),
    ("cp1251", "Звезда по имени Солнце", "Виктор Цой"),
    ("cp1253", "Καλημέρα ήλιε", "Μαρία"),
    ("gbk", "月亮代表我的心", "邓丽君"),
    ("cp932", "さくらの歌", "山田花子"),
    ("cp949", "강남스타일", "싸이"),
    ("utf-8", "Группа крови", "Björk"),
    ("utf-8", "Café", "Zoé"),
]


@pytest.mark.parametrize("version", [1, 2])
@pytest.mark.parametrize(("encoding", "title", "artist"), OLD_TAGS)
def test_tags_in_a_code_page(tmp_path, version, encoding, title, artist):
    first, second = title.encode(encoding), artist.encode(encoding)
    at_end = bytes(500) + b"TAG" + first.ljust(30, b"\0") + second.ljust(95, b"\0")
    (path := tmp_path / "old.mp3").write_bytes(at_end if version == 1 else id3(TIT2=b"\0" + first, TPE1=b"\0" + second))
    assert read_tags(path) == {"title": title, "artist": artist}


@pytest.mark.parametrize(("encoding", "title"), [("cp1255", "שלום עולם"), ("cp1252", "Tiësto"), ("cp1251", "ДДТ")])
def test_the_file_name_decides_a_doubt(tmp_path, encoding, title):
    (path := tmp_path / "a.mp3").write_bytes(id3(TIT2=b"\0" + title.encode(encoding)))
    assert read_tags(path, f"01 {title}.mp3") == {"title": title}


def test_unicode_is_not_guessed_again_and_a_text_is_one_bounded_line(tmp_path):
    (path := tmp_path / "a.mp3").write_bytes(id3(TIT2="\3Àéîõü".encode(), TPE1=b"\3a\x1b\r\nb" + b"c" * 100_000))
    assert read_tags(path) == {"title": "Àéîõü", "artist": "a b" + "c" * 195}


@needs_ffmpeg
@pytest.mark.full
@pytest.mark.parametrize("ending", ["mp3", "m4a", "flac", "ogg", "opus", "wav"])
def test_each_format(tmp_path, ending):
    path = tagged(tmp_path / f"a.{ending}", "Été 夏", "Zoë", has_cover=ending != "wav")
    assert read_tags(path) == {"title": "Été 夏", "artist": "Zoë"}
    if ending != "wav":
        cover = Image.open(io.BytesIO(read_cover(path)))
        assert (cover.format, cover.size) == ("JPEG", (480, 480))


@needs_ffmpeg
@pytest.mark.full
@pytest.mark.parametrize(("real", "ending"), [("m4a", "mp3"), ("mp3", "m4a"), ("opus", "mp3"), ("mp3", "flac")])
def test_a_wrong_ending(tmp_path, real, ending):
    path = tagged(tmp_path / f"a.{real}", "Été", "Zoë").rename(tmp_path / f"a.{ending}")
    assert read_tags(path) == {"title": "Été", "artist": "Zoë"}
    assert read_cover(path)


@needs_ffmpeg
@pytest.mark.full
def test_ffmpeg_reads_the_tags_and_the_cover_of_matroska(tmp_path):
    webm = tagged(tmp_path / "a.webm", "Été", "Zoë", has_cover=False)
    assert measure(webm).tags == {"title": "Été", "artist": "Zoë"}
    Image.new("RGB", (90, 90), "red").save(cover := tmp_path / "cover.png")
    ffmpeg("-i", webm, "-c", "copy", "-attach", cover, "-metadata:s:t", "mimetype=image/png", mka := tmp_path / "a.mka")
    assert Image.open(io.BytesIO(read_cover(mka, measure(mka).cover_stream))).size == (90, 90)
