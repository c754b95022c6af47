"""Event logs on a virtual network: programs append and read records, crash and start again.

One seed gives one history. It ends with a quiet time, after which ``check`` compares all members. No message arrives
twice or too early here, as on a real network: a connection keeps the order, and if a direct connection breaks, only
messages that its receiver has not read are sent again.
"""

from collections import defaultdict
from functools import partial

from tests.support.log_entries import entries
from zyre.eventlog.agreed.journal import Memory
from zyre.eventlog.agreed.replica import AgreedReplica
from zyre.eventlog.history import Keep
from zyre.eventlog.machine import LogMachine
from zyre.eventlog.reading import Reading
from zyre.eventlog.records import Missed, Record
from zyre.services.testing import Network

GROUP = "SCORES"
DAY = 86400.0
NAMES = ("ada", "bob", "cleo", "dora", "emil", "fay")


class Program(LogMachine):
    """One process of a node: its log, and readers that check the records."""

    def __init__(self, network, member):
        network.lives += 1
        network.programs[member.name] = self
        self.network, self.member = network, member
        super().__init__((member.peer, network.lives), member.name, self.clock)
        self.log = self.open_log(member.now())
        self.heads = defaultdict(int)
        """For each stream, the number of the last record that the first reader has got."""
        self.readers = [(self.read(), self.heads)]
        self.written = 0

    def clock(self):
        return 1e9 + self.network.now

    def open_log(self, now):
        return self.open(GROUP, now, keep=self.network.keep, size=1 << 26, age=self.network.age)

    def append(self, count=1):
        numbers = range(self.written + 1, self.written + count + 1)
        self.written += count
        self.network.written[self.own] = self.written
        contents = [content_of(self.own, number) for number in numbers]
        self.log.append([int(1e15 + self.network.now * 1e6)] * count, contents, self.member.now())

    def read(self):
        return Reading(None, self.log, "")  # from the position before all records, so that each gap is reported

    def look(self):
        """Let all readers read on. They get each stream without duplicates, and each gap is reported by a Missed."""
        for reading, heads in self.readers:
            for entry in entries(reading):
                key = entry.writer, entry.life
                if isinstance(entry, Record):
                    assert entry.number == heads[key] + 1, (entry, heads[key])
                    assert entry.content == content_of(key, entry.number)
                else:
                    assert entry.first == heads[key] + 1 <= entry.last, (entry, heads[key])
                    assert self.network.keep < 10_000, f"nothing was trimmed, but {entry}"
                heads[key] = entry.number
                assert entry.number <= self.network.written[key]

    def act(self):
        """One action in a random history: read on, or begin to read once more."""
        if self.network.random.random() < 0.3:
            self.readers.append((self.read(), defaultdict(int)))
        else:
            self.look()

    def kill(self):
        self.look()
        self.network.kill(self.member)


def content_of(key, number):
    writer, life = key
    return (f"{writer.short} {life} {number}".encode(),)


class LogNetwork(Network):
    """``nodes`` is the number of nodes that ``start_all`` starts. Each member keeps up to ``keep`` records, for up to
    ``age`` seconds."""

    program = Program

    def __init__(self, seed=0, nodes=4, keep=100_000, age=DAY, **options):
        super().__init__(seed, **options)
        self.names = NAMES[:nodes]
        self.keep, self.age = keep, age
        self.lives = 0
        self.programs = {}
        """The latest program of each node. It may have been killed."""
        self.written = defaultdict(int)
        """The number of records in each stream."""

    @property
    def running(self):
        return [member.service for member in self.members]

    def start(self, name):
        """Start a node, or start it again after it was killed."""
        make = partial(self.program, self)
        if name in self.programs:
            return self.restart(self.programs[name].member, make, same_identity=True).service
        return self.add(make, name, [GROUP]).service

    def start_all(self):
        """Start all nodes that do not run, and return the programs of all."""
        for name in self.names:
            if name not in self.programs or not self.programs[name].member.is_running:
                self.start(name)
        return self.running

    def step(self):
        """One random action of a program or of the world."""
        pick = self.random
        program = self.programs[pick.choice(self.names)]
        member = program.member
        action = pick.random()
        if not member.is_running:
            if action < 0.5:
                self.start(member.name)
        elif action < 0.6:
            program.append(pick.choice((1, 1, 1, 2, 30)))
        elif action < 0.66:
            program.kill()
        elif action < 0.76:
            other = pick.choice(self.members)
            if other is not member:
                pick.choice((self.cut, partial(self.cut, unnoticed=8.0), self.reset))(member, other)
        elif action < 0.87:
            self.heal()
        else:
            program.act()
        self.run_for(pick.choice((0.0, 0.0, 0.0005, 0.01, 0.3, 2.0)))

    def play(self, steps=60):
        """One random history, and its check."""
        self.start_all()
        for _ in range(steps):
            self.step()
        self.check()

    def check(self):
        """At rest, every member has what any member has."""
        self.loss = 0.0
        self.heal()
        self.run_for(60.0)
        kept = defaultdict(int)
        for program in self.running:
            program.look()
            for span in program.log.history.spans():
                kept[span.key] = max(kept[span.key], span.last)
        for program in self.running:
            for key, number in kept.items():
                assert program.heads[key] >= number, (program.member, key, program.heads[key], number)
            assert program.log.is_complete
            assert program.log.history.records <= self.keep


