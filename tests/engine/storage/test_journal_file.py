"""The recorder: what it writes, its size limit, and that its errors do not disturb the node."""

import errno
import logging
import os
import stat
from contextlib import closing, contextmanager
from importlib.metadata import PackageNotFoundError

import pytest

import zyre
from tests.core.rig import LOCALITY, OWN
from tests.support.disk import needs_links, needs_modes
from tests.support.nodes import expect, meeting, until
from zyre import large_content
from zyre.config import ClusterConfig, NodeConfig
from zyre.core.driver import Driver
from zyre.core.journal.journal import BLOCK, VERSION_LINE, decode_records
from zyre.core.node import NodeMachine
from zyre.core.profile import NodeProfile
from zyre.engine.storage.journal_file import Recorder
from zyre.errors import DecodeError, InvalidConfig
from zyre.sim.replay import Replay

PROFILE = NodeProfile(OWN, "own", {}, (), ClusterConfig(), NodeConfig(), frozenset())


class Desk:
    """A recorder with a driver on a simulated host."""

    def __init__(self, path, **options):
        self.time = 5.0
        self.refuse = False
        self.machine = NodeMachine(PROFILE)
        self.recorder = Recorder(path, PROFILE, self.machine, clock=lambda: self.time, **options)
        self.driver = Driver(
            self.machine,
            links=self.recorder.around_links(self),
            transport=self,
            clock=self.recorder.around_clock(self),
            alarm=self,
            deliver=self.recorder.around_deliver(lambda events: None),
            tap=self.recorder.tap,
        )

    def now(self):
        return self.time

    def set(self, deadline): ...

    def open(self):
        return LOCALITY

    def open_link(self, link, endpoint):
        return not self.refuse

    def rebind_inbox(self): ...

    def probe(self, link, endpoint): ...

    def send(self, link, frames):
        return not self.refuse

    def close_link(self, link, flush): ...

    def broadcast(self, payload): ...

    def close(self): ...

    def tick(self, times=1):
        for _ in range(times):
            self.time = self.machine.next_timeout()
            self.driver.on_alarm()


def started(path, **options):
    desk = Desk(path, **options)
    desk.driver.start()
    return desk


def recorded(port, path, **options):
    return zyre.Node("a", port=port, interface="lo", journal=path, **options)


def test_a_node_that_never_starts_leaves_an_empty_journal(tmp_path):
    zyre.Node("idle", journal=tmp_path / "j").stop()
    replay = Replay(tmp_path / "j")
    assert list(replay) == []
    assert replay.stopped
    assert replay.profile.name == "idle"


def test_a_program_without_metadata_of_packages(tmp_path, monkeypatch):
    """Regression test: a node in a program made by PyInstaller could have no journal."""
    monkeypatch.setattr("importlib.metadata.distribution", lambda name: (_ for _ in ()).throw(PackageNotFoundError))
    Desk(tmp_path / "j").recorder.close()
    assert Replay(tmp_path / "j").about["zyre"] == zyre.__version__


@needs_modes
def test_only_its_owner_may_read_it(tmp_path):
    Desk(tmp_path / "j").recorder.close()
    assert stat.S_IMODE(os.stat(tmp_path / "j").st_mode) == 0o600


def test_the_former_journal_is_renamed(tmp_path):
    for _ in range(2):
        started(tmp_path / "j").recorder.close()
    assert sorted(os.listdir(tmp_path)) == ["j", "j.1"]
    assert Replay(tmp_path / "j").files == (tmp_path / "j",), "another life is no part of this one"


def test_an_unwritable_path_raises_an_error_at_once(tmp_path):
    with pytest.raises(InvalidConfig, match="cannot be written"):
        zyre.Node("a", journal=tmp_path / ("too long" * 50))


@needs_links
def test_only_journals_are_replaced(tmp_path):
    (tmp_path / "thesis.txt").write_text("three years of work")
    (tmp_path / "link").symlink_to(tmp_path / "nowhere")
    for name in ("thesis.txt", "link", "."):
        with pytest.raises(InvalidConfig, match="not a journal"):
            zyre.Node("a", journal=tmp_path / name)
    assert (tmp_path / "thesis.txt").read_text() == "three years of work"
    assert sorted(os.listdir(tmp_path)) == ["link", "thesis.txt"]


