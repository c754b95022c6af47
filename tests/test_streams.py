"""Streams over real nodes, in threads and on both event loops, with one table of cases for all."""

import threading
import time

import pytest

import zyre
from tests.peers.harness import unused_port
from tests.support import loops
from tests.support.loops import LOOPS
from tests.support.nodes import drain, expect, in_threads, meeting, until
from tests.support.patience import PATIENCE, patience
from zyre import Enter, Exit, Join, Shout, Whisper
from zyre.streams import AsyncStream, Stream

pytestmark = pytest.mark.lan


def text(event):
    return str(event.content[0].decode())


#: name: how the stream is built, its results for the messages 0..9 (even: whispers, odd: shouts to G), and the messages
#: that are still unread afterwards
CASES = {
    "everything": (lambda s, _: s.map(text), list("0123456789"), []),
    "of one kind": (lambda s, _: s.of(Whisper).map(text), list("02468"), []),
    "of two kinds": (lambda s, _: s.of(Whisper, Shout).map(text), list("0123456789"), []),
    "of a union": (lambda s, _: s.of(Whisper | Enter).map(text), list("02468"), []),
    "in a group": (lambda s, _: s.in_group("G").map(text), list("13579"), []),
    "in another group": (lambda s, _: s.in_group("H").map(text), [], []),
    "about a peer": (lambda s, alice: s.about(alice).map(text), list("0123456789"), []),
    "about a name": (lambda s, _: s.about("alice").map(text), list("0123456789"), []),
    "about nobody of this name": (lambda s, _: s.about("carol").map(text), [], []),
    "about nobody here": (lambda s, _: s.about("0" * 32).map(text), [], []),
    "map": (lambda s, _: s.map(text).map(int).map(lambda n: n * n), [n * n for n in range(10)], []),
    "take": (lambda s, _: s.take(3).map(text), list("012"), list("3456789")),
    "merge with itself": (
        lambda s, _: type(s).merge(s.take(2), s.take(2)).map(text),
        list("0123"),
        list("456789"),
    ),
    "until, in time": (lambda s, _: s.until(PATIENCE).take(2).map(text), list("01"), list("23456789")),
    "idle, not idle": (lambda s, _: s.idle(PATIENCE).take(2).map(text), list("01"), list("23456789")),
    "timeout, in time": (lambda s, _: s.take(2).timeout(PATIENCE).map(text), list("01"), list("23456789")),
}

TABLE = pytest.mark.parametrize(("build", "expected", "left"), CASES.values(), ids=CASES)


def send_ten(alice, peer):
    for number in range(10):
        (alice.shout("G", str(number)) if number % 2 else alice.whisper(peer, str(number)))


def flood(alice, peer, stop):
    while not stop.is_set():
        alice.whisper(peer, "x")


