"""Tests for all implementations of a transport. They show that the simulated one behaves like the real one."""

import pytest

from tests.conformance.stations import ModelledBench, RealBench
from zyre.errors import AddressInUse, NoInterface
from zyre.wire import zre

pytestmark = [pytest.mark.lan, pytest.mark.veth]

MANY = 500
#: Starts like a message from which a transport learns the sender of a connection.
PING = zre.pack_header(zre.PING, 1)


@pytest.fixture(params=[ModelledBench, RealBench], ids=["modelled", "pyzmq"])
def bench(request):
    made = request.param()
    yield made
    made.close()


def beacon(text):
    """Return a datagram that looks like a beacon, because the kernel's packet filter may drop others."""
    return b"ZRE\x01" + text.ljust(18)


def numbers(first, last):
    return [b"%d" % number for number in range(first, last)]


# -- opening and closing -----------------------------------------------------------------------------------------------


def test_open_says_where_it_is(bench):
    locality = bench.station().locality
    assert locality.bound.is_tcp
    assert locality.bound.port > 0
    assert locality.beacon_port == locality.bound.port
    assert locality.interfaces
    assert any(interface.broadcast for interface in locality.interfaces)


def test_a_wanted_port_is_taken(bench):
    port = bench.unused_tcp_port()
    locality = bench.station(tcp_port=port).locality
    assert locality.bound.port == port


def test_a_port_in_use_is_told_and_leaves_nothing_open(bench):
    port = bench.unused_tcp_port()
    first = bench.station(tcp_port=port)
    second = bench.station(tcp_port=port, opened=False)
    with pytest.raises(AddressInUse):
        second.open()
    second.transport.broadcast(beacon(b"nobody"))
    first.transport.broadcast(beacon(b"first"))
    bench.wait(lambda: first.datagrams)
    assert [data for data, _ in first.datagrams] == [beacon(b"first")]
    first.transport.close()
    again = first.again()
    assert again.locality.bound.port == port


def test_an_unknown_interface_is_told(bench):
    with pytest.raises(NoInterface):
        bench.station(interface="no-such-interface")


def test_closing_twice_or_before_opening_does_nothing(bench):
    never = bench.station(opened=False)
    never.transport.close()
    once = bench.station()
    once.links.open_link(1, once.endpoint)
    once.transport.close()
    once.transport.close()


# -- links -------------------------------------------------------------------------------------------------------------


def test_messages_arrive_whole_in_order_and_under_the_sender_s_identity(bench):
    sender, receiver = bench.linked()
    messages = [(b"first", *[b"x" * (size % 7 * size) for size in range(number % 5)]) for number in range(MANY)]
    messages += [(b"big", b"y" * 300_000, b"", b"z" * 70_000)]
    for message in messages:
        assert sender.links.send(1, message)
    bench.wait(lambda: len(receiver.messages) == len(messages))
    assert [tuple(frames[1:]) for frames in receiver.messages] == messages
    assert {frames[0] for frames in receiver.messages} == {b"\x01" + sender.identity}


def test_two_links_are_two_ways(bench):
    sender, one, other = bench.station(), bench.station(), bench.station()
    sender.links.open_link(1, one.endpoint)
    sender.links.open_link(2, other.endpoint)
    sender.links.send(2, (b"to the other",))
    sender.links.send(1, (b"to the one",))
    bench.wait(lambda: one.messages and other.messages)
    assert (one.bodies, other.bodies) == ([b"to the one"], [b"to the other"])


def test_a_link_can_lead_to_its_own_station(bench):
    station = bench.station()
    station.links.open_link(1, station.endpoint)
    station.links.send(1, (b"self",))
    bench.wait(lambda: station.messages)
    assert station.messages == [[b"\x01" + station.identity, b"self"]]


def test_messages_sent_before_the_receiver_starts_arrive(bench):
    sender, receiver = bench.linked_to_absent()
    for body in numbers(0, 20):
        assert sender.links.send(1, (body,))
    receiver.open()
    bench.wait(lambda: len(receiver.messages) == 20)
    assert receiver.bodies == numbers(0, 20)


@pytest.mark.parametrize(
    "endpoint", ["", "nonsense", "tcp://", "tcp://host", "tcp://10.77.0.1:", "udp://10.77.0.1:5", "tcp://é:1"]
)
def test_an_unusable_endpoint_is_refused(bench, endpoint):
    station = bench.station()
    assert not station.links.open_link(1, endpoint)
    assert station.links.send(1, (b"its HELLO",)), "the failure has been reported already"
    station.links.close_link(1, flush=True)


def test_an_unknown_host_name_is_accepted(bench):
    station = bench.station()
    assert station.links.open_link(1, "tcp://no-such-host.invalid:5")
    station.links.close_link(1, flush=False)


# -- full queues -------------------------------------------------------------------------------------------------------


