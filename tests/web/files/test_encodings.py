"""Text is decoded in each common encoding, with and without the name of its language."""

# ruff: noqa: RUF001

import random

import pytest

from zyre.web.files.media.encodings import decode_any, encodings_of
from zyre.web.files.media.reading import Unreadable
from zyre.web.pages.films.languages import split_language

TEXTS = {
    "de cp1252 mac_roman cp850": "Die Fähre ist größer, als ich dachte. Können wir früher an Bord?",
    "fr cp1252 iso8859_15": "Ma sœur est déjà là. Où êtes-vous ? Ça a été très long.",
    "es cp1252": "¿Dónde está el niño? ¡Mañana vendrá aquí!",
    "pl cp1250 iso8859_2": "Prom odpływa o piątej. Weź ciepłą kurtkę, bo będzie śnieg.",
    "cs cp1250 iso8859_2": "Loď odplouvá příliš brzy. Můžeš ještě počkat?",
    "hu cp1250": "A hajó előbb indul. Hűvös az idő, öltözz fel még jobban.",
    "tr cp1254": "Vapur beşte kalkıyor. Yağmur başladı, içeri geçelim.",
    "lt cp1257": "Keltas išplaukė anksčiau. Pasiimk šiltą striukę, būk geras.",
    "ru cp1251 koi8_r cp866": "Паром уходит в пять часов. Возьми тёплую куртку, вечером на море будет холодно.",
    "el cp1253 iso8859_7": "Άννα, το πλοίο φεύγει στις πέντε. Πάρε ένα ζεστό παλτό, γιατί το βράδυ κάνει κρύο.",
    "he cp1255": "המעבורת יוצאת בשעה חמש. קחי איתך מעיל חם, כי בערב יהיה קר מאוד על הים.",
    "ar cp1256": "تغادر السفينة في الساعة الخامسة. خذ معك معطفا لأن الجو بارد في المساء.",
    "zh gbk": "我们的船五点出发。你要多带一件衣服，因为晚上海上会很冷，大家都这么说。",
    "zh big5": "我們的船五點出發。你要多帶一件衣服，因為晚上海上會很冷，大家都這麼說。",
    "ja shift_jis euc_jp": "フェリーは五時に出ます。夜の海は寒いので、あたたかい上着を持ってきてください。",
    "ko euc_kr": "배는 다섯 시에 떠납니다. 저녁에는 바다가 추우니까 따뜻한 옷을 가지고 오세요.",
    "jpn cp932 euc_jp": "一晩中どこにいたの？\r\n遅くなるって言っただろ。\r\n子供たちはもう寝たわ。",
    "heb cp1255": "אמרתי לך שאני אאחר.",
    "gre cp1253": "Τα παιδιά κοιμούνται.",
    "th cp874": "ฉันบอกแล้วว่าจะมาสาย",
}
UNICODE = ("utf-8", "utf-8-sig", "utf-16", "utf-16-le", "utf-16-be", "utf-32")


def decoded(data, label):
    return decode_any(data, encodings_of(split_language(label)[0]))


@pytest.mark.parametrize("case", TEXTS)
def test_text_is_read_in_each_encoding_of_its_language(case):
    language, *encodings = case.split()
    text = f"1\r\n00:00:01,000 --> 00:00:02,000\r\n{TEXTS[case]}\r\n\r\n" * 3
    for encoding in (*encodings, *UNICODE):
        for hint in (language, "", "English"):
            assert decoded(text.encode(encoding), hint) == text, (encoding, hint)


def test_the_language_decides_between_two_readings():
    assert [decoded(b"P\xf5e", hint) for hint in ("pt-BR", "Hungarian.forced")] == ["Põe", "Pőe"]


def test_a_pasted_line_does_not_garble_utf8():
    assert decode_any("Größe für Bären\n".encode() + "Café".encode("cp1252")) == "Größe für Bären\nCafé"


@pytest.mark.parametrize("encoding", [*UNICODE, "cp1252"])
def test_padding_is_removed(encoding):
    text = "Die Fähre ist größer, als ich dachte.\n"
    assert decode_any(text.encode(encoding) + bytes(512)) == text


def test_utf8_is_not_misled_by_an_example_that_names_an_encoding():
    text = '# Größe\n\n    <meta charset="windows-1252">\n'
    assert decode_any(text.encode()) == text


def test_other_data_is_refused():
    with pytest.raises(Unreadable, match="not text"):
        decode_any(random.Random(1).randbytes(5000))
