"""Tests for all implementations of a store, simulated or real: order of effects, restarts, and reports of
completion."""

import subprocess
import sys
import time

import pytest

from tests.support.nodes import until
from tests.support.patience import PATIENCE
from zyre.core.effects import Discard, Keep, Mark, NotPersisted, Persisted, Restored
from zyre.engine.storage.durable_messages import SqliteStore
from zyre.identity import PeerId
from zyre.sim.clock import Agenda
from zyre.sim.store import SimStore

OWN, ONE, OTHER = (PeerId(digit * 32) for digit in "012")


class Cabinet:
    """A store, and its reports. ``wait`` waits for the report of the last effect."""

    def __init__(self):
        self.reports = []

    def reopened(self):
        self.close()
        return self.open()


class ModelledCabinet(Cabinet):
    def __init__(self, path):
        super().__init__()
        self.agenda = Agenda()
        self.store = SimStore(self.agenda)

    def open(self):
        return self.store.open(self.reports.append)

    def write(self, *effects):
        for effect in effects:
            self.store.write(effect)

    def wait(self):
        self.agenda.run_until(self.agenda.now() + 1)

    def crash(self):
        self.store.crash()

    def pass_time(self, seconds):
        self.agenda.run_until(self.agenda.now() + seconds)

    def close(self):
        self.store.flush()


class RealCabinet(Cabinet):
    def __init__(self, path):
        super().__init__()
        self.path = path
        self.last = 0
        self.store = SqliteStore(path, OWN)

    def open(self):
        self.store = SqliteStore(self.path, OWN)
        restored = self.store.open()
        self.store.on_report = self.reports.append
        return restored

    def write(self, *effects):
        for effect in effects:
            self.store.write(effect)
            self.last = effect.serial

    def wait(self):
        until(lambda: self.reports and self.reports[-1].serial >= self.last)

    def pass_time(self, seconds):
        time.sleep(min(seconds, 0.3))

    def close(self):
        self.store.close()
        self.store.wait_closed(PATIENCE)


@pytest.fixture(params=[ModelledCabinet, RealCabinet], ids=["modelled", "sqlite"])
def cabinet(request, tmp_path):
    made = request.param(tmp_path / "store.db")
    yield made
    made.close()


def keep(serial, peer, number, *content, group="", left=1000.0):
    return Keep(serial, peer, 7, number, group, content, left)


def without_times(letters):
    return [durable_message[:4] for durable_message in letters]


def test_a_new_one_is_empty(cabinet):
    assert cabinet.open() == Restored((), (), ())


def test_stored_messages_survive_a_restart(cabinet):
    cabinet.open()
    cabinet.write(keep(1, OTHER, 1, b"a", b""), keep(2, ONE, 5, group="G\u00e4"), keep(3, ONE, 6, b"x" * 100_000))
    cabinet.write(Mark(4, OTHER, 9, 3), Mark(5, OTHER, 9, 4))
    cabinet.wait()
    assert cabinet.reports[-1] == Persisted(5)
    assert [report.serial for report in cabinet.reports] == sorted(report.serial for report in cabinet.reports)
    found = cabinet.reopened()
    assert without_times(found.letters) == [
        (ONE, 5, "G\u00e4", ()),
        (ONE, 6, "", (b"x" * 100_000,)),
        (OTHER, 1, "", (b"a", b"")),
    ]
    assert sorted(found.streams) == [(ONE, 7, 7), (OTHER, 7, 2)]
    assert found.taken == ((OTHER, 9, 4),)


def test_discarded_messages_keep_their_numbers(cabinet):
    cabinet.open()
    cabinet.write(*(keep(number, ONE, number, b"%d" % number) for number in range(1, 10)), keep(10, OTHER, 1, b"other"))
    cabinet.write(Discard(11, ONE, 4), Discard(12, ONE, 0, (6, 9)))
    cabinet.wait()
    found = cabinet.reopened()
    assert [durable_message.number for durable_message in found.letters] == [4, 5, 7, 8, 1]
    assert {peer: number for peer, _, number in found.streams} == {ONE: 10, OTHER: 2}


