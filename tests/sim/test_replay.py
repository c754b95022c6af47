"""A journal replays to the same events, whatever happened to the node, and other files are refused."""

import time

import pytest

import zyre
from tests.peers.harness import ReferencePeer
from tests.sim.recorded import swarm
from tests.support.nodes import drain, expect, meeting, until
from tests.support.seeds import seeds
from zyre.core.journal.journal import BLOCK, VERSION_LINE
from zyre.errors import DecodeError
from zyre.events import Exit, Gap, Leader, Shout, Whisper
from zyre.sim.replay import Replay, ReplayDiffers

pytestmark = pytest.mark.slow


def replayed(path):
    replay = Replay(path)
    return replay, [event for moment in replay for event in moment.events]


# -- simulated nodes ---------------------------------------------------------------------------------------------------


@pytest.mark.parametrize("seed", seeds(range(8)))
def test_a_simulated_node_replays(seed, tmp_path):
    events = swarm(seed, tmp_path / "j")
    assert {Whisper, Shout, Exit} <= {type(event) for event in events}
    replay, again = replayed(tmp_path / "j")
    assert again == events
    assert replay.events == len(events)


@pytest.mark.full
@pytest.mark.parametrize("seed", seeds(range(8), lab=3))
def test_a_journal_without_its_beginning_replays(seed, tmp_path):
    events = swarm(seed, tmp_path / "j", limit=90_000)
    assert (tmp_path / "j.1").exists()
    replay, again = replayed(tmp_path / "j")
    assert len(replay.files) == 2
    assert len(again) < len(events)
    assert again == events[len(events) - len(again) :], "in what is kept of some lives nothing happened"
    (tmp_path / "j.1").unlink()
    _, last = replayed(tmp_path / "j")
    assert last == again[len(again) - len(last) :]


@pytest.mark.full
def test_a_journal_without_contents_replays(tmp_path):
    events = swarm(1, tmp_path / "j", contents=False)
    _, again = replayed(tmp_path / "j")
    assert [type(event) for event in again] == [type(event) for event in events]
    assert len(again) == len(events)


@pytest.mark.full
def test_these_histories_have_full_queues_gaps_and_leaders(tmp_path):
    """Otherwise the tests above would prove little."""
    kinds = set()
    refused = 0
    for seed in range(4):
        kinds |= {type(event) for event in swarm(seed, tmp_path / f"{seed}")}
        replay = Replay(tmp_path / f"{seed}")
        refused += sum(record.kind.name == "REFUSED" for record in replay._records())
    assert kinds >= {Gap, Leader}
    assert refused > 50


# -- real nodes --------------------------------------------------------------------------------------------------------


@pytest.mark.full
def test_a_real_node_replays(port, tmp_path):
    with meeting("b", "c", "d", port=port, groups=["G"]) as others:
        with zyre.Node("a", port=port, interface="lo", groups=["G"], journal=tmp_path / "j") as node:
            for other in others:
                expect(other, zyre.Enter, peer=node.uuid)
            until(lambda: len(node.peers) == 3)
            for contestant in (node, others[0]):
                contestant.contest("G")
            for number in range(2000):
                others[number % 3].whisper(node, str(number), b"x" * (number % 100))
                node.shout("G", str(number))
            node.set_header("role", "printer")
            others[2].stop()
            until(lambda: node.statistics().unread >= 2000 and len(node.peers) == 2 and node.leader("G"))
            told = drain(node)
        told += node
    replay, again = replayed(tmp_path / "j")
    assert again == told
    assert replay.stopped


@pytest.mark.interop
def test_a_node_among_other_implementations_replays(port, tmp_path):
    with (
        ReferencePeer("libzyre", name="l", port=port, groups=["G"]) as one,
        ReferencePeer("pyre", name="p", port=port, groups=["G"]) as two,
        zyre.Node("a", port=port, interface="va", groups=["G"], journal=tmp_path / "j") as node,
    ):
        for peer in (one, two):
            peer.wait_for("ENTER", peer=str(node.uuid))
            peer.flood(str(node.uuid), 500)
        until(lambda: node.statistics().unread == 1000)
        told = drain(node)
        one.close()
        told.append(expect(node, zyre.Exit, peer=one.uuid))
    _, again = replayed(tmp_path / "j")
    assert [event for event in again if isinstance(event, Whisper)] == [
        event for event in told if isinstance(event, Whisper)
    ]
    assert told[-1] in again


