"""The protocol of shared state, in networks in virtual time."""

from functools import reduce
from operator import xor
from unittest.mock import patch

import pytest

from tests.state.network import GROUP, StateNetwork
from tests.support.seeds import seeds
from zyre.state import counters, replica
from zyre.state.file_format import read_content
from zyre.state.wire import Changes, Flag, Have, Head, encode_body, encode_head

KEYS = [("" if number < 4 else f"={number}", f"key {number}") for number in range(8)]  # some are in maps
DAY = 86_400


def story(seed):
    """A random history, which ends at rest."""
    network = StateNetwork(seed, writers=2 + seed % 4, loss=(0.0, 0.02, 0.2)[seed % 3])
    chance = network.random
    is_complete = True
    backups = {}
    for writer in network.writers:
        writer.ahead = chance.uniform(-25, 25)
    for _ in range(chance.randrange(5, 60)):
        writer = chance.choice(network.writers)
        match chance.choices(range(7), [10, 4, 2, 2, 1, 1, 2])[0]:
            case 0:
                slots = chance.sample(KEYS, chance.choice((1, 1, 3)))
                writer.put({slot: chance.choice((None, b"1", b"%d" % chance.randrange(99))) for slot in slots})
            case 1:
                writer.count(chance.choice("ab"), chance.randrange(-3, 9))
            case 2:
                network.heal()
                for _ in range(chance.choice((0, 1, 2))):
                    network.separate(*chance.sample(network.writers, chance.randrange(1, len(network.writers))))
            case 3:
                network.reset(*chance.sample(network.members, 2))
            case 4:
                is_complete &= any(other.has_all_of(writer) for other in network.writers if other is not writer)
                network.begin_again(writer, backups.get(writer.member.name))
            case 5:
                network.run_for(chance.uniform(0, 20))
            case 6:
                backups[writer.member.name] = writer.store()
        network.run_for(chance.choice((0, 0.005, 0.05, 1)))
    network.rest()
    return network, is_complete


def history(seed):
    """A random history, and its check."""
    network, is_complete = story(seed)
    network.check(is_complete)


def history_without_records(seed):
    """A random history of members that forget deletions at once."""
    with patch.object(replica, "_MIN_TOMBSTONE_LIMIT", 0):
        network, is_complete = story(seed)
    network.check(is_complete, has_records=False)


@pytest.mark.parametrize("play", [history, history_without_records])
@pytest.mark.parametrize("first", seeds(range(0, 300, 30)))
def test_all_members_are_equal_at_rest(first, play):
    for seed in range(first, first + 30):
        try:
            play(seed)
        except Exception as error:
            raise AssertionError(f"seed {seed}") from error


@pytest.mark.parametrize("seed", [849, 855])
def test_all_members_get_the_last_write_of_one_that_crashed(seed):
    """It had reached only some of them, and the others were never compared with these."""
    history(seed)


# -- memory and traffic ------------------------------------------------------------------------------------------------


@pytest.mark.slow
def test_a_year_of_status_values_takes_no_more_than_the_last_ones():
    """Documents keep every change, and small ones came to take gigabytes."""
    network = StateNetwork(writers=2)
    alice, bob = network.writers
    for number in range(5000):
        alice.sync.write({("", f"sensor {number % 10}"): b"%d" % number}, alice.member.now())
        alice.sync.write({("", f"job {number}"): b"1"}, alice.member.now())
        alice.sync.write({("", f"job {number}"): None}, alice.member.now())
        alice.replica.updates.clear()
        alice.outbox.clear()
        network.now += 1
    assert (alice.replica.size, len(alice.replica.tombstones), len(alice.replica.version_vector)) == (10, 1000, 1)
    network.bytes = 0
    network.rest()
    assert alice.content() == bob.content()
    assert network.bytes < 100_000


def test_a_new_member_gets_the_content_once():
    network = StateNetwork(writers=10)
    network.writers[0].put({("", f"key {number}"): network.random.randbytes(100) for number in range(1000)})
    network.run_for(10)
    network.bytes = 0
    again = network.begin_again(network.writers[5])
    network.run_for(1)
    assert again.content() == network.writers[0].content()
    assert 100_000 < network.bytes < 140_000


