"""Each client follows the rules of a shared state: the later write wins, a lost update is reported, and a first read
waits."""

import json
import socket
import time
from types import SimpleNamespace

import pytest

import zyre
from tests.devices.boards import start_host
from tests.devices.raw import RawDevice
from tests.support.nodes import until
from tests.support.patience import PATIENCE

pytestmark = [pytest.mark.slow, pytest.mark.lan]


class Hall:
    """A node that serves devices at one TCP port, but only while it is on."""

    def __init__(self, node, running):
        self.state, self._node, self._running = node.state("HOME"), node, running
        with socket.create_server(("127.0.0.1", 0)) as free:
            self._port = free.getsockname()[1]
        self.address = f"127.0.0.1:{self._port}"

    def on(self):
        return self._running(zyre.devices.serve(self._node, tcp_port=self._port))


@pytest.fixture
def hall(node, running):
    return Hall(node("hall", open=True), running)


def test_the_later_write_wins_although_the_device_was_offline(hall, puppet):
    bulb = puppet("bulb", hall.address)
    hall.state["level"] = "early"
    bulb.do("set", "light", '"early"')
    time.sleep(1)  # longer than a hello takes, which is the error of a device's times
    hall.state["light"] = "late"
    bulb.do("set", "level", '"late"')
    hall.on()
    bulb.expect_problem("'light' was changed later")
    bulb.wait(lambda: bulb.changes("light") == ["early", "late"])
    until(lambda: hall.state.copy() == {"light": "late", "level": "late"})


def test_the_first_read_waits_for_a_host(hall, puppet):
    hall.state["level"] = 7
    bulb = puppet("bulb", hall.address)
    bulb.send("get", "level")
    bulb.wait(lambda: bulb.events("problem"))  # no host answers
    hall.on()
    assert bulb.answer() == ["ok", "7"]
    assert bulb.do("get", "light") is None


@pytest.mark.full
def test_the_first_read_fails_without_a_host(hall, puppet):
    bulb = puppet("bulb", hall.address)
    bulb.send("get", "level")
    bulb.expect("not known yet", 12 + PATIENCE)


def test_a_lost_update_is_reported_and_undone(hall, puppet):
    hall.state["level"] = 1
    with hall.on():
        bulb = puppet("bulb", hall.address)
        assert bulb.do("get", "level") == 1
    hall.state["level"] = 2
    bulb.send("get", "level")
    bulb.do("set", "level", "2")
    hall.state["level"] = 3
    hall.on()
    bulb.expect_problem("'level' was changed by another writer")
    bulb.wait(lambda: bulb.changes("level") == [1, 2, 3])
    for number in range(4, 9):
        bulb.send("get", "level")
        bulb.send("set", "level", str(number))
    until(lambda: hall.state["level"] == 8)
    assert sum("refused:" in line and "write" in line for line in bulb.lines) == 1


@pytest.mark.parametrize(
    ("old", "other", "own", "is_update"), [(1, 5, 2, True), ("a", "ab", "ac", True), ("red", "blue", "green", False)]
)
def test_a_late_write_is_an_update_unless_it_is_a_choice(hall, puppet, old, other, own, is_update):
    hall.state["level"] = old
    hall.on()
    bulb = puppet("bulb", hall.address)
    assert bulb.do("get", "level") == old
    hall.state["level"] = other
    bulb.wait(lambda: bulb.changes("level") == [old, other])
    time.sleep(0.6)
    bulb.do("set", "level", json.dumps(own))
    if is_update:
        bulb.expect_problem("'level' was changed by another writer")
    until(lambda: hall.state["level"] == (other if is_update else own))


def test_a_read_in_a_change_handler_hides_no_lost_update(host, laptop, board):
    home = laptop.state("HOME")
    home["n"] = 1
    bulb = board("""
        home = bulb.state("HOME", keys=["n"])
        shown = []
        home.on_change(lambda key, value: shown.append(home["n"]))
        n = home["n"]
        print("has read")
        while 5 not in shown:
            bulb.run(0.1)
        home["n"] = n + 1
        bulb.run()
    """)
    bulb.expect("has read")
    home["n"] = 5
    bulb.expect("'n' was changed by another writer")
    assert home["n"] == 5


def test_a_board_hears_of_its_first_values_when_it_has_all(host, laptop, board):
    laptop.state("HOME").update(light=True, level=7)
    bulb = board("""
        home = bulb.state("HOME", keys=["light", "level", "missing"])
        home.on_change(lambda key, value: print(key, home["light"], home["level"], home.get("missing")))
        bulb.run()
    """)
    until(lambda: len(bulb.lines) >= 2)
    assert sorted(bulb.lines) == ["level True 7 None", "light True 7 None"]


@pytest.mark.parametrize("first", ["tea", "tea" * 30])
def test_a_board_writes_a_list_that_it_has_changed_in_place(host, laptop, board, first):
    home = laptop.state("HOME")
    home["todo"] = [first]
    bulb = board("""
        home = bulb.state("HOME", keys=["todo"])
        home["todo"].append("milk")
        todo = home["todo"]
        bulb.run(0.5)
        todo.append("eggs")
        bulb.sync()
        while len(home["todo"]) < 4:
            bulb.run(0.1)
        home["todo"].pop(0)
        bulb.close()
    """)
    until(lambda: home.copy() == {"todo": [first, "milk", "eggs"]})
    home["todo"] = [first, "milk", "eggs", "jam"]
    until(lambda: home.copy() == {"todo": ["milk", "eggs", "jam"]})
    assert not bulb.lines


def test_a_board_says_when_it_has_no_room_to_watch_a_list(host, laptop, board):
    laptop.state("HOME")["todo"] = ["tea" * 30]
    bulb = board("""
        import gc
        todo = bulb.state("HOME", keys=["todo"])["todo"]
        ballast = None
        while (gc.collect(), gc.mem_free())[1] > 6500:
            ballast = (ballast, bytes(40))
        bulb.run()
    """)
    bulb.expect("heap full: read todo again")


def test_the_command_keeps_a_state_when_all_nodes_restart(running, node, port):
    def start():
        process = running(start_host("--open", "--port", port, "--interface", "lo", "--json"))
        return process, SimpleNamespace(**json.loads(process.expect("tcp_port")))

    process, host = start()
    with RawDevice(host) as bulb:
        bulb.send("hello", name="bulb", life="1", port=port, states={"HOME": {"keys": ["light"]}})
        bulb.confirmed("write", b"true", n=1, group="HOME", key="light")
    process.kill()
    start()
    assert node("laptop").state("HOME").copy() == {"light": True}  # before the device has returned
