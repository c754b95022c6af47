"""Two nodes with a direct connection on real sockets: when it is used, when it breaks, and who may not use it."""

import asyncio
import errno
import socket
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from types import SimpleNamespace

import pytest

import zyre
from tests.engine.direct.helpers import connected, connection_of, receive
from tests.support.features import needs_link_local
from tests.support.nodes import expect, meeting, until
from tests.support.patience import PATIENCE
from zyre.config import peer_ports
from zyre.core.membership.direct_links import Phase
from zyre.engine.direct import links
from zyre.engine.direct import opening as meetings
from zyre.engine.direct.handshakes import Accepting, Offering
from zyre.engine.direct.states import ACCEPTING, WATCHED
from zyre.engine.sending import large_sending
from zyre.engine.transport.transport import ZmqTransport
from zyre.wire.direct_offers import GREETING, SECRET_SIZE, decode_offer

pytestmark = pytest.mark.lan
spins = pytest.mark.only_on_linux("has no sched_getaffinity, so threads sleep without checking first")


def answer_all(node):
    """Send each whisper back to its sender, in a thread."""
    node.on(zyre.Whisper)(lambda event: node.whisper(event.peer, *event.content))
    threading.Thread(target=node.run, daemon=True).start()


def test_messages_keep_their_order_while_the_way_changes(alice, bob):
    for number in range(3000):
        alice.whisper(bob, b"%d" % number)
    assert receive(bob, 3000) == list(range(3000))
    until(lambda: connection_of(alice, bob))


def test_peers_can_connect_while_others_do_not_answer(alice, bob, monkeypatch):
    """Regression test: while a node tried to connect to many peers behind a firewall, it accepted no connections."""
    monkeypatch.setattr(meetings, "_MAX_UNAUTHENTICATED_CONNECTIONS", 1)
    monkeypatch.setattr(meetings, "_HANDSHAKE_TIMEOUT", 10 * PATIENCE)  # no second attempt in the other direction
    attempts = alice._host._direct._opener._attempts
    with socket.socket() as silent:
        attempts[silent.fileno()] = meetings._Attempt(silent, float("inf"), link=10_000)
        connected(alice, bob)
        del attempts[silent.fileno()]


@spins
def test_a_thread_checks_for_a_quick_reaction_before_it_sleeps(alice, bob, monkeypatch):
    connected(alice, bob)
    connected(bob, alice)
    monkeypatch.setattr(links, "_BUSY_POLL_SECONDS", PATIENCE)
    answer_all(bob)
    direct = alice._host._direct
    found = []
    monkeypatch.setattr(direct, "busy_poll", lambda: found.append(type(direct).busy_poll(direct)) or found[-1])

    def often_found():
        """The engine reads the answer if this thread stands still for some milliseconds."""
        alice.whisper(bob, b"again")
        assert expect(alice, zyre.Whisper).content == (b"again",)
        return sum(found) >= 8

    until(often_found, "quick reactions")


@spins
def test_slow_peers_cost_few_checks(alice, bob, monkeypatch):
    connection = connected(alice, bob)
    direct = alice._host._direct
    monkeypatch.setattr(links, "_BUSY_POLL_SECONDS", 1e-6)
    checks = 0
    with alice._host._lock:  # the engine would take acknowledgements
        monkeypatch.setattr(direct, "_watcher", SimpleNamespace(poll=lambda *_: []))
        monkeypatch.setattr(direct, "_last_sender", connection)
        monkeypatch.setattr(direct, "_ask_after_at_arrival", -1)
        monkeypatch.setattr(direct, "_skips", 0)
        monkeypatch.setattr(direct, "_last_skips", 0)
        for _ in range(2000):
            checks += direct._skips == 0
            assert not direct.busy_poll()
        monkeypatch.undo()
    assert 1 <= checks <= 12


@spins
def test_quick_reactions_do_not_hold_up_other_tasks(port, monkeypatch):
    # In a longer time, the engine could read the answer, and the task would look for it in vain.
    monkeypatch.setattr(links, "_BUSY_POLL_SECONDS", 0.005)
    passes = 0

    async def count_passes():
        nonlocal passes
        while True:
            passes += 1
            await asyncio.sleep(0)

    async def talk(port, echo):
        async with zyre.AsyncNode("alice", port=port, interface="lo") as alice:
            while not alice.peers:
                await alice.recv(PATIENCE)
            counting = asyncio.create_task(count_passes())
            for number in range(200):
                await alice.whisper(echo, b"%d" % number)
                while not isinstance(event := await alice.recv(PATIENCE), zyre.Whisper):
                    pass
                assert event.content == (b"%d" % number,)
            counting.cancel()

    with zyre.Node("bob", port=port, interface="lo") as bob:
        answer_all(bob)
        asyncio.run(talk(port, "bob"))
    assert passes >= 200 // 5


@pytest.mark.slow
def test_a_broken_connection_loses_and_repeats_nothing(alice, bob):
    sent = 0
    for _ in range(4):
        connection = connected(alice, bob)
        for number in range(500):
            alice.whisper(bob, b"%d" % (sent + number))
            if number == 300:
                connection.socket.shutdown(socket.SHUT_RDWR)
        assert receive(bob, 500) == list(range(sent, sent + 500))
        sent += 500
    until(lambda: alice.fates(bob).delivered == sent + 4)
    assert alice.fates(bob).lost == 0


