"""A round goes on when its computer dies: python examples/wishes/game.py

Two computers run ``zyre web game``. The one that serves the players is killed in the middle of a round. The round ends
on time, and the other computer saves its result.
"""

import csv
import itertools
import time
from pathlib import Path

from demo import Demo, shot

PAINTED = "[...document.querySelectorAll('#fields div')].filter((field) => field.style.background).length"
WAYS = {"Mia": [(0.05, 0.05), (0.05, 0.95), (0.35, 0.95), (0.35, 0.05)], "Ben": [(0.95, 0.15), (0.95, 0.85)]}


def main():
    with Demo(__doc__) as demo:
        first, second = demo.zyre("web", "game"), demo.zyre("web", "game")
        phones = {name: demo.open(first.url, name=name) for name in WAYS}
        second.printed("enter")
        phones["Mia"].says("Ben")  # before that, the page may still be loading, and the button may move
        phones["Mia"].tap("Start for all")
        phones["Ben"].until(f"{PAINTED} > 0")
        first.kill()
        before = phones["Ben"].run(PAINTED)
        demo.say(f"The computer of the players is dead. {before} fields are painted.")
        for step in itertools.count():
            if not phones["Mia"].run("document.querySelector('#cover').hidden"):
                break
            for name, way in WAYS.items():
                phones[name].touch("#board", way[step % len(way)])
            time.sleep(1.5)
        for phone in phones.values():
            phone.says("wins")
        shown = {name: shot(phone) for name, phone in phones.items()}
        second.press_ctrl_c()
        rows = csv.DictReader(Path(second.printed("saved")["path"]).read_text("utf-8-sig").splitlines())
        scores = {row["player"]: int(row["fields"]) for row in rows}
        sentence = f"The round went on without its computer, and {max(scores, key=scores.get)} has won."
        demo.end(sentence, shown, before=before, scores=scores)


if __name__ == "__main__":
    main()
