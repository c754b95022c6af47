"""``zyre logs``, beside programs with a handler."""

import json
import logging
import re
import subprocess
import sys
import time
from datetime import datetime

import pytest

import zyre.logs
from tests.cli.command import Command, run, run_among
from tests.peers.harness import unused_port
from tests.support.patience import PATIENCE

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def place():
    return "--port", str(unused_port()), "--interface", "lo"


@pytest.fixture(scope="module")
def log(place):
    """A logger whose lines the nodes cam1 and cam2 show; a third node is private."""
    port = int(place[1])
    logger = logging.getLogger("lens")
    logger.setLevel(logging.INFO)
    with (
        zyre.Node("cam1", port=port, interface="lo") as one,
        zyre.Node("cam2", port=port, interface="lo") as other,
        zyre.Node("vault\x1b[31m", port=port, interface="lo", private=True),
    ):
        handlers = [zyre.logs.Handler(one), zyre.logs.Handler(other)]
        for handler in handlers:
            logger.addHandler(handler)
        logger.info("begin")
        run("logs", "--no-follow", *place)  # with its first peer, a node opens a descriptor that it keeps
        yield logger
        for handler in handlers:
            logger.removeHandler(handler)
        logger.setLevel(logging.NOTSET)


@pytest.mark.full
def test_last_lines_come_first_and_new_ones_follow(place, log):
    with Command("logs", "CAM2", "--from", "vault*", *place) as command:
        last = r"^\d\d:\d\d:\d\d\.\d{3}  cam2  INFO      lens  begin$"
        private = r"^\.\.\. vault\\x1b\[31m is private and shows no lines$"
        while not all(any(re.search(pattern, line) for line in command.lines) for pattern in (last, private)):
            command.wait_for("")
        log.warning("two\nlines\x1b[31m\tof %d °C", 71)
        command.wait_for(r"  cam2  WARNING   lens  two$")
        command.wait_for(r"^    lines\\x1b\[31m    of 71 °C$")
        command.interrupt()
        assert command.end() == (130, "")


def test_lines_as_json(place, log):
    try:
        raise ValueError("no light")
    except ValueError:
        log.exception("failed")
    arguments = "logs", "--json", "--no-follow", "--level", "error", "--text", "LIGHT", *place
    code, lines, error = run_among(3, *arguments)
    assert (code, error) == (0, "")
    records = [json.loads(line) for line in lines]
    assert [record["type"] for record in records] == ["private", "log", "log"]
    assert {record["name"] for record in records[1:]} == {"cam1", "cam2"}
    record = records[1]
    assert [record[key] for key in ("level", "level_number", "logger", "text")] == ["ERROR", 40, "lens", "failed"]
    assert record["traceback"].endswith("ValueError: no light")
    assert 0 <= record["error"] < PATIENCE
    assert record["order"] == "sure"
    assert abs(datetime.fromisoformat(record["time"]).timestamp() - time.time()) < 2 * PATIENCE


@pytest.mark.full
def test_it_says_why_there_is_nothing(place, log):
    arguments = "logs", "--no-follow", "--from", "cam1", "--text", "no such text", *place
    code, lines, error = run_among(3, *arguments)
    assert (code, lines, error) == (1, [], "zyre: no line of the nodes passes these filters\n")
    code, _, error = run("logs", "--no-follow", "--port", unused_port(), "--interface", "lo")
    assert (code, error) == (1, "zyre: no nodes found; `zyre doctor` finds out why\n")
    code, _, error = run_among(3, "logs", "cam9", "--no-follow", *place)
    assert (code, error) == (1, "zyre: no node has this name; here: cam1, cam2, vault\\x1b[31m\n")
    code, _, error = run("logs", "--level", "loud", *place)
    assert code == 2
    assert "it must be one of critical, error, warning, info, debug, or a number" in error


@pytest.mark.full
def test_it_ends_with_the_program_that_reads_its_output(place, log):
    """``zyre logs | head -1`` waited for one more line."""
    log.info("only line")
    program = (sys.executable, "-c", "from zyre.cli import main; main()", "logs", *place)
    with subprocess.Popen(program, stdout=subprocess.PIPE) as command:
        try:
            assert command.stdout.readline()
            command.stdout.close()
            assert command.wait(PATIENCE) == 0
        finally:
            command.kill()
