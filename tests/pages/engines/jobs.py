"""The job of each ready page, as one phone does it. Each ends with a result that has passed through the computer."""

from pathlib import Path
from typing import NamedTuple

from PIL import Image

from tests.pages.content import GPS, film, photo, song
from tests.pages.host import Host, below
from tests.pages.test_camera import PIXEL
from tests.pages.test_films import VIDEO, plays_after
from tests.pages.test_looks import TOO_WIDE
from tests.pages.test_music import AUDIO
from tests.support.nodes import until
from tests.web.browser import PHONE
from zyre.web.pages.review.stars import read_stars

#: Collects the errors of a page, and the reports of wrong arguments.
ERRORS = """window.errors = [];
    window.zyreReport = ({ message }) => errors.push(message);
    addEventListener("error", ({ message }) => errors.push(message));
    addEventListener("unhandledrejection", ({ reason }) => errors.push(`${reason}`));"""
TOASTS = "[...document.querySelectorAll('.toast:not(:has(button))')].map((one) => one.textContent)"
SMALL_FIELDS = """[...document.querySelectorAll("input:not([type=file], [type=checkbox]), textarea, select")]
    .filter((one) => parseFloat(getComputedStyle(one).fontSize) < 16).map((one) => `iPhones zoom: ${one.outerHTML}`)"""
#: WebKitGTK plays only small films from its storage.
SMALL = ("-b:a", "12k", "-crf", 45, "-g", 50)


class Party(NamedTuple):
    host: Host
    folder: Path
    is_encrypted: bool


def start_party(stack, port, folder, names, is_encrypted=False):
    """Start a home page with some ready pages, at an address that is no secure context."""
    places = {name: folder / name for name in ("photos", "review", "films", "inbox")}
    for place in places.values():
        place.mkdir()
    places |= {"notes": folder / "notes.md", "talk": folder / "talk.md", "door": "echo Room 214"}
    places["talk"].write_text("# Tides\n\n---\n\n# Which is a planet?\n\n- [ ] Moon\n- [x] Mars\n? time none\n")
    if "camera" in names and not is_encrypted:
        places["camera"] = film(folder / "room.mp4", 20)
    if "films" in names:
        film(folder / "films" / "Sea.mp4", 300, "libx264", "aac", *SMALL)
        (folder / "films" / "Sea.srt").write_text("1\n00:00:00,000 --> 00:05:00,000\nAre we there yet?\n")
    options = [word for name in names if name in places for word in (f"--{name}", places[name])]
    options += ["--only", ",".join(names), "--no-wifi", *["--encrypt"] * is_encrypted]
    return Party(stack.enter_context(Host(*options, port=port, interface="va")), folder, is_encrypted)


def open_home(browser, party):
    phone = browser.open("about:blank")
    phone.before_load(ERRORS)
    phone.go(party.host.url)
    phone.tap("Invite")
    phone.until("document.querySelector('dialog img').naturalWidth")
    assert phone.run("isSecureContext") == party.is_encrypted
    return phone


def do_job(phone, party, name):
    phone.go(below(party.host.url, name))
    phone.until("document.querySelector('.welcome, body:not(.entering) .notice')")
    if phone.run("!!document.querySelector('.welcome')"):
        phone.fill("#name", "Mia")
        phone.tap("Join")
    JOBS[name](phone, party)
    assert (
        phone.run("errors") + phone.run(TOASTS) + phone.run(TOO_WIDE.format(PHONE[0])) + phone.run(SMALL_FIELDS) == []
    )


def number_in(selector):
    """The script for the first number in an element, also in Arabic digits."""
    text = f"document.querySelector({selector!r}).innerText"
    return rf"{text}.replace(/[\u0660-\u0669]/g, (digit) => digit.charCodeAt() % 16).match(/\d+/)?.[0]"


def reload(phone):
    phone.run("window.isOld = true, location.reload()")
    phone.until("!window.isOld")


def vote(phone, party):
    phone.tap("Ask a question")
    phone.fill("#text", "Pizza?")
    phone.tap("Ask all")
    phone.tap("Yes")
    phone.says("Yours counts")
    phone.tap("End the vote")
    phone.says("This is the result")
    phone.says("100%")


def chat(phone, party):
    phone.until("document.querySelector('#room form').onsubmit")
    phone.fill("#room input", "Nearly \N{WATER WAVE}")
    phone.press()
    phone.says("Nearly")
    reload(phone)
    phone.until("document.querySelector('.own:not(.unsure)').innerText.includes('Nearly \N{WATER WAVE}')")


def notes(phone, party):
    phone.until("document.querySelector('textarea').readOnly === false")
    phone.fill("textarea", "tent \N{TENT}")
    path = party.folder / "notes.md"
    until(lambda: path.exists() and path.read_text("utf-8") == "tent \N{TENT}")
    path.write_text("tent \N{TENT}\npegs", "utf-8")
    phone.until("document.querySelector('textarea').value.endsWith('pegs')")