def test_the_second_file_replaces_only_journals(tmp_path):
    """Regression test: the former journal was renamed to NAME.1, also if another program had a file there."""
    (tmp_path / "log.1").write_text("yesterday's log")
    with pytest.raises(InvalidConfig, match=r"log\.1, which is not a journal"):
        zyre.Node("a", journal=tmp_path / "log")
    assert os.listdir(tmp_path) == ["log.1"]


@pytest.mark.parametrize("written", [b"", VERSION_LINE[:5]])
def test_a_journal_that_was_cut_in_its_first_line_is_replaced(tmp_path, written):
    """Regression test: after a full disk, the node refused to start until the user deleted the file."""
    (tmp_path / "j").write_bytes(written)
    (tmp_path / "j.1").write_bytes(VERSION_LINE + b"the last complete one")
    Desk(tmp_path / "j").recorder.close()
    assert list(Replay(tmp_path / "j")) == []
    assert (tmp_path / "j.1").read_bytes().endswith(b"the last complete one")


def test_a_limit_that_is_too_small_raises_an_error(tmp_path):
    with pytest.raises(InvalidConfig, match="journal_limit"):
        zyre.Node("a", journal=tmp_path / "j", journal_limit=1000)


@pytest.mark.slow
def test_the_journal_keeps_its_limit_and_can_be_replayed(tmp_path):
    desk = started(tmp_path / "j", limit=1 << 17)
    for number in range(20_000):
        desk.driver.join(f"group {number % 7}")
        desk.driver.leave(f"group {number % 7}")
        desk.tick()
    desk.recorder.close()
    sizes = {name: os.path.getsize(tmp_path / name) for name in os.listdir(tmp_path)}
    assert set(sizes) == {"j", "j.1"}
    assert sum(sizes.values()) < (1 << 17) + 3 * 65536, "the limit, and the block that reached it"
    replay = Replay(tmp_path / "j")
    assert replay.files == (tmp_path / "j.1", tmp_path / "j")
    assert list(replay) == []
    assert replay.inputs > 1000
    assert replay.stopped


def test_a_file_that_is_replaced_during_its_replay(tmp_path):
    """Regression test: the replay went on with a later part, and reported that the events differ."""
    desk = started(tmp_path / "j", limit=1 << 16)
    desk.recorder._rotate()
    replay = Replay(tmp_path / "j")
    assert len(replay.files) == 2
    desk.recorder._rotate()
    with pytest.raises(DecodeError, match="replaced meanwhile"):
        list(replay)


def test_a_real_node_continues_in_a_second_file(port, tmp_path):
    """Regression test: the functions that get the messages for services could not be stored, which broke the node."""
    with meeting("other", port=port) as other, recorded(port, tmp_path / "j", journal_limit=1 << 18) as node:
        expect(node, zyre.Enter, peer=other.uuid)
        for number in range(2000):
            node.headers["number"] = f"{number:099}"
        assert not node.statistics().failures
    replay = Replay(tmp_path / "j")
    assert len(replay.files) == 2
    list(replay)
    assert replay.stopped


def test_a_file_takes_more_inputs_than_it_has_state(tmp_path):
    """Regression test: if the state alone exceeded half of the limit, each input began a new file."""
    desk = started(tmp_path / "j", limit=1 << 16)
    desk.driver.set_header("map", "x" * 40_000)
    for _ in range(100):
        desk.time += 1
        desk.driver.join("G")
        desk.driver.leave("G")
    desk.recorder.close()
    replay = Replay(tmp_path / "j")
    assert (len(replay.files), replay.about["segment"]) == (2, 0)


def test_a_new_file_is_complete_at_once(tmp_path):
    """Regression test: it had no state until the next input, so it was useless if the process was killed before."""
    desk = started(tmp_path / "j", limit=1 << 16)
    desk.driver.set_header("map", "x" * 40_000)
    desk.recorder._rotate()
    assert Replay(tmp_path / "j").profile.name == "own"


def test_a_lone_input_is_written_at_once_and_a_flood_in_blocks(tmp_path):
    desk = Desk(tmp_path / "j")
    size = os.path.getsize(tmp_path / "j")
    desk.time = 6.0
    desk.driver.start()
    assert os.path.getsize(tmp_path / "j") > size
    size = os.path.getsize(tmp_path / "j")
    for _ in range(100):
        desk.driver.join("G")
    assert os.path.getsize(tmp_path / "j") == size
    desk.recorder.close()
    assert os.path.getsize(tmp_path / "j") > size


