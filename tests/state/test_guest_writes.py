"""The rules for writes of guests, on replicas without a network."""

import pytest

from zyre.state import counters
from zyre.state.guest_notes import RECEIPTS, author_of, count_values, outdated
from zyre.state.guest_writes import AGAIN, DELETED, DONE, LOST, GuestBatch, GuestWrite, Quota, judge
from zyre.state.replica import Replica
from zyre.state.values import decode_value
from zyre.state.wire import Flag

MIA, TOM = "A" * 32, "B" * 32
ROOM = Quota(keys=1000, bytes=1 << 20)


class Gateway:
    """A replica, and a clock that advances with each batch."""

    def __init__(self, life=1, room=ROOM):
        self.replica, self.room, self.now, self.number = Replica(life, "gateway"), room, 1000, 0

    def send(self, uuid, *writes, number=None, **options):
        self.now += 10
        self.number += 1
        batch = GuestBatch(uuid, "Mia" if uuid == MIA else "Tom", "1", number or self.number, writes, **options)
        items, outcomes = judge(self.replica, batch, self.room, self.now)
        if items:
            self.replica.write(items, self.now)
        return outcomes

    def set(self, uuid, values, at=None, only_own=False, **fields):
        return self.send(uuid, GuestWrite("", values, at or self.now + 5, **fields), only_own=only_own)[0]

    def take(self, other):
        self.replica.merge(other.replica.changes_since(self.replica.version_vector, Flag(0)))

    @property
    def data(self):
        return {key: decode_value(item.value) for key, item in self.replica.sections.get("", {}).items()}

    def time(self, key):
        return self.replica.get(("", key)).time


def test_the_write_that_was_made_later_stays_whichever_arrives_first():
    gateway = Gateway()
    assert [gateway.set(MIA, {"a": 1}, at=200), gateway.set(TOM, {"a": 2}, at=300)] == [DONE, DONE]
    assert gateway.set(MIA, {"a": 3, "b": 3}, at=250) == LOST
    assert gateway.data == {"a": 2, "b": 3}


def test_a_guest_that_claims_a_time_in_the_future_does_not_block_later_writes():
    gateway = Gateway()
    gateway.set(MIA, {"a": 1}, at=10**15)
    assert gateway.set(TOM, {"a": 2}) == DONE


def test_a_deletion_beats_earlier_writes_except_those_that_followed_it_in_the_page():
    gateway = Gateway()
    gateway.set(MIA, {"a": DELETED}, at=200)
    deleted = gateway.now
    assert gateway.set(TOM, {"a": 1}, at=100) == LOST
    assert gateway.set(MIA, {"a": 2}, at=201, after={"a": deleted}) == DONE


def test_a_condition_holds_only_for_the_newest_values():
    gateway = Gateway()
    assert gateway.set(MIA, {"a": 1}, reads=[("a", 0), (None, 0)]) == DONE
    first = gateway.time("a")
    assert [gateway.set(TOM, {"b": 1}, reads=[read]) for read in (("a", 0), (None, 0))] == [AGAIN, AGAIN]
    assert gateway.set(TOM, {"b": 1}, reads=[("a", first), (None, first)]) == DONE
    assert gateway.set(MIA, {"c": 1}, reads=[(None, first)]) == AGAIN
    assert gateway.set(MIA, {"a": 2}, at=1, reads=[("a", first)]) == DONE
    assert gateway.data == {"a": 2, "b": 1}


def test_a_repeated_batch_gets_its_first_outcomes_at_another_gateway():
    first, second = Gateway(1), Gateway(2)
    writes = GuestWrite("", {"a": 1}, 1000), GuestWrite("", {"b": float("nan")}, 1000)
    assert [outcome.why for outcome in first.send(MIA, *writes, number=7)] == ["", "value"]
    first.set(TOM, {"a": DELETED})
    second.take(first)
    assert [outcome.why for outcome in second.send(MIA, *writes, number=7)] == ["", "value"]
    assert second.replica.version_vector.keys() == {1}


def test_a_write_that_only_a_dead_gateway_has_stored_does_not_return_after_its_page_has_lost():
    dead, living = Gateway(1), Gateway(2)
    last_place = GuestWrite("", {MIA: True}, 1000, reads=[(None, 0)])
    assert dead.send(MIA, last_place, number=7) == [DONE]
    assert living.set(TOM, {TOM: True}, reads=[(None, 0)]) == DONE
    assert living.send(MIA, last_place, number=7, is_repeated=True) == [AGAIN]
    living.take(dead)
    assert living.data == {TOM: True}
    assert living.send(MIA, last_place, number=7) == [AGAIN]


def test_a_part_of_a_counter_counts_once_although_two_gateways_have_written_it():
    first, second = Gateway(1), Gateway(2)
    first.now += 500
    first.send(MIA, GuestWrite("+n", {"": [1, 5]}, 0))
    for part in ([1, 5], [2, 8]):
        second.send(MIA, GuestWrite("+n", {"": part}, 0))
    second.send(TOM, GuestWrite("+n", {"": [1, 100]}, 0), only_own=True)
    first.take(second)
    assert counters.total(first.replica, "n") == 108


