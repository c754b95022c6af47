"""A shout that is sent while a guest moves to another gateway arrives once, or the guest gets a gap."""

import pytest

from tests.guests.support import events_of
from tests.guests.test_losses import Listener
from tests.topics.test_lossless import value
from zyre import Gap
from zyre.conversion import to_frames


class Move:
    """Mia is at the gateway "old". Those gateways that are in ``members`` are in her group themselves."""

    def __init__(self, lan, members=(), sender="node"):
        self.sensor, self.old, self.new = (lan.node(name) for name in ("sensor", "old", "new"))
        self.sender = self.sensor if sender == "node" else self.sensor.guests.add("Tom")
        for name in members:
            getattr(self, name).join("t")
        self.before = Listener(self.old)
        lan.run_for(3)

    def go(self):
        self.after = Listener(self.new, uuid=self.before.guest.uuid)

    def shout(self, *numbers):
        for number in numbers:
            self.sender.shout("t", *to_frames(value(number)))

    @property
    def values(self):
        return [item for item in self.before.got + self.after.got if not isinstance(item, Gap)]


each_membership = pytest.mark.parametrize("members", [(), ("old",), ("new",), ("old", "new")], ids="+".join)
each_sender = pytest.mark.parametrize("sender", ["node", "guest"])


@each_membership
@each_sender
@pytest.mark.parametrize("seconds", [2, 25])
def test_shouts_that_reach_the_former_gateway_too_late_are_a_gap(lan, members, sender, seconds):
    move = Move(lan, members, sender)
    lan.unplug(move.sensor, seconds)
    move.shout(0, 1, 2)
    move.go()
    lan.run_for(60)
    move.shout(3)
    lan.run_for(1)
    assert move.values == [3]
    assert sum(gap.missed for gap in move.after.gaps) == 3
    names = {move.sender.name, "old"} if seconds == 25 else {move.sender.name}  # the sender may not be back everywhere
    assert all(gap.name in names and gap.groups[0][0] == "t" for gap in move.after.gaps)
    assert not any(isinstance(event, Gap) and event.groups for event in events_of(move.new))


@each_membership
@each_sender
@pytest.mark.parametrize("slow", ["old", "new"])
def test_no_shout_arrives_at_both_gateways(lan, members, sender, slow):
    move = Move(lan, members, sender)
    lan.unplug(getattr(move, slow), 2)
    move.shout(0)
    lan.run_for(0.1)
    move.go()
    lan.run_for(0.1)
    move.shout(1)
    lan.run_for(30)
    move.shout(2)
    lan.run_for(1)
    assert len(move.values) == len(set(move.values))
    assert len(move.values) + sum(gap.missed for gap in move.after.gaps) == 3
    assert move.after.got[-1] == 2


@each_membership
def test_a_move_between_two_shouts_causes_no_gap(lan, members):
    move = Move(lan, members)
    move.shout(0)
    lan.run_for(0.1)
    move.go()
    move.sensor.shout("u", b"for others")
    lan.run_for(0.1)
    move.shout(1)
    lan.run_for(30)
    assert (move.before.got, move.after.got) == ([0], [1])


@each_membership
def test_a_guest_that_returns_at_once_gets_later_shouts(lan, members):
    move = Move(lan, members)
    lan.unplug(move.sensor, 2)
    move.go()
    lan.run_for(0.1)
    back = Listener(move.old, uuid=move.before.guest.uuid)
    lan.run_for(10)
    move.shout(0)
    lan.run_for(10)
    assert (move.values, back.got) == ([], [0])


def test_the_other_guests_of_the_new_gateway_lose_nothing(lan):
    move = Move(lan)
    tom = Listener(move.new, name="Tom")
    lan.run_for(1)
    move.shout(0, 1)
    move.go()
    lan.run_for(10)
    assert tom.got == [0, 1]


@pytest.mark.parametrize("kind", ["plain", "old", "new"])
def test_a_move_is_a_gap_if_shouts_can_travel_outside_of_the_streams(lan, kind):
    """These are the shouts of a plain peer, and durable ones to the old or new gateway."""
    lan.node("sensor", **({"extensions": ()} if kind == "plain" else {"store": True}))
    old, new = (lan.node(name, store=name == kind) for name in ("old", "new"))
    before = Listener(old)
    lan.run_for(3)
    after = Listener(new, uuid=before.guest.uuid)
    lan.run_for(3)
    assert (before.gaps, [gap.missed for gap in after.gaps]) == ([], [0])
