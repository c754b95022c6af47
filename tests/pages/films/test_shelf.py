"""Titles, the first choice of subtitles, and a shelf with many films."""

import json

import pytest

pytestmark = pytest.mark.slow
TITLES = {
    "The.Hungry.Cat.2019.1080p.BluRay.x264-GRP": "The Hungry Cat (2019)",
    "The Hungry Cat (2019) [1080p] [YTS.MX]": "The Hungry Cat (2019)",
    "Die.Katze.2019.German.DL.720p.WEB-DL": "Die Katze (2019)",
    "The.Cat.2019.Extended.1080p": "The Cat (2019)",
    "The.Cat.2019.DVDRip.XviD.CD2": "The Cat (2019) · Part 2",
    "1917.2019.2160p": "1917 (2019)",
    "2001.A.Space.Odyssey.1968": "2001 A Space Odyssey (1968)",
    "Blade.Runner.2049.2017.1080p": "Blade Runner 2049 (2017)",
    "Charlottes.Web.720p": "Charlottes Web",
    "Pippi.S01E02.The.Ship.PROPER.720p.HDTV": "Pippi · S1 E2 · The Ship",
    "Pippi - 1x03 - Home": "Pippi · S1 E3 · Home",
    "Pippi.S02.1080p": "Pippi · Season 2",
    "[Group] Sea Story - 04 [1080p][ABCD1234]": "Sea Story - 04",
    "VID_20260712_153012": "12 Jul 2026, 15:30:12",
    "PXL_20260712_153012345.TS": "12 Jul 2026, 15:30:12",
    "WhatsApp Video 2026-07-12 at 15.30.12": "12 Jul 2026, 15:30:12",
    "E.T.the.Extra-Terrestrial.1982.1080p": "E.T. the Extra-Terrestrial (1982)",
    "The_Cat_t00": "The Cat",
    "The_Cat_t01": "The Cat · 2",
    "Summer 2019 at the sea 4K": "Summer 2019 at the sea",
    "Our 4K drone flight": "Our 4K drone flight",
    **{
        name: name for name in ("1917", "2001 A Space Odyssey", "Christmas 2019", "Mr. Bean", "Mia 24.12.2021", "1080p")
    },
    **{name: name for name in ("E.T.", "Dr. No", "2021-12-24 18.30.05", "[REC]", "Relay 4x100")},
}
#: The tracks, the spoken language, and the track that an English browser shows.
CHOICES = [
    (["de", "en"], "de", "en"),
    (["de default", "en"], "de", "de default"),
    (["en", "en forced"], "en", "en forced"),
    (["de forced", "en forced", "en"], "de", "en"),
    (["fr forced", "de"], "ja", "de"),
]


@pytest.mark.full
def test_titles_and_the_first_subtitles(web, browser, tmp_path):
    host = web("films", tmp_path)
    assert "No films yet" in str(host.record("obstacle"))
    phone = browser.open(host.url)
    phone.says("No films yet")
    titles = phone.run(f"import('./titles.js').then(({{ cleanTitle }}) => {json.dumps(list(TITLES))}.map(cleanTitle))")
    assert dict(zip(TITLES, titles, strict=True)) == TITLES
    phone.run(
        "Object.defineProperties(navigator, { language: { value: 'en-GB' }, languages: { value: ['en-GB'] } }), 0"
    )
    for labels, spoken, shown in CHOICES:
        tracks = [
            {"label": one, "language": one[:2], "isDefault": "default" in one, "isForced": "forced" in one}
            for one in labels
        ]
        about = json.dumps({"subtitleTracks": tracks, "sounds": [{"language": spoken}]})
        assert phone.run(f"import('./tracks.js').then((one) => one.chooseSubtitles({{}}, {about}, 0).label)") == shown


@pytest.mark.full
def test_a_long_shelf_grows_while_people_scroll_and_the_search_finds_all(web, browser, tmp_path):
    for number in range(100):
        (tmp_path / f"Amélie.{number}.mp4").touch()
    phone = browser.open(web("films", tmp_path).url)
    phone.says("100 films")
    assert "Amélie 50" not in phone.text()
    phone.until("scrollTo(0, 1e6), document.body.innerText.includes('Amélie 50')")
    phone.fill("#top input", "amelie 99")
    phone.until("document.querySelectorAll('.tile').length === 1")


#: The titles among the results of a search.
NAMESAKES = {
    "Otter/Season 1/S01E01.mp4": "Otter · S1 E1",
    "Badger/Season 1/Badger.720p.S01E01.mp4": "Badger · S1 E1",
    "Badger/Season 2/01.mp4": "Badger · Season 2 · 01",
    "Cat.2019.1080p.mp4": "Cat (2019)",
    "Cat.2019.Extended.1080p.mp4": "Cat (2019) · Extended",
    "Trip 1080p day one.mp4": "Trip · one",
    "Trip 1080p day two.mp4": "Trip · two",
    "Fox.720p/a.mp4": "Fox · 720p · a",
    "Fox.1080p/a.mp4": "Fox · 1080p · a",
    "Sea.mp4": "Sea.mp4",
    "Sea.mkv": "Sea.mkv",
    "トトロ.mp4": "トトロ",
}
SHOWN = "[...document.querySelectorAll('.tile b')].map((one) => one.innerText)"


@pytest.mark.full
def test_a_search_tells_all_films_apart_and_waits_for_a_composed_word(web, browser, tmp_path):
    for name in NAMESAKES:
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).touch()
    phone = browser.open(web("films", tmp_path).url)
    phone.fill("#top input", "\uff4d")  # the wide m of a Japanese keyboard
    assert sorted(phone.run(SHOWN)) == sorted(NAMESAKES.values())
    phone.run("document.querySelector('#top input').select()")
    for syllables in ("とと", "ととr"):
        phone.call("Input.imeSetComposition", text=syllables, selectionStart=2, selectionEnd=2)
        assert phone.run(SHOWN) == ["トトロ"]
    phone.type("猫")
    phone.says("No film has this name")