class Voter(Program):
    """A program with a log in agreed order. ``disk`` has the records that survive a crash. It is None for a member that
    only follows."""

    def open_log(self, now):
        network = self.network
        self.disk = network.disks.get(self.member.name)
        self.writing = []
        memory = Memory()
        for record in self.disk or ():
            memory.add(record)
        memory.lived = network.now
        log = AgreedReplica(
            GROUP,
            self.own,
            self.member.name,
            memory,
            size=0 if self.disk is None else network.votes,
            has_disk=self.disk is not None,
            send=self.send,
            clock=self.clock,
            chance=network.random.random,
            new_member=lambda: network.random.randbytes(16),
            keep=Keep(network.keep, 1 << 26, network.age),
            now=now,
        )
        self.add(GROUP, log, now)
        self.last_place = -1
        self.member.after = self._write
        return log

    def _write(self, now):
        records, count = self.log.take_writes()
        if records and self.disk is not None:
            pick = self.network.random
            if pick.random() < 0.02:
                records += self.log.summary()
            self.writing.append((records, count))
            if len(self.writing) == 1:
                self.network.call_later(pick.choice((0.0, 0.001, 0.01)), self._sync)

    def _sync(self):
        if self.member.is_running:
            writing, self.writing = self.writing, []
            for records, _ in writing:
                self.disk += records
            self.log.written(writing[-1][1], self.member.now())

    def look(self):
        """Read on, and compare with the order in which others have read."""
        network = self.network
        for entry in entries(self.readers[0][0]):
            key = entry.writer, entry.life, entry.number
            if isinstance(entry, Missed):
                assert network.keep < 10_000, f"nothing was trimmed, but {entry}"
                continue
            assert entry.content == content_of(key[:2], entry.number)
            place = network.places.setdefault(key, len(network.places))
            last, self.last_place = self.last_place, place
            assert place > last, f"{key} is at place {place}, but came after {last}"
            assert place == last + 1 or network.keep < 10_000, f"the reader missed {place - last - 1} records"
        network.confirmed[self.own] = self.log.agreed

    def act(self):
        """One action in a random history: read on, and ask for the vote of a lost member if this one has none."""
        self.look()
        if self.disk is not None and not self.log.has_vote and (missing := self.log.missing):
            self.log.replace(self.network.random.choice(missing), self.member.now())

    def kill(self):
        """A crash: any number of the writes in progress reach the disk."""
        super().kill()
        if self.disk is not None:
            rest = [record for records, _ in self.writing for record in records]
            self.disk += rest[: self.network.random.randint(0, len(rest))]


class AgreedNetwork(LogNetwork):
    """The first ``disks`` nodes have disks, and want one of the ``votes``. By default, each gets one. The other nodes
    only follow."""

    program = Voter

    def __init__(self, seed=0, nodes=3, disks=3, votes=None, **options):
        super().__init__(seed, nodes, **options)
        self.disks = {name: [] for name in self.names[:disks]}
        self.votes = votes or len(self.disks)
        self.places = {}
        """The place of each record in the order in which readers have got them."""
        self.confirmed = {}
        """The last record of each stream that its writer took for confirmed."""
        self.lost_disks = 0

    def lose_disk(self, name):
        self.lost_disks += 1
        self.disks[name] = []

    def step(self):
        """Less than half of the voters may lose their disks while they do not run."""
        name = self.random.choice(list(self.disks))
        may_lose = not self.programs[name].member.is_running and self.lost_disks < (self.votes - 1) // 2
        if may_lose and self.random.random() < 0.05:
            self.lose_disk(name)
        super().step()

    def check(self):
        """At rest, all members have equal logs, and all records that were confirmed."""
        self.loss = 0.0
        self.heal()
        self.start_all()
        self.run_for(30.0)
        for program in self.running:
            program.append()
        self.run_for(30.0)
        for program in self.running:
            program.look()
            log = program.log
            assert log.agreed == program.written, f"{log.agreed} of {program.written} are confirmed"
            assert log.consensus.contradictions == 0
            assert log.is_complete
            assert not log.retired
        for key, number in self.confirmed.items():
            assert number <= 0 or self.keep < 10_000 or (*key, number) in self.places, "a record was lost"
        assert len({program.last_place for program in self.running}) == 1


KINDS = {
    "plain": partial(LogNetwork),
    "trimming": partial(LogNetwork, keep=40),
    "loss": partial(LogNetwork, loss=0.05),
    "trimming and loss": partial(LogNetwork, keep=40, loss=0.05),
}
AGREED_KINDS = {
    "three": partial(AgreedNetwork, nodes=4),
    "three, loss": partial(AgreedNetwork, nodes=4, loss=0.1),
    "five, loss": partial(AgreedNetwork, nodes=6, disks=5, loss=0.05),
    "one": partial(AgreedNetwork, nodes=3, disks=1),
}


def history(seed):
    """The random history of a seed, which also chooses its kind."""
    list(KINDS.values())[seed % len(KINDS)](seed).play()


def agreed_history(seed):
    """The random history of a seed for logs with agreed order."""
    list(AGREED_KINDS.values())[seed % len(AGREED_KINDS)](seed).play()