class TestStream:
    @pytest.fixture
    def pair(self):
        with meeting("alice", "bob") as (alice, bob):
            bob.join("G")
            expect(alice, Join)
            yield alice, bob

    @TABLE
    def test_table(self, pair, build, expected, left):
        alice, bob = pair
        send_ten(alice, bob)
        until(lambda: bob.statistics().unread == 10)
        stream = build(bob.stream(), alice)
        assert bob.statistics().unread == 10, "something was consumed before anybody asked"
        bob.stop()
        assert list(stream) == expected
        assert [text(event) for event in bob] == left

    def test_nothing_is_read_before_the_first_request(self, pair):
        alice, bob = pair
        seen = []
        stream = bob.stream().tap(seen.append).map(text)
        send_ten(alice, bob)
        until(lambda: bob.statistics().unread == 10)
        assert next(stream) == "0"
        assert len(seen) == 1
        assert text(bob.recv(PATIENCE)) == "1"
        assert next(stream) == "2"

    def test_derived_streams_share_no_counts(self, pair):
        alice, bob = pair
        send_ten(alice, bob)
        two = bob.stream().take(2)
        assert [text(event) for event in two] == ["0", "1"]
        assert list(two) == []
        assert list(two.map(text)) == ["2", "3"]
        assert list(two.until(PATIENCE).map(text)) == ["4", "5"]
        assert list(Stream.merge(two, two).map(text)) == ["6", "7", "8", "9"]

    def test_derived_streams_share_no_clock(self, pair):
        _, bob = pair
        short = bob.stream().until(0.001)
        assert list(short) == []
        assert [type(item) for item in short.map(text)] == []
        ticks = Stream.every(0.001)
        assert list(ticks.take(3)) == list(ticks.take(3)) == [1, 2, 3]

    def test_waits_for_the_next_event(self, pair):
        alice, bob = pair

        def read():
            return list(bob.stream().of(Whisper, Shout).map(text).take(10))

        assert in_threads(read, lambda: send_ten(alice, bob))[0] == list("0123456789")

    def test_ends_when_the_node_stops(self, pair):
        _, bob = pair
        began = threading.Event()

        def read():
            began.set()
            return list(bob.stream().of(Exit))

        def stop():
            began.wait(PATIENCE)
            bob.stop()

        assert in_threads(read, stop)[0] == []
        assert list(bob.stream()) == []

    def test_before_the_start(self):
        with pytest.raises(zyre.NodeNotStarted):
            next(zyre.Node(port=unused_port(), interface="lo").stream())

    def test_time_limits(self, pair):
        _, bob = pair
        assert list(bob.stream().until(0.01)) == []
        assert list(bob.stream().idle(0.01)) == []
        impatient = bob.stream().timeout(0.01)
        for _ in range(2):
            with pytest.raises(zyre.RecvTimeout):
                next(impatient)

    def test_until_ends_in_a_flood(self, pair):
        """Both if no item is wanted and if all are."""
        alice, bob = pair
        stop = threading.Event()

        def read():
            try:
                assert list(bob.stream().of(Enter).until(0.05)) == []
                assert {text(event) for event in bob.stream().until(patience(0.05))} == {"x"}
            finally:
                stop.set()

        in_threads(read, lambda: flood(alice, bob, stop))

    def test_merge_over_two_nodes_waits_for_both(self):
        with meeting("alice", "bob", "carol") as (alice, bob, carol):

            def read():
                both = Stream.merge(
                    bob.stream().of(Whisper).map(lambda e: ("bob", text(e))),
                    carol.stream().of(Whisper).map(lambda e: ("carol", text(e))),
                )
                heard = {"bob": [], "carol": []}
                for who, what in both.take(200):
                    heard[who].append(what)
                return heard

            def write():
                for number in range(100):
                    alice.whisper(bob, str(number))
                    alice.whisper(carol, str(number))

            numbers = [str(number) for number in range(100)]
            assert in_threads(read, write)[0] == {"bob": numbers, "carol": numbers}

    def test_merge_is_fair(self):
        with meeting("alice", "bob", "carol") as (alice, bob, carol):
            for number in range(50):
                alice.whisper(bob, str(number))
            alice.whisper(carol, "me too")
            until(lambda: bob.statistics().unread == 50 and carol.statistics().unread == 1)
            merged = Stream.merge(bob.stream(), carol.stream()).of(Whisper).map(text)
            assert "me too" in list(merged.take(2))

    def test_merge_waits_without_polling(self):
        """Two quiet nodes need only one wait. The wake-ups are counted, and the processor time is printed."""
        with meeting("alice", "bob", "carol") as (alice, bob, carol):
            merged = Stream.merge(bob.stream(), carol.stream()).of(Whisper)
            polls = [0]
            source = merged._begin()
            poll = source.poll

            def counted():
                polls[0] += 1
                return poll()

            source.poll = counted
            waited = threading.Event()

            def read():
                waited.set()
                before = time.thread_time()
                next(merged)
                return time.thread_time() - before

            def write():
                waited.wait(PATIENCE)
                time.sleep(0.2)
                alice.whisper(carol, "now")

            spent, _ = in_threads(read, write)
            print(f"waiting 0.2 s for two nodes took {spent * 1e6:.0f} us of processor time and {polls[0]} looks")
            assert polls[0] <= 10

    def test_ticks_merged_with_events(self, pair):
        alice, bob = pair
        alice.whisper(bob, "hello")
        until(lambda: bob.statistics().unread == 1)
        merged = Stream.merge(bob.stream().of(Whisper).map(text), Stream.every(0.005))
        items = list(merged.take(4))
        assert sorted(items, key=str) == [1, 2, 3, "hello"]

    def test_handlers_are_called_by_streams_too(self, pair):
        alice, bob = pair
        seen = []
        bob.on(Whisper)(seen.append)
        send_ten(alice, bob)
        assert len(list(bob.stream().of(Shout).take(3))) == 3
        assert [text(event) for event in seen] == ["0", "2", "4"]

    def test_taps_see_every_item(self, pair):
        alice, bob = pair
        whispers = []
        shouts = []
        layered = (
            bob.stream()
            .tap(lambda event: isinstance(event, Whisper) and whispers.append(text(event)))
            .tap(lambda event: isinstance(event, Shout) and shouts.append(text(event)))
        )
        send_ten(alice, bob)
        assert len(list(layered.take(10))) == 10
        assert (whispers, shouts) == (list("02468"), list("13579"))

    @pytest.mark.slow
    def test_two_streams_share_the_events_out(self, pair):
        alice, bob = pair
        began = threading.Barrier(3)

        def read():
            began.wait(PATIENCE)
            return [text(event) for event in bob.stream().of(Whisper)]

        def write():
            began.wait(PATIENCE)
            for number in range(1000):
                alice.whisper(bob, str(number))
            until(lambda: alice.fates(bob).delivered == 1000 and not bob.statistics().unread)
            bob.stop()

        one, other, _ = in_threads(read, read, write)
        assert sorted(map(int, one + other)) == list(range(1000))