def test_the_cost_of_recording(port, tmp_path, capsys):
    """Print the time without checking it, because the machine may be busy."""
    cost = {}
    for recorded in (False, True):
        with meeting("one", port=port) as one:
            journal = tmp_path / "j" if recorded else None
            with zyre.Node("two", port=port, interface="lo", journal=journal) as two:
                expect(one, zyre.Enter, peer=two.uuid)
                expect(two, zyre.Enter, peer=one.uuid)
                begin = time.perf_counter()
                for _ in range(5000):
                    one.whisper(two, b"x" * 32)
                until(lambda node=two: node.statistics().unread >= 5000)
                cost[recorded] = (time.perf_counter() - begin) / 5000
    with capsys.disabled():
        print(f"\na message of 32 octets: {cost[False] * 1e6:.1f} us, recorded {cost[True] * 1e6:.1f} us")


# -- damaged journals and other files ----------------------------------------------------------------------------------


@pytest.fixture(scope="module")
def journal(tmp_path_factory):
    path = tmp_path_factory.mktemp("journal") / "j"
    swarm(3, path, seconds=10)
    return path


def test_the_first_difference_is_reported(journal, monkeypatch):
    from zyre.core.presence.failure_detector import FailureDetector

    moments = list(Replay(journal))
    monkeypatch.setattr(FailureDetector, "record_heartbeat", lambda self, record, now: None)
    replay = Replay(journal)
    with pytest.raises(ReplayDiffers, match="differ from") as caught:
        list(replay)
    assert 0 < caught.value.at <= moments[-1].at


@pytest.mark.full
def test_a_truncated_journal_replays_to_its_end(journal, tmp_path):
    octets = journal.read_bytes()
    whole = [moment.events for moment in Replay(journal)]
    shown = []
    for size in range(len(VERSION_LINE), len(octets), len(octets) // 37):
        (tmp_path / "cut").write_bytes(octets[:size])
        told = []
        try:
            for moment in Replay(tmp_path / "cut"):
                told.append(moment.events)
        except DecodeError:
            pass
        if told:  # the cut may be in the middle of a batch of messages
            assert told[-1] == whole[len(told) - 1][: len(told[-1])]
        assert told[:-1] == whole[: len(told)][:-1]
        shown.append(len(told))
    assert shown == sorted(shown)
    assert shown[-1] > 10


@pytest.mark.full
def test_the_last_events_before_a_damage_are_replayed(journal, tmp_path):
    """Regression test: the last two inputs were left out, which are often the cause of a crash."""
    octets = journal.read_bytes()
    ends = [len(VERSION_LINE)]
    while ends[-1] < len(octets):
        ends.append(ends[-1] + BLOCK.size + BLOCK.unpack_from(octets, ends[-1])[0])
    for end in ends[:0:-40]:
        (tmp_path / "whole").write_bytes(octets[:end])
        (tmp_path / "cut").write_bytes(octets[:end] + b"\0")
        told = []
        with pytest.raises(DecodeError, match="middle of a block"):
            told.extend(Replay(tmp_path / "cut"))
        assert told == list(Replay(tmp_path / "whole"))


def test_a_damaged_journal_is_refused(journal, tmp_path):
    octets = bytearray(journal.read_bytes())
    octets[len(octets) // 2] ^= 0x10
    (tmp_path / "damaged").write_bytes(octets)
    with pytest.raises(DecodeError, match=r"damaged|middle of a block"):
        list(Replay(tmp_path / "damaged"))


@pytest.mark.parametrize("octets", [b"", b"\x7fELF", VERSION_LINE, VERSION_LINE + bytes(8), b"zyre journal 2\n"])
def test_a_file_that_is_no_journal_is_refused(octets, tmp_path):
    (tmp_path / "foreign").write_bytes(octets)
    with pytest.raises(DecodeError):
        Replay(tmp_path / "foreign")