def test_a_write_is_sent_once_and_nothing_at_rest():
    network = StateNetwork(writers=10)
    alice = network.writers[0]
    for member in network.members:
        network.join(member, "HALL")
    network.run_for(1)
    alice.open("HALL", alice.member.now())  # the others have not opened the state of this group
    alice.put({KEYS[0]: b"1"})
    network.run_for(20)
    network.messages = 0
    alice.put({KEYS[0]: b"2"})
    network.run_for(100)
    assert network.messages == 9


def test_a_busy_writer_sends_its_first_write_at_once_and_the_others_together():
    network = StateNetwork(writers=2)
    alice, bob = network.writers
    network.run_for(1)
    network.messages = 0
    for number in range(100):
        alice.put({KEYS[0]: b"%d" % number})
        assert len(alice.outbox) == 1
    network.run_for(1)
    assert (network.messages, bob.replica.get(KEYS[0]).value) == (2, b"99")


def test_a_member_is_sent_only_the_writers_and_writes_that_it_lacks():
    network = StateNetwork(writers=3)
    for writer in network.writers:
        writer.put({("", writer.member.name): b"1"})
        network.run_for(1)
    _, bob, carol = (writer.replica for writer in network.writers)
    changes = carol.changes_since(carol.version_vector | {bob.writer_id: 0}, Flag(0))
    assert [writer.writer_id for writer in changes.writers] == [carol.writer_id, bob.writer_id], (
        "the sender is always the first"
    )
    assert [list(items) for _, items in changes.sections] == [["node 2"]]


def test_a_store_counts_as_agreed_when_the_members_have_its_writes():
    network = StateNetwork(writers=2)
    alice, bob = network.writers
    network.separate(alice)
    alice.put({KEYS[0]: b"1"})
    alice = network.begin_again(alice, alice.store())
    lacking = Have({}, Flag.REPORT)
    alice.sync.receive(bob.member.peer, lacking, Head(GROUP, 0), alice.member.now())
    assert alice.sync.agreeing == 0
    network.rest()
    alice.sync.request_reports(alice.member.now())
    network.run_for(1)
    assert (alice.sync.agreeing, bob.replica.get(KEYS[0]).value) == (1, b"1")


# -- deletions ---------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize("days", [6, 8, 400])
def test_a_deletion_is_final_however_long_a_member_was_away(days):
    network = StateNetwork(writers=3)
    alice, bob, carol = network.writers
    bob.put({("", "old"): b"1", ("", "changed"): b"1", ("", "kept"): b"1"})
    network.run_for(1)
    network.separate(bob)
    alice.put({("", "old"): None, ("", "changed"): None})
    for number in range(3000):  # more deletions than are recorded
        alice.put({("", f"job {number}"): b"1"})
        alice.put({("", f"job {number}"): None})
    network.now += days * DAY
    bob.put({("", "changed"): b"2"})
    network.rest()
    network.check(has_records=False)
    assert [slot[1] for slot, _ in sorted(carol.replica.items())] == ["changed", "kept"]


def test_thousands_of_keys_are_deleted_at_once():
    """The records of the first deletions were dropped before they were sent, so the other members kept these keys."""
    network = StateNetwork(writers=2)
    alice, bob = network.writers
    network.run_for(1)
    keys = [("", f"key {number}") for number in range(3000)]
    alice.put(dict.fromkeys(keys, b"1"))
    network.run_for(1)
    assert bob.replica.size == 3000
    alice.put(dict.fromkeys(keys))
    network.run_for(1)
    assert (alice.replica.size, bob.replica.size) == (0, 0)


def test_a_store_deletes_keys_that_an_outdated_member_has_sent(monkeypatch):
    network = StateNetwork(writers=2)
    alice, bob = network.writers
    alice.put({KEYS[0]: b"1", KEYS[1]: b"1"})
    network.run_for(1)
    network.separate(alice)
    monkeypatch.setattr(replica, "_MIN_TOMBSTONE_LIMIT", 0)
    alice.put(dict.fromkeys(KEYS[1:3]))  # only the record of the second deletion is kept
    bob.sync.restore(read_content(alice.store()), bob.member.now())
    assert bob.content() == alice.content()


def test_writers_without_content_are_forgotten_when_they_are_many(monkeypatch):
    monkeypatch.setattr(replica, "_MAX_OBSOLETE_WRITERS", 20)
    network = StateNetwork(writers=3)
    for number in range(100):
        guest = network.begin_again(network.writers[2])
        network.run_for(0.2)
        guest.put({("", "scene"): b"%d" % number, ("", f"guest {number % 5}"): b"1"})
        network.run_for(0.2)
    network.rest()
    network.check()
    assert 20 <= len(network.writers[0].replica.version_vector) <= 26, "only the oldest ones are forgotten"