def test_a_message_can_get_another_stream_and_the_highest_stream_of_a_sender_is_kept(cabinet):
    cabinet.open()
    cabinet.write(keep(1, ONE, 1), keep(2, ONE, 2), keep(3, ONE, 1)._replace(stream=8))
    cabinet.write(Mark(4, OTHER, 9, 3), Mark(5, OTHER, 5, 4))
    cabinet.wait()
    found = cabinet.reopened()
    assert [(letter.stream, letter.number) for letter in found.letters] == [(8, 1), (7, 2)]
    assert (found.streams, found.taken) == (((ONE, 8, 3),), ((OTHER, 9, 0), (OTHER, 5, 4)))


def test_messages_expire_while_the_node_is_stopped(cabinet):
    cabinet.open()
    cabinet.write(keep(1, ONE, 1, b"long", left=1000.0), keep(2, ONE, 2, b"short", left=0.2))
    cabinet.wait()
    cabinet.close()
    cabinet.pass_time(10)
    long, short = cabinet.open().letters
    assert 900 < long.left < 1000
    assert short.left == 0


@pytest.mark.parametrize("cabinet", [ModelledCabinet], indirect=True)
def test_uncommitted_messages_are_lost_in_a_crash(cabinet):
    """tests/bench/test_durable.py kills a process with the real store."""
    cabinet.open()
    cabinet.write(keep(1, ONE, 1, b"kept"))
    cabinet.wait()
    cabinet.write(keep(2, ONE, 2, b"lost"))
    cabinet.crash()
    cabinet.pass_time(1)
    assert [durable_message.content for durable_message in cabinet.open().letters] == [(b"kept",)]
    assert cabinet.reports == [Persisted(1)]


@pytest.mark.slow
def test_a_full_disk_is_reported_and_loses_no_stored_message(tmp_path):
    """Runs in a process with a limit on file size, which has the same effect as a full disk."""
    done = subprocess.run(
        [sys.executable, "-c", FULL, str(tmp_path / "store.db")],
        capture_output=True,
        text=True,
        timeout=PATIENCE,
        check=True,
    )
    assert done.stdout.split() == ["Persisted", "NotPersisted", "Persisted"]
    found = SqliteStore(tmp_path / "store.db", OWN)
    letters = found.open().letters
    found.close()
    found.wait_closed(PATIENCE)
    assert [durable_message.number for durable_message in letters] == [1, 3]


FULL = """
import resource, signal, sys, time
from zyre.core.effects import Keep
from zyre.engine.storage.durable_messages import SqliteStore
from zyre.identity import PeerId

signal.signal(signal.SIGXFSZ, signal.SIG_IGN)
store, reports = SqliteStore(sys.argv[1], PeerId("0" * 32)), []
store.open()
store.on_report = reports.append

def write(number):
    store.write(Keep(number, PeerId("1" * 32), 7, number, "", (bytes(300_000),), 1000.0))
    store.flush(30)
    print(type(reports[-1]).__name__)
    return reports[-1]

write(1)
resource.setrlimit(resource.RLIMIT_FSIZE, (400_000, resource.RLIM_INFINITY))
failed = write(2)
assert sys.argv[1] in failed.reason, failed
resource.setrlimit(resource.RLIMIT_FSIZE, (resource.RLIM_INFINITY, resource.RLIM_INFINITY))
write(3)
store.close()
store.wait_closed(30)
"""


def test_the_simulated_store_fails_in_the_same_way():
    agenda, reports = Agenda(), []
    store = SimStore(agenda)
    store.open(reports.append)
    for number, broken in ((1, ""), (2, "full"), (3, "")):
        store.broken = broken
        store.write(keep(number, ONE, number, b"x"))
        agenda.run_until(number)
    store.crash()
    assert reports == [Persisted(1), NotPersisted(2, "full"), Persisted(3)]
    assert [durable_message.number for durable_message in store.open(reports.append).letters] == [1, 3]