def test_a_full_queue_refuses_whole_messages_and_tells_when_there_is_room(bench):
    sender, receiver = bench.linked_to_absent(link_messages=80)
    taken = [body for body in numbers(0, 100) if sender.links.send(1, (b"head", body))]
    assert taken == numbers(0, 8)
    assert not sender.links.send(1, (b"one frame",))
    assert sender.writable == []
    receiver.open()
    bench.wait(lambda: sender.writable)
    assert sender.writable == [1], "once"
    assert sender.links.send(1, (b"head", b"after"))
    bench.wait(lambda: b"after" in receiver.bodies)
    assert receiver.bodies == [*taken, b"after"]
    assert {len(frames) for frames in receiver.messages} == {3}


def test_a_slow_reader_fills_the_sender_s_queue(bench):
    sender, receiver = bench.station(link_messages=4), bench.station(inbox_messages=4)
    sender.links.open_link(1, receiver.endpoint)
    sender.links.send(1, (b"first",))
    bench.wait(lambda: receiver.messages)
    receiver.reading = False
    sent = 0
    refused = 0

    def filled():
        """Send until many attempts in a row are refused, since the link may send messages between two attempts."""
        nonlocal sent, refused
        if sender.links.send(1, (b"%d" % sent, b"x" * 200_000)):
            sent, refused = sent + 1, 0
        else:
            refused += 1
        return refused > 50

    bench.wait(filled, "the queue is full")
    assert sent >= 4
    receiver.reading = True
    bench.wait(lambda: len(receiver.messages) == 1 + sent)
    assert [frames[1] for frames in receiver.messages[1:]] == numbers(0, sent)
    bench.wait(lambda: sender.writable)
    assert sender.links.send(1, (b"after",))
    bench.wait(lambda: receiver.bodies[-1] == b"after")


def test_a_link_that_was_never_full_reports_nothing(bench):
    sender, receiver = bench.linked()
    for body in numbers(0, MANY):
        sender.links.send(1, (body,))
    bench.wait(lambda: len(receiver.messages) == MANY)
    assert sender.writable == []


def test_a_closed_link_reports_nothing(bench):
    sender, receiver = bench.linked_to_absent(link_messages=4)
    while sender.links.send(1, (b"x",)):
        pass
    sender.links.close_link(1, flush=False)
    receiver.open()
    sender.links.open_link(2, receiver.endpoint)
    sender.links.send(2, (b"fence",))
    bench.wait(lambda: b"fence" in receiver.bodies)
    assert sender.writable == []


# -- closing links -----------------------------------------------------------------------------------------------------


def test_a_link_closed_with_flush_delivers(bench):
    sender, receiver = bench.linked()
    for body in numbers(0, 100):
        sender.links.send(1, (body,))
    sender.links.close_link(1, flush=True)
    bench.wait(lambda: len(receiver.messages) == 100)
    assert receiver.bodies == numbers(0, 100)


def test_a_link_closed_with_flush_delivers_although_everything_closes(bench):
    sender, receiver = bench.linked()
    sender.links.send(1, (b"goodbye",))
    sender.links.close_link(1, flush=True)
    sender.transport.close()
    bench.wait(lambda: receiver.messages)
    assert receiver.bodies == [b"goodbye"]


def test_a_link_closed_without_flush_delivers_a_beginning_at_most(bench):
    sender, receiver = bench.linked()
    for body in numbers(0, MANY):
        sender.links.send(1, (body,))
    sender.links.close_link(1, flush=False)
    sender.links.open_link(2, receiver.endpoint)
    sender.links.send(2, (b"fence",))
    bench.wait(lambda: b"fence" in receiver.bodies)
    arrived = receiver.bodies[: receiver.bodies.index(b"fence")]
    assert arrived == numbers(0, len(arrived))


def test_closing_a_link_twice_or_an_unknown_one_does_nothing(bench):
    station = bench.station()
    station.links.open_link(1, station.endpoint)
    for flush in (True, False):
        station.links.close_link(1, flush)
        station.links.close_link(7, flush)


# -- restarts ----------------------------------------------------------------------------------------------------------


def test_a_link_finds_a_restarted_far_end_by_itself(bench):
    sender, receiver = bench.linked()
    sender.links.send(1, (b"before",))
    bench.wait(lambda: receiver.messages)
    receiver.transport.close()
    again = receiver.again()
    sent = 0

    def arrives():
        nonlocal sent
        sent += sender.links.send(1, (b"%d" % sent,))
        return bool(again.messages)

    bench.wait(arrives, "it connects again")
    sender.links.send(1, (b"last",))
    bench.wait(lambda: again.bodies[-1] == b"last")
    values = [int(body) for body in again.bodies[:-1]]
    assert values == list(range(values[0], sent)), "what is lost is lost at the beginning; nothing comes twice"


def test_a_restarted_sender_with_the_same_identity_is_received(bench):
    sender, receiver = bench.linked()
    sender.links.send(1, (b"before",))
    bench.wait(lambda: receiver.messages)
    sender.transport.close()
    again = sender.again()
    again.links.open_link(1, receiver.endpoint)
    again.links.send(1, (b"after",))
    bench.wait(lambda: len(receiver.messages) == 2)
    assert receiver.bodies == [b"before", b"after"]
    assert receiver.messages[0][0] == receiver.messages[1][0]