def test_a_full_disk_ends_the_journal_and_not_the_node(tmp_path, monkeypatch, caplog):
    desk = started(tmp_path / "j")
    desk.tick(2)
    good = os.path.getsize(tmp_path / "j")
    write = os.write

    def full(descriptor, data):
        if len(data) > 20:
            return write(descriptor, bytes(data[:20]))
        raise OSError(errno.ENOSPC, "No space left on device")

    monkeypatch.setattr(os, "write", full)
    with caplog.at_level(logging.WARNING, "zyre"):
        desk.tick(3)
    assert [record.levelname for record in caplog.records] == ["WARNING"], "said once"
    assert "No space left" in caplog.text
    assert desk.machine.counters.failures == {"journal": 1}
    assert os.path.getsize(tmp_path / "j") == good, "half a block is taken back"
    desk.recorder.close()
    assert not Replay(tmp_path / "j").stopped


def test_a_new_file_that_cannot_be_begun_ends_the_journal_and_not_the_node(tmp_path, monkeypatch):
    desk = started(tmp_path / "j", limit=1 << 16)
    monkeypatch.setattr(os, "replace", lambda *paths: (_ for _ in ()).throw(PermissionError(13, "no")))
    desk.tick(5000)
    assert desk.machine.counters.failures == {"journal": 1}
    assert os.listdir(tmp_path) == ["j"]


def test_a_state_that_cannot_be_stored_ends_the_journal_and_not_the_node(tmp_path, monkeypatch, caplog):
    desk = started(tmp_path / "j", limit=1 << 16)
    monkeypatch.delattr("zyre.core.journal.checkpoint._Freezer._state")
    desk.driver.set_header("map", "x" * 40_000)
    desk.tick(3)
    assert desk.machine.counters.failures == {"journal": 1}
    assert "AttributeError" in caplog.text
    replay = Replay(tmp_path / "j")
    assert list(replay) == []
    assert replay.inputs == 3, "the former file is still there"


def test_no_file_begins_between_messages_that_have_arrived_together(tmp_path):
    """Regression test: the events of the first messages were a part of the state, and large ones cannot be stored."""
    desk = started(tmp_path / "j", limit=1 << 16)
    desk.driver.set_header("map", "x" * 40_000)
    desk.machine.events.append(large_content.Whisper(OWN, "own", [memoryview(b"large")]))
    desk.recorder.tap(7.0, "leave", ("G",))
    assert os.listdir(tmp_path) == ["j"]
    desk.machine.events.clear()
    desk.recorder.tap(8.0, "leave", ("G",))
    assert sorted(os.listdir(tmp_path)) == ["j", "j.1"]


@pytest.mark.not_on_windows("renames no open file")
def test_the_last_of_several_nodes_keeps_the_file(tmp_path, caplog):
    """Regression test: each of them replaced the files of the others."""
    first, last = (Desk(tmp_path / "j", limit=1 << 16) for _ in range(2))
    for desk in (first, last):
        desk.driver.start()
    first.driver.set_header("map", "x" * 40_000)
    first.tick(3)
    assert first.machine.counters.failures == {"journal": 1}
    assert "another node" in caplog.text
    last.recorder.close()
    assert Replay(tmp_path / "j").about["segment"] == 0


def test_a_forked_child_does_not_write_the_journal(tmp_path):
    desk = started(tmp_path / "j")
    size = os.path.getsize(tmp_path / "j")
    desk.recorder.abandon()
    desk.tick(5)
    desk.recorder.close()
    assert os.path.getsize(tmp_path / "j") == size


@pytest.mark.only_on_linux("has no /proc")
def test_a_forgotten_recorder_gives_its_descriptor_back(tmp_path):
    before = len(os.listdir("/proc/self/fd"))
    for number in range(20):
        Recorder(tmp_path / f"{number}", PROFILE, NodeMachine(PROFILE))
    assert len(os.listdir("/proc/self/fd")) <= before + 1


