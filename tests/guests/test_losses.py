"""Messages from and to guests arrive once and in order, or their receiver learns of the gap."""

import pytest

import zyre
from tests.guests.support import events_of
from tests.topics.test_lossless import SMALL, Subscriber, number_of, publish, value
from zyre.conversion import from_frames, to_frames

FAULTS = {
    "reset": lambda lan, one, other: lan.reset(one, other),
    "short cut": lambda lan, one, other: lan.unplug(other, 3),
    "long cut": lambda lan, one, other: lan.unplug(other, 25),
    "cut at the sender": lambda lan, one, other: lan.unplug(one, 25),
    "pause": lambda lan, one, other: lan.stall(other, 25),
    "closed laptop": lambda lan, one, other: lan.suspend(other, 100),
}


class Listener:
    """A guest that notes the numbers of its messages, and its gaps."""

    def __init__(self, gateway, pattern="t", name="Mia", uuid=None):
        self.got = []
        if "*" in pattern:
            self.guest = gateway.guests._add(name, None, {"X-PATTERNS": pattern}, (), self._hear)
        else:
            self.guest = gateway.guests.add(name, uuid, groups=[pattern], on_event=self._hear)

    def _hear(self, event):
        if isinstance(event, zyre.Gap):
            if event.groups:
                self.got.append(event)
        elif isinstance(event, zyre.Shout | zyre.Whisper):
            self.got.append(number_of(from_frames(event.content, bytes)))

    @property
    def gaps(self):
        return [item for item in self.got if isinstance(item, zyre.Gap)]

    def position(self):
        """Like ``Subscriber.position``."""
        expected = 0
        for item in self.got:
            if isinstance(item, zyre.Gap):
                expected += item.missed
            else:
                assert item == expected, f"{self.guest.name} got {item} instead of {expected}"
                expected += 1
        return expected


def send(lan, node, call, count, size=4, pause=0.25):
    """Start a program that calls ``call`` with the frames of ``count`` values."""

    def program():
        for number in range(count):
            call(*to_frames(value(number, size)))
            lan.sleep(pause)

    return lan.spawn(program, on=node)


@pytest.fixture
def gateway(lan):
    return lan.node("gateway", config=SMALL)


@pytest.fixture
def sensor(lan):
    return lan.node("sensor", config=SMALL)


class TestToGuests:
    @pytest.mark.parametrize("mode", ["lossless", "reliable"])
    @pytest.mark.parametrize("pattern", ["t", "t*"])
    @pytest.mark.parametrize("fault", FAULTS)
    def test_no_fault_before_the_gateway_costs_a_value(self, lan, sensor, gateway, fault, pattern, mode):
        mia = Listener(gateway, pattern)
        lan.run_for(3)
        publish(lan, sensor, 120, pause=0.25, mode=mode)
        lan.run_for(2.0001)
        FAULTS[fault](lan, sensor, gateway)
        lan.run_for(120)
        assert mia.got == list(range(120))
        assert not any(isinstance(event, zyre.Shout) for event in events_of(gateway))

    def test_a_gateway_that_subscribes_itself_gets_each_value_once(self, lan, sensor, gateway):
        mia, display = Listener(gateway), Subscriber(lan, "", node=gateway)
        lan.run_for(3)
        publish(lan, sensor, 120, pause=0.25)
        lan.run_for(2.0001)
        lan.unplug(gateway, 25)
        lan.run_for(60)
        assert mia.got == display.got == list(range(120))

    def test_shouts_that_were_kept_in_a_batch_arrive_one_by_one(self, lan, sensor, gateway):
        mia = Listener(gateway)
        lan.run_for(3)
        lan.unplug(gateway, 25)
        for numbers in (range(5), range(5, 10)):  # before the guest's Exit, and after it
            lan.run_for(11)
            sensor.shout_many("t", [to_frames(value(number)) for number in numbers])
        lan.run_for(30)
        assert mia.got == list(range(10))

    @pytest.mark.parametrize("fault", ["reset", "short cut"])
    def test_whispers_survive_a_broken_connection(self, lan, sensor, gateway, fault):
        mia = Listener(gateway)
        lan.run_for(3)
        send(lan, sensor, lambda *frames: sensor.whisper("Mia", *frames), 40)
        lan.run_for(2.0001)
        FAULTS[fault](lan, sensor, gateway)
        lan.run_for(30)
        assert mia.got == list(range(40))

    @pytest.mark.parametrize("pattern", ["t", "t*"])
    @pytest.mark.parametrize("fault", ["long cut", "pause"])
    def test_only_the_listeners_learn_what_the_publisher_has_given_up(self, lan, sensor, gateway, fault, pattern):
        mia, other = Listener(gateway, pattern), Listener(gateway, "u", "Tom")
        lan.run_for(3)
        publish(lan, sensor, 300, 10_000, pause=0.1)
        lan.run_for(2.0001)
        FAULTS[fault](lan, sensor, gateway)
        lan.run_for(60)
        assert mia.position() == 300
        assert {gap.name for gap in mia.gaps} == {"sensor"}
        assert not other.got

    def test_a_slow_callback_gets_a_gap_at_the_place_of_its_loss(self, lan, sensor, gateway, monkeypatch):
        monkeypatch.setattr("zyre.guests.feed.MAX_QUEUED_MESSAGES", 10)
        mia = Listener(gateway)
        hear = mia.guest.on_event
        mia.guest.on_event = lambda event: (hear(event), lan.sleep(0.1))
        lan.run_for(3)
        publish(lan, sensor, 100, pause=0.01)
        lan.run_for(30)
        assert mia.position() == 100
        assert {(gap.name, gap.groups[0][0]) for gap in mia.gaps} == {("sensor", "t")}


