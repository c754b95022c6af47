"""Pages in Chromium and Python nodes write at once, while they are cut, loaded again and killed:
``python -m tests.web.storm --changes 10000``.

Two processes of ``zyre web`` serve the pages. At the end, all copies must be equal, each confirmed write must be there,
each increment must count once, and no ticket may be given twice.
"""

import argparse
import json
import random
import tempfile
import time
from collections import Counter
from contextlib import ExitStack
from pathlib import Path

import zyre
from tests.peers.harness import unused_port
from tests.support.nodes import until
from tests.support.patience import patience
from tests.web.browser import Browser
from tests.web.phones import PAGE, open_phone, reload
from tests.web.test_browser import start
from zyre.state.shared import blind

#: Makes changes without waiting for their answers. ``confirmed`` and ``tickets`` get those that have succeeded.
WORK = """<script>
  window.confirmed = [], window.tickets = [], window.errors = [], window.open_ = 0;
  window.work = (changes) => changes.forEach(([kind, key, value]) => {
    let ticket;
    const draw = ({ next = 0 }) => ({ next: (ticket = next) + 1, [key]: next });
    const calls = {
      set: () => game.set({ [key]: value }),
      delete: () => game.set({ [key]: undefined }),
      new: () => game.map("new").set({ [key]: value }).then((isDone) => isDone && confirmed.push(key)),
      add: () => game.counter("sum").add(value),
      ticket: () => game.map("tickets").set(draw).then((isDone) => isDone && tickets.push([key, ticket])),
    };
    open_++;
    calls[kind]().catch((error) => errors.push(`${error}`)).finally(() => open_--);
  });
</script>"""
COPY = "[game.data, game.map('new').data, game.map('tickets').data, game.counter('sum').data]"
KINDS = {"set": 40, "delete": 10, "new": 25, "add": 20, "ticket": 5}
#: Changes of one writer in one step.
STEP = 25


class Storm:
    """The gateways, nodes and pages, and what they have confirmed."""

    def __init__(self, stack, browser, seed, phones):
        self.stack, self.random, self.port = stack, random.Random(seed), unused_port()
        self.folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        (self.folder / "storm.html").write_text(WORK + PAGE)
        self.confirmed, self.tickets, self.errors = set(), {}, []
        self.sum = self.made = 0
        self.faults = Counter()
        self.nodes = [self.start_node(number) for number in range(2)]
        self.http = [unused_port() for _ in range(2)]
        self.gateways = [self.start_gateway(number) for number in range(2)]
        self.phones = [open_phone(browser, self.gateways[number % 2][1], f"P{number}") for number in range(phones)]

    def start_node(self, number):
        node = self.stack.enter_context(zyre.Node(f"node {number}", interface="lo", port=self.port))
        node.state("STORM")
        return node

    def start_gateway(self, number):
        options = ("--http", self.http[number], "--key", "storm", "--store", self.folder / f"store {number}")
        command, url = start(self.folder / "storm.html", *options, port=self.port)
        return self.stack.enter_context(command), url

    def changes(self, kinds):
        """Return the next changes of a writer."""
        made = []
        for kind in self.random.choices(kinds, [KINDS[kind] for kind in kinds], k=STEP):
            self.made += 1
            key = f"key {self.random.randrange(200)}" if kind in ("set", "delete") else f"number {self.made}"
            made.append((kind, key, self.made))
            self.sum += self.made * (kind == "add")
        return made

    def write(self):
        """Let each page, and one node, make changes."""
        for phone in self.phones:
            phone.run(f"work({json.dumps(self.changes(list(KINDS)))})")
        state = blind(self.random.choice(self.nodes).state("STORM"))
        for kind, key, value in self.changes(["set", "delete"]):
            state.pop(key, None) if kind == "delete" else state.update({key: value})

    def harvest(self, phone):
        confirmed, tickets, errors = phone.run("[confirmed, tickets, errors]")
        self.confirmed.update(confirmed)
        self.tickets.update(tickets)
        self.errors += errors

    def fault(self):
        """Let something go wrong."""
        kind = self.random.choices(["cut", "mend", "reload", "kill", "restart", ""], [6, 10, 1, 2, 1, 4])[0]
        number, phone = self.random.randrange(2), self.random.choice(self.phones)
        self.faults[kind] += 1
        if kind == "cut":
            phone.run(f"cut({self.random.choice(['in', 'both'])!r})")
        elif kind == "mend":
            phone.run("mend()")
        elif kind == "reload":
            self.harvest(phone)
            reload(phone)
        elif kind == "kill":
            time.sleep(self.random.random() * 0.02)  # in the middle of the writes
            self.gateways[number][0].process.kill()
            self.write()
            self.gateways[number] = self.start_gateway(number)
        elif kind == "restart":
            self.nodes[number].stop()
            self.nodes[number] = self.start_node(number)
            self.nodes[number].state("STORM").sync(patience(10))

    def copies(self):
        states = [node.state("STORM") for node in self.nodes]
        ours = [
            [one.copy(), one.map("new").copy(), one.map("tickets").copy(), one.counter("sum").value] for one in states
        ]
        return ours + [phone.run(COPY) for phone in self.phones]

    def are_equal(self):
        first, *others = self.copies()
        return all(other == first for other in others) and first[3] == self.sum

    def check(self):
        """Wait until all writes are answered, and compare the copies."""
        for phone in self.phones:
            phone.run("mend()")
        for phone in self.phones:
            until(lambda phone=phone: phone.run("open_ === 0"), "the answers", patience(120))
            self.harvest(phone)
        until(self.are_equal, "equal copies, with each increment once")
        _, new, tickets, _ = self.copies()[0]
        assert self.errors == []
        assert self.confirmed - new.keys() == set()
        assert self.tickets.items() - tickets.items() == set()
        assert len(set(self.tickets.values())) == len(self.tickets)


def run(browser, changes, seed, phones=4):
    """Play one history, and return it. Raises AssertionError."""
    with ExitStack() as stack:
        storm = Storm(stack, browser, seed, phones)
        while storm.made < changes:
            storm.write()
            storm.fault()
            time.sleep(0.1)
        storm.check()
        return storm


def main():
    parser = argparse.ArgumentParser(prog="python -m tests.web.storm", description=__doc__.partition("\n")[0])
    parser.add_argument("--changes", type=int, default=10_000)
    parser.add_argument("--seeds", type=int, nargs="+", default=[1])
    options = parser.parse_args()
    for seed in options.seeds:
        with Browser() as browser:
            storm = run(browser, options.changes, seed)
        faults = ", ".join(f"{storm.faults[kind]} {kind}s" for kind in ("cut", "reload", "kill", "restart"))
        print(
            f"seed {seed}: {storm.made} changes, {len(storm.tickets)} tickets, {faults}: all copies equal", flush=True
        )


if __name__ == "__main__":
    main()