def photos(phone, party):
    phone.choose(photo(party.folder / "beach.jpg", (600, 400), orientation=6))
    phone.touch("#wall .open")
    phone.until("document.querySelector('#viewer img').naturalHeight === 600")
    with Image.open(party.folder / "photos" / "beach.jpg") as picture:
        assert (picture.size, GPS in picture.getexif()) == ((600, 400), False)


def films(phone, party):
    phone.tap("Sea")
    plays_after(phone, 0.1)
    phone.until(f"{VIDEO}.textTracks[0].activeCues[0].text === 'Are we there yet?'")
    phone.run(f"{VIDEO}.currentTime = 150")
    plays_after(phone, 150.2)
    phone.tap("Keep on this device")
    # On a busy machine, the film would end before its conversion.
    phone.run(f"rewinding = setInterval(() => {VIDEO}.currentTime > 220 && ({VIDEO}.currentTime = 160), 1000)")
    is_kept = f"{VIDEO}.src.startsWith('blob:')"
    for percent in (25, 50, 75):  # on a busy machine, the conversion takes longer than one wait
        phone.until(f"{number_in('#keep')} > {percent} || {is_kept}")
    phone.says("It plays without the computer")
    phone.until(is_kept)
    phone.run("clearInterval(rewinding)")
    plays_after(phone, 151)


def music(phone, party):
    phone.choose(song(party.folder / "Dubstep.mp3", 300))
    phone.says("Dubstep")
    phone.until("document.querySelector('progress').value > 1")
    phone.run(f"{AUDIO}.muted = true")  # without a loudspeaker, Firefox plays nothing else
    phone.tap("Play here")
    phone.until(f"window.first ||= !{AUDIO}.seeking && {AUDIO}.currentTime")
    ahead = f"{AUDIO}.currentTime - document.querySelector('progress').value"
    phone.until(f"!{AUDIO}.seeking && {AUDIO}.currentTime > first + 3 && Math.abs({ahead}) < 0.1")
    phone.tap("Pause")
    phone.until(f"{AUDIO}.paused")


def game(phone, party):
    phone.tap("Start")
    phone.until("document.querySelector('#cover').hidden")
    for corner in (0.05, 0.95):
        phone.touch("#board", (corner, corner))
        phone.until(f"Math.abs(parseFloat(document.querySelector('.own').style.left) - {100 * corner}) < 2")
    phone.until(f"{number_in('#scores li > b')} > 1")


def talk(phone, party):
    phone.says("1 / 2")
    phone.tap("Ask the speaker")
    phone.fill("#asking input", "Why?")
    phone.press()
    phone.says("Why?")
    phone.go("about:blank")
    phone.go(below(party.host.host_url, "talk"))
    phone.says("Questions (1)")
    phone.tap("Next")
    phone.says("Mars")
    phone.go("about:blank")
    phone.go(below(party.host.url, "talk"))
    phone.fill("#name", "Mia")
    phone.tap("Play")
    phone.tap("Mars")
    phone.says("Yours counts")
    phone.go("about:blank")
    phone.go(below(party.host.host_url, "talk"))
    phone.tap("Show the answer")
    phone.says("100%")


def camera(phone, party):
    if party.is_encrypted:
        phone.tap("Be the camera")
    phone.says("Live")
    phone.until(f"{PIXEL}[3] === 255")


def review(phone, party):
    path = photo(party.folder / "review" / "1.jpg")
    phone.until("document.querySelector('#picture img').naturalWidth === 1200")
    phone.tap("4 stars")
    until(lambda: read_stars(path) == 4)
    phone.tap("Crop")
    phone.touch("[data-edges='23']", (0.5, 0.5), (-1, -1), (-3, -2))
    phone.tap("Crop to the frame")
    phone.until("document.querySelector('#picture img').naturalWidth % 1200")


def inbox(phone, party):
    phone.says("No photo yet")
    phone.run("document.querySelector('#owner').value = 'Mia'")
    phone.choose(sent := photo(party.folder / "K\u00e4se #1.jpg"))
    phone.says("1 photo on the computer")
    phone.until("document.querySelector('#files img').naturalWidth")
    assert (party.folder / "inbox" / "Mia" / sent.name).read_bytes() == sent.read_bytes()


def door(phone, party):
    phone.fill("#guest", "Mia")
    phone.tap("Let me in")
    phone.says("Room 214")


def cluster_map(phone, party):
    phone.says("1 node")


JOBS = {job.__name__: job for job in (vote, chat, notes, photos, films, music, game, talk, camera, review, inbox, door)}
JOBS["map"] = cluster_map
