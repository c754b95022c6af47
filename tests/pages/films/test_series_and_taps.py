"""A series is counted in episodes, and a second tap neither keeps nor removes a film."""

import json

import pytest

from tests.pages.content import film, needs_ffmpeg
from tests.pages.taps import double_tap, in_one_moment, place_of, tap_at
from zyre.web.pages.films.episodes import count_text, is_episode

EPISODES = ["Otter/Otter.S01E01.mp4", "Otter/1x02.mp4", "Otter/Season 2/Dam.mp4", "Otter/Episode 4.mp4"]
FILMS = ["Saga Episode 1 (1999).mp4", "Trips/Lake 2.mp4", "Trips/Sea 1920x1080.mp4"]


def test_episodes_are_counted_apart():
    assert [count_text(names) for names in (EPISODES, FILMS + EPISODES[:1], [])] == [
        "4 episodes",
        "3 films, 1 episode",
        "",
    ]


def test_each_pattern_of_the_page_is_read():
    episodes = ["Otter_S01_E01.mkv", "My Otter.s1e2 Dam.mkv", "Staffel_3/a.mp4", "Otter (2019)/Ép/Épisode.12.mp4"]
    films = ["Otter S01E01/Making of.mp4", "Season 1/Extras/a.mp4", "Saga_Ep_1_1999.mp4", "Folge 1/a.mp4", "Wall-E.mp4"]
    assert list(filter(is_episode, episodes + films)) == episodes


@pytest.mark.slow
def test_the_page_counts_as_the_program_does(web, browser, tmp_path):
    for name in (names := FILMS + EPISODES):
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).touch()
    phone = browser.open(web("films", tmp_path).url)
    phone.until("count.textContent === '3 films, 4 episodes'")
    assert phone.run("[...document.querySelectorAll('.folder small')].map((one) => one.innerText)") == [
        "4 episodes",
        "2 films",
    ]
    found = phone.run(f"import('./titles.js').then(({{ isOfSeries }}) => {json.dumps(names)}.map(isOfSeries))")
    assert found == list(map(is_episode, names))


@needs_ffmpeg
@pytest.mark.slow
def test_a_second_tap_removes_no_kept_film(web, browser, tmp_path):
    (tmp_path / "Sea.mp4").write_bytes(film(tmp_path / "Lake.mp4", 300).read_bytes())
    phone = browser.open(web("films", tmp_path).url)
    phone.says("Sea")
    phone.run("window.questions = 0, window.confirm = () => ++questions, 0")
    double_tap(phone, "#keep-all", "document.querySelector('#keep-all').hidden")
    phone.says("2 of 2 on this device")
    with in_one_moment(phone):
        tap_at(phone, place_of(phone, ".tile"))
        tap_at(phone, place_of(phone, "#keep"))
    assert phone.run("questions") == 0
    double_tap(phone, "#keep", "keep.innerText.includes('Keep on')")
    assert phone.run("[questions, keep.innerText]") == [1, "Keep on this device"]