class TestRefusals:
    @pytest.mark.parametrize(
        "call",
        [
            lambda s: s.until(0),
            lambda s: s.until(-1),
            lambda s: s.idle("soon"),
            lambda s: s.timeout(0),
            lambda s: type(s).every(0),
            lambda s: type(s).every(-1),
            lambda s: type(s).merge(s, zyre.Node("bob", interface="lo")),  # a node is no stream
            lambda s: s.of(),
            lambda s: s.of("Shout"),
            lambda s: s.about(7),
            lambda s: s.about(""),
        ],
    )
    @pytest.mark.parametrize("node_class", [zyre.Node, zyre.AsyncNode])
    def test_invalid_arguments_are_refused_at_once(self, node_class, call):
        with pytest.raises(zyre.UsageError):
            call(node_class(port=unused_port(), interface="lo").stream())


@pytest.mark.parametrize("loop", LOOPS)
class TestAsyncStream:
    @TABLE
    async def test_table(self, loop, build, expected, left):
        async with loops.meeting(groups=["G"]) as (alice, bob):
            send_ten(alice, bob)
            while bob.statistics().unread < 10:
                await loop.pause()
            stream = build(bob.stream(), alice)
            assert bob.statistics().unread == 10, "something was consumed before anybody asked"
            await bob.stop()
            assert [item async for item in stream] == expected
            assert [text(event) async for event in bob] == left

    async def test_waits_and_cancelling_loses_nothing(self, loop):
        async with loops.meeting(groups=["G"]) as (alice, bob):
            stream = bob.stream().of(Whisper, Shout).map(text)
            for _ in range(3):
                await loop.cancelled_when(stream.__anext__, lambda: bob._host.event_queue._waiters)
                assert not bob._host.event_queue._waiters
            send_ten(alice, bob)
            assert [item async for item in stream.take(10)] == list("0123456789")

    async def test_time_limits(self, loop):
        async with zyre.AsyncNode("bob", port=unused_port(), interface="lo") as bob:
            assert [item async for item in bob.stream().until(0.01)] == []
            assert [item async for item in bob.stream().idle(0.01)] == []
            impatient = bob.stream().timeout(0.01)
            for _ in range(2):
                with pytest.raises(zyre.RecvTimeout):
                    await impatient.__anext__()
            ticks = AsyncStream.every(0.002)
            assert [item async for item in ticks.take(3)] == [1, 2, 3]
            merged = AsyncStream.merge(bob.stream(), ticks)
            assert [item async for item in merged.take(2)] == [1, 2]

    @pytest.mark.parametrize("wanted", [Whisper, Enter], ids=["all of it", "none of it"])
    async def test_a_flood_does_not_block_the_loop(self, loop, wanted):
        """Another task counts and then ends the reader. If the reader blocked the event loop, it would never end."""
        async with loops.meeting() as (alice, bob):
            stop = threading.Event()

            async def read():
                async for _ in bob.stream().of(wanted):
                    pass

            async def count():
                for _ in range(50):
                    await loop.pause()
                stop.set()
                await bob.stop()

            thread = threading.Thread(target=flood, args=(alice, bob, stop))
            thread.start()
            try:
                await loop.together(read, count)
            finally:
                stop.set()
                thread.join()

    async def test_merge_over_two_nodes(self, port, loop):
        with zyre.Node("alice", port=port, interface="lo") as alice:
            async with (
                zyre.AsyncNode("bob", port=port, interface="lo") as bob,
                zyre.AsyncNode("carol", port=port, interface="lo") as carol,
            ):
                for node in bob, carol:
                    await loops.expect(node, Enter, name="alice")
                until(lambda: len(alice.peers) == 2)
                merged = AsyncStream.merge(bob.stream(), carol.stream()).of(Whisper).map(text)

                async def read():
                    return [item async for item in merged.take(40)]

                async def write():
                    for number in range(20):
                        alice.whisper(bob, str(number))
                        alice.whisper(carol, str(number))
                        await loop.pause()

                heard, _ = await loop.together(read, write)
                assert sorted(map(int, heard)) == sorted([*range(20), *range(20)])


def test_drained_nodes_do_not_matter_to_merge():
    with meeting("alice", "bob", "carol") as (alice, bob, carol):
        bob.stop()
        with pytest.raises(zyre.NodeStopped):
            drain(bob)
        alice.whisper(carol, "hello")
        assert text(next(Stream.merge(bob.stream(), carol.stream().of(Whisper)))) == "hello"


@pytest.mark.parametrize(
    "select",
    [
        lambda stream: stream.of(Shout).in_group("garage"),
        lambda stream: stream.in_group("garage").until(5).filter(bool).of(Shout | Whisper),
        lambda stream: stream.of(Shout).in_group("garage").newest(),
    ],
)
def test_a_stream_of_the_shouts_to_a_group_joins_it(lan, select):
    screen, sensor = lan.node("screen"), lan.node("sensor")
    stream = select(screen.stream())
    sensor.shout("garage", "open")
    assert next(stream.until(5)).text == "open"


def test_a_stream_that_only_watches_the_members_of_a_group_does_not_join_it(lan):
    screen = lan.node("screen")
    screen.stream().in_group("garage").of(zyre.Join, zyre.Leave)
    assert not screen.groups
