"""A German and an Arabic phone do the job of each ready page beside a TV, with exactly the steps of an English one.

Pictures of the last screens stay in the folder of the test.
"""

import pytest

from tests.pages.content import needs_ffmpeg
from tests.pages.engines.jobs import ERRORS, do_job, start_party
from tests.pages.host import below
from tests.pages.languages import open_in
from tests.pages.languages.reader import Reader
from tests.pages.test_looks import TOO_WIDE
from tests.support.network import in_private_network
from tests.web.browser import PHONE, PROJECTOR
from tests.web.engines import in_engines

pytestmark = [
    pytest.mark.slow,
    pytest.mark.full,
    needs_ffmpeg,
    pytest.mark.skipif(not in_private_network(), reason="needs a private network"),
]

PARTIES = ("vote,talk,game,music,photos,chat", "films,camera,review,inbox,door,notes")
OWN_TEXTS = (
    *("Mia", "Pizza?", "Nearly", "Sea", "Dubstep", "Tides", "Which is a planet?", "Moon", "Mars", "Why?", "Room 214"),
    *("notes.md", "beach", "Käse", "jpg", "mp4"),
)
#: An element that the TV shows after the job.
ON_TV = {"vote": ".winner", "talk": ".right", "game": "#scores li", "music": "#by:not(:empty)", "photos": "#wall img"}


def play(phone, tv, party, name):
    tv.go(below(party.host.url, name) if name in ON_TV else "about:blank")
    do_job(phone, party, name)
    for percent in (100, 200):
        phone.run(f"document.documentElement.style.fontSize = '{percent}%'")
        phone.read()
        phone.picture(party.folder / f"{name}-{percent}.png")
        assert phone.run(TOO_WIDE.format(PHONE[0])) == [], name
    if name in ON_TV:
        tv.until(f"document.querySelector({ON_TV[name]!r})")
        tv.read()
        tv.picture(party.folder / f"{name}-tv.png")
    phone.go("about:blank")


@in_engines("chromium", "webkit")
@pytest.mark.parametrize("language", ["de", "ar"])
@pytest.mark.parametrize("names", PARTIES)
def test_no_english_is_left_and_no_step_is_added(browser, stack, port, tmp_path, names, language):
    party = start_party(stack, port, tmp_path, names.split(","))
    pages = [open_in(browser, "about:blank", language, size) for size in (PHONE, PROJECTOR)]
    phone, tv = (Reader(page, language, OWN_TEXTS) for page in pages)
    phone.before_load(ERRORS)
    for name in names.split(","):
        play(phone, tv, party, name)
    phone.go(party.host.url)
    phone.until("document.querySelector('#tiles a')")
    phone.tap("Invite")
    phone.says("Copy the link")
    assert not phone.flaws | tv.flaws, "\n".join(sorted(phone.flaws | tv.flaws))


@pytest.mark.parametrize("language", ["de", "ar"])
def test_a_reader_notices_english(browser, language):
    phone = Reader(open_in(browser, "about:blank", language), language, OWN_TEXTS)
    phone.go("data:text/html,<p>Not ready<p>Mia")
    phone.until("document.body.innerText.includes('Mia')")
    phone.read()
    assert [flaw.rpartition(": ")[2] for flaw in phone.flaws] == ["Not ready"]