class TestFromGuests:
    @pytest.mark.parametrize("pattern", ["t", "t*"])
    @pytest.mark.parametrize("fault", FAULTS)
    def test_no_fault_behind_the_gateway_costs_a_value_or_raises(self, lan, gateway, fault, pattern):
        mia, display = gateway.guests.add("Mia"), Subscriber(lan, "display", pattern)
        lan.run_for(3)
        send(lan, gateway, lambda *frames: mia.shout("t", *frames), 120)
        lan.run_for(2.0001)
        FAULTS[fault](lan, gateway, display.node)
        lan.run_for(120)
        assert display.got == list(range(120))

    @pytest.mark.parametrize("fault", FAULTS)
    def test_a_guest_of_another_gateway_gets_all(self, lan, gateway, fault):
        mia, tom = gateway.guests.add("Mia"), Listener(other := lan.node("other"), name="Tom")
        lan.run_for(3)
        send(lan, gateway, lambda *frames: mia.shout("t", *frames), 120)
        lan.run_for(2.0001)
        FAULTS[fault](lan, gateway, other)
        lan.run_for(120)
        assert tom.got == list(range(120))

    @pytest.mark.parametrize("seconds", [0, 3])
    def test_a_guest_that_comes_and_goes_during_a_fault(self, lan, gateway, seconds):
        gateway.guests.add("Tom")
        display = Subscriber(lan, "display")
        lan.run_for(3)
        if seconds:
            lan.unplug(display.node, seconds)
        mia = gateway.guests.add("Mia")
        mia.shout("t", *to_frames(value(0)))
        mia.remove()
        if not seconds:
            lan.reset(gateway, display.node)
        lan.run_for(60)
        assert display.got == [0]

    def test_values_of_a_guest_that_has_left_during_a_long_cut_are_accounted_for(self, lan, gateway):
        mia, display = gateway.guests.add("Mia"), Subscriber(lan, "display")
        lan.run_for(3)
        send(lan, gateway, lambda *frames: mia.shout("t", *frames), 80)
        lan.run_for(2.0001)
        lan.unplug(display.node, 40)
        lan.run_for(30)
        mia.remove()
        lan.run_for(60)
        assert display.position() == 80

    def test_a_full_buffer_raises_only_for_the_guest_and_topic_concerned(self, lan, gateway):
        mia, tom = gateway.guests.add("Mia"), gateway.guests.add("Tom")
        display = Subscriber(lan, "display", config=zyre.NodeConfig())
        other = Subscriber(lan, "", "u", node=display.node)
        lan.run_for(3)
        tom.shout("u", *to_frames(value(0)))
        lan.run_for(1)
        lan.stall(display.node, 4)
        send(lan, gateway, lambda *frames: mia.shout("t", *frames), 300, 10_000, pause=0.01)
        lan.run_for(30)
        assert display.position() == 300
        assert {loss.sender for loss in display.losses} == {"Mia"}
        assert other.got == [0]

    def test_a_slow_subscriber_is_told_what_it_has_lost(self, lan, gateway):
        mia, display = gateway.guests.add("Mia"), Subscriber(lan, "display", seconds=0.1)
        lan.run_for(3)
        send(lan, gateway, lambda *frames: mia.shout("t", *frames), 300, 10_000, pause=0.01)
        lan.run_for(60)
        assert display.position() == 300
        assert {loss.sender for loss in display.losses} == {"Mia"}

    def test_a_large_message_arrives_before_the_exit_of_its_guest(self, lan):
        gateway, display = lan.node("gateway"), Subscriber(lan, "display", config=zyre.NodeConfig())
        mia = gateway.guests.add("Mia")
        lan.run_for(3)
        for number, size in enumerate((3_000_000, 4)):
            mia.shout("t", *to_frames(value(number, size)))
        mia.remove()
        lan.run_for(10)
        assert display.got == [0, 1]


