"""``zyre log`` in processes of its own, beside nodes of the test."""

import json
import time

import pytest

from tests.cli.command import Command, run
from tests.peers.harness import unused_port
from tests.support.nodes import maker
from tests.support.patience import PATIENCE

pytestmark = pytest.mark.slow


@pytest.fixture
def port():
    return unused_port()


@pytest.fixture
def place(port):
    return ["--interface", "lo", "--port", port, "--timeout", PATIENCE]


@pytest.mark.full
def test_records_are_appended_and_read(port, place):
    with maker(port=port, interface="lo") as make:
        log = make("ada").eventlog("SCORES")
        code, lines, _ = run("log", "SCORES", "team 3", "1 point", *place)
        assert (code, lines) == (0, ["1 record appended to SCORES"])
        assert log.read().get(PATIENCE).content == (b"team 3", b"1 point")
        log.append("second")
        code, lines, _ = run("log", "SCORES", *place)
        assert code == 0
        assert [line.split("  ", 2)[2].strip() for line in lines] == ["team 3 | 1 point", "second"]
        code, (line,), _ = run("log", "SCORES", "--since", 1, "--json", *place)
        record = json.loads(line)
        assert (record["type"], record["name"], record["number"], record["content"]) == ("record", "ada", 1, ["second"])
        assert record["time"].endswith("Z")


@pytest.mark.full
def test_programs_and_the_command_exchange_values(port, place):
    with maker(port=port, interface="lo") as make:
        log = make("ada").eventlog("SCORES")
        with Command("log", "SCORES", "-", *place, stdin=b'5\nfive\n{"a": 1}') as command:
            assert command.end()[0] == 0
        reading = log.read()
        assert [reading.get(PATIENCE).value for _ in range(3)] == [5, "five", {"a": 1}]
        log.append([{1: 2}])
        log.append([float("nan"), b"raw"])
        code, lines, _ = run("log", "SCORES", "--since", 2, *place)
        assert (code, len(lines), lines[0].split()[-1]) == (0, 2, '[{"1":2}]')


def test_lines_of_standard_input_are_records(port, place):
    """Also those of a file from Windows, which begins with a byte order mark."""
    with maker(port=port, interface="lo") as make:
        log = make("ada").eventlog("SCORES")
        with Command("log", "SCORES", "-", "--json", *place, stdin=b"\xef\xbb\xbfone\r\ntwo\r\nthree") as command:
            code, _ = command.end()
            assert code == 0
            assert json.loads(command.lines[0])["records"] == 3
        assert [record.text for record in log.read().at_hand()] == ["one", "two", "three"]


@pytest.mark.full
def test_new_records_are_followed(port, place):
    with maker(port=port, interface="lo") as make:
        log = make("ada").eventlog("SCORES")
        log.append("old")
        with Command("log", "SCORES", "--follow", *place) as command:
            command.wait_for("old")
            log.append("new\x1b[2J")
            assert command.wait_for("new").endswith(r"new\x1b[2J")
            command.interrupt()
            assert command.end() == (130, "")


@pytest.mark.full
def test_a_log_that_no_member_has_is_reported(port):
    options = ["--interface", "lo", "--port", port, "--timeout", 0.5]
    for texts in ([], ["one"]):
        code, lines, error = run("log", "SCORES", *texts, *options)
        assert (code, lines) == (1, [])
        assert "no other node has an event log of 'SCORES'" in error


@pytest.mark.full
def test_a_command_with_a_store_keeps_the_records(port, place, tmp_path):
    store = ["--store", tmp_path / "log.db"]
    for number in range(2):
        with Command("log", "SCORES", "--follow", *store, *place) as keeper:
            run("log", "SCORES", f"{number}", *place)
            keeper.wait_for(f" {number}$")
            keeper.interrupt()
            keeper.end()
    code, lines, _ = run("log", "SCORES", "--count", 2, *store, *place)
    assert code == 0
    assert [line.split()[-1] for line in lines] == ["0", "1"]


@pytest.mark.full
def test_a_command_with_a_store_keeps_records_of_any_age(port, place, tmp_path):
    store = ["--store", tmp_path / "log.db"]
    with maker(port=port, interface="lo") as make:
        log = make("ada").eventlog("SCORES", keep_seconds=30 * 86400)
        log._clock = lambda: time.time() - 7 * 86400
        log.append("last week")
        assert run("log", "SCORES", "--count", 1, *store, *place)[0] == 0
    code, (line,), _ = run("log", "SCORES", "--timeout", 0.5, *store, *place[:4])
    assert (code, line.endswith("last week")) == (0, True)


@pytest.mark.full
def test_a_command_with_a_store_needs_no_other_member(port, tmp_path):
    options = ["--interface", "lo", "--port", port, "--timeout", 0.5, "--store", tmp_path / "log.db"]
    assert run("log", "SCORES", *options)[0] == 1
    code, (line,), _ = run("log", "SCORES", "one", *options)
    assert (code, line) == (0, f"1 record appended to SCORES; stored beside {tmp_path / 'log.db'}")
    code, (line,), _ = run("log", "SCORES", *options)
    assert (code, line.split()[-1]) == (0, "one")


def test_a_wrong_place_is_refused(place):
    code, _, error = run("log", "SCORES", "--since", "yesterday", *place)
    assert code == 2
    assert "'yesterday' is neither" in error


@pytest.mark.full
def test_the_command_prints_a_stored_log_beyond_the_limits_of_memory(port, place, tmp_path):
    with maker(port=port, interface="lo") as make:
        log = make("ada", store=tmp_path / "ada.db").eventlog("SCORES")
        for number in range(100_500):
            log.append(b"%d" % number)
        code, lines, _ = run("log", "SCORES", *place)
        assert (code, len(lines), lines[0].split()[-1]) == (0, 100_500, "0")
