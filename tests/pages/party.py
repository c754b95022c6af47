"""A home page in the middle of a party: each page has content, and guests with difficult names."""

from tests.pages.content import film, photo, song
from tests.pages.host import below, enter

NAMES = (
    "Maximiliane von Hohenzollern-Sigmaringen",
    "Mia \N{UNICORN FACE}",
    "\u0644\u064a\u0644\u0649 \u062d\u0633\u0646",
)
QUESTION = "Where do we eat tonight?"
OPTIONS = ("Pizza \N{SLICE OF PIZZA}", "Ramen", "Falafel and a very large salad for all of us", "Cook together")
NOTES = "# Trip to the sea\n\n- tent\n- 3 sleeping bags\n- sun cream\n\nMia brings the ball.\n"


def prepare(folder):
    """Make the files, and return the options for ``zyre web``."""
    for number in range(9):
        photo(folder / "photos" / f"IMG_20{number:02}.jpg", (900, 600))
        photo(folder / "review" / "100CANON" / f"IMG_40{number:02}.jpg", (900, 600))
    for name in ("The.Long.Way.Home.mp4", "Pippi/Episode 1.mp4", "Pippi/Episode 2.mp4", f"{NAMES[2]}.mp4", "Sea.mkv"):
        film(folder / "films" / name, 20)
    (folder / "films" / "Sea.en.srt").write_text("1\n00:00:00,000 --> 00:00:20,000\nAre we there yet?\n")
    for name in ("Gangnam Style.mp3", f"{NAMES[0]} - Dubstep all night long.mp3", f"{NAMES[2]}.mp3"):
        song(folder / "songs" / name, 600)
    (folder / "Notes.md").write_text(NOTES)
    places = {name: folder / name for name in ("photos", "review", "films")}
    places |= {"notes": folder / "Notes.md", "camera": folder / "films" / "Sea.mkv", "door": "echo Room 214"}
    return ["--hearts", *(word for name, place in places.items() for word in (f"--{name}", place))]


def celebrate(browser, host, folder):
    """Let three guests use the pages. Returns their phones, which have the game open."""
    phones = [enter(browser, below(host.url, "chat"), name) for name in NAMES]
    for phone, text in zip(
        phones, ("Are we there yet?", "Nearly \N{WATER WAVE} https://example.org/map", NAMES[2]), strict=True
    ):
        phone.fill("#room input", text)
        phone.press()
    first = phones[0]
    first.go(below(host.url, "music"))
    first.choose(*sorted((folder / "songs").iterdir()))
    first.says("3 songs added")
    first.go(below(host.url, "vote"))
    first.tap("Ask a question")
    first.fill("#text", QUESTION)
    first.fill("#lines", "\n".join(OPTIONS))
    first.tap("Ask all")
    for phone, option in zip(phones, ("Ramen", "Ramen", "Pizza"), strict=True):
        if phone is not first:
            phone.go(below(host.url, "vote"))
        phone.tap(option)
        phone.says("Yours counts")
        phone.go(below(host.url, "photos"))
        phone.tap("IMG_2003")
        phone.until("document.querySelector('.heart[aria-pressed=true]:not(.unsure)')")
        phone.go(below(host.url, "game"))
    return phones
