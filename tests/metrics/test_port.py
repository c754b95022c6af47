"""One port for all processes of a computer."""

import asyncio
import json
import re
import socket
import subprocess
import sys
import threading
import urllib.error
import urllib.request
from contextlib import contextmanager
from unittest.mock import AsyncMock, Mock

import pytest

import zyre
import zyre.metrics
from tests.cli.command import Command
from tests.peers.harness import unused_port
from tests.support.nodes import meeting, until
from tests.support.patience import PATIENCE
from zyre.metrics import Metrics
from zyre.metrics.collector import collect
from zyre.metrics.families import Report, Row, Sample
from zyre.metrics.port import SharedPort
from zyre.metrics.server import Server, _Process

PROGRAM = """
import sys, zyre, zyre.metrics
with zyre.Node(sys.argv[1], port=int(sys.argv[2]), interface="lo") as node:
    zyre.metrics.serve(node, port=int(sys.argv[3]))
    print("ready", flush=True)
    sys.stdin.read()
"""


@pytest.fixture
def http():
    return unused_port()  # not one that the system assigns to outgoing connections


#: A program that has forked, as ``multiprocessing`` does. The forked process goes on after the end of its parent.
FORKING = PROGRAM.replace("    print", "    import os\n    if os.fork() == 0:\n        sys.stdin.read()\n    print")


@contextmanager
def program(name, port, http, source=PROGRAM):
    command = [sys.executable, "-c", source, name, str(port), str(http)]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:
        assert process.stdout.readline() == "ready\n"
        try:
            yield process
        finally:
            process.kill()


def get(http, path="/metrics"):
    """The answer, or nothing while no process answers."""
    try:
        with urllib.request.urlopen(f"http://127.0.0.1:{http}{path}", timeout=PATIENCE) as answer:
            return str(answer.read().decode())
    except ConnectionError, urllib.error.URLError:
        return ""


def has_all(text, names):
    return all(f'zyre_nodes{{node="{name}"}} 1' in text for name in names)


@pytest.mark.full
def test_one_port_answers_for_all_processes_and_outlives_each(http, port):
    """client_python#667: the second process of a computer said "address already in use"."""
    with program("first", port, http) as first, program("second", port, http), program("third", port, http):
        with zyre.Node("here", port=port, interface="lo") as node, zyre.metrics.serve(node, port=http) as metrics:
            names = ["first", "second", "third", "here"]
            until(lambda: has_all(get(http), names), "all nodes")
            until(lambda: 'zyre_processes{kind="answering"} 4' in get(http), "all processes")
            assert not metrics.is_answering
            first.kill()
            until(lambda: 'zyre_processes{kind="answering"} 3' in get(http), "another process took over")
            until(lambda: has_all(get(http), names[1:]), "the other nodes")
            assert 'node="first"' not in get(http)
        until(lambda: 'zyre_processes{kind="answering"} 2' in get(http), "the others go on")


@pytest.mark.full
def test_a_forked_process_does_not_keep_the_port(http, port):
    with program("parent", port, http, FORKING) as parent, program("next", port, http):
        until(lambda: 'node="next"' in get(http), "both answer")
        parent.kill()
        until(lambda: 'zyre_processes{kind="answering"} 1' in get(http), "the other process took over")
        assert 'node="next"' in get(http)


@contextmanager
def like_a_program(name, http, *hosts):
    """Serve a node with a thread of its own, as another process would."""
    with zyre.Node(name, port=0, interface="lo") as node, Metrics(http, hosts) as metrics:
        metrics._add(node)
        metrics._start()
        yield node, metrics


def test_the_program_with_most_addresses_answers_for_all(http):
    with like_a_program("inside", http) as (_, inside):
        with like_a_program("open", http, "0.0.0.0") as (node, wide):
            until(lambda: has_all(get(http), ["inside", "open"]), "the other program followed")
            assert (inside.is_answering, wide.is_answering, node.headers["X-METRICS"]) == (False, True, str(http))
            wide.close()
            assert "X-METRICS" not in node.headers
        until(lambda: 'node="inside"' in get(http), "the first program has the port again")


