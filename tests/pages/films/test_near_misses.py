"""A subtitle that is nearly right is shown at its time, or named with its line. It never spoils another one."""

import re

import pytest

from tests.pages.content import film, needs_ffmpeg
from tests.pages.films.content import reads
from zyre.web.files.media.reading import Unreadable
from zyre.web.pages.films import webvtt
from zyre.web.pages.films.webvtt import as_webvtt, lines_left_out

SRT = "1\n00:00:01,000 --> 00:00:03,000\nOne\n\n2\n{}\nTwo\n\n3\n00:00:07,000 --> 00:00:09,000\nThree\n"
WEBVTT = "WEBVTT\n\n00:01.000 --> 00:03.000\nOne\n\n{}\nTwo\n\n00:07.000 --> 00:09.000\nThree\n"
ASS = "[Events]\nDialogue: 0,0:00:01.00,0:00:03.00,D,,0,0,0,,One\n\n\n\n{},D,,0,0,0,,Two\n"
SAMI = """<SAMI><!--
<SYNC Start=x> -->
<BODY>
<SYNC Start=1000><P Class=EN>One
<SYNC Start=3000><P Class=EN>&nbsp;
<SYNC {}><P Class=EN>Two
<SYNC Start=6000><P Class=EN>&nbsp;
<SYNC Start=7000><P Class=EN>Three
<SYNC Start=9000><P Class=EN>&nbsp;
"""
TTML = """<tt xmlns="http://www.w3.org/ns/ttml">
<body>
<div>
<p begin="1s"
   end="3s">One</p>
<p {}>Two</p></div></body></tt>"""
ONE, TWO, THREE = ("01.000", "03.000", "One"), ("04.000", "06.000", "Two"), ("07.000", "09.000", "Three")
READABLE = [
    "00: 00: 04,000 -> 00: 00: 06,000",
    "00 : 00 : 04 , 000 - -> 00 : 00 : 06 , 000",
    "00:00:04,000-->00:00:06,000",
    "\t00:00:04.000 ---> 00:00:06.000  ",
    "00:00:04,000 \N{EM DASH}> 00:00:06,000",
    "00:00:04,000 \N{RIGHTWARDS ARROW} 00:00:06,000",
    "00:00:04,000 \N{EN DASH} 00:00:06,000",
    "00:00:04,000 --&gt; 00:00:06,000",
    "00:00:04,000 => 00:00:06,000",
    "00:00:04,000 00:00:06,000",
    "00.00.04,000 --> 00;00;06;000",
    "00:00:04000 --> 00:00:06 000",
    "0:0:4,0 --> 000:00:06,0000",
    "0:04 --> 0:06",
    "00\uff1a00\uff1a04\uff0c000 --\uff1e 00\uff1a00\uff1a06\uff0c000",
    "\u200f00:00:0\u0664\u060c000\xa0-->\xa000:00:0\u0666\u060c000",
]
UNREADABLE = [
    "00:00:O4,000 --> 00:00:06,000",
    "00:00:04,000 -->",
    "--> 00:00:06,000",
    "00:00:06,000 --> 00:00:04,000",
    "00:00:04,000 --> 00:00:04,000",
    "00:00:94,000 --> 00:00:96,000",
]
#: For each format with one cue in a line: a file with a gap in line 6, readable times for it, and unreadable ones.
LINES = {
    "ass": (ASS, "dialogue : 0, 0: 00: 04.00,0:00:06:00", "Dialogue: 0,0:00:O4.00,0:00:06.00"),
    "ssa": ("[V4 Styles]\n" + ASS.replace("\n\n", "\n", 1), "Dialogue: 0,0:00:04,0:00:06", "Dialogue: 0,,0:00:06.00"),
    "microdvd": ("{{10}}{{30}}One\n\n\n\n\n{}Two", "{ 40 } {60)", "{40}"),
    "mpl2": ("[10][30]One\n\n\n\n\n{}Two", " [ 40 ] [60]", "[60][40]"),
    "tmp": ("00:00:01:One\n00:00:03: \n\n\n\n{}Two\n00:00:06: ", "0: 00: 04 ", "00:0x:04:"),
}


def read(text):
    result = as_webvtt(text.encode(), "", 10)
    return re.findall(r"00:00:(\S+) --> 00:00:(\S+).*\n((?s:.*?))\n(?:\n|\Z)", result), lines_left_out(result)


@pytest.mark.parametrize("file", [SRT, WEBVTT], ids=["srt", "vtt"])
def test_times_are_read_or_named(file):
    for times in READABLE:
        assert read(file.format(times)) == ([ONE, TWO, THREE], ""), times
    for times in UNREADABLE:
        assert read(file.format(times)) == ([ONE, THREE], "6"), times


