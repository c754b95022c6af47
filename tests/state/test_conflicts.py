"""A writer learns that its value has lost, also if a third member brings the winner."""

import pytest

from tests.state.network import StateNetwork

KEY = "", "key"


def lost_by(writer):
    return [update.lost for update in writer.replica.updates if update.lost]


@pytest.mark.parametrize("seconds", [2, 40])
@pytest.mark.parametrize("seed", range(10))
def test_each_writer_behind_a_cut_learns_of_its_lost_value_and_of_no_other(seed, seconds):
    """A third of them did not, because the member that they asked already had both values."""
    network = StateNetwork(seed, writers=6)
    near, far = network.writers[:3], network.writers[3:]
    for number, writer in enumerate(near):
        writer.put({("", f"seen {number}"): b"1"})
    network.run_for(2)
    network.separate(*near)
    for number, writer in enumerate(near):
        writer.put({("", f"unseen {number}"): b"2"})
    for turn in range(20):
        network.run_for(seconds / 20)
        far[turn % 3].put({("", f"{kind} {number}"): b"3" for kind in ("seen", "unseen") for number in range(3)})
    network.rest()
    assert [lost_by(writer) for writer in network.writers] == [[b"2"]] * 3 + [[]] * 3


@pytest.mark.parametrize("was_seen", [False, True])
def test_a_member_between_two_writers_tells_of_their_conflict(was_seen):
    network = StateNetwork(writers=3)
    alice, bob, _ = network.writers
    network.run_for(2)
    network.cut([alice.member], [bob.member])
    alice.put({KEY: b"1"})
    network.run_for(40 if was_seen else 0.1)
    assert (bob.replica.get(KEY) is not None) == was_seen
    bob.put({KEY: b"2"})
    network.run_for(40)
    assert alice.replica.get(KEY).value == b"2"
    assert lost_by(alice) == ([] if was_seen else [b"1"])


def test_a_newer_value_that_overtakes_the_winner_does_not_hide_the_conflict():
    network = StateNetwork(writers=3)
    alice, bob, carol = network.writers
    network.run_for(2)
    network.cut([alice.member], [bob.member], unnoticed=10)
    for writer, value in (alice, b"1"), (bob, b"2"):
        writer.put({KEY: value})
        network.run_for(0.1)
    carol.sync.write_confirmed({KEY: b"3"}, carol.member.now(), carol.replica.latest + 1)
    network.run_for(1)
    assert (alice.replica.get(KEY).value, lost_by(alice)) == (b"3", [b"1"])
    assert lost_by(bob) == []
    assert carol.sync.partners[alice.member.peer].confirmed == carol.replica.latest
