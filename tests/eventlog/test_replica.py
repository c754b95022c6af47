"""The messages of one member of an event log, and their times."""

from tests.eventlog.network import GROUP
from zyre.eventlog import wire
from zyre.eventlog.replica import Replica, cut
from zyre.identity import PeerId
from zyre.wire.fields import Cursor

ADA, BOB, CLEO, DORA = ((PeerId(letter * 32), 1) for letter in "ABCD")
NAMES = {BOB[0]: "bob", CLEO[0]: "cleo", DORA[0]: "dora"}
WORDS = {
    wire.HEADS: lambda frame, cursor: "heads" + " sends" * wire.decode_heads(cursor).sends,
    wire.DIGEST: lambda frame, cursor: "digest",
    wire.FETCH: lambda frame, cursor: f"fetch {wire.decode_fetch(cursor)[-1][1]}",
    wire.RECORDS: lambda frame, cursor: "records {0.first}-{0.end}".format(wire.decode_records(frame)),
    wire.GONE: lambda frame, cursor: "gone {0.first}-{0.last}".format(wire.decode_gone(cursor)),
    wire.ACK: lambda frame, cursor: f"ack {wire.decode_ack(cursor)[1]}",
    wire.PROBE: lambda frame, cursor: "probe",
}


class Ada(Replica):
    """A log at the time 10. It has met Bob and Cleo, and Bob has asked for its records."""

    def __init__(self, keep=2000):
        limits = {"keep": keep, "size": 7 << 20, "age": 320.0}
        super().__init__(GROUP, ADA, "ada", send=self._note, clock=lambda: 0.0, now=0.0, **limits)
        self.now, self.said = 0.0, []
        self.are_copies_wanted = lambda: False
        for other in (BOB, CLEO):
            self.enter(other[0], 0.0)
            self.hear(other, heads())
        self.hear(BOB, fetch(ADA, 1))
        self.until(10.0)

    def _note(self, peer, frame, *age):
        kind, _, start = wire.open_message(frame)
        self.said.append(f"{self.now:g} {NAMES[peer]} {WORDS[kind](frame, Cursor(frame, start))}")

    def hear(self, sender, *frames):
        for frame in frames:
            kind, _, start = wire.open_message(frame)
            reach = self.forwarder.frame_for(ADA[0])  # the sender has the same partners
            self.receive(sender[0], kind, frame, start, self.now, rest=(reach,))

    def write(self, *contents):
        for content in contents:
            self.append([0], [content], self.now)

    def until(self, end):
        """Let time pass. Returns time, receiver and content of each message since the last call."""
        for _ in range(100):
            if self.next_timeout <= end:
                self.now = max(self.now, self.next_timeout)
                self.handle_timeout(self.now)
        said, self.said, self.now = self.said, [], end
        return ", ".join(said)


def heads(*spans):
    return next(wire.encode_heads(GROUP, 1, [wire.Span(*span) for span in spans], asks=False, sends=True))


def fetch(key, number):
    return next(wire.encode_fetch(GROUP, [(key, number)]))


def records(key, first, last, content=b"x"):
    count = last - first + 1
    return wire.encode_records(GROUP, key, "any", first, [0] * count, [(content,)] * count).frame


def test_a_record_is_sent_at_once_and_removed_when_it_is_old():
    ada = Ada()
    ada.write((b"x",))
    assert ada.until(100) == "10 bob records 1-1"
    assert (ada.history.records, ada.next_timeout) == (1, 330)
    ada.until(335)
    ada.hear(CLEO, fetch(ADA, 1))
    assert (ada.history.records, ada.until(335)) == (0, "335 cleo gone 1-1")


def test_records_are_confirmed_after_a_delay_unless_they_are_large_or_the_writer_asks():
    ada = Ada()
    ada.hear(BOB, records(BOB, 1, 2), records(BOB, 2, 4), wire.encode_probe(GROUP))
    ada.hear(BOB, *[records(BOB, 5, 5, content=bytes(16 * 1024))] * 2)
    ada.hear(CLEO, records(CLEO, 1, 1, content=bytes(256 * 1024 - len(records(CLEO, 1, 1)) + 1)))
    ada.hear(BOB, heads(*[(BOB, 1, 5)] * 999, (ADA, 1, 9)), wire.encode_digest(GROUP, ada.history.digest()))  # no news
    assert (ada.history.records, ada.is_complete, ada.old) == (6, True, {})
    assert ada.until(10.4) == "10 bob ack 4, 10 cleo ack 1, 10.25 bob ack 5"


