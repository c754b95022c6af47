"""Subtitle files are found and read as people have them, or named with the cause."""

import pytest

from tests.pages.films.content import srt
from zyre.web.files.media.ffmpeg import Track
from zyre.web.files.media.reading import Unreadable
from zyre.web.pages.films import webvtt
from zyre.web.pages.films.inner_subtitles import check_track
from zyre.web.pages.films.languages import split_language
from zyre.web.pages.films.subtitles import ENDINGS, subtitles_of
from zyre.web.pages.films.webvtt import MAX_SUBTITLE_BYTES, as_webvtt, read_subtitles

CUE = "00:00:01.000 --> 00:00:03.000\nGrüße\nan alle\n"
DIALOGUE = "[Events]\nDialogue: 0,0:00:01.00,0:00:03.00,Default,,0,0,0,,{\\fs9}Grüße\\Nan alle\n"
DRAWING = "Dialogue: 0,0:00:01.00,0:00:03.00,Default,,0,0,0,,{\\p1}m 0 0 l 9 9\n"
TTML = """<tt xmlns="http://www.w3.org/{}" xmlns:ttp="p" ttp:tickRate="100">
<body><div><p begin="{}" end="{}">Grüße<br/>an alle</p></div></body></tt>"""
#: The same cue in each format, for a film with 10 frames per second.
SAMPLES = {
    "vtt": [f"WEBVTT\n\n{CUE}"],
    "ssa": [f"[Script Info]\n[V4 Styles]\n{DIALOGUE}"],
    "ass": [f"[Script Info]\n{DIALOGUE}{DIALOGUE}{DRAWING}"],
    "sami": [
        "<sami><SYNC Start=1000><P Class=DE>Grüße<br>an alle<P Class=EN>Hi<SYNC Start=3000><P Class=DE>&nbsp;</sami>"
    ],
    "ttml": [
        TTML.format("ns/ttml", "100t", "300t"),
        TTML.format("2006/10/ttaf1", "1s", "00:00:03:00"),
        TTML.format("ns/ttml", "1s", "2s").replace("end=", "dur="),
    ],
    "microdvd": [
        "{10}{30}Grüße|an alle",
        "{10}{}Grüße|an alle\n{30}{} ",
        "{1}{1}25.000\n{25}{75}{c:$0000ff}Grüße|an alle",
    ],
    "mpl2": ["[10][30]Grüße|an alle", "[10][]Grüße|an alle\n[30][] "],
    "srt": [
        '1\n0:00:01,0 --> 00:00:03,000 X1:4\n<font color="red">Grüße</font>\n\nan alle\n',
        "1\n00:00:01 -> 00:00:03:000\nGrüße<br>an alle",
        "1\n00:01,000 --> 00:03,000\nGrüße\nan alle",
        "[INFORMATION]\n00:00:01.00,00:00:03.00\nGrüße[br]an alle\n",
        f"WEBVTT\n\n{CUE.replace('.', ',')}",
    ],
    "tmp": ["00:00:01:Grüße|an alle\n00:00:03: \n", "0:00:01=Grüße|an alle\n0:00:03= \n"],
}


@pytest.mark.parametrize("kind", webvtt._FORMATS)
@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16", "cp1252"])
def test_each_format_gives_the_same_cue(kind, encoding):
    for text in SAMPLES[kind]:
        for line_end in ("\n", "\r\n", "\r"):
            assert as_webvtt(text.replace("\n", line_end).encode(encoding), "de", 10) == f"WEBVTT\n\n{CUE}"


@pytest.mark.parametrize("kind", webvtt._FORMATS)
@pytest.mark.parametrize("words", ["{sighs} oh", "from 0:10:01,5 to 0:10:02,5", "1:02:03.45 - 1:02:04.10 wins"])
def test_braces_and_times_are_text_in_each_format(kind, words):
    shown = words.removeprefix("{sighs} ") if kind in ("ssa", "ass") else words  # their form of a comment
    for text in SAMPLES[kind]:
        assert as_webvtt(text.replace("an alle", words).encode(), "de", 10).endswith(CUE.replace("an alle", shown))


