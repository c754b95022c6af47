"""An accepted value reaches every running subscriber once and in order, or that subscriber gets an exception."""

import random

import pytest

import zyre
from tests.support.extensions import without
from tests.support.seeds import seeds
from zyre.testing import simulated

MB = 1_000_000
#: Small limits, so that a few hundred kilobytes fill a queue.
SMALL = zyre.NodeConfig(limits=zyre.Limits(mailbox_bytes=400_000, kept_bytes=100_000, buffer_bytes=400_000))


class Subscriber:
    """Reads a subscription in a program of its own, and needs ``seconds`` for each value."""

    def __init__(self, lan, name, pattern="t", seconds=0.0, *, node=None, reads=True, config=SMALL, **options):
        self.lan, self.seconds, self.got = lan, seconds, []
        self.node = node or lan.node(name, config=config, **options)
        self.subscription = self.node.subscribe(pattern)
        if reads:
            self.start()

    def start(self):
        self.lan.spawn(self._read, on=self.node)

    def _read(self):
        while True:
            try:
                for message in self.subscription:
                    self.got.append(number_of(message.value))
                    if self.seconds:
                        self.lan.sleep(self.seconds)
                return
            except zyre.MessagesLost as loss:
                self.got.append(loss)

    @property
    def losses(self):
        return [item for item in self.got if isinstance(item, zyre.MessagesLost)]

    def position(self):
        """Check that each value follows the previous one, or an exception with the exact count. Returns the number of
        the next value."""
        expected = 0
        for item in self.got:
            if isinstance(item, zyre.MessagesLost):
                expected += item.count
            else:
                assert item == expected, f"{self.node.name} got {item} instead of {expected}"
                expected += 1
        return expected


def value(number, size=4):
    return number.to_bytes(4) + bytes(size - 4)


def number_of(received):
    return int.from_bytes(received[:4])


def publish(lan, node, count, size=4, pause=0.0, topic="t", **options):
    """Start a program that publishes ``count`` values. Its result is the duration of its longest call."""

    def program():
        longest = 0.0
        for number in range(count):
            began = lan.now
            node.publish(topic, value(number, size), **options)
            longest = max(longest, lan.now - began) if number else 0.0
            if pause:
                lan.sleep(pause)
        return longest

    return lan.spawn(program, on=node)


@pytest.fixture
def sensor(lan):
    return lan.node("sensor", config=SMALL)


def settle(lan):
    lan.settle()
    lan.run_for(2)


FAULTS = {
    "reset": lambda lan, sensor, node: lan.reset(sensor, node),
    "short cut": lambda lan, sensor, node: lan.unplug(node, 3),
    "long cut": lambda lan, sensor, node: lan.unplug(node, 25),
    "cut at the sender": lambda lan, sensor, node: lan.unplug(sensor, 25),
    "pause": lambda lan, sensor, node: lan.stall(node, 25),
    "closed laptop": lambda lan, sensor, node: lan.suspend(node, 100),
}


@pytest.mark.parametrize("mode", ["lossless", "reliable"])
@pytest.mark.parametrize("pattern", ["t", "t*"])
@pytest.mark.parametrize("fault", FAULTS)
def test_no_fault_costs_a_value(lan, sensor, fault, pattern, mode):
    display = Subscriber(lan, "display", pattern, paired=fault != "long cut")
    settle(lan)
    publish(lan, sensor, 120, pause=0.25, mode=mode)
    lan.run_for(2.0001)
    FAULTS[fault](lan, sensor, display.node)
    lan.run_until(lambda: len(display.got) >= 120, 200)
    assert display.got == list(range(120))


def test_a_small_value_does_not_overtake_large_ones(lan, sensor):
    display = Subscriber(lan, "display", config=zyre.NodeConfig())
    settle(lan)
    lan.spawn(lambda: [sensor.publish("t", value(number, (3 * MB, 4, 4)[number % 3])) for number in range(9)])
    lan.run_until(lambda: len(display.got) == 9)
    assert display.got == list(range(9))