# -- clocks ------------------------------------------------------------------------------------------------------------


def test_a_clock_that_is_wrong_by_years_does_not_win():
    network = StateNetwork(writers=3)
    alice, bob, carol = network.writers
    network.separate(alice)
    alice.ahead = 73 * 365 * DAY
    alice.put({("", "scene"): b"future", ("", "only"): b"1"})
    alice.count("visitors", 3)
    bob.put({("", "scene"): b"1"})
    network.run_for(10)
    network.heal()
    network.run_for(60)
    assert bob.replica.get(("", "only")) is None
    assert network.messages < 500, "the exchange is tried once in a second"
    assert round(bob.wrong_clocks[alice.member.peer]) == alice.ahead
    assert round(alice.wrong_clocks[bob.member.peer]) == -alice.ahead, "both sides are told"
    alice.ahead = 0
    network.run_for(60)
    assert alice.content() == bob.content() == carol.content()
    assert bob.replica.get(("", "only")).value == b"1"
    assert counters.total(carol.replica, "visitors") == 3
    assert not alice.wrong_clocks
    carol.put({("", "scene"): b"2"})
    assert carol.replica.latest < carol._time() + 1000, "no time of 2099 is left"


@pytest.mark.parametrize(("ahead", "is_refused"), [(60, False), (61, True), (-60, False), (-61, True)])
def test_clocks_may_differ_by_a_minute(ahead, is_refused):
    network = StateNetwork(writers=2, delay=0)
    alice, bob = network.writers
    alice.ahead = ahead
    alice.put({KEYS[0]: b"1"})
    network.run_for(0)
    assert (bob.replica.get(KEYS[0]) is None, bool(bob.wrong_clocks)) == (is_refused, is_refused)


@pytest.mark.parametrize(("ahead", "is_corrected"), [(7200, False), (7201, True)])
def test_a_write_keeps_a_time_that_is_up_to_two_hours_ahead(ahead, is_corrected):
    network = StateNetwork(writers=2, delay=0)
    alice, bob = network.writers
    alice.ahead = ahead
    alice.put({KEYS[0]: b"1"})
    alice.outbox.clear()
    alice.ahead = 0
    network.run_for(0)
    assert bob.replica.get(KEYS[0]).time == (bob.clock() + (0 if is_corrected else ahead)) * 1e6


def test_a_first_write_with_a_date_in_the_past_counts_with_its_true_time():
    """Regression test: the first value of a computer that started before NTP lost against a much older one."""
    network = StateNetwork(writers=2, delay=0)
    alice, bob = network.writers
    alice.ahead = -600
    bob.put({KEYS[0]: b"earlier"})
    network.run_for(5)
    alice.put({KEYS[0]: b"alice", KEYS[1]: b"alice"})
    network.run_for(5)
    bob.put({KEYS[1]: b"later"})
    network.run_for(5)
    alice.ahead = 0
    network.run_for(5)
    assert [one.replica.get(key).value for one in (alice, bob) for key in KEYS[:2]] == [b"alice", b"later"] * 2


def test_the_sum_with_more_increments_stays_whatever_the_times_say():
    """A member that was away when the writer's clock was set back has an old sum with a later time."""
    old, new = replica.Replica(1, "old"), replica.Replica(2, "new")
    old.write(counters.add(old, "visitors", 1), 2000)
    new.write(counters.add(old, "visitors", 1), 1000)
    for one, other in [(old, new), (new, old)]:
        one.merge(other.changes_since({}, Flag(0)))
    assert counters.total(old, "visitors") == counters.total(new, "visitors") == 2


def test_a_new_member_gets_a_deleted_key_as_deleted_and_each_write_once():
    alice, bob = replica.Replica(1, "alice"), replica.Replica(2, "bob")
    alice.write({KEYS[0]: b"1", KEYS[1]: None}, 1000)
    changes = alice.changes_since({}, Flag(0))
    bob.merge(changes)
    assert (bob.sections, bob.tombstones) == (alice.sections, alice.tombstones)
    sums = {name: sum(item.time for item in items.values()) for name, items in bob.sections.items()}
    assert alice.time_sums == bob.time_sums == sums
    bob.drop_deleted(alice.version_vector, [])
    bob.merge(changes)
    assert bob.sections == bob.time_sums == {}


