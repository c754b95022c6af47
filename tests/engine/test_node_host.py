"""The host of a node: slow readers and slow peers, invalid data from the network, and stops at any moment."""

import gc
import logging
import mmap
import os
import random
import select
import socket
import threading
import time
from contextlib import suppress

import pytest
import zmq

import zyre
from tests.peers import raw
from tests.peers.harness import ReferencePeer, unused_port
from tests.support.nodes import DeafPeer, drain, expect, in_threads, is_waited_for, meeting, repeat, until
from tests.support.patience import PATIENCE, tolerance
from tests.support.seeds import seeds
from zyre import Enter, Exit, Gap, Join, Leave, Limits, NodeConfig, Shout, Timing, Whisper
from zyre.core.node import NodeMachine
from zyre.endpoint import Endpoint
from zyre.engine import factory, node_host
from zyre.services.runtime import runtime_of
from zyre.wire.bundle import MAX_BUNDLE_MESSAGES
from zyre.wire.discovery.beacon import Beacon, encode_beacon

pytestmark = pytest.mark.lan


def number_of(event):
    return int(bytes(event.content[0][:8]))


def numbered(number, size=8):
    return b"%08d" % number + bytes(size - 8)


def pass_in_order(alice, bob, count):
    """Send numbers in one thread, and check in another one that they all arrive."""

    def write():
        for number in range(count):
            assert alice.whisper(bob, numbered(number))

    def read():
        assert [number_of(expect(bob, Whisper)) for _ in range(count)] == list(range(count))

    in_threads(write, read)