def test_large_messages_and_answers_share_the_connection(alice, bob):
    connected(alice, bob)
    for size in (100, 70_000, 900_000, 3_000_000):
        body = bytes(range(250)) * (size // 250)
        alice.whisper(bob, body, b"tail")
        bob.whisper(alice, body)
        assert expect(bob, zyre.Whisper).content == (body, b"tail")
        assert expect(alice, zyre.Whisper).content == (body,)


def test_senders_of_large_messages_wait_for_an_acknowledgement_before_they_use_the_queue(monkeypatch):
    monkeypatch.setattr(large_sending, "PUSH_TIMEOUT", PATIENCE)
    config, body = zyre.NodeConfig(limits=zyre.Limits(link_bytes=1 << 20)), bytes(1 << 16)
    with meeting("alice", "bob", config=config) as (alice, bob), ThreadPoolExecutor(1) as pool:
        connection = connected(alice, bob)
        until(lambda: connection.state is WATCHED)
        with bob._host.event_reader.reading:  # bob reads nothing in the meantime
            for number in range(8):
                alice.whisper(bob, b"%d" % number, body)
            assert connection.is_at_byte_limit
            last = pool.submit(alice.whisper, bob, b"8", body)
            until(lambda: connection.is_awaited)
        assert receive(bob, 9) == list(range(9))
        assert last.result(PATIENCE)
        assert connection.window is ACCEPTING
        assert not alice._host.ask(lambda machine: machine.directory.by_id[bob.uuid].queue)


def test_threads_send_large_messages_to_two_nodes_at_once(monkeypatch):
    """The socket buffers take only a part of each message. Both threads must write the rest, whichever is first."""
    push, both_sent = links.DirectLinks.push, threading.Barrier(2)

    def push_after_both(self):
        with suppress(threading.BrokenBarrierError):  # a quick reader may leave room for a whole message
            both_sent.wait(1.0)
        push(self)

    body = bytes(900_000)
    with meeting("alice", "bob", "carl") as (alice, *others), ThreadPoolExecutor(2) as pool:
        for other in others:
            connected(alice, other)
        monkeypatch.setattr(links.DirectLinks, "push", push_after_both)
        list(pool.map(lambda other: alice.whisper(other, body), others))
        for other in others:
            assert expect(other, zyre.Whisper).content == (body,)


def test_a_goodbye_comes_after_the_last_messages(alice, bob):
    connected(alice, bob)
    for number in range(200):
        alice.whisper(bob, b"%d" % number)
    alice.stop()
    assert receive(bob, 200) == list(range(200))
    assert expect(bob, zyre.Exit).reason == "left"


@pytest.mark.only_on_linux("has no abstract Unix domain sockets")
def test_strangers_cannot_use_an_offer(unpair, request, monkeypatch):
    """Connections without the secret are closed, and the right one still comes about."""
    unpair()
    alice, bob = request.getfixturevalue("pair")
    made = []
    offer = meetings.Opener.offer

    def spy(self, *arguments, **options):
        found = offer(self, *arguments, **options)
        made.append(found)
        for proof in (GREETING + bytes(SECRET_SIZE), b"GET / HTTP/1.1\r\n\r\n" + bytes(40)):
            stranger = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
            stranger.settimeout(PATIENCE)
            stranger.connect("\0" + decode_offer(found).name)
            stranger.send(proof)
            strangers.append(stranger)
        return found

    strangers = []
    monkeypatch.setattr(meetings.Opener, "offer", spy)
    connected(alice, bob)
    assert made
    for stranger in strangers:
        with stranger, suppress(ConnectionResetError):
            assert stranger.recv(100) == b"", "a stranger gets no answer"


def test_an_offer_may_be_withdrawn_while_the_peer_uses_it(alice, bob, monkeypatch, caplog):
    find, withdrawn = meetings.Opener._find_offer, []

    def find_and_withdraw(self, proof):
        link, offered = find(self, proof)
        withdrawn.append(self.withdraw(link))
        return link, offered

    monkeypatch.setattr(meetings.Opener, "_find_offer", find_and_withdraw)
    alice.whisper(bob, b"0")
    until(lambda: any(withdrawn), "the peer's attempt to connect")
    alice.whisper(bob, b"1")
    assert receive(bob, 2) == [0, 1]
    until(lambda: not alice._host._direct._opener._attempts, "the end of the attempt")
    assert not caplog.records


def test_nodes_that_cannot_connect_stay_on_zeromq(monkeypatch):
    monkeypatch.setattr(meetings, "ways_to", lambda *place: ())
    with meeting("alice", "bob") as (alice, bob):
        for number in range(100):
            alice.whisper(bob, b"%d" % number)
        assert receive(bob, 100) == list(range(100))
        until(lambda: alice._host.ask(lambda machine: machine.directory.by_id[bob.uuid].direct.phase is Phase.IDLE))
        assert connection_of(alice, bob) is None


def test_a_slow_reader_slows_its_sender_and_loses_nothing():
    limits = zyre.Limits(link_messages=200, link_bytes=1 << 20, mailbox_messages=300, mailbox_patience=60.0)
    with meeting("alice", "bob", config=zyre.NodeConfig(limits=limits)) as (alice, bob):
        connected(alice, bob)
        body = bytes(2000)
        sent = 0
        with suppress(zyre.WouldBlock):
            while sent < 20_000:
                alice.whisper_nowait(bob, b"%d" % sent, body)
                sent += 1
        assert sent < 20_000, "the sender is never told to wait"
        assert receive(bob, sent) == list(range(sent))


def test_nodes_on_two_computers_use_tcp_at_a_port_that_firewalls_admit(port, monkeypatch):
    monkeypatch.setattr(ZmqTransport, "is_own_address", lambda transport, host: False)
    with meeting("alice", "bob", port=port) as (alice, bob):
        connection = connected(alice, bob)
        assert connection.socket.family in (socket.AF_INET, socket.AF_INET6)
        assert {connection.socket.getsockname()[1], connection.socket.getpeername()[1]} & set(peer_ports(port))
        assert alice.peers[bob.uuid].link == "direct"
        body = bytes(range(250)) * 3600
        alice.whisper(bob, body)
        assert expect(bob, zyre.Whisper).content == (body,)
        connection.socket.shutdown(socket.SHUT_RDWR)
        for number in range(50):
            alice.whisper(bob, b"%d" % number)
        assert receive(bob, 50) == list(range(50))


def test_a_peer_that_cannot_be_accepted_stays_on_zeromq(alice, bob, monkeypatch):
    """A regression: without a free descriptor, the engine thread tried again and again, for five seconds."""
    attempts = []

    def accept(self):
        attempts.append(self)
        raise OSError(errno.EMFILE, "too many open files")

    monkeypatch.setattr(socket.socket, "accept", accept)
    alice.whisper(bob, b"0")
    until(lambda: attempts)
    until(lambda: attempts[0].fileno() < 0, "the end of the listening socket")
    assert len(attempts) < 20, "a few for each offer, but not thousands"
    alice.whisper(bob, b"1")
    assert receive(bob, 2) == [0, 1]


@pytest.mark.only_on_linux("does not drop packets for a full listener")
def test_a_node_waits_for_a_connection_that_takes_time(engine):
    """Regression test: the node gave up unless the connection was there at once, as only on one computer."""
    offering, accepting, results = Offering(), Accepting(), []
    accepting.take(offering.offer(0, ""))
    opening = meetings.Opener(threading.Lock(), list, 0, results.append)
    opening.engine = engine
    with socket.create_server(("127.0.0.1", 0), backlog=0) as listener:
        listener.settimeout(PATIENCE)
        with socket.create_connection(listener.getsockname()):
            place = (*listener.getsockname(), "")
            engine.call(lambda: opening.dial(1, accepting, lambda connection, keys: connection.close(), place))
            engine.call(lambda: None)
            engine.call(lambda: None)
            assert results == []
            listener.accept()[0].close()
        with listener.accept()[0] as connection:
            assert offering.is_meant_by(connection.recv(100))
        until(lambda: results == [1])


@pytest.mark.not_on_windows("has no select.poll, so only the engine's thread reads")
def test_a_sender_of_large_messages_reads_the_acknowledgements_itself(alice, bob, monkeypatch):
    connected(alice, bob)
    settle, threads = links.DirectLinks.settle, set()
    monkeypatch.setattr(
        links.DirectLinks, "settle", lambda *some: threads.add((some[0], threading.get_ident())) or settle(*some)
    )
    reader = threading.Thread(target=lambda: expect(bob, zyre.Whisper, content=(b"end",)))
    reader.start()

    def send_more():
        for _ in range(10):
            alice.whisper(bob, bytes(1 << 20))
        return (alice._host._direct, threading.get_ident()) in threads

    until(send_more)
    alice.whisper(bob, b"end")
    reader.join()
    bob.whisper(alice, b"answer")
    expect(alice, zyre.Whisper, content=(b"answer",))


@pytest.mark.parametrize("is_near", [True, False])
@needs_link_local
@pytest.mark.veth
def test_nodes_that_have_met_by_ipv6_get_a_connection(monkeypatch, is_near):
    """Regression test: a node with a selected interface listened only at the IPv4 address of this interface."""
    if not is_near:
        monkeypatch.setattr(ZmqTransport, "is_own_address", lambda transport, host: False)
    with zyre.Node("alice", port=0, interface="va") as alice, zyre.Node("bob", port=0, interface="va") as bob:
        addresses = [one.address for one in bob._host.transport._locality.interfaces if one.is_ipv6]
        if not addresses:
            pytest.skip("this system has no IPv6 between computers")
        alice.connect(f"tcp://[{addresses[0]}]:{bob.endpoint.rpartition(':')[2]}")
        until(lambda: alice.peers and bob.peers)
        family = connected(alice, bob).socket.family
        assert (family != socket.AF_INET6) == (is_near and links.IS_LINUX)
