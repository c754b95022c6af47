"""What only ``zyre.pyre`` does: it hands out its node, bounds its queue, and forgives some calls."""

import subprocess
import sys
import threading
import uuid
from functools import partial

import pytest
import zmq

import zyre
from tests.support.nodes import DeafPeer, until
from tests.support.patience import PATIENCE
from zyre.pyre import Pyre, PyreEvent
from zyre.pyre.zactor import ZActor
from zyre.services.runtime import runtime_of

pytestmark = pytest.mark.slow


def events_until(node, last):
    """The type and the last frame of each event, up to the whisper ``last``."""
    events = []
    while (frames := node.recv())[-1] != last:
        events.append((frames[0], frames[-1]))
    return events


def forwarders():
    return [thread for thread in threading.enumerate() if thread.name == "zyre-pyre"]


def fill_the_inbox(sender, receiver, count=1000):
    for number in range(count):
        sender.whisper(receiver.uuid(), b"%d" % number)
    until(lambda: sender.node.fates(receiver.uuid()).delivered >= count)


def test_the_node_publishes_calls_and_shares_state_beside_the_inbox(meet):
    ann, ben = meet()
    ben.node.function(abs)
    readings = ben.node.subscribe("climate/*")
    ann.shout("CHAT", b"before")
    assert ann.node.call("abs", -2) == 2
    until(lambda: ann.node.publish("climate/kitchen", 21.5))
    assert readings.get(PATIENCE).value == 21.5
    ann.node.state("CHAT")["light"] = "on"
    until(lambda: ben.node.state("CHAT").get("light") == "on")
    ann.whisper(ben.uuid(), b"end")
    assert events_until(ben, b"end") == [(b"SHOUT", b"before")]


def test_the_groups_of_services_are_hidden(meet):
    ann, ben = meet()
    for node in (ann, ben):
        node.node.join("zyre.example")
    until(lambda: "zyre.example" in ben.node.peer_groups)
    ben.node.state("settings")
    until(lambda: ann.peers_by_group("settings"))
    ben.leave("settings")  # the program has not joined it, so the state stays in it
    assert ann.node.shout("settings", b"not for the program") == ann.node.shout("zyre.example", b"nor this") == 1
    ann.whisper(ben.uuid(), b"end")
    assert events_until(ben, b"end") == []
    assert (ben.own_groups(), ben.peer_groups()) == (["CHAT"], ["CHAT"])
    assert ben.peer_headers(ann.uuid()) == {"role": "of ann"}
    assert "settings" in ben.node.groups


def test_requests_of_services_do_not_reach_the_inbox(meet, tmp_path):
    ann, ben = meet()
    (file := tmp_path / "photo").write_bytes(b"1")
    (transfer := ann.node.files.send(ben.uuid(), file)).wait(PATIENCE)
    assert list(transfer.results.values()) == ["refused"]
    with pytest.raises(zyre.ZyreError):
        ann.node.request(ben.uuid(), "missing", timeout=1)
    ann.whisper(ben.uuid(), b"end")
    assert events_until(ben, b"end") == []


def test_a_message_without_frames_has_an_empty_one(meet):
    ann, ben = meet()
    ann.node.whisper(ben.uuid())
    assert ben.recv()[3:] == [b""]


def test_a_failing_handler_is_logged_and_later_events_arrive(meet, caplog):
    ann, ben = meet()
    ben.node.on(zyre.Shout)(lambda event: 1 / 0)
    ann.shout("CHAT", b"fails")
    ann.whisper(ben.uuid(), b"end")
    assert events_until(ben, b"end") == []
    assert "ZeroDivisionError" in caplog.text


def test_settings_that_come_too_late(create, caplog):
    node = create(Pyre, "ann")
    underneath = node.node
    with pytest.raises(zyre.UsageError, match=r"call set_port\(\) before"):
        node.set_port(1)
    node.start()
    node.set_name("ben")
    assert (node.node, node.name()) == (underneath, "ann")
    assert "set_name() has no effect after start()" in caplog.text


def test_the_warning_of_set_interface_names_the_variable(create, caplog):
    create(Pyre).set_interface("eth0")
    assert "set ZYRE_INTERFACE" in caplog.text


def test_names_and_headers_may_have_any_letters(create):
    """pyre truncates them."""
    ann, ben = create(Pyre, "änn"), create(Pyre)
    ann.set_header("größe", "groß")
    ann.start()
    ben.start()
    enter = PyreEvent(ben)
    assert (enter.peer_name, enter.headers) == ("änn", {"größe": "groß"})


def test_second_calls_of_start_and_stop_do_nothing(create):
    node = create(Pyre)
    for call in (node.start, node.start, node.stop, node.stop):
        call()
    assert [event.type for event in node.recent_events()] == ["STOP"]


def test_a_text_is_refused_where_bytes_belong_and_the_node_works_on(meet):
    ann, ben = meet()
    with pytest.raises(TypeError):
        ann.shout("CHAT", "text")
    ann.shout("CHAT", b"bytes")
    assert ben.recv()[4:] == [b"bytes"]
    assert ann.peer_headers(uuid.uuid4()) == {}


def test_two_threads_send_while_a_third_reads(meet):
    ann, ben = meet()

    def send(name):
        for number in range(2000):
            ann.shout("CHAT", [name, b"%d" % number])
            assert ann.peers() == [ben.uuid()]

    threads = [threading.Thread(target=send, args=(name,)) for name in (b"a", b"b")]
    for thread in threads:
        thread.start()
    received = [ben.recv()[4:] for _ in range(4000)]
    for name in (b"a", b"b"):
        assert [int(number) for sender, number in received if sender == name] == list(range(2000))
    for thread in threads:
        thread.join(PATIENCE)