class TestChangeOfGateway:
    @pytest.mark.parametrize("sender", ["sensor", "guest", "new gateway"])
    def test_a_whisper_that_reaches_the_former_gateway_too_late_is_a_gap(self, lan, sensor, gateway, sender):
        other = lan.node("other", config=SMALL)
        before, tom = Listener(gateway), sensor.guests.add("Tom")
        whisperer = {"sensor": sensor, "guest": tom, "new gateway": other}[sender]
        lan.run_for(3)
        lan.unplug(*((other, 25) if whisperer is other else (sensor, 2)))
        for number in range(3):
            assert whisperer.whisper("Mia", *to_frames(value(number)))
        after = Listener(other, uuid=before.guest.uuid)
        lan.run_for(40)
        assert (before.got, after.position()) == ([], 3)
        assert {(gap.name, gap.groups[0][0]) for gap in after.gaps} == {(whisperer.name, "")}
        assert not any(isinstance(event, zyre.Gap) and event.groups for event in events_of(other))

    def test_a_move_without_a_loss_causes_no_gap(self, lan, sensor, gateway):
        other, before = lan.node("other", config=SMALL), Listener(gateway)
        lan.run_for(3)
        sensor.whisper("Mia", *to_frames(value(0)))
        lan.run_for(0.1)
        after = Listener(other, uuid=before.guest.uuid)
        lan.run_for(0.1)
        sensor.whisper("Mia", *to_frames(value(1)))
        lan.run_for(10)
        assert (before.got, after.got) == ([0], [1])

    def test_whispers_that_their_sender_has_given_up_are_reported_at_the_new_gateway(self, lan, sensor, gateway):
        other, before = lan.node("other", config=SMALL), Listener(gateway)
        lan.run_for(3)
        lan.unplug(sensor, 25)
        send(lan, sensor, lambda *frames: sensor.whisper("Mia", *frames), 30, 50_000, pause=0)
        after = Listener(other, uuid=before.guest.uuid)
        lan.run_for(60)
        assert (before.got, after.position()) == ([], 30)


class TestDurableShouts:
    @pytest.mark.parametrize("role", ["no member", "member", "member without a store"])
    @pytest.mark.parametrize("pattern", ["t", "t*"])
    @pytest.mark.parametrize("fault", ["reset", "long cut", "pause", "closed laptop"])
    def test_guests_get_each_one_once(self, lan, fault, pattern, role):
        sensor, archive = lan.node("sensor", store=True), lan.node("archive", store=True)
        gateway = lan.node("gateway", store=role == "member")
        archive.join("t")
        if role != "no member":
            gateway.join("t")
        mia = Listener(gateway, pattern)
        lan.run_for(3)
        send(lan, sensor, lambda *frames: sensor.shout("t", *frames, mode="durable"), 120, pause=1)
        lan.run_for(2.0001)
        FAULTS[fault](lan, sensor, gateway)
        lan.run_for(150)
        assert sorted(mia.got) == list(range(120))
        modes = {event.mode for event in events_of(gateway) if isinstance(event, zyre.Shout)}
        assert modes == ({"durable"} if role == "member" else set())

    def test_those_that_do_not_fit_into_the_buffer_are_a_gap(self, lan, gateway):
        sensor, mia = lan.node("sensor", store=True, config=SMALL), Listener(gateway)
        lan.run_for(3)
        lan.unplug(gateway, 40)
        lan.run_for(20)
        send(lan, sensor, lambda *frames: sensor.shout("t", *frames, mode="durable"), 30, 50_000)
        lan.run_for(60)
        assert mia.gaps
        assert mia.position() == 30

    def test_none_is_kept_for_a_stranger_that_a_private_group_excludes(self, lan):
        sensor, stranger = lan.node("sensor", store=True), lan.node("stranger", paired=False)
        sensor._host.make_private("t")
        secret, public = Listener(stranger), Listener(stranger, "u", "Tom")
        lan.run_for(3)
        lan.unplug(stranger, 40)
        lan.run_for(20)
        for group in "tu":
            sensor.shout(group, *to_frames(value(0)), mode="durable")
        lan.run_for(60)
        assert (secret.got, public.got) == ([], [0])
