"""The users of files with records, with equal methods, so that one test can try a fault with each of them."""

import re
from itertools import count

import zyre
from tests.support.nodes import until
from zyre.eventlog.agreed.consensus import Base, Entries, Entry
from zyre.eventlog.agreed.disk import AgreedDisk
from zyre.eventlog.agreed.founding import Choice, Voter
from zyre.eventlog.agreed.journal import Start, encode_write
from zyre.eventlog.disk import Disk
from zyre.eventlog.history import History
from zyre.eventlog.wire import Batch, encode_records
from zyre.services.storage.content_file import ContentFile

WORDS = [b"%036d" % number for number in range(6)]
MEMBER = b"a" * 16


class User:
    """``words`` has the records that the files had when they were opened."""

    def close(self):
        self.file.close()
        self.file.wait()


class Content(User):
    """The content of a service: each word has an entry of its own."""

    def __init__(self, folder):
        self.words = []
        self.file = ContentFile(folder / "1.file", "zyre test", 1, "SCORES", lambda: self.words)
        self.words += [*self.file.open(), *self.file.rescued]
        self.file.start()

    def add(self, word):
        self.words.append(word)
        self.file.write(word)


class Log(User):
    """The records of an event log."""

    runs = count(1)

    def __init__(self, folder):
        self.key = zyre.PeerId("A" * 32), next(self.runs)
        self.file = Disk(folder, "SCORES", self.key, lambda: None)
        self.history = History(self.key, 1000, 1 << 30)
        self.file.restore(self.history)
        self.words = [batch.frame[-36:] for batch in self.history.batches.values() if isinstance(batch, Batch)]

    def add(self, word):
        number = self.history.stream(self.key).last + 1
        batch = encode_records("SCORES", self.key, "alice", number, [10**15], [(word,)])
        self.history.add(batch)
        self.file.write(batch)


class Agreed(User):
    """The entries of a member of a log with agreed order. Each write is synced to the disk before the next one."""

    voters = (MEMBER,)

    def __init__(self, folder):
        self.written = self.count = 0
        self.file = AgreedDisk(folder, "SCORES", lambda count: setattr(self, "written", count))
        self.saved = self.file.restore().saved()
        self.last = self.saved.base.place + self.saved.archived + len(self.saved.entries)
        kept = tuple(self.file.memory.archive.entries(self.saved.base.place + 1, self.last))
        self.words = [entry.content for entry in kept if entry.content]
        self.file.start()
        if self.saved.base.place == 0:
            choice = Choice(1, True, tuple(Voter(member, "") for member in self.voters))
            entries = Entries(1, kept)
            self.begin_file(self.last, Start(MEMBER, 1), choice, Base(0, 0, self.voters), entries)

    def begin_file(self, base, *summary):
        """Begin a file. The entries up to ``base`` are not needed in the earlier ones."""
        self.count += 1
        self.file.begin_file([encode_write(write, {}) for write in summary], self.count, self.last, base)

    def write(self, *writes):
        self.count += 1
        self.file.write([encode_write(write, {}) for write in writes], self.count)
        until(lambda: self.written == self.count or self.file.failure)

    def add(self, word):
        self.last += 1
        self.write(Entries(self.last, (Entry(1, word),)))


def opened(user_type, folder, *words):
    """Open the files, add words, and close them. Returns the words that were there before."""
    user = user_type(folder)
    found = list(user.words)
    for word in words:
        user.add(word)
    user.close()
    return found


def as_after_a_crash(folder):
    """Remove the sizes that were noted when the files were closed."""
    for path in folder.rglob("*lock"):
        path.write_bytes(b"")


def data_file(folder):
    """The file that has the latest records."""
    return max(path for path in folder.rglob("*") if re.fullmatch(r"\d+\.\w+", path.name))