def test_a_new_link_of_the_same_sender_takes_the_place_of_the_old_one(bench):
    """A node does this when it greets a peer again; in libzmq the newest connection of an identity wins."""
    sender, receiver = bench.station(), bench.station()
    for link in range(1, 6):
        sender.links.open_link(link, receiver.endpoint)
        sender.links.send(link, (b"%d" % link,))
        bench.wait(lambda link=link: len(receiver.messages) == link)
        sender.links.close_link(link, flush=False)
    assert receiver.bodies == numbers(1, 6)


# -- lost connections and peer identities ----------------------------------------------------------------------------


def test_the_end_of_a_process_is_told(bench):
    one, other = bench.linked()
    one.links.send(1, (PING,))
    bench.wait(lambda: other.messages)
    assert other.lost == []
    one.transport.close()
    bench.wait(lambda: other.lost)
    assert other.lost == [b"\x01" + one.identity]


def test_the_end_is_told_behind_everything_said(bench):
    one, other = bench.linked()
    one.links.send(1, (PING,))
    bench.wait(lambda: other.messages)  # only now does the receiver know the sender on this connection
    for body in numbers(0, 100):
        one.links.send(1, (body,))
    one.links.close_link(1, flush=True)
    one.transport.close()
    bench.wait(lambda: other.lost and len(other.messages) == 101)
    assert other.lost == [b"\x01" + one.identity]


def test_a_peer_with_a_second_connection_is_not_lost(bench):
    one, other = bench.station(), bench.station()
    for link in range(1, 4):
        one.links.open_link(link, other.endpoint)
        one.links.send(link, (PING,))
        bench.wait(lambda link=link: len(other.messages) == link)
    one.links.close_link(1, flush=False)
    one.links.close_link(2, flush=False)
    one.links.send(3, (b"fence",))
    bench.wait(lambda: len(other.messages) == 4)
    assert other.lost == []


def test_an_open_port_is_reported_as_answered(bench):
    one, other = bench.linked()
    for _ in range(3):
        one.verdicts.clear()
        one.transport.probe(1, other.endpoint)
        bench.wait(lambda: one.verdicts)
        assert one.verdicts == [("answered", 1)]
    one.links.send(1, (b"fence",))
    bench.wait(lambda: other.messages)
    assert other.bodies == [b"fence"], "a look is no message"


def test_a_closed_port_is_reported_as_refused(bench):
    one, other = bench.linked()
    one.links.send(1, (PING,))
    bench.wait(lambda: other.messages)
    other.transport.close()

    def refused():
        one.transport.probe(1, other.endpoint)
        return ("refused", 1) in one.verdicts

    bench.wait(refused, "libzmq gives the port back a moment later")


def test_nothing_is_told_of_a_link_that_was_closed(bench):
    one, other = bench.station(), bench.station()
    for link in (1, 2):
        one.links.open_link(link, other.endpoint)
        one.transport.probe(link, other.endpoint)
    one.links.close_link(1, flush=False)
    bench.wait(lambda: one.verdicts)
    assert one.verdicts == [("answered", 2)]


# -- beacons -----------------------------------------------------------------------------------------------------------


def test_a_broadcast_reaches_all_stations_and_its_sender(bench):
    stations = [bench.station() for _ in range(4)]
    stations[0].transport.broadcast(beacon(b"here I am"))
    bench.wait(lambda: all(station.datagrams for station in stations))
    assert {data for station in stations for data, _ in station.datagrams} == {beacon(b"here I am")}


def test_a_datagram_tells_its_sender_s_address(bench):
    one, other = bench.station(), bench.station()
    for number in range(3):
        one.transport.broadcast(beacon(b"%d" % number))
        bench.wait(lambda number=number: len(other.datagrams) == number + 1)
    sources = {source for _, source in other.datagrams}
    assert len({address for address, _ in sources}) == 1
    for address, port in sources:
        assert address in {interface.address for interface in one.locality.interfaces}
        assert 0 < port != bench.port, "the beacon port belongs to no one node of a computer"


def test_a_closed_transport_hears_nothing(bench):
    one, other, closed = bench.station(), bench.station(), bench.station()
    closed.transport.close()
    one.transport.broadcast(beacon(b"x"))
    bench.wait(lambda: other.datagrams)
    assert closed.datagrams == []


def test_without_a_beacon_port_nothing_is_broadcast(bench):
    bench.port, port = 0, bench.port
    silent = bench.station()
    bench.port = port
    one = bench.station()
    silent.transport.broadcast(beacon(b"silence"))
    one.transport.broadcast(beacon(b"fence"))
    bench.wait(lambda: one.datagrams)
    assert [data for data, _ in one.datagrams] == [beacon(b"fence")]