@pytest.mark.parametrize("read_every", [1, 7, 10_000])
def test_the_digest_does_not_depend_on_when_it_is_read(read_every):
    alice = replica.Replica(1, "alice")
    for turn in range(4000):
        alice.write({("", str(turn * turn % 2503)): None if turn % 5 == 0 else b"1"}, 1000)
        assert turn % read_every or alice.digest
    assert alice.digest == reduce(xor, (replica.digest_of(slot, item) for slot, item in alice.items()))


def test_a_whole_cluster_corrects_its_clocks():
    network = StateNetwork(writers=4)
    for writer in network.writers[:3]:
        writer.ahead = 73 * 365 * DAY
    for number, writer in enumerate(network.writers[:3]):
        writer.put({("", f"key {number}"): b"1"})
        writer.count("visitors", 2)
    network.run_for(30)
    for writer in network.writers[:3]:
        writer.ahead = 0
        network.run_for(0.5)
        writer.count("visitors", 2)
    network.rest()
    contents = {writer.content() for writer in network.writers}
    assert len(contents) == 1
    assert counters.total(network.writers[3].replica, "visitors") == 12


@pytest.mark.parametrize("hours", [1, 30])
def test_a_clock_that_starts_in_the_past_undoes_nothing(hours, monkeypatch):
    """Computers without a battery start with the time at which they last saved it, and with a store from then."""
    monkeypatch.setattr(replica, "_MIN_TOMBSTONE_LIMIT", 0)
    network = StateNetwork(writers=3)
    alice, bob, _ = network.writers
    alice.put({("", "scene"): b"1", ("", "gone"): b"1"})
    network.run_for(10)
    stored = alice.store()
    network.separate(alice)
    bob.put({("", "scene"): b"2", ("", "gone"): None})
    for number in range(5):  # the record of the first deletion is dropped
        bob.put({("", f"job {number}"): None})
    alice.ahead = -hours * 3600
    alice = network.begin_again(alice, stored)
    alice.put({("", "own"): b"1"})
    network.run_for(10)
    network.heal()
    network.run_for(10)
    alice.ahead = 0
    network.rest()
    assert len({writer.content() for writer in network.writers}) == 1
    assert {slot[1]: item.value for slot, item in bob.replica.items()} == {"scene": b"2", "own": b"1"}


def test_all_clocks_start_in_the_past_after_a_power_failure():
    network = StateNetwork(writers=3)
    alice, bob, _ = network.writers
    bob.put({("", "scene"): b"1", ("", "gone"): b"1"})
    network.run_for(10)
    old = alice.store()
    bob.put({("", "scene"): b"2", ("", "gone"): None})
    network.run_for(10)
    stores = [old, *(writer.store() for writer in network.writers[1:])]
    for writer, stored in zip(network.writers[:], stores, strict=True):
        writer.ahead = -3500
        network.begin_again(writer, stored)
    network.rest()
    for writer in network.writers:
        assert {slot[1]: item.value for slot, item in writer.replica.items()} == {"scene": b"2"}


def test_a_write_replaces_what_its_writer_had_seen_whatever_the_clocks_say():
    network = StateNetwork(writers=2)
    alice, bob = network.writers
    alice.ahead, bob.ahead = 20, -20
    for number in range(5):
        alice.put({KEYS[0]: b"a%d" % number})
        network.run_for(0.1)
        bob.put({KEYS[0]: b"b%d" % number})
        network.run_for(0.1)
        assert alice.replica.get(KEYS[0]).value == b"b%d" % number
    assert not any(update.lost for update in alice.replica.updates), "bob had seen each value that he replaced"


def test_a_defective_member_makes_no_write_final():
    """No later write could replace one with an impossible time."""
    network = StateNetwork(writers=2)
    alice, bob = network.writers
    alice.put({KEYS[0]: b"1"})
    network.run_for(10)
    changes = alice.replica.changes_since({}, Flag(0))
    (section, items), *_ = changes.sections
    late = {key: item._replace(time=1 << 62, value=b"2") for key, item in items.items()}
    head = Head(GROUP, round(alice.clock() * 1e6))
    frames = encode_head(Changes, head), encode_body(changes._replace(sections=[(section, late)]))
    bob.receive(alice.member.peer, frames, bob.member.now())
    assert bob.refused == 1
    bob.put({KEYS[0]: b"3"})
    network.run_for(10)
    assert [writer.replica.get(KEYS[0]).value for writer in network.writers] == [b"3", b"3"]
