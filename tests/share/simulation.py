"""Several replicas of a folder on modelled disks, with random edits, partitions, crashes and unplugged drives.

``python -m tests.share.simulation --seeds 0:10000`` searches for histories that end in different folders or lose a
file. The seed of each is printed, and makes the same history again.
"""

import argparse
import pickle
import random
import sys

from zyre.share.replica import Replica
from zyre.share.versions import Present

NAMES = ("a", "b", "c.txt", "d", "d/a", "d/b.txt", "d/e/f")
#: What happens, and how often.
STEPS = {
    "write": 8,
    "remove": 4,
    "move": 3,
    "scan": 8,
    "pull": 12,
    "work": 12,
    "save": 4,
    "crash": 2,
    "lose": 1,
    "rewind": 1,
    "plug": 1,
}
#: Rounds in which every node meets every other. A history that needs more does not come to rest.
ROUNDS = 60


class Machine:
    """A node: its disk survives a crash, and its replica returns as it was last saved."""

    def __init__(self, world, number):
        self.world, self.number = world, number
        self.disk = {}
        self.plugged = True
        self.seen = {}
        self.replica = self.new_replica()
        self.save()
        self.back_up()

    def new_replica(self):
        self.world.writers += 1
        return Replica(f"w{self.world.writers}", f"n{self.number}")

    def save(self):
        self.saved = pickle.dumps(self.replica)

    def back_up(self):
        """Keep the index as it may be after a power failure."""
        self.older = pickle.dumps(self.replica)

    def crash(self, kind="killed"):
        """Start again with the last index, an older one, or none."""
        if kind == "no index":
            self.replica = self.new_replica()
        else:
            self.replica = pickle.loads(self.older if kind == "old index" else self.saved)
            self.replica.writer = self.new_replica().writer
        self.world.has_lost_an_index |= kind != "killed"
        self.seen.clear()
        for other in self.world.machines:
            other.seen.pop(self.number, None)

    def is_free(self, path):
        """Whether a file can be written here: no folder has the name, and no file that of one of its folders."""
        parts = path.split("/")
        return not any(name.startswith(path + "/") for name in self.disk) and not any(
            "/".join(parts[:count]) in self.disk for count in range(1, len(parts))
        )

    def scan(self):
        if not self.plugged:
            return
        before = self.replica.present
        changes = {path: file for path, file in self.disk.items() if before.get(path) != file}
        changes |= dict.fromkeys(before.keys() - self.disk.keys())
        self.replica.report(changes, self.world.now, confirmed=True)

    def pull(self, other):
        """Take the records that are new, in pages of three. Nodes save what they tell."""
        other.save()
        while True:
            last, records = other.replica.changes(self.seen.get(other.number, 0), 3)
            for path, record in records:
                self.replica.merge(path, record)
            self.seen[other.number] = last
            if not records:
                return

    def work(self, others, chance=None):
        """Perform tasks with the contents that others have. Returns how many."""
        done = 0
        if not self.plugged:
            return 0
        replica = self.replica
        replica.retry()
        for _ in range(3):
            for task in replica.tasks():
                if chance and chance.random() < 0.3:
                    continue
                done += self.perform(task, others, crash=chance is not None and chance.random() < 0.05)
                if self.replica is not replica:  # it has crashed
                    return done
        return done

    def perform(self, task, others, *, crash):
        if self.disk.get(task.path) != task.replaces:
            return False
        file = None
        if task.version is not None:
            digest = task.version.digest
            if not any(there.digest == digest for one in (self, *others) if one.plugged for there in one.disk.values()):
                self.replica.lack(task)
                return False
            if not self.is_free(task.path):
                return False
            file = Present(*task.version[:4])
        if task.keep is not None:
            if self.disk.get(task.keep, task.replaces) != task.replaces or not self.is_free(task.keep):
                return False
            assert task.replaces is not None
            self.disk[task.keep] = task.replaces
        if file is None:
            self.disk.pop(task.path, None)
        else:
            self.disk[task.path] = file
        if crash:
            self.crash()
        else:
            self.replica.done(task, file)
        return True