def test_contents_can_be_left_out(port, tmp_path):
    with meeting("other", port=port) as other, recorded(port, tmp_path / "j", journal_contents=False) as node:
        expect(node, zyre.Enter, peer=other.uuid)
        expect(other, zyre.Enter, peer=node.uuid)
        other.whisper(node, b"a secret", b"")
        expect(node, zyre.Whisper, content=(b"a secret", b""))
        node.whisper(other, b"my own secret")
    octets = (tmp_path / "j").read_bytes()
    assert octets.startswith(VERSION_LINE)
    assert b"secret" not in octets
    told = [event for moment in Replay(tmp_path / "j") for event in moment.events]
    assert (b"(8 octets, not recorded)", b"(0 octets, not recorded)") in [
        event.content for event in told if isinstance(event, zyre.Whisper)
    ]


@pytest.mark.only_on_linux("has no /dev/full")
def test_statistics_count_a_journal_that_ended(port, tmp_path):
    with meeting("other", port=port) as other, recorded(port, tmp_path / "j") as node:
        with open("/dev/full", "wb") as full:
            os.dup2(full.fileno(), node._host._recorder._file)
        until(lambda: node.statistics().failures.get("journal"))
        expect(node, zyre.Enter, peer=other.uuid)


def test_an_input_that_cannot_be_written_down_ends_the_journal_and_not_the_node(tmp_path, caplog):
    desk = started(tmp_path / "j")
    del desk.recorder._encoders["join"]
    desk.driver.join("G")
    desk.driver.leave("G")
    assert desk.machine.counters.failures == {"journal": 1}
    assert "KeyError" in caplog.text


@contextmanager
def without_standard_input():
    """Close descriptor 0, as some daemons do. The next file gets this number."""
    saved = os.dup(0)
    os.close(0)
    try:
        yield
    finally:
        os.dup2(saved, 0)
        os.close(saved)


def kinds_in(path):
    data, kinds = path.read_bytes().removeprefix(VERSION_LINE), []
    while data:
        size, checksum = BLOCK.unpack_from(data)
        kinds += [record.kind.name for record in decode_records(data[BLOCK.size : BLOCK.size + size], checksum)]
        data = data[BLOCK.size + size :]
    return kinds


def test_a_daemon_without_standard_input_gets_a_whole_journal(tmp_path):
    with without_standard_input():
        recorder = Recorder(tmp_path / "j", PROFILE, NodeMachine(PROFILE))
        recorder.tap(1.0, "join", ("G",))
        recorder.around_deliver(len)([])
        recorder.note_answer(1)
        recorder.close()
        with pytest.raises(OSError, match=r"Bad file|WinError 6"):
            os.fstat(0)
    assert kinds_in(tmp_path / "j") == ["PROFILE", "JOIN", "EVENTS", "ANSWER", "END"]


def test_a_journal_without_records_does_not_replace_the_previous_one(tmp_path):
    (tmp_path / "j").write_bytes(VERSION_LINE)
    (tmp_path / "j.1").write_bytes(VERSION_LINE + b"useful")
    started(tmp_path / "j").recorder.close()
    assert (tmp_path / "j.1").read_bytes() == VERSION_LINE + b"useful"


def test_a_new_file_begins_only_when_no_event_is_pending(tmp_path):
    desk = started(tmp_path / "j", limit=64 << 10)
    desk.driver.whisper(OWN, (bytes(70_000),))
    for desk.machine.events[:], has_begun in ((["pending"], False), ([], True)):
        desk.recorder.tap(desk.time, "join", ("G",))
        assert (tmp_path / "j.1").exists() == has_begun
    desk.recorder.close()


def test_records_are_collected_for_a_hundredth_of_a_second(tmp_path):
    with closing(Recorder(tmp_path / "j", PROFILE, NodeMachine(PROFILE), clock=lambda: 0.0)) as recorder:
        for now, written in ((0.01, 0), (0.011, 2)):
            recorder.tap(now, "join", ("G",))
            assert kinds_in(tmp_path / "j").count("JOIN") == written


def test_a_dropped_recorder_closes_its_file(tmp_path):
    with without_standard_input():
        Recorder(tmp_path / "j", PROFILE, NodeMachine(PROFILE))
        with pytest.raises(OSError, match=r"Bad file|WinError 6"):
            os.fstat(0)