class TestSlowReader:
    """The application reads too slowly, or not at all."""

    LIMITS = Limits(mailbox_messages=100, inbox_messages=50, link_messages=50, mailbox_patience=tolerance(0.5))

    @pytest.fixture
    def pair(self):
        timing = Timing(
            evasive=tolerance(0.6),
            silent=tolerance(1.0),
            expired=tolerance(2.0),
            beacon=0.1,
            ping=0.1,
            send_patience=100,
        )
        with meeting("alice", "bob", config=NodeConfig(limits=self.LIMITS, timing=timing)) as (alice, bob):
            yield alice, bob

    def test_nothing_is_lost_if_the_application_reads_on_in_time(self, alice, bob):
        """The senders are blocked, with much more data than the event queue can hold."""

        pass_in_order(alice, bob, 5000)
        assert bob.statistics().dropped == {}
        assert bob.statistics().messages_missed == 0

    def test_a_burst_above_the_size_limit_is_accepted(self):
        """A regression: the burst was dropped at once, although the reader was only a moment late."""
        limits = Limits(mailbox_bytes=2 << 20, mailbox_patience=PATIENCE)
        with meeting("alice", "bob", config=NodeConfig(limits=limits)) as (alice, bob):
            for number in range(10):
                assert alice.whisper(bob, numbered(number, 1 << 20))
            assert [number_of(expect(bob, Whisper)) for _ in range(10)] == list(range(10))
            assert bob.statistics().dropped == {}

    @pytest.mark.slow
    def test_after_the_timeout_only_messages_are_dropped(self, alice, bob):
        stop = threading.Event()
        sent = [0]

        def write():
            while not stop.is_set():
                sent[0] += alice.whisper(bob, numbered(sent[0]))

        def observe():
            try:
                until(lambda: bob.statistics().dropped.get("mailbox_full", 0) > 1000, "dropping")
                unread = bob.statistics().unread
                assert 100 <= unread <= 100 + max(runtime_of(bob).limits.batch, MAX_BUNDLE_MESSAGES)
                for number in range(20):  # commands of both nodes work, and membership changes arrive
                    alice.join(f"a{number}")
                    bob.join(f"b{number}")
                    assert len(bob.peers) == len(alice.peers) == 1
                    until(lambda n=number: f"a{n}" in bob.peer_groups and f"b{n}" in alice.peer_groups)
                until(lambda: bob.statistics().dropped["mailbox_full"] > 2000, "more dropping")
            finally:
                stop.set()

        in_threads(write, observe)
        alice.leave("a0")
        until(lambda: "a0" not in bob.peer_groups)
        events = []

        def all_accounted_for():
            """The leave event may overtake messages."""
            events.extend(drain(bob))
            kept = sum(isinstance(event, Whisper) for event in events)
            return kept + bob.statistics().dropped["mailbox_full"] == sent[0]

        until(all_accounted_for, "every message was read or dropped")
        assert [event.group for event in events if isinstance(event, Join)] == [f"a{number}" for number in range(20)]
        assert [event.group for event in events if isinstance(event, Leave)] == ["a0"]
        assert not [event for event in events if isinstance(event, Exit)]
        kept = [number_of(event) for event in events if isinstance(event, Whisper)]
        assert kept == sorted(kept)
        assert any(isinstance(event, Gap) for event in events)

        pass_in_order(alice, bob, 1000)  # once there is room, senders are blocked again instead of losing messages

    @pytest.mark.slow
    @pytest.mark.parametrize("when_full", ["drop_newest", "drop_oldest"])
    def test_a_policy_that_does_not_wait_counts_every_drop(self, when_full):
        timing = Timing(send_patience=100)
        config = NodeConfig(limits=Limits(mailbox_messages=100, batch=20), timing=timing, when_full=when_full)
        with meeting("alice", "bob", config=config) as (alice, bob):
            for number in range(2000):
                assert alice.whisper(bob, numbered(number))
            until(lambda: alice.fates(bob).delivered == 2000)
            assert bob.statistics().unread <= 120
            bob.join("G")
            until(lambda: "G" in alice.peer_groups)
            kept = [number_of(event) for event in drain(bob) if isinstance(event, Whisper)]
            assert len(kept) + bob.statistics().dropped["mailbox_full"] == 2000
            assert kept == sorted(kept)
            assert (1999 in kept) == (when_full == "drop_oldest")

    @pytest.mark.full
    def test_no_peer_expires_while_the_queue_is_full(self, alice, bob):
        began = time.monotonic()
        stop = threading.Event()

        def write():
            while not stop.is_set():
                alice.whisper(bob, "x")

        def watch():
            until(lambda: time.monotonic() - began > tolerance(2.2))  # longer than the expiry time of a peer
            stop.set()

        in_threads(write, watch)
        assert len(bob.peers) == len(alice.peers) == 1
        assert not [event for node in (alice, bob) for event in drain(node) if isinstance(event, Exit)]