def test_the_numbers_of_a_node(http):
    with meeting("ann", "ben", groups=["CREW"]) as (ann, ben), zyre.metrics.serve(ann, port=http):
        for _ in range(2):
            assert zyre.metrics.serve(ben, port=http).is_answering, "a second node uses the same thread"
        assert has_all(text := get(http), ["ann", "ben"]), "each is counted once"
        # To Prometheus, a series that begins with 1 has not grown: alerts would miss the first crash and loss.
        assert 'zyre_exits_total{reason="crashed"} 0\n' in text
        assert 'zyre_messages_dropped_total{node="ann",reason="mailbox_full"} 0\n' in text
        for _ in range(5):
            ann.whisper(ben, b"hello")
        until(lambda: 'zyre_peer_messages_total{peer="ben",kind="sent"} 5' in get(http))
        until(lambda: 'zyre_peer_messages_total{peer="ann",kind="received"} 5' in get(http))
        until(lambda: 'zyre_deliveries_total{node="ann",kind="delivered"} 5' in get(http))
        assert 'zyre_group_members{group="CREW"} 2' in get(http)
        unread = re.search(r'zyre_unread_events\{node="ben"\} (\d+)', get(http))
        assert int(unread[1]) >= 5, "events of presence may be among them"
        ben.stop()
        until(lambda: 'zyre_exits_total{reason="left"} 1' in get(http))
        assert 'node="ben"' not in get(http)


def test_the_groups_of_a_node_itself_are_always_listed(http):
    with meeting("ann", "ben") as (ann, ben), zyre.metrics.serve(ann, port=http):
        ann.join("zoo")
        for number in range(50):
            ben.join(f"G{number}")
        until(lambda: 'zyre_group_members{group="G0"} 1' in get(http))
        assert 'zyre_group_members{group="zoo"} 1' in get(http)


def test_the_port_is_free_when_the_nodes_have_stopped(http):
    with zyre.Node(port=0, interface="lo") as node:
        metrics = zyre.metrics.serve(node, port=http)
    until(lambda: not metrics._thread.is_alive(), "the thread ended")
    with socket.create_server(("127.0.0.1", http)):
        pass


def test_a_node_is_served_that_starts_while_the_metrics_of_the_last_one_end(http, monkeypatch):
    ending, added = threading.Event(), threading.Event()
    withdraw, add = SharedPort._withdraw, Metrics._add

    def withdraw_slowly(port):
        ending.set()
        added.wait(PATIENCE)
        withdraw(port)

    def add_and_tell(metrics, node):
        try:
            return add(metrics, node)
        finally:
            added.set()

    monkeypatch.setattr(SharedPort, "_withdraw", withdraw_slowly)
    with zyre.Node("first", port=0, interface="lo") as node:
        zyre.metrics.serve(node, port=http)
        monkeypatch.setattr(Metrics, "_add", add_and_tell)
    assert ending.wait(PATIENCE)
    with zyre.Node("second", port=0, interface="lo") as node, zyre.metrics.serve(node, port=http):
        until(lambda: 'zyre_nodes{node="second"} 1' in get(http), "the second node")


def test_a_port_of_another_program_is_an_error(http):
    with zyre.Node(port=0, interface="lo") as node, socket.create_server(("127.0.0.1", http)) as other:

        def answer():
            connection, _ = other.accept()
            with connection:
                connection.recv(4096)
                connection.sendall(b"HTTP/1.1 404 Not Found\r\n\r\n")

        thread = threading.Thread(target=answer)
        thread.start()
        with pytest.raises(zyre.AddressInUse, match="choose another port"):
            zyre.metrics.serve(node, port=http)
        thread.join()


def test_wrong_arguments_are_refused(http):
    node = zyre.Node(port=0, interface="lo")
    with pytest.raises(zyre.NodeNotStarted):
        zyre.metrics.serve(node)
    with node:
        for options in ({"host": "cam2"}, {"host": "198.51.100.1"}, {"port": 0}, {"port": "5669"}):
            with pytest.raises(zyre.InvalidConfig):
                zyre.metrics.serve(node, **{"port": http, **options})
        with zyre.metrics.serve(node, port=http), pytest.raises(zyre.UsageError, match="first call"):
            zyre.metrics.serve(node, port=http, host="0.0.0.0")


def test_clients_that_speak_nonsense_or_nothing_keep_nobody_out(http):
    with zyre.Node("here", port=0, interface="lo") as node, zyre.metrics.serve(node, port=http):
        idle = [socket.create_connection(("127.0.0.1", http)) for _ in range(40)]
        try:
            for request, answer in {
                "\0" * 100_000: b"",
                "HELLO": b"",
                "GET / ZRE/1.1": b"",
                "GET /processes HTTP/1.1": b"HTTP/1.1 404",
                "POST / HTTP/1.1": b"HTTP/1.1 405",
                "GET / HTTP/1.1": b"HTTP/1.1 200",
            }.items():
                with socket.create_connection(("127.0.0.1", http)) as client:
                    try:
                        client.sendall(f"{request}\r\n\r\n".encode())
                        assert client.recv(12) == answer
                    except ConnectionError:
                        assert not answer
            assert [entry["targets"] for entry in json.loads(get(http, "/targets"))] == [[f"127.0.0.1:{http}"]]
            assert 'zyre_nodes{node="here"} 1' in get(http)
        finally:
            for client in idle:
                client.close()