def test_only_the_map_of_everyone_has_no_owners():
    gateway = Gateway()
    for section, why in (("=zyre.everyone", ""), ("=everyone", "rights")):
        for uuid, value, expected in ((MIA, 1, ""), (TOM, 2, why), (TOM, DELETED, why)):
            (outcome,) = gateway.send(uuid, GuestWrite(section, {"a": value}, gateway.now + 5), only_own=True)
            assert outcome.why == expected


def test_a_value_belongs_to_its_guest_until_a_program_replaces_it():
    gateway = Gateway()
    assert gateway.set(MIA, {"a": 1, MIA: 1}, only_own=True) == DONE
    assert gateway.set(TOM, {"b": 1, "a": DELETED}, only_own=True).why == "rights"
    assert gateway.set(MIA, {TOM: 1}, only_own=True).why == "rights"
    assert gateway.set(MIA, {"a": 2}, only_own=True) == DONE
    gateway.replica.write({("", "a"): b"3"}, gateway.now)
    assert "belongs to the host" in gateway.set(MIA, {"a": 4}, only_own=True).message
    assert gateway.data == {"a": 3, MIA: 1}
    assert outdated(gateway.replica) == [("@", "a")]


@pytest.mark.parametrize(
    "write",
    [
        GuestWrite("@", {"a": [MIA, "Mia", 1]}, 0),
        GuestWrite(RECEIPTS, {"a": 1}, 0),
        GuestWrite("=", {"a": 1}, 0),
        GuestWrite("=" + "x" * 254, {"a": 1}, 0),
        GuestWrite("", {"x" * 1025: 1}, 0),
        GuestWrite("", {"a": "x" * 65_536}, 0),
        *(GuestWrite("+n", {"": part}, 0) for part in (None, [1], [-1, 1], [1, "1"], [1, float("inf")])),
    ],
)
def test_invalid_writes_change_nothing(write):
    gateway = Gateway()
    assert gateway.send(MIA, write)[0].why == "value"
    assert gateway.replica.size == 0


def test_a_full_state_accepts_changes_that_make_it_no_larger():
    gateway = Gateway(room=Quota(keys=2, bytes=400))
    writes = [GuestWrite("", {key: 1}, 1000) for key in "abc"]
    assert [outcome.why for outcome in gateway.send(MIA, *writes)] == ["", "", "size"]
    assert gateway.set(MIA, {"a": DELETED, "c": 1}) == DONE
    assert gateway.set(MIA, {"c": "x" * 400}).why == "size"
    gateway.replica.write({("", "large"): b"1" * 1000}, gateway.now)
    assert gateway.set(MIA, {"c": 2}) == gateway.set(MIA, {"large": DELETED}) == DONE
    assert count_values(gateway.replica) == 2


def test_only_the_latest_receipts_are_kept_and_defective_notes_are_ignored():
    replica = Replica(1, "gateway")
    for number in range(2002):
        replica.write({(RECEIPTS, f"page {number}"): b"[1,{}]"}, 0)
    assert outdated(replica) == [(RECEIPTS, "page 0"), (RECEIPTS, "page 1")]
    for note in (b"\xff", b"[1, 2, 3]", b"{}"):
        replica.write({("", "a"): b"1", ("@", "a"): note}, 0)
        assert author_of(replica, ("", "a"), replica.get(("", "a"))) is None


def test_notes_keep_the_format_in_which_they_are_stored():
    gateway = Gateway()
    gateway.send(MIA, GuestWrite("=votes", {"a": 1}, 900), GuestWrite("", {"b": float("nan")}, 900), number=7)
    assert {slot: item.value for slot, item in gateway.replica.items()} == {
        ("=votes", "a"): b"1",
        ("@=votes", "a"): f'["{MIA}","Mia",900]'.encode(),
        ("#", f"{MIA} 1"): b'[7,{"1":"value"}]',
    }


def test_a_deletion_that_arrives_late_counts_from_its_call():
    gateway = Gateway()
    gateway.set(MIA, {"a": DELETED}, at=200)
    assert not outdated(gateway.replica)
    assert [gateway.set(TOM, {"a": 1}, at=199), gateway.set(TOM, {"a": 2}, at=201)] == [LOST, DONE]


def test_a_numbered_write_counts_once_and_keeps_its_outcome_in_any_batch():
    gateway = Gateway()
    writes = [GuestWrite("", {f"k{number}": number}, 10**9, number=number) for number in range(1, 6)]
    writes[1] = writes[1]._replace(values={"k2": float("nan")})
    gateway.send(MIA, *writes[:2], number=2)
    gateway.send(MIA, writes[3], number=4, refused={3: "disk"})
    gateway.set(TOM, {"k1": "later"})
    assert [outcome.why for outcome in gateway.send(MIA, *writes, number=5)] == ["", "value", "disk", "", ""]
    assert gateway.data == {"k1": "later", "k4": 4, "k5": 5}
