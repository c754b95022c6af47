"""One node cannot start an optimisation, and all messages still arrive in both directions, once and in order.

Alice sends first, so she offers the direct connection. Relays are in tests/lan/networks/test_relay_failures.py.
"""

import itertools
import math

import pytest

import zyre
from tests.engine.direct.helpers import SECRET, connected
from tests.support.failures import Unforeseen, fail, refusal
from tests.support.nodes import expect, meeting, until
from tests.support.patience import PATIENCE
from zyre.engine import fallback
from zyre.engine.sending import batching

pytestmark = pytest.mark.only_on_linux("takes other steps")
any_error = pytest.mark.parametrize("error", [Unforeseen, pytest.param(refusal, marks=pytest.mark.full)])

SMALL, LARGE = 8, 70_000
CONNECTING = (
    "direct.opening.is_own_user",
    "direct.opening._Attempt.read",
    "direct.links.new_connection",
    "direct.factory.stream_of",
)
OFFERING = ("direct.opening.listen_unix", "direct.handshakes.Offering.offer", "direct.handshakes.Offering.answer")
DIALLING = ("direct.opening.ways_to", *(f"direct.handshakes.Accepting.{one}" for one in ("take", "greeting", "check")))
READING = ("direct.watchers._NestedWatcher.set_reading", "memory.descriptor_stream.DescriptorStream.recv")
AGREEING = (
    "direct.links.is_own_user",
    "direct.links.DirectLinks._allow_memory",
    "memory.shared_memory.Channel",
    "memory.shared_memory.check_support",
)
LENDING = ("memory.pool.create_segment", "memory.pool.slot_type", "memory.descriptor_stream.array")
BORROWING = ("memory.borrower.map_segment", "memory.loans.slot_type")


def sides(alice, bob):
    return pytest.mark.parametrize(
        ("side", "step"), [*(("alice", one) for one in alice), *(("bob", one) for one in bob)]
    )


@pytest.fixture
def check(monkeypatch, caplog):
    def run(side, step, error, size=SMALL, count=5, kind=zyre.Whisper, times=math.inf, **options):
        numbers = itertools.count()

        def burst(sender, reader):
            sent = list(itertools.islice(numbers, count))
            send, target = (sender.shout, "ALL") if kind is zyre.Shout else (sender.whisper, reader)
            for number in sent:
                assert send(target, number.to_bytes(size))
            assert [int.from_bytes(expect(reader, kind).content[0]) for _ in sent] == sent

        with meeting("alice", "bob", groups=["ALL"], **options) as (alice, bob):
            host = (alice if side == "alice" else bob)._host
            parts = host, host.sending, host._intake, host._direct, host._direct._opener
            failures = fail(monkeypatch.setattr, step, error, within=parts, times=times)
            until(lambda: burst(alice, bob) or failures, "the failure")
            for _ in range(3):
                burst(alice, bob)
                burst(bob, alice)
        assert not [record for record in caplog.records if record.exc_info]

    return run


@any_error
@sides(OFFERING + CONNECTING, DIALLING + CONNECTING)
def test_direct_connections(check, unpair, side, step, error):
    unpair()
    check(side, step, error)


@any_error
@sides(("SecuredOffering.offer", "SecuredOffering.answer"), ("SecuredAccepting.take", "SecuredAccepting.check"))
def test_direct_connections_of_one_user(check, side, step, error):
    check(side, f"direct.handshakes.{step}", error)


@any_error
@pytest.mark.parametrize("side", ["alice", "bob"])
@pytest.mark.parametrize("step", READING)
def test_a_connection_that_cannot_be_read_after_the_peer_has_switched(check, side, step, error):
    check(side, step, error, LARGE, times=1)


@any_error
@sides(
    ("opening.listen_tcp", "links.SecuredOffering", "handshakes.SecuredOffering.accept", "records.RecordWriter"),
    ("streams.socket_for", "links.SecuredAccepting", "factory.keep_alive", "records.RecordReader"),
)
def test_encrypted_connections_over_tcp(check, monkeypatch, side, step, error):
    monkeypatch.setattr("zyre.engine.direct.links.IS_LINUX", False)
    check(side, f"direct.{step}", error, secret=SECRET)


@any_error
@sides(AGREEING + LENDING, AGREEING + BORROWING)
def test_shared_memory(check, side, step, error):
    check(side, step, error, LARGE)


@pytest.mark.parametrize("kind", [zyre.Whisper, zyre.Shout])
@pytest.mark.parametrize(
    ("step", "size"),
    [
        ("batching.PeerBatch.__init__", SMALL),
        ("batching.Batches._begin", SMALL),
        ("large_sending.LargeSending.takes_batch", LARGE),
        ("batching.PeerBatch.widen", LARGE),
    ],
)
def test_batches(check, monkeypatch, step, size, kind):
    """Only the sender starts anything."""
    monkeypatch.setattr(batching, "_MAX_GAP_SECONDS", PATIENCE)
    monkeypatch.setattr(batching, "_MAX_LARGE_GAP_SECONDS", PATIENCE)
    check("alice", f"sending.{step}", Unforeseen, size, 20, kind)


def test_a_lack_of_shared_memory_is_told_once_and_keeps_the_direct_connection(monkeypatch, caplog):
    monkeypatch.setattr(fallback, "_warned", set())
    fail(monkeypatch.setattr, "memory.shared_memory.SharedMemory")
    with meeting("alice", "bob") as nodes:
        connected(*nodes)
    assert caplog.messages == ["continuing without shared memory: Unforeseen()"]
