"""Invariant: a whisper that looks like a call is removed from the events, whatever its content, and never raises. The
pending calls stay within their limits."""

from types import SimpleNamespace

from tests.fuzz.guided import fuzz, instrumented

with instrumented():
    from zyre.config import Limits
    from zyre.errors import DecodeError
    from zyre.events import Exit, Whisper
    from zyre.identity import PeerId
    from zyre.requests import wire
    from zyre.requests.dispatcher import Calls
from zyre.waiting.watchdog import Watchdog

PEER = PeerId("5" * 32)
LIMITS = Limits(service_requests=8, service_requests_of_peer=4)
SEEDS = [
    wire.encode_ask(wire.Ask(1, 5.0, "add")),
    wire.encode_ask(wire.Ask(2, float("inf"), "none")),
    wire.encode_answer(1),
    wire.encode_fault(wire.Fault(1, wire.Reason.RAISED, "ValueError", "no")),
    wire.encode_cancel(1),
]


class _Host:
    """The parts of a host that calls need. It never runs a job."""

    machine = SimpleNamespace(
        identity=PeerId("6" * 32),
        name="alice",
        directory=SimpleNamespace(by_id={}),
        guests=SimpleNamespace(table=SimpleNamespace(by_id={})),
    )

    driver = SimpleNamespace(report_refusals=lambda report: None)

    def new_parker(self): ...

    def intercept(self, calls): ...

    def call_soon(self, job): ...

    def note_handled(self, call): ...

    def spawn(self, job):
        return False

    def now(self):
        return 0.0


def one_input(data):
    host = _Host()
    calls = Calls(host, LIMITS, Watchdog(host))
    calls.offer("add", lambda request: None)
    inquiry = calls.open("add")
    inquiry.expect([(PEER, "bob")])
    for size in (len(data), 20):
        frame = data[:size]
        kept = calls.take([Whisper(PEER, "bob", (frame, data))])
        assert bool(kept) is not frame.startswith(wire.MAGIC)
    assert len(calls._serving) <= 4
    calls.take([Exit(PEER, "bob", "left")])
    assert len(calls._serving) == 0
    assert inquiry.finished
    try:
        wire.decode(data)
    except DecodeError:
        pass


if __name__ == "__main__":
    fuzz(one_input, SEEDS)