class World:
    """Runs one history."""

    def __init__(self, seed, *, machines=3, steps=60):
        self.chance = random.Random(seed)
        self.now = 1_700_000_000.0
        self.writers = 0
        self.contents = 0
        self.has_lost_an_index = False
        self.retired = set()
        """Contents that a person has replaced or deleted."""
        self.written = set()
        self.machines = []
        for number in range(machines):
            self.machines.append(Machine(self, number))
        for _ in range(steps):
            self.now += self.chance.choice((0.001, 1.0, 100.0))
            self.step(self.chance.choice(self.machines))

    def step(self, machine):
        chance = self.chance
        other = chance.choice(self.machines)
        match chance.choices(list(STEPS), list(STEPS.values()))[0]:
            case "write":
                self.write(machine, chance.choice(NAMES))
            case "remove" if machine.disk:
                self.remove(machine, chance.choice(sorted(machine.disk)))
            case "move" if machine.disk:
                self.move(machine, chance.choice(sorted(machine.disk)), chance.choice(NAMES))
            case "scan":
                machine.scan()
            case "pull" if other is not machine:
                machine.pull(other)
            case "work":
                machine.scan()
                machine.work([other], chance)
            case "save":
                machine.back_up()
            case "crash":
                machine.crash()
            case "lose":
                machine.crash("no index")
            case "rewind":
                machine.crash("old index")
            case "plug":
                machine.plugged = not machine.plugged

    def write(self, machine, path):
        if machine.plugged and machine.is_free(path):
            self.contents += 1
            digest = f"{self.contents:04}"
            if path in machine.disk:
                self.retired.add(machine.disk[path].digest)
            self.written.add(digest)
            age = self.chance.choice((0, 0, 0, 1000))  # a copied file may be old
            machine.disk[path] = Present(digest, 4, int((self.now - age) * 1e9), self.chance.random() < 0.2)

    def remove(self, machine, path):
        if machine.plugged:
            self.retired.add(machine.disk.pop(path).digest)

    def move(self, machine, path, to):
        if machine.plugged and path != to and to not in machine.disk and machine.is_free(to):
            machine.disk[to] = machine.disk.pop(path)

    def rest(self):
        """End all faults, and let everybody meet until nothing changes."""
        for machine in self.machines:
            machine.plugged = True
        for _ in range(ROUNDS):
            self.now += 1.0
            before = [dict(machine.disk) for machine in self.machines]
            numbers = [machine.replica.last for machine in self.machines]
            for machine in self.machines:
                machine.scan()
                for other in self.machines:
                    if other is not machine:
                        machine.pull(other)
                machine.work(self.machines)
            if before == [machine.disk for machine in self.machines] and numbers == [
                machine.replica.last for machine in self.machines
            ]:
                return
        raise AssertionError("the folders do not come to rest")

    def check(self):
        """All folders are equal, and hold every content that no person has replaced or deleted.

        Files of which a version is nowhere any more are reported as lacking, and may differ: the only node that had it
        has lost its index, and then the file.
        """
        lacking = {path for machine in self.machines for path in machine.replica.lacking}
        assert not lacking or self.has_lost_an_index
        first, *others = [
            {path: (file.digest, file.executable) for path, file in machine.disk.items() if path not in lacking}
            for machine in self.machines
        ]
        for other in others:
            assert first == other, f"folders differ: {sorted(first.items() ^ other.items())}"
        there = {file.digest for machine in self.machines for file in machine.disk.values()}
        lost = self.written - self.retired - there
        assert not lost, f"lost: {sorted(lost)}"


def play(seed, *, machines=3, steps=60):
    """Run a history to its end and check it. Raises AssertionError."""
    world = World(seed, machines=machines, steps=steps)
    world.rest()
    world.check()


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--seeds", default="0:1000", metavar="FIRST:END")
    parser.add_argument("--machines", type=int, default=3)
    parser.add_argument("--steps", type=int, default=60)
    options = parser.parse_args()
    first, end = map(int, options.seeds.split(":"))
    failed = []
    for seed in range(first, end):
        try:
            play(seed, machines=options.machines, steps=options.steps)
        except AssertionError as error:
            failed.append(seed)
            print(f"seed {seed}: {error}")
            if len(failed) == 10:
                break
    print(f"{len(failed)} of {seed + 1 - first} histories failed")
    return bool(failed)


if __name__ == "__main__":
    sys.exit(main())