@pytest.mark.usefixtures("patient_senders")
def test_a_slow_reader_loses_messages_with_a_warning_and_keeps_its_peers(meet, caplog):
    ann, ben = meet()
    block, sent = bytes(100_000), 0
    while not ben.node.statistics().dropped.get("mailbox_full"):
        assert sent < 5000, "the queue has taken 500 MB"
        ann.whisper(ben.uuid(), [b"%d" % sent, block])
        sent += 1
    ann.join("LATER")
    numbers = []
    while (frames := ben.recv())[0] == b"WHISPER":
        numbers.append(int(frames[3]))
    assert frames[0] == b"JOIN"
    ben.stop()
    while (frames := ben.recv())[0] == b"WHISPER":
        numbers.append(int(frames[3]))
    assert numbers == sorted(set(numbers))
    assert 256 < len(numbers) < sent
    assert "'ben' has lost about" in caplog.text


def send_until(condition, send):
    block = bytes(100_000)
    for _ in range(5000):
        if condition():
            return
        send(block)
    pytest.fail("the queue has taken 500 MB")


@pytest.mark.usefixtures("patient_senders")
def test_a_program_that_never_reads_is_warned_and_can_still_send(meet, caplog):
    ann, ben = meet()
    send_until(lambda: ben.node.statistics().dropped.get("mailbox_full"), partial(ann.shout, "CHAT"))
    until(lambda: "messages of 'ann' are dropped" in caplog.text)
    ben.shout("CHAT", b"still here")
    assert ann.recv()[4:] == [b"still here"]


def test_a_sender_is_warned_when_a_peer_accepts_nothing(create, caplog):
    ann = create(Pyre, "ann")
    ann.start()
    with DeafPeer(ann.endpoint(), groups=["CHAT"]):
        until(lambda: ann.peers_by_group("CHAT"))
        send_until(lambda: "'ann' drops messages" in caplog.text, partial(ann.shout, "CHAT"))
        assert ann.node.statistics().dropped["peer_slow"]


def test_stop_returns_with_a_full_inbox_and_the_rest_can_be_read(meet):
    ann, ben = meet()
    fill_the_inbox(ann, ben)
    ben.stop()
    assert [int(ben.recv()[3]) for _ in range(1000)] == list(range(1000))
    assert ben.recv()[0] == b"STOP"


def test_the_thread_of_a_full_inbox_ends_when_the_program_drops_the_node(create, port):
    ann, ben = create(Pyre, "ann"), Pyre("ben")
    ben.set_port(port)
    ann.start()
    ben.start()
    ann.recv()
    fill_the_inbox(ann, ben)
    ben.stop()
    assert len(forwarders()) == 2
    del ben
    until(lambda: len(forwarders()) == 1)


@pytest.mark.parametrize("ending", ["", "ben.stop()"])
def test_a_program_with_a_full_inbox_ends_also_if_it_forgets_stop(port, ending):
    program = f"""
import time
from zyre.pyre import Pyre
ann, ben = Pyre(), Pyre()
for node in ann, ben:
    node.set_port({port})
    node.start()
ann.recv()
for _ in range(1000):
    ann.whisper(ben.uuid(), b"unread")
while ann.node.fates(ben.uuid()).delivered < 1000:
    time.sleep(0.01)
{ending}
"""
    done = subprocess.run([sys.executable, "-W", "error", "-c", program], capture_output=True, timeout=2 * PATIENCE)
    assert (done.returncode, done.stderr) == (0, b"")


def test_ten_nodes_hear_each_other(create):
    nodes = [create(Pyre) for _ in range(10)]
    for node in nodes:
        node.join("ALL")
        node.start()
    until(lambda: all(len(node.peers_by_group("ALL")) == 9 for node in nodes), timeout=3 * PATIENCE)
    for node in nodes:
        node.shout("ALL", b"hello")
    for node in nodes:
        senders = [frames[1] for frames in (node.recv() for _ in range(3 * 9)) if frames[0] == b"SHOUT"]
        assert sorted(senders) == sorted(other.uuid().bytes for other in nodes if other is not node)


def test_an_actor_that_fails_at_once_does_not_block_its_creator(monkeypatch):
    failures = []
    monkeypatch.setattr(threading, "excepthook", lambda failure: failures.append(failure.exc_type))
    with zmq.Context() as context:
        actor = ZActor(context, lambda context, pipe: 1 / 0)
        actor.destroy()
        actor.thread.join(PATIENCE)
    assert failures == [ZeroDivisionError]


def test_importing_zyre_does_not_load_the_package():
    code = "import sys, zyre; assert 'zyre.pyre' not in sys.modules; zyre.pyre.Pyre; assert 'pyre' not in sys.modules"
    assert subprocess.run([sys.executable, "-c", code], timeout=PATIENCE).returncode == 0


def test_reading_ends_after_stop(create):
    ann = create(Pyre, "ann")
    ann.start()
    ann.stop()
    assert [event.type for event in ann.events()] == ["STOP"]
    assert list(ann.events()) == list(ann.recent_events()) == []
    ann.inbox.rcvtimeo = -1
    with pytest.raises(zmq.ZMQError, match="after the STOP event"):
        ann.recv()


def test_each_read_from_a_full_inbox_shows_the_node_that_the_program_reads(meet):
    ann, ben = meet()
    fill_the_inbox(ann, ben)
    queue = runtime_of(ben.node).host.event_queue
    for _ in range(20):
        marker = queue.read_marker
        ben.recv()
        assert queue.read_marker != marker