class TestSlowPeer:
    """A suspended peer process, so that even the buffers of its kernel fill."""

    CONFIG = NodeConfig(timing=Timing(send_patience=0.3), limits=Limits(link_messages=100), mode="best_effort")
    PATIENT = NodeConfig(timing=Timing(send_patience=1000), limits=Limits(link_messages=10))

    @pytest.mark.full
    def test_stopped_and_continued(self, port):
        """Sends are blocked until their timeout and then refused. Other peers are not affected, and later messages
        arrive."""
        with (
            ReferencePeer("zyre", name="frozen", port=port, interface="lo", groups=["G"]) as frozen,
            zyre.Node("alice", port=port, interface="lo", config=self.CONFIG) as alice,
            zyre.Node("carol", port=port, interface="lo", groups=["G"]) as carol,
        ):
            expect(alice, Join, peer=frozen.uuid)
            if carol.uuid not in alice.peers_in("G"):
                expect(alice, Join, peer=carol.uuid)
            frozen.wait_for("ENTER", peer=alice.uuid)
            frozen.pause()
            sent = 0
            began = time.monotonic()
            while alice.whisper(frozen.uuid, numbered(sent, 100_000)):
                sent += 1
                began = time.monotonic()
            waited = time.monotonic() - began
            began = time.monotonic()
            for number in range(100):
                assert not alice.whisper(frozen.uuid, numbered(10_000 + number))
                assert alice.shout("G", numbered(number)) == 1
                assert alice.whisper(carol, numbered(number))
            others = time.monotonic() - began
            for number in range(100):
                assert {number_of(expect(carol, Shout)), number_of(expect(carol, Whisper))} == {number}
            assert alice.statistics().dropped == {"peer_slow": 201}
            alice.join("meanwhile")
            frozen.resume()
            frozen.wait_for("JOIN", peer=alice.uuid, group="meanwhile")
            until(lambda: alice.whisper(frozen.uuid, numbered(20_000)), "room for more")
            frozen.wait_for("WHISPER", content=[numbered(20_000)])
            heard = [int(event["content"][0][:8]) for event in frozen.events if event["type"] == "WHISPER"]
            assert heard == [*range(sent), 20_000]
            refused = alice.statistics().dropped["peer_slow"]
            until(lambda: sum(event["missed"] for event in frozen.events if event["type"] == "GAP") == refused)
            assert [event["type"] for event in frozen.events].count("ENTER") == 2
            print(
                f"{sent} messages of 100 kB taken; refused after {waited:.3f} s (patience 0.3 s); "
                f"300 sends to three targets then took {others * 1000:.1f} ms"
            )

    def test_a_blocked_send_ends_with_the_node(self):
        with meeting("alice", config=self.PATIENT) as alice, DeafPeer(alice, ["G"]) as deaf:
            expect(alice, Enter, name="deaf")

            def whisper():
                while alice.whisper(deaf.uuid, bytes(1 << 20)):
                    pass

            def stop():
                until(lambda: is_waited_for(alice), "a full queue")
                alice.stop()

            in_threads(whisper, stop)

    @pytest.mark.slow
    def test_a_blocked_send_ends_with_the_peer(self):
        """The peer leaves while a send waits for it, and takes its queue and its descriptor with it."""
        with meeting("alice", config=self.PATIENT) as alice:
            for _ in range(5):
                with DeafPeer(alice) as deaf:
                    expect(alice, Enter, name="deaf")

                    def whisper(deaf=deaf):
                        while alice.whisper(deaf.uuid, bytes(1 << 20)):
                            pass

                    def leave(deaf=deaf):
                        until(lambda: is_waited_for(alice), "a full queue")
                        deaf.say_goodbye()

                    in_threads(whisper, leave)
                    assert not alice._host._full_links.links
            statistics = alice.statistics()
            assert statistics.dropped.keys() == {"absent"}
            assert 5 * 2 <= statistics.dropped["absent"] <= 5 * 10, (
                "at most nine in the queue, and one that found no room"
            )
            assert statistics.fates.refused == statistics.dropped["absent"]
            assert statistics.fates.balanced

    def test_an_unblocked_send_goes_on_at_once(self):
        with meeting("alice", config=self.PATIENT) as alice, DeafPeer(alice) as deaf:
            expect(alice, Enter, name="deaf")

            def whisper():
                for number in range(60):
                    assert alice.whisper(deaf.uuid, numbered(number, 1 << 20))

            def read():
                until(lambda: is_waited_for(alice), "a full queue")
                deaf.read()  # HELLO
                assert [int(deaf.read()[2][:8]) for _ in range(60)] == list(range(60))

            in_threads(whisper, read)

    @pytest.mark.slow
    def test_eight_threads_and_one_slow_peer(self):
        with meeting("alice", config=self.PATIENT) as alice, DeafPeer(alice) as deaf:
            expect(alice, Enter, name="deaf")

            def writer(thread):
                for number in range(40):
                    assert alice.whisper(deaf.uuid, numbered(number, 100_000), str(thread))

            def read():
                until(lambda: is_waited_for(alice), "a full queue")
                deaf.read()
                heard = {}
                for _ in range(320):
                    frames = deaf.read()
                    heard.setdefault(frames[3], []).append(int(frames[2][:8]))
                assert heard == {b"%d" % thread: list(range(40)) for thread in range(8)}

            in_threads(read, *repeat(8, writer))