class TestSlowReaders:
    @pytest.mark.parametrize("seconds", [(0.06,), (0.06, 0.0), (0.06, 0.05)])
    def test_a_scanner_waits_for_its_slowest_archive(self, lan, sensor, seconds):
        archives = [Subscriber(lan, f"archive{index}", seconds=each) for index, each in enumerate(seconds)]
        settle(lan)
        publish(lan, sensor, 200, 10_000)
        lan.run_until(lambda: all(len(archive.got) >= 200 for archive in archives))
        assert [archive.got for archive in archives] == [list(range(200))] * len(archives)

    @pytest.mark.parametrize("mode", ["lossless", "reliable"])
    def test_a_hung_reader_holds_a_scanner_up_only_once(self, lan, sensor, mode):
        hung, archive = Subscriber(lan, "hung", reads=False), Subscriber(lan, "archive")
        settle(lan)
        publish(lan, sensor, 300, 10_000, mode=mode)
        assert lan.run_until(lambda: len(archive.got) == 300) < 6
        hung.start()
        lan.run_for(1)
        assert (archive.position(), archive.losses, hung.position(), len(hung.losses)) == (300, [], 300, 1)

    @pytest.mark.parametrize("trouble", ["slow", "hung", "paused"])
    def test_a_dashboard_never_stops_a_robot(self, lan, sensor, trouble):
        dashboard = Subscriber(lan, "dashboard", seconds=0.1, reads=trouble != "hung")
        controller = Subscriber(lan, "controller")
        settle(lan)
        if trouble == "paused":
            lan.stall(dashboard.node, 4)
        robot = publish(lan, sensor, 400, 10_000, pause=0.01)
        lan.run_for(4.5)
        assert robot.finished
        assert robot.result == 0
        assert controller.got == list(range(400))
        if trouble == "hung":
            dashboard.start()
        lan.run_until(lambda: dashboard.position() == 400)
        assert dashboard.subscription.dropped == sum(loss.count for loss in dashboard.losses) > 0

    def test_a_full_subscription_holds_up_no_other(self, lan, sensor):
        slow = Subscriber(lan, "display", "scans", seconds=1)
        quick = Subscriber(lan, "", node=slow.node)
        settle(lan)
        scanner = publish(lan, sensor, 500, 10_000, topic="scans")
        lan.run_for(3)
        publish(lan, sensor, 300, 10_000)
        lan.run_for(1)
        assert (quick.got, scanner.finished, slow.losses) == (list(range(300)), False, [])

    def test_a_publisher_waits_for_a_subscription_of_its_own_node(self, lan, sensor):
        own = Subscriber(lan, "", node=sensor, seconds=0.01)
        publish(lan, sensor, 300, 10_000)
        lan.run_until(lambda: len(own.got) >= 300)
        assert own.got == list(range(300))

    @pytest.mark.parametrize("senders", [1, 8])
    def test_a_slow_reader_of_events_slows_its_senders(self, lan, senders):
        limits = zyre.Limits(mailbox_messages=200, mailbox_reserve=0.5, link_messages=40, inbox_messages=10)
        config = zyre.NodeConfig(limits=limits)
        desk, got = lan.node("desk", config=config), []
        nodes = [lan.node(f"sender{index}", config=config) for index in range(senders)]
        settle(lan)

        def read():
            for event in desk:
                if isinstance(event, zyre.Whisper | zyre.Gap):
                    got.append(event)
                    lan.sleep(0.02)

        lan.spawn(read, on=desk)
        for node in nodes:
            lan.spawn(lambda node=node: [node.whisper(desk, value(n)) for n in range(400 // senders)], on=node)
        lan.run_until(lambda: len(got) >= 400, 200)
        for node in nodes:
            assert [number_of(one.content[0]) for one in got if one.peer == node.uuid] == list(range(400 // senders))

    @pytest.mark.parametrize("send", ["shout", "whisper"])
    def test_the_end_of_a_sender_waits_for_a_slow_reader_of_events(self, lan, send):
        config = zyre.NodeConfig(limits=zyre.Limits(mailbox_messages=100))
        sender, desk, got = lan.node("sender"), lan.node("desk", groups=["desk"], config=config), []
        settle(lan)

        def read():
            for event in desk:
                if isinstance(event, zyre.Whisper | zyre.Shout):
                    got.append(number_of(event.content[0]))
                    lan.sleep(0.5)

        lan.spawn(read, on=desk)
        for number in range(300):
            getattr(sender, send)("desk", value(number))
        sender.stop()
        lan.run_for(200)
        assert got == list(range(300))

    def test_newest_skips_to_the_latest_value_of_each_topic(self, lan, sensor):
        subscription = lan.node("display", config=SMALL).subscribe("room/*", newest=True)
        settle(lan)
        tasks = [publish(lan, sensor, 200, 10_000, topic=f"room/{name}") for name in "ab"]
        assert lan.run_until(lambda: all(task.finished for task in tasks)) < 1
        lan.run_for(1)
        latest = [subscription.get_nowait() for _ in "ab"]
        assert sorted((one.topic, number_of(one.value)) for one in latest) == [("room/a", 199), ("room/b", 199)]
        with pytest.raises(zyre.WouldBlock):
            subscription.get_nowait()


class TestLosses:
    def test_only_the_subscriptions_of_a_topic_get_its_exception(self, lan, sensor):
        films = Subscriber(lan, "display", "films")
        other = Subscriber(lan, "", "t", node=films.node)
        settle(lan)
        lan.unplug(films.node, 30)
        publish(lan, sensor, 100, 10_000, pause=0.2, topic="films")
        lan.run_for(22)
        publish(lan, sensor, 10, pause=0.1)
        lan.run_until(lambda: films.position() == 100 and len(other.got) == 10)
        assert other.got == list(range(10))
        assert {(loss.sender, loss.peer, loss.pattern) for loss in films.losses} == {("sensor", sensor.uuid, "films")}
        assert films.got[-30:] == list(range(70, 100)), "the newest values fit into the buffer"

    def test_absent_subscribers_share_one_buffer(self, lan, sensor):
        displays = [Subscriber(lan, f"display{index}") for index in range(10)]
        settle(lan)
        lan.partition(sensor)
        lan.run_for(15)
        publish(lan, sensor, 30, 10_000)
        lan.run_for(1)
        assert 30 * 10_000 < sensor._host.machine.lossless.buffer.size < 31 * 10_200
        lan.heal()
        lan.run_until(lambda: all(display.got == list(range(30)) for display in displays))
        lan.run_for(3)
        assert sensor._host.machine.lossless.buffer.size == 0
        assert sensor.statistics().fates == zyre.Fates(offered=300, delivered=300)

    def test_nothing_is_kept_for_long_for_a_crashed_subscriber(self, lan, sensor):
        display = Subscriber(lan, "display")
        settle(lan)
        lan.kill(display.node)
        publish(lan, sensor, 70, 1000, pause=1)
        lan.run_for(75)
        assert sensor._host.machine.lossless.buffer.size == 0

    def test_a_restarted_subscriber_gets_nothing_of_its_former_life(self, lan, sensor):
        display = Subscriber(lan, "display")
        settle(lan)
        lan.unplug(display.node, 20)
        publish(lan, sensor, 15, pause=1)
        lan.run_for(16)
        again = Subscriber(lan, "", node=lan.restart(display.node, same_identity=True))
        lan.run_for(15)
        sensor.publish("t", value(99))
        lan.run_for(1)
        assert again.got == [99]

    def test_a_plain_publisher_that_was_cut_off_may_have_lost_values(self, lan):
        plain, display = lan.node("plain", extensions=()), Subscriber(lan, "display")
        settle(lan)
        publish(lan, plain, 50, pause=1)
        lan.run_for(2)
        lan.unplug(display.node, 35)
        lan.run_for(55)
        before = display.got.index(display.losses[0])
        assert (display.got[:before], display.got[-1]) == (list(range(before)), 49)
        assert "may have lost" in str(display.losses[0])

    def test_best_effort_values_are_skipped_on_purpose(self, lan, sensor):
        display = Subscriber(lan, "display")
        settle(lan)
        publish(lan, sensor, 40, pause=1, mode="best_effort")
        lan.unplug(display.node, 20)
        lan.run_for(45)
        assert (display.losses, display.got[-1], len(display.got) < 30) == ([], 39, True)

    def test_a_callback_goes_on_and_run_raises_its_loss(self, lan, sensor):
        display, got = lan.node("display", config=SMALL), []
        display.subscribe("t", lambda received: got.append(number_of(received)))
        settle(lan)
        lan.unplug(display, 25)
        lan.run_for(15)
        publish(lan, sensor, 100, size=10_000)
        lan.run_for(20)
        with pytest.raises(zyre.MessagesLost, match="'sensor'") as raised:
            display.run(timeout=1)
        assert got == list(range(raised.value.count, 100))


class TestRetained:
    @pytest.mark.parametrize("seed", seeds(range(6)))
    def test_none_follows_a_later_value_that_was_not_retained(self, seed):
        with simulated(seed=seed) as lan:
            sensor, display = lan.node("sensor"), Subscriber(lan, "display")
            settle(lan)
            sensor.publish("t", value(0), retain=True)
            sensor.publish("t", value(1))
            lan.run_for(1)
            lan.unplug(sensor, 45)
            lan.run_for(70)
            assert display.got == [0, 1]

    @pytest.mark.parametrize("mode", ["lossless", "reliable"])
    @pytest.mark.parametrize("fault", ["long cut", "pause"])
    def test_none_repeats_or_runs_backwards(self, lan, sensor, fault, mode):
        display = Subscriber(lan, "display", "t*")
        settle(lan)
        publish(lan, sensor, 160, pause=0.25, mode=mode, retain=True)
        lan.run_for(2)
        FAULTS[fault](lan, sensor, display.node)
        lan.run_for(60)
        assert display.got == list(range(160))

    @pytest.mark.parametrize("mode", ["lossless", "best_effort"])
    def test_none_stays_stale_although_its_shout_was_lost(self, lan, sensor, mode):
        """The two values differ only in their last byte."""
        display = lan.node("display", config=SMALL)
        door, _ = display.subscribe("door"), Subscriber(lan, "", "films", node=display)
        settle(lan)
        sensor.publish("door", bytes(10_000) + b"0", retain=True, mode=mode)
        assert door.get(5).value[-1:] == b"0"
        lan.unplug(display, 40)
        lan.run_for(15)
        sensor.publish("door", bytes(10_000) + b"1", retain=True, mode=mode)
        publish(lan, sensor, 100, 10_000, topic="films")
        lan.run_for(40)
        if mode == "lossless":
            with pytest.raises(zyre.MessagesLost):
                door.get_nowait()
        assert door.get_nowait().value[-1:] == b"1"


@pytest.mark.slow
@pytest.mark.parametrize("seed", seeds(range(4)))
def test_every_hole_has_its_exception_under_random_faults(lan, seed):
    """The subscribers of "small" are never away for longer than the buffer lasts."""
    chance = random.Random(seed)
    config = zyre.NodeConfig(limits=zyre.Limits(chunk_window=20_000, buffer_bytes=MB // 2))
    senders = {
        "small": lan.node("small", config=config),
        "large": lan.node("large", config=config),
    }
    nodes = [
        lan.node(f"reader{index}", config=config, extensions=without(*["direct"][: index % 2])) for index in range(3)
    ]
    readers = {
        topic: [Subscriber(lan, "", topic + "*"[: index % 2], node=node) for index, node in enumerate(nodes)]
        for topic in senders
    }
    settle(lan)

    def send(topic):
        for number in range(600):
            size = chance.choice((4, 4, 3000, 50_000)) if topic == "large" else 4
            senders[topic].publish(topic, value(number, size), mode=chance.choice(("lossless", "lossless", "reliable")))
            lan.sleep(chance.choice((0, 0, 0.001, 1.0)))

    tasks = [lan.spawn(send, topic, on=node) for topic, node in senders.items()]
    for _ in range(25):
        lan.run_for(chance.uniform(0, 12))
        victim, seconds = chance.choice([*nodes, *senders.values()]), chance.choice((0.5, 4, 12, 30))
        fault = chance.choice((lan.unplug, lan.stall, None, None))
        if fault is None:
            lan.reset(chance.choice(list(senders.values())), chance.choice(nodes))
        else:
            fault(victim, seconds)
    lan.run_until(lambda: all(task.finished for task in tasks), 2000)
    lan.run_until(lambda: all(one.position() == 600 for group in readers.values() for one in group), 200)
    assert [one.losses for one in readers["small"]] == [[]] * 3