def test_a_member_learns_who_has_its_records_and_asks_only_the_others():
    ada = Ada()
    ada.write((b"x",), (b"y",))
    ada.hear(BOB, wire.encode_ack(GROUP, 0, 2))
    assert ada.has_undelivered(10)
    ada.hear(CLEO, fetch(ADA, 2), wire.encode_digest(GROUP, 0))
    ada.probe(2)
    assert ada.until(10).endswith("2-2, 10 cleo records 2-2, 10 cleo heads sends, 10 cleo probe")
    assert (ada.copies, ada.has_undelivered(0)) == ([2, 1], False)
    ada.hear(CLEO, wire.encode_closed(GROUP))
    assert (ada.members, ada.has_undelivered(10)) == ((BOB[0],), False)
    ada.enter(DORA[0], 10)
    assert [ada.has_undelivered(now) for now in (10.4, 10.5)] == [True, False]
    ada.hear(DORA, fetch(ADA, 1))  # its first messages were lost
    assert ada.until(10).endswith("10 dora heads, 10 dora heads")


def test_records_that_never_come_are_requested_ten_times():
    """A defective member had claimed to have them, and all readers by time waited."""
    ada = Ada()
    ada.hear(BOB, records(BOB, 2, 2))
    assert ada.until(12) == "10.1 bob fetch 1, 11.1 bob fetch 1"
    assert (ada.until(19).count("fetch"), ada.is_complete) == (7, False)
    assert (ada.until(20), ada.is_complete) == ("19.1 bob fetch 1", True)
    assert ada.until(60) == "24.1 bob digest"
    ada.hear(CLEO, heads((BOB, 1, 1000)))
    assert ada.until(60.9) == ""
    assert (ada.until(75).count("fetch"), ada.is_complete) == (10, True)
    ada.hear(BOB, records(BOB, 1, 1))
    assert ada.history.records == 1


def test_records_of_an_absent_writer_come_from_any_member_that_has_them():
    ada = Ada()
    ada.hear(BOB, heads((DORA, 1, 5)), records(DORA, 1, 1))
    ada.hear(CLEO, heads((DORA, 2, 9)))
    assert ada.until(12) == "10 bob fetch 1, 11 cleo digest, 12 cleo fetch 2"
    ada.greet(CLEO[0], 12)
    ada.hear(CLEO, wire.encode_gone(GROUP, wire.Span(DORA, 2, 2)))
    assert ada.until(12) == "12 cleo fetch 2, 12 cleo digest, 12 bob fetch 2"
    ada.leave(BOB[0], 12)
    assert (ada.until(12.6), ada.is_complete) == ("12 cleo fetch 3, 12.5 cleo digest", False)
    ada.hear(CLEO, records(DORA, 3, 9))
    assert (ada.until(14), ada.is_complete, ada.history.records) == ("", True, 8)


def test_lost_records_are_reported_as_gone_and_requested_from_a_member_that_has_them():
    ada = Ada()
    for number in (1, 4):
        ada.hear(BOB, records(BOB, number, number))
        ada.history.lose(BOB, number + 2)
    ada.hear(CLEO, fetch(BOB, 2), fetch(BOB, 5), heads((BOB, 1, 6)), records(BOB, 2, 3))
    assert ada.until(10) == "10 cleo gone 2-3, 10 cleo gone 5-6, 10 cleo fetch 2"
    ada.hear(CLEO, records(BOB, 5, 6))
    assert ada.until(10) == "10 cleo fetch 7"


def test_old_records_are_sent_together_if_they_have_equal_frames_and_similar_ages():
    ada = Ada(keep=1030)
    ada.append([0] * 4, [(b"x",)] * 4, 10)
    ada.write(*[(b"x",)] * 1026, (b"x", b"y"))
    ada.until(21)
    ada.write((b"x", b"y"))
    ada.until(21)
    ada.hear(CLEO, fetch(ADA, 2), fetch(ADA, 4))
    sent = ada.until(21).replace("21 cleo ", "")
    assert sent == "gone 2-2, records 4-4, records 5-1028, records 1029-1030, records 1031-1031, records 1032-1032"
    assert cut([(bytes(32 * 1024),)] * 3) == [2, 1]


def test_a_member_gets_four_unconfirmed_mebibytes_and_then_slows_the_writer():
    ada = Ada(keep=7)
    large = (bytes((1 << 20) - len(records(ADA, 1, 1)) + 1),)
    ada.write(*[large] * 6)
    assert (ada.until(10).count("records"), ada.is_ahead(10, 1)) == (4, False)
    ada.write(large)
    assert [ada.is_ahead(now, stall_timeout=1) for now in (10.9, 11)] == [True, False]
    ada.hear(BOB, wire.encode_ack(GROUP, 1 << 20, 1))
    assert (ada.until(10), ada.history.records) == ("10 bob records 5-5", 7), "exactly as many bytes as it may keep"
