"""Hearts in two stands of a stadium count once: python examples/wishes/vote.py

Each stand runs ``zyre web photos --hearts --group CUP``. While the cable between them is cut, both go on voting.
Later all hearts are there, each once. The cable is real, so this example needs Linux.
"""

from demo import Demo, shot
from drawing import scene

HEARTS = "[...document.querySelectorAll('#wall .heart')].map((heart) => heart.ariaLabel)"


def counts(phone):
    return {text.partition(" for ")[2]: int(text.split()[0]) for text in phone.run(HEARTS)}


def main():
    with Demo(__doc__, has_cables=True) as demo:
        folders = demo.new_folder("north"), demo.new_folder("south")
        for text in ("Kick-off", "The save", "Goal", "The cup"):
            scene(text, (600, 600)).save(folders[0] / f"{text}.jpg")  # the south stand gets them from the north
        stands = [demo.zyre("web", "photos", folder, "--hearts", "--group", "CUP") for folder in folders]
        north, south = phones = [demo.open(stand.url) for stand in stands]
        for phone in phones:
            phone.until(f"{HEARTS}.length === 4")
        north.tap("for Goal.jpg")
        south.until(f"{HEARTS}[0] === '1 heart for Goal.jpg'")
        with demo.cut_cable():
            demo.say("The cable between the stands is cut. Both go on voting.")
            for phone, name in ((south, "Goal"), (south, "The save"), (north, "The cup"), (north, "The save")):
                phone.tap(f"for {name}.jpg")
                phone.until(f"document.querySelector('[aria-label$=\"for {name}.jpg\"]').ariaPressed === 'true'")
            for phone in phones:  # each stand confirms alone, once it has noticed the cut
                phone.until("!document.querySelector('.unsure')")
            apart = [counts(phone) for phone in phones]
            panels = {"North, during the cut": shot(north), "South, during the cut": shot(south)}
        demo.say("The cable is back.")
        demo.wait(lambda: all(sum(counts(phone).values()) == 5 for phone in phones))
        south.until(f"{HEARTS}[3].startsWith('0') && {HEARTS}[2].startsWith('1')")
        sentence = "All 5 hearts count, also those from the time of the cut."
        demo.end(sentence, panels | {"Later": south}, apart=apart, north=counts(north), south=counts(south))


if __name__ == "__main__":
    main()