@pytest.mark.parametrize(
    ("text", "cue"),
    [
        ("I <3 R&B --> <script>", "I &lt;3 R&amp;B --&gt; &lt;script&gt;"),
        ("<I>Tom &amp; Jo</I> {sighs}", "<i>Tom &amp; Jo</i> {sighs}"),
        ("It was in\n1984", "It was in\n1984"),
    ],
)
def test_text_stays_text(text, cue):
    assert as_webvtt(srt(text).encode()).endswith(f"\n{cue}\n")


@pytest.mark.parametrize(
    ("name", "data", "cause"),
    [
        ("a.srt", b"", "empty"),
        ("a.srt", bytes(range(256)), "not text"),
        ("a.srt", b"<html>Not found</html>", "no subtitles"),
        ("a.vtt", b"WEBVTT\n", "no subtitles"),
        ("a.srt", srt("").encode(), "no line"),
        ("a.ttml", SAMPLES["ttml"][0].encode()[:-9], "damaged"),
        ("a.sub", b"\0\0\1\xba", "VobSub"),
        ("a.sup", b"PG", "PGS"),
    ],
    ids=lambda value: value if isinstance(value, str) else "",
)
def test_an_unreadable_file_has_a_cause(tmp_path, name, data, cause):
    (tmp_path / name).write_bytes(data)
    with pytest.raises(Unreadable, match=cause):
        read_subtitles(tmp_path / name, "", 0)


def test_webvtt_keeps_its_tags_and_a_less_than_sign():
    assert as_webvtt(f"WEBVTT\n\n{CUE}I <3 <i>you</i>".encode()).endswith("I &lt;3 <i>you</i>\n")


def test_too_many_cues_and_an_endless_line_are_refused_without_parsing():
    for text in (CUE * 100_001, CUE + "a" * (5 << 20)):
        with pytest.raises(Unreadable, match="too much text"):
            as_webvtt(text.encode())


def test_a_huge_file_and_a_track_with_pictures_are_refused(tmp_path):
    with (tmp_path / "a.srt").open("wb") as file:
        file.truncate(MAX_SUBTITLE_BYTES + 1)
    with pytest.raises(Unreadable, match="over 16 MiB"):
        read_subtitles(tmp_path / "a.srt", "", 0)
    with pytest.raises(Unreadable, match="pictures"):
        check_track(Track("hdmv_pgs_subtitle"))


def labels(folder, *names):
    for name in ("Film.mkv", *names):
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text("Buy milk" if "notes" in name else srt("Hi"))
    return set(subtitles_of(folder / "Film.mkv"))


def test_a_film_gets_only_its_own_files(tmp_path):
    own = ("film.SRT", "Film_ger.ass", "Subs/Film.fr.srt", "Subs/Film/2_English.srt")
    others = ("Film.2.mkv", "Film.2.en.srt", "Film 3.srt", "Subs/Dutch.srt", "Film.notes.txt", "._Film.srt")
    assert labels(tmp_path, *own, *others) == {"Subtitles", "ger", "fr", "2_English"}


def test_the_only_film_of_a_folder_gets_files_of_any_name_but_no_links(tmp_path):
    (tmp_path / "Subtitles").symlink_to(tmp_path / "private")
    assert labels(tmp_path, "Subs/Dutch.srt", "other.srt", "diary.txt", "private/Film.srt") == {"Dutch", "other"}


def test_files_that_differ_only_in_their_ending_are_all_offered(tmp_path):
    assert len(labels(tmp_path, *(f"Film.en{ending}" for ending in ENDINGS))) == len(ENDINGS)


def test_languages_in_names():
    found = map(split_language, ("ger.forced", "2_English", "pt_BR", "en-hi", "director"))
    assert list(found) == [("de", "forced"), ("en", ""), ("pt-BR", ""), ("en", "hi"), ("", "director")]
    tags = [split_language(name)[0] for name in ("zh_Hant_TW", "zht", "sr-Latn.forced", "iw", "nob")]
    assert tags == ["zh-Hant-TW", "zh-Hant", "sr-Latn", "he", "no"]