@pytest.mark.parametrize("kind", sorted(webvtt._FORMATS.keys() - {"srt", "vtt", "sami", "ttml"}))
def test_formats_with_one_cue_in_a_line(kind):
    file, readable, unreadable = LINES[kind]
    assert read(file.format(readable)) == ([ONE, TWO], "")
    assert read(file.format(unreadable)) == ([ONE], "6")


def test_the_times_of_sami():
    for start in ("Start=4000", 'start = " 4000 "', "Start=4000ms End=6000", "Start=4,000", "Start='0:00:04.0'"):
        assert read(SAMI.format(start)) == ([ONE, TWO, THREE], ""), start
    for start in ("Start=4O00", "Start=", "Strat=4000", "", "Start=400", "Start=40000"):
        assert read(SAMI.format(start)) == ([ONE, THREE], "6"), start
    both = ("03.000", "06.000", "Two")
    assert read(SAMI.format("Start=3000").replace("&nbsp;", "")) == ([ONE, both, THREE], "")


def test_the_second_language_of_sami_may_follow_the_first():
    text = SAMI.format("Start=4000") + "<SYNC Start=2000><P Class=DE>Eins<SYNC Start=x><P Class=DE>Zwei"
    assert read(text) == ([ONE, TWO, THREE], "")


def test_the_times_of_ttml():
    for times in ('begin="4s" dur="2s"', 'begin="00:00:04,000" end="0: 00: 06"', 'end="180f" begin="120f"'):
        assert read(TTML.format(times)) == ([ONE, TWO], ""), times
    for times in ('begin="4s"', 'begin="O4s" end="6s"', 'begin="6s" end="4s"', ""):
        assert read(TTML.format(times)) == ([ONE], "6"), times


def test_the_layout_of_a_file_may_be_wrong():
    right = SRT.format("00:00:04,000 --> 00:00:06,000")
    for text in (
        right.replace("\n\n", "\n"),
        right.replace("\n", "\n\n"),
        right.replace("\n2\n", "\n17.\n"),
        right.replace("\n2\n", "\n2 "),
        right.replace("\nTwo", " Two"),
        re.sub(r"(?m)^\d\n", "", right),
        right.replace(":", ": ").replace("-->", "->"),
        f"\nWEBVTT\n{right.replace(',', '.')}\nNOTE the end\nof it",
    ):
        assert read(text) == ([ONE, TWO, THREE], ""), text


def test_a_cue_without_times_is_named_and_numbers_and_times_in_a_text_stay():
    assert read("\n\n" + SRT.format("").replace("2\n\n", "2\n")) == ([ONE, THREE], "8")
    for words in ("3", "Open\n10:30 - 11:00", "Count:\n3\n2\n1", "10:30 -> 11:00 lunch"):
        cues, left_out = read(SRT.format("00:00:04,000 --> 00:00:06,000").replace("Two", words))
        assert (cues[1][2], len(cues), left_out) == (words.replace(">", "&gt;"), 3, "")


def test_webvtt_keeps_its_styles_and_positions():
    text = "WEBVTT\n\nSTYLE\n::cue { color: red }\n\n00:00:01.000 --> 00:00:03.000 line:0\n<v Mia>One\n"
    assert as_webvtt(text.replace("\n00", "\nintro\n00").encode()) == text


def test_ttml_may_have_habits_of_html_and_a_damaged_one_is_named_with_its_line():
    text = '\n<tt xmlns="http://www.w3.org/ns/ttml"><body><div>\n<p begin="1s" end="3s">{}</p></div></body></tt>'
    assert read(text.format("R & B<br>now"))[0] == [("01.000", "03.000", "R &amp; B\nnow")]
    with pytest.raises(Unreadable, match="damaged in line 3"):
        read(text.format("<span>"))


@needs_ffmpeg
@pytest.mark.slow
def test_the_page_and_the_terminal_name_the_line(web, browser, tmp_path):
    film(tmp_path / "Trip.mp4", 60)
    (tmp_path / "Trip.srt").write_text(SRT.format(UNREADABLE[0]).replace("00:00:09", "00:01:00"))
    host = web("films", tmp_path)
    phone = browser.open(host.url)
    phone.tap("Trip")
    phone.says("their file has errors. Lines: 6.")
    phone.run("document.querySelector('video').currentTime = 10")
    reads(phone, "Three")
    assert "A part of Trip.srt (the times are missing or wrong in line 6)" in host.stop()
