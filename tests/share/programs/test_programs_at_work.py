"""Real programs write into a shared folder while the other computer comes and goes."""

import mailbox
import random
import shutil
import sqlite3
import threading
import time
from contextlib import closing

import pytest

from tests.cli.command import Command
from tests.share.hall import content, fill
from tests.share.programs.layouts import commit, git, subjects
from tests.support.nodes import until
from tests.support.patience import PATIENCE

pytestmark = [
    pytest.mark.lan,
    pytest.mark.slow,
    pytest.mark.not_on_windows("has no git in these tests, and forbids the colon in the names of messages"),
    pytest.mark.skipif(not shutil.which("git"), reason="needs git"),
]

_JOURNALS = "wal", "delete"


def work(folder, is_over):
    """Commit, deliver and read mail, and move money between two accounts, several times a second."""
    box = mailbox.Maildir(folder / "Inbox")
    banks = [sqlite3.connect(folder / f"{journal}.db") for journal in _JOURNALS]
    for bank, journal in zip(banks, _JOURNALS, strict=True):
        bank.executescript(f"pragma journal_mode={journal}; create table bookings(amount, note unique)")
    for number in range(100_000):
        commit(folder / "shop", f"change{number}")
        if number % 70 == 69:
            git(folder / "shop", "gc", "-q")
        key = box.add(f"Subject: {number}\n\nhello")
        if number % 2:
            (folder / "Inbox" / "new" / key).rename(folder / "Inbox" / "cur" / f"{key}:2,S")
        for bank in banks:
            with bank:
                for amount in (number, -number):
                    bank.execute("insert into bookings values(?, hex(randomblob(2000)))", (amount,))
        with (folder / "work.log").open("a") as log:
            print(number, file=log)
        if is_over.wait(0.2):
            break
    for bank in banks:
        bank.close()


def check(folder):
    """Let each program check its files, if they have begun to arrive. Returns how much each of them has."""
    counts = {}
    if (folder / "shop" / ".git" / "HEAD").exists():
        counts["commits"] = len(subjects(folder / "shop"))
        git(folder / "shop", "status")
    if (folder / "Inbox").exists():
        numbers = [message["Subject"] for message in mailbox.Maildir(folder / "Inbox", create=False)]
        assert None not in numbers
        counts["messages"] = len(numbers)
    for file in folder.glob("*.db"):
        with closing(sqlite3.connect(file)) as bank:
            assert bank.execute("pragma integrity_check").fetchall() == [("ok",)]
            counts[file.name], total = bank.execute("select count(*), total(amount) from bookings").fetchone()
            assert total == 0
    if (folder / "work.log").exists():
        lines = (folder / "work.log").read_text().split()
        assert lines == list(map(str, range(len(lines))))
        counts["lines"] = len(lines)
    return counts


@pytest.mark.full
@pytest.mark.timeout(150 + 4 * PATIENCE)
def test_each_copy_passes_its_own_check_whenever_sharing_has_stopped(place, tmp_path):
    desk, laptop, chance = fill(tmp_path / "desk"), fill(tmp_path / "laptop"), random.Random(1)
    git(fill(desk / "shop"), "init", "-q")
    writer = threading.Thread(target=work, args=(desk, is_over := threading.Event()))
    with Command("share", desk, "work", "--name", "desk", *place):
        writer.start()
        try:
            ends_at = time.monotonic() + 120
            while time.monotonic() < ends_at:
                with Command("share", laptop, "work", "--name", "laptop", *place) as command:
                    command.wait_for("in touch with")
                    time.sleep(chance.choice((0.05, 0.3, 1, 3, 12)))
                    chance.choice((command.process.terminate, command.process.kill))()
                    command.process.wait()
                before_the_end = check(laptop)
                time.sleep(chance.uniform(0, 4))
        finally:
            is_over.set()
            writer.join()
        assert len(before_the_end) == 5, "all have arrived although they never rested"
        with Command("share", laptop, "work", "--name", "laptop", *place):
            until(lambda: content(desk) == content(laptop), timeout=2 * PATIENCE)
    assert check(laptop) == check(desk)
    assert not [name for name in content(desk) if "-conflict-" in name or (" (" in name and ".git/" not in name)]