@pytest.mark.full
def test_the_command(http, port):
    with (
        zyre.Node("$(reboot)\x1b[31m", port=port, interface="lo", groups=["CAMERAS"]),
        Command("metrics", "--json", "--http", http, "--port", port, "--interface", "lo") as command,
    ):
        record = json.loads(command.wait_for("metrics"))
        assert record["url"] == f"http://127.0.0.1:{http}/metrics"
        until(lambda: 'zyre_group_members{group="CAMERAS"} 1' in get(http))
        assert "\x1b" not in get(http)
        command.interrupt()
        assert command.end() == (130, "")


@pytest.mark.parametrize("host", ["::1", "127.0.0.2"])
@pytest.mark.not_on_macos("has only 127.0.0.1 on loopback")
def test_every_loopback_address_can_be_served(http, host):
    """Regression test: the metrics could be read only at 127.0.0.1."""
    with zyre.Node("here", port=0, interface="lo") as node, zyre.metrics.serve(node, port=http, host=host):
        assert zyre.metrics.serve(node, port=http) is zyre.metrics.serve(node, port=http, host=host)
        with socket.create_connection((host, http), PATIENCE) as client:
            client.sendall(b"GET /metrics HTTP/1.0\r\n\r\n")
            assert client.recv(15) == b"HTTP/1.1 200 OK"
        assert 'zyre_nodes{node="here"} 1' in get(http)
        assert "X-METRICS" not in node.headers, "no other computer can read them"


@pytest.mark.not_on_macos("has only 127.0.0.1 on loopback")
def test_another_address_than_that_of_the_process_with_the_port_is_a_warning(http, caplog):
    with like_a_program("first", http, "127.0.0.2"), like_a_program("second", http, "127.0.0.3"):
        assert "listens at 127.0.0.2, not at 127.0.0.3" in caplog.text


def test_a_port_that_is_lost_later_causes_one_warning_and_rare_attempts(caplog, monkeypatch):
    shared, pauses = SharedPort(5669, (), list), AsyncMock(side_effect=[None] * 60 + [asyncio.CancelledError])
    shared._has_begun, shared._listen, shared._join = True, *(AsyncMock(return_value=False) for _ in range(2))
    monkeypatch.setattr("zyre.metrics.port.asyncio", Mock(sleep=pauses))
    with pytest.raises(asyncio.CancelledError):
        asyncio.run(shared.run(print))
    assert [call.args[0] for call in pauses.call_args_list] == 49 * [0.02] + 12 * [5.0]
    assert len(caplog.messages) == 1


async def test_a_process_that_does_not_answer_counts_as_silent(monkeypatch):
    monkeypatch.setattr("zyre.metrics.server._REPORT_TIMEOUT", 0)
    server, process = Server(5669, (), Report), _Process(Mock(), Mock())
    server._processes[process], process.report = None, Report((Sample("", Row("zyre_nodes", ("frozen",)), 7),))
    for _ in range(2):
        counts = {row.labels[0]: value for row, value in (await server._collect()).items()}
        assert counts == {"answering": 1, "silent": 1, "frozen": 7}, "its last numbers stay"
    process.answered.set()
    await server._collect()
    assert process.writer.write.call_count == 2, "it is asked again only after its answer"


@pytest.mark.not_under_wine("lets a UDP socket bind to the address of another computer")
async def test_the_targets_are_this_computer_and_the_other_ones_that_announce_metrics(lan):
    node, camera, _ = lan.node("here"), lan.node("cam", headers={"X-METRICS": "80"}), lan.node("private")
    lan.settle()
    assert collect([node]).targets == ((f"{camera.endpoint.split(':')[1].strip('/')}:80", "cam"),)
    announced = dict.fromkeys(["198.51.100.7:80", "127.0.0.1:80", "[::1]:80", "cam.invalid:80"], "cam")
    answer = await Server(5669, (), lambda: Report((), tuple(announced.items())))._respond("GET", "/targets", "::1")
    listed = [entry["targets"] for entry in json.loads(answer.partition(b"\r\n\r\n")[2])]
    assert listed == [["[::1]:5669"], ["198.51.100.7:80"], ["cam.invalid:80"]]


async def test_an_async_node_can_be_served(http):
    async with zyre.AsyncNode("task", port=0, interface="lo") as node:
        with zyre.metrics.serve(node, port=http):
            assert 'zyre_nodes{node="task"} 1' in await asyncio.to_thread(get, http)