def resident():
    """Return the memory in use, in kilobytes."""
    with open("/proc/self/statm") as file:
        return int(file.read().split()[1]) * mmap.PAGESIZE // 1024


class TestGarbage:
    """Invalid data from the network is counted and has no other effect."""

    @pytest.fixture
    def pair(self, caplog):
        caplog.set_level(logging.INFO)
        with meeting("alice", "bob") as (alice, bob):
            yield alice, bob
            for number in range(100):
                assert alice.whisper(bob, str(number))
                assert expect(bob, Whisper).content == (b"%d" % number,)
            assert bob.whisper(alice, "and back")
            assert expect(alice, Whisper)
            assert not [event for node in (alice, bob) for event in drain(node)]
            assert len(alice.peers) == len(bob.peers) == 1
        assert caplog.records == []

    @pytest.mark.slow
    def test_datagrams(self, bob):
        chance = random.Random(1)
        port = bob._host.transport.beacons.port
        total, memory = 20_000, []
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as stranger:
            stranger.setsockopt(socket.SOL_SOCKET, socket.SO_BROADCAST, 1)
            for number in range(total):
                kind = number % 4
                data = chance.randbytes(chance.randrange(0, 60 if kind else 1400))
                if kind == 2:
                    data = b"ZRE\1" + data
                elif kind == 3:
                    data = b"ZRE" + bytes([chance.randrange(256)]) + chance.randbytes(18)
                    if data[3] in (1, 3) and data[4:20] != bytes(16):
                        data = data[:21]  # the node would accept a beacon of a peer that does not exist
                stranger.sendto(data, ("127.255.255.255", port))
                if number % 100 == 99:  # not more than the socket's buffer holds, or the kernel would drop some
                    until(lambda seen=number: _violations(bob) >= seen * 0.9, "the counting")
                if number in (total // 2, total - 1):
                    memory.append(resident())
        print(f"{total} datagrams: {dict(bob.statistics().violations)}, memory {memory[1] - memory[0]:+} kB")
        assert set(bob.statistics().violations) <= {"beacon_malformed", "beacon_secured", "beacon_elsewhere"}
        assert memory[1] - memory[0] < 20_000

    @pytest.mark.slow
    def test_messages(self, bob):
        chance = random.Random(2)
        total, memory = 20_000, []
        before = _violations(bob)
        commands = [number for number in range(13) if number != raw.GOODBYE]  # ignored if it comes from an unknown peer
        context = zmq.Context()
        strangers = []
        for number in range(5):
            stranger = context.socket(zmq.DEALER)
            stranger.routing_id = (b"\1" + chance.randbytes(16)) if number % 2 else chance.randbytes(number + 3)
            stranger.connect(bob.endpoint)
            strangers.append(stranger)
        for number in range(total):
            frames = [chance.randbytes(chance.randrange(0, 40)) for _ in range(chance.randrange(1, 4))]
            if number % 2:
                frames[0] = b"\xaa\xa1" + bytes([chance.choice(commands), 2]) + frames[0]
            strangers[number % 5].send_multipart(frames)
            if number in (total // 2, total - 1):
                until(lambda seen=number: _violations(bob) - before >= seen * 0.99, "the counting")
                memory.append(resident())
        until(lambda: _violations(bob) - before == total, "every violation")
        context.destroy(linger=0)
        print(f"{total} messages: {dict(bob.statistics().violations)}, memory {memory[1] - memory[0]:+} kB")
        assert memory[1] - memory[0] < 20_000

    def test_hellos_with_unusable_endpoints(self, bob):
        """An endpoint that libzmq refuses must not break the engine. Only this peer cannot be reached."""
        places = ["ipc://" + "x" * 200, "ipc:///no/such/folder/" + "y" * 100, "tcp://a b:1", "tcp://999.1.1.1:7", "x"]
        context = zmq.Context()
        dealers = [context.socket(zmq.DEALER) for _ in places]
        for place, dealer in zip(places, dealers, strict=True):
            dealer.routing_id = b"\1" + os.urandom(16)
            dealer.connect(bob.endpoint)
            dealer.send(raw.header(raw.HELLO, 1) + raw.hello(place, "nowhere"))
            dealer.send(raw.header(raw.GOODBYE, 2))
        with DeafPeer(bob) as deaf:
            expect(bob, Enter, name="deaf")
            deaf.say_goodbye()
            until(lambda: [peer.name for peer in bob.peers] == ["alice"], "the goodbyes")
        context.destroy(linger=0)
        print(f"violations {dict(bob.statistics().violations)}, failures {dict(bob.statistics().failures)}")
        drain(bob)


def _violations(node):
    """Return the number of all violations, including datagrams that the kernel dropped."""
    counted = node.statistics()
    return sum(counted.violations.values()) + counted.failures.get("datagram", 0)


class TestStopping:
    @pytest.mark.full
    def test_stop_with_a_timeout_of_zero(self):
        """Stop does not wait for the engine then, which must not be reading from sockets while they are closed."""
        for _ in range(30):
            with meeting("alice", "bob") as (alice, bob):

                def flood(alice=alice, bob=bob):
                    with suppress(zyre.NodeStopped):
                        for number in range(200):
                            alice.whisper(bob, str(number))

                in_threads(flood, lambda bob=bob: bob.stop(timeout=0), lambda alice=alice: alice.stop(timeout=-1))

    @pytest.mark.slow
    def test_no_socket_is_closed_under_a_reader(self):
        """libzmq ends the process then. A stop without time leaves them to the engine."""
        inside, go_on = threading.Event(), threading.Event()
        with meeting("alice", "bob") as (alice, _):
            transport = alice._host.transport
            inbox, receive = transport._inbox, transport.receive

            def read_slowly(limit):
                if threading.current_thread().name != "zyre-engine":
                    inside.set()
                    assert go_on.wait(PATIENCE)
                return receive(limit)

            def read():
                transport.receive = read_slowly
                assert [type(event) for event in alice] == []

            def stop():
                assert inside.wait(PATIENCE)
                alice.stop(timeout=0)
                alice._host._engine.call(bool)  # whatever the engine was told before is done
                closed_early = inbox.closed
                go_on.set()
                assert not closed_early
                until(lambda: inbox.closed, "the end of the inbox")

            in_threads(read, stop)

    @pytest.mark.slow
    def test_stop_sends_queued_messages_until_its_timeout(self):
        """A slow peer gets all messages: those in the node's queue, and those that libzmq holds."""
        with meeting("bob") as bob, DeafPeer(bob) as deaf:
            expect(bob, Enter, name="deaf")
            for number in range(12):
                assert bob.whisper(deaf.uuid, numbered(number, 1 << 20))

            def read():
                time.sleep(0.6)  # longer than the former limit
                deaf.read()  # HELLO
                for number in range(12):
                    assert int(deaf.read()[2][:8]) == number
                    time.sleep(0.01)

            in_threads(lambda: bob.stop(timeout=PATIENCE), read)

    def test_a_blocked_peer_does_not_delay_a_stop(self):
        with meeting("bob") as bob, DeafPeer(bob) as deaf:
            expect(bob, Enter, name="deaf")
            for number in range(12):
                assert bob.whisper(deaf.uuid, numbered(number, 1 << 20))
            bob.stop(timeout=0.3)
            assert bob.statistics().dropped["absent"] > 0
            assert bob.statistics().fates.balanced

    def test_stop_can_be_called_twice_and_from_any_thread(self, alice, bob):
        @bob.on(Whisper)
        def stop(event):
            bob.stop()
            bob.stop()

        alice.whisper(bob, "stop")
        assert [type(event) for event in bob] == [Whisper]
        assert expect(alice, Exit).reason == "left"

    @pytest.mark.parametrize("_", seeds(range(10)))
    def test_stop_while_other_threads_read_and_write(self, _):
        busy = threading.Barrier(5)
        with meeting("alice", "bob", groups=["G"]) as (alice, bob):

            def read():
                busy.wait(PATIENCE)
                for _ in alice:
                    pass

            def write():
                busy.wait(PATIENCE)
                with suppress(zyre.NodeStopped):
                    while True:
                        alice.whisper(bob, "x")
                        alice.shout("G", "x")
                        alice.join("H")
                        alice.leave("H")

            def echo():
                busy.wait(PATIENCE)
                while bob.whisper(alice, "x"):
                    pass

            def stop():
                busy.wait(PATIENCE)
                alice.recv(PATIENCE)
                alice.stop()

            in_threads(read, write, write, echo, stop)

    def test_a_defect_ends_one_node_and_is_logged_with_its_name(self, caplog):
        class Broken(NodeMachine):
            __slots__ = ()

            def receive_frames(self, frames, now):
                raise ZeroDivisionError("a defect")

        with meeting("alice", "bob", "carol") as (alice, bob, carol):
            bob._host.machine.__class__ = Broken
            alice.whisper(bob, "hello")
            with pytest.raises(zyre.InternalError, match="a defect"):
                bob.recv(PATIENCE)
            assert expect(alice, Exit, peer=bob.uuid).reason == "left"
            alice.whisper(carol, "still here?")
            assert expect(carol, Whisper)
        assert "a defect of zyre broke the node bob" in caplog.text
        caplog.clear()  # the record holds the traceback, and that the node with its descriptors

    @pytest.mark.parametrize("mode", ["best_effort", "reliable"])
    def test_large_messages_arrive_before_the_node_stops(self, alice, bob, mode):
        pictures = [bytes([number]) * 3_000_000 for number in range(5)]
        for picture in pictures:
            alice.whisper(bob, picture, mode=mode)
        alice.stop(PATIENCE)
        assert [expect(bob, Whisper).content[0] for _ in pictures] == pictures

    @pytest.mark.parametrize("mode", ["best_effort", "reliable", "durable"])
    def test_more_messages_than_the_peer_accepts_at_once_arrive_before_the_node_stops(self, port, mode, tmp_path):
        with (
            zyre.Node("alice", port=port, interface="lo", store=tmp_path / "alice") as alice,
            zyre.Node("bob", port=port, interface="lo", store=tmp_path / "bob") as bob,
        ):
            expect(alice, Enter)
            for number in range(20):
                alice.whisper(bob, numbered(number, 700_000), mode=mode)
            arrived = []
            in_threads(
                lambda: alice.stop(PATIENCE),
                lambda: arrived.extend(number_of(expect(bob, Whisper)) for _ in range(20)),
            )
            assert arrived == list(range(20))

    @pytest.mark.parametrize("mode", ["best_effort", "reliable"])
    def test_messages_arrive_although_the_program_drops_its_node(self, port, mode):
        def visit():
            visitor = zyre.Node("visitor", port=port, interface="lo")
            visitor.start()
            expect(visitor, Enter)
            visitor.whisper("bob", bytes(3_000_000), mode=mode)

        with meeting("bob", port=port) as bob:
            visit()
            gc.collect()
            assert len(expect(bob, Whisper).content[0]) == 3_000_000
            assert expect(bob, Exit).reason == "left"

    def test_the_log_names_the_peers_that_miss_a_large_message(self, caplog):
        with meeting("alice", "bob") as (alice, bob):
            alice.whisper(bob, bytes(100_000_000))
            alice.stop(0.0)
        assert "without finishing the whispers to bob" in caplog.text

    @pytest.mark.slow
    def test_a_node_that_was_never_started_leaves_nothing(self):
        from zyre.engine.background_thread import shared_engine

        def held():
            gc.collect()
            return len(shared_engine()._by_id), len(os.listdir("/proc/self/fd"))

        before = held()
        for _ in range(100):
            zyre.Node(port=unused_port(), interface="lo").fileno()
        # One collection does nothing while another thread collects. Fewer descriptors may be left, because libzmq
        # closes those of earlier tests in its own time.
        until(lambda: all(now <= then for now, then in zip(held(), before, strict=True)), "the end of the nodes")

    def test_no_finalizer_is_left_to_the_main_thread(self):
        """Python loses a Ctrl-C that arrives while the main thread runs a finalizer."""

        def sockets():
            return sum(isinstance(each, zmq.Socket) for each in gc.get_objects())

        gc.collect()
        before = sockets()
        with meeting("alice", "bob"):
            assert sockets() > before
        until(lambda: sockets() <= before, "the engine has freed its sockets")  # and perhaps some of earlier tests

    def test_a_loop_may_go_on_watching_a_stopped_node(self):
        with meeting("alice") as alice:
            descriptor = alice.fileno()
        assert select.select([descriptor], [], [], 0)[0]


@pytest.mark.veth
def test_a_beacon_socket_that_dies_is_opened_again(port):
    """Some systems close sockets while the computer sleeps."""
    config = NodeConfig(timing=Timing(beacon=0.05))
    with zyre.Node("one", port=port, interface="va", config=config) as one:
        dead = one._host.transport.beacons.descriptors
        with open(os.devnull) as nothing:
            for descriptor in dead:
                os.dup2(nothing.fileno(), descriptor)
        with zyre.Node("two", port=port, interface="va", config=config) as two:
            expect(one, zyre.Enter, name="two")
            until(lambda: one.statistics().beacons_received > 3, "beacons are heard again")
            expect(two, zyre.Enter, name="one")
        for descriptor in dead:
            os.close(descriptor)


def test_each_step_of_stopping_waits_only_for_the_rest_of_the_timeout(virtual, monkeypatch):
    time, waits = virtual(node_host), []

    def spy(owner, name):
        wait = getattr(owner, name)
        monkeypatch.setattr(owner, name, lambda *arguments: waits.append(arguments[-1]) or wait(*arguments))

    with meeting("alice") as alice:
        host = alice._host
        for step in (
            (host.gossip, "close"),
            (host._engine, "call"),
            (host.event_reader, "finish"),
            (host._store_link, "wait_closed"),
        ):
            spy(*step)
        host.stop(64.0)
        assert (waits, time.at) == ([64.0] * 5, 100.0), "only plain peers need a head start"


def test_a_system_without_direct_connections_does_not_offer_them(monkeypatch):
    monkeypatch.setattr(factory, "POSSIBLE", False)
    with meeting("alice") as alice:
        assert "direct" not in alice._host.machine.extensions
        assert alice.statistics().failures == {}


def test_a_beacon_from_another_socket_of_the_program_finds_a_peer():
    with meeting("alice") as alice, meeting("bob") as bob:
        beacon = encode_beacon(Beacon(bob.uuid.octets, Endpoint.parse(bob.endpoint).port))
        alice._host.forward_beacon((beacon, ("127.0.0.1", 1)))
        expect(alice, zyre.Enter, peer=bob.uuid)


@pytest.mark.parametrize("level", [logging.INFO, logging.DEBUG])
def test_messages_pass_in_bulk_unless_each_one_is_logged(level, caplog):
    caplog.set_level(level, "zyre")
    with meeting("alice") as alice:
        assert alice._host._driver._is_observed == (level == logging.DEBUG)


@pytest.mark.only_on_linux("has no rtnetlink")
def test_a_node_relies_on_notices_of_the_system_only_after_its_start(port):
    node = zyre.Node(port=port, interface="lo")
    assert not node._host.transport._is_notified()
    with node:
        until(node._host.transport._is_notified)
        until(lambda: node.statistics().beacons_sent)
