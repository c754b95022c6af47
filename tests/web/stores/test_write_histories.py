"""Random histories of writes, cuts, crashes, reloads and tabs in Chromium, against a model without faults."""

import json
import random
from collections import defaultdict

import pytest

from tests.support.nodes import until
from tests.support.seeds import seeds
from tests.web.phones import PAGE, STORED, crash, open_phone, reload, shows
from zyre.web import serve

pytestmark = pytest.mark.slow

STEPS = 70
#: Counts the promises that have not ended, and notes all errors but those for writes that the browser keeps.
PREPARE = """(async () => {
  window.waiting ??= 0, window.errors ??= [];
  window.watch = (promise) => {
    waiting++;
    promise.catch(({ why }) => why === "kept" || errors.push(why)).finally(() => waiting--);
  };
  room.on("refused", ({ why }) => errors.push(why));
  [window.game, window.log] = await Promise.all([room.state(), room.log()]);
})()"""


class History:
    """Two tabs of one browser, and the model: each call takes effect at once."""

    def __init__(self, browser, node, url, chance):
        self.browser, self.node, self.url, self.chance = browser, node, url, chance
        self.values, self.sum, self.records = {}, 0, defaultdict(list)
        self.number = 0
        self.tabs, self.lives = [], {}
        self.open(None)
        self.open(self.tabs[0])

    def open(self, beside):
        self.tabs.append(open_phone(self.browser, self.url, beside=beside))
        self.prepare(self.tabs[-1])

    def prepare(self, tab):
        tab.run(PREPARE)
        self.lives[tab] = object()

    def step(self):
        actions = {self.write: 10, self.cut: 4, self.mend: 2, self.crash: 1, self.reload: 1, self.rejoin: 1}
        [action], tab = self.chance.choices(list(actions), list(actions.values())), self.chance.choice(self.tabs)
        print(action.__name__, self.tabs.index(tab))
        assert not tab.run("errors")
        action(tab)

    def call(self, tab):
        """Return a random call, and apply it to the model."""
        self.number += 1
        kind, key = self.chance.choice(["set", "set", "delete", "add", "append"]), f"k{self.chance.randrange(12)}"
        if kind == "set":
            self.values[key] = self.number
            return f"game.set({{ {key}: {self.number} }})"
        if kind == "delete":
            self.values.pop(key, None)
            return f"game.set({{ {key}: undefined }})"
        if kind == "add":
            self.sum += self.number
            return f"game.counter('n').add({self.number})"
        self.records[self.lives[tab]].append(self.number)
        return f"log.append({self.number})"

    def write(self, tab, then="0"):
        # The model knows the order of two calls only if they are further apart than the errors of the clocks.
        tab.until(f"room.clock.now() > {self.node.clock.now()}")
        calls = ", ".join(f"watch({self.call(tab)})" for _ in range(self.chance.randint(1, 4)))
        made = tab.run(f"{calls}, {then}, room.clock.now() + 0.002")
        until(lambda: self.node.clock.now() > made)

    def cut(self, tab):
        tab.run(f"cut({json.dumps(self.chance.choice(['in', 'both']))})")

    def mend(self, tab):
        tab.run("mend()")

    def crash(self, tab):
        crash(tab)
        self.tabs.remove(tab)
        self.open(tab)

    def reload(self, tab):
        self.write(tab)
        reload(tab)
        self.prepare(tab)

    def rejoin(self, tab):
        self.write(tab, then="room.close()")
        tab.run("mend(), join([], { name: 'Mia' }).then((next) => void (window.room = next))")
        self.prepare(tab)


@pytest.mark.full
@pytest.mark.parametrize("seed", seeds(range(100), lab=8))
def test_each_accepted_write_is_delivered_once(browser, node, tmp_path, seed):
    (tmp_path / "class.html").write_text(PAGE)
    with serve(node, tmp_path / "class.html") as site:
        history = History(browser, node, site.url, random.Random(seed))
        for _ in range(STEPS):
            history.step()
        last, survivor = history.tabs
        crash(last)
        survivor.run("mend()")
        until(lambda: not survivor.run(STORED))
        survivor.until("!room.unsent && !waiting")

        state = node.state("CLASS")
        assert (state.copy(), state.counter("n").value, survivor.run("errors")) == (history.values, history.sum, [])
        shows(survivor, "game", history.values)
        shows(survivor, "game.counter('n')", history.sum)
        records = [record.json() for record in node.eventlog("CLASS").read().at_hand()]
        for expected in history.records.values():
            assert [record for record in records if record in expected] == expected
