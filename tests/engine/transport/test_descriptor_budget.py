"""Too few descriptors: libzmq would abort the process, so peers are refused before. Each test runs in a process of its
own."""

import sys
import textwrap
from contextlib import ExitStack
from unittest.mock import Mock

import pytest

import zyre
from tests.lifecycle.programs import Program
from tests.support.nodes import expect, until
from zyre.engine.transport import descriptor_budget
from zyre.engine.transport.descriptor_budget import DescriptorBudget

pytestmark = [pytest.mark.lan, pytest.mark.not_on_windows("has no limit for descriptors that covers sockets")]

#: Defines functions that count the open descriptors, and that set the limit to some more.
LIMIT = """
import os, resource
def leave(count):
    used = len(os.listdir("/dev/fd")) - 1
    resource.setrlimit(resource.RLIMIT_NOFILE, (used + count, resource.getrlimit(resource.RLIMIT_NOFILE)[1]))
"""


@pytest.mark.full
def test_peers_are_refused_until_descriptors_are_free():
    code = """
        leave(70)
        with node() as n:
            for event in n:
                if isinstance(event, zyre.Refused):
                    say(f"{event.code}, counted {n.statistics().failures['descriptors'] > 0}")
                    leave(400)
                    say(event.explanation)
                if len(n.peers) == 13:
                    say("everybody")
                    break
    """
    with Program(LIMIT + textwrap.dedent(code)) as program, ExitStack() as stack:
        program.met()
        for number in range(12):
            stack.enter_context(zyre.Node(f"peer{number}", port=program.port, interface="lo"))
        assert program.line() == "no descriptors, counted True"
        assert "ulimit -n" in program.line()
        assert program.line() == "everybody"
        assert program.end() == 0
        assert program.errors == ""


@pytest.mark.full
def test_a_node_survives_a_flood_of_connections():
    """Refused peers connect to the node nevertheless, and use up descriptors."""
    code = """
        with node() as n:
            leave(36)
            for event in n:
                if isinstance(event, zyre.Refused):
                    say("refused")
                if isinstance(event, zyre.Whisper):
                    n.whisper(event, "still here")
                    break
    """
    with Program(LIMIT + textwrap.dedent(code)) as program, ExitStack() as stack:
        there = program.met().peer
        crowd = [zyre.Node(f"peer{number}", port=program.port, interface="lo") for number in range(30)]
        for node in crowd:
            stack.enter_context(node)
        assert program.line() == "refused"
        until(lambda: all(len(node.peers) >= 20 for node in crowd[:3]), "the crowd")
        program.node.whisper(there, "are you there?")
        assert expect(program.node, zyre.Whisper).content == (b"still here",)
        assert program.end() == 0
        assert program.errors == ""


@pytest.mark.full
@pytest.mark.parametrize("count", [0, 1, 4, 60])
def test_a_node_starts_or_says_why_not(count):
    code = f"""
        try:
            n = node()
            leave({count})
            n.start()
        except zyre.NetworkError as error:
            assert "ulimit -n" in str(error)
            say("no")
        else:
            say("yes")
            n.stop()
    """
    with Program(LIMIT + textwrap.dedent(code)) as program:
        assert program.line() == ("yes" if count >= 56 else "no")
        assert program.end() == 0
        assert program.errors == ""


def test_counting():
    budget = DescriptorBudget()
    for _ in range(100_000):  # nodes that come and go, one at a time
        assert budget.take(24)
        budget.give(24)
    assert budget.take(1)
    assert not budget.take(1 << 29) or sys.platform == "win32"
    assert budget.take(1)


@pytest.fixture
def process(virtual, monkeypatch):
    """A process in virtual time with a limit of 800 descriptors, of which ``used`` are open."""
    made = virtual(descriptor_budget)
    made.used, made.budget = 100, descriptor_budget.DescriptorBudget()
    monkeypatch.setattr(descriptor_budget, "open_limit", lambda: 800)
    monkeypatch.setattr(descriptor_budget, "_used", lambda: made.used)
    return made


def test_reserved_descriptors_count_once_until_they_are_open_or_five_seconds_old(process):
    assert process.budget.take(600)
    process.used += 200
    assert [process.budget.take(count) for count in (69, 68, 1)] == [False, True, False]
    process.sleep(5.0)
    assert [process.budget.take(count) for count in (469, 468)] == [False, True]


@pytest.mark.parametrize(("used", "are_scarce"), [(600, False), (601, True)])
def test_descriptors_are_scarce_when_less_than_a_quarter_is_free(process, used, are_scarce):
    process.used = used
    assert process.budget.take(1)
    assert process.budget.are_scarce is are_scarce


@pytest.mark.parametrize(("seconds", "count", "is_counted"), [(0.5, 300, False), (0.5, 301, True), (1.0, 1, True)])
def test_descriptors_are_counted_again_after_a_second_or_half_of_the_free_ones(process, seconds, count, is_counted):
    process.budget.take(34)
    process.used = 800
    process.sleep(seconds)
    assert process.budget.take(count) != is_counted


def test_spare_descriptors_leave_half_of_all_free(process):
    assert [process.budget.take_spare(count) for count in (269, 268)] == [False, True]


def test_older_kernels_are_asked_by_a_listing_which_fails_when_nothing_is_left(monkeypatch):
    listdir = Mock(side_effect=[["0", "1", "the listing"], OSError])
    monkeypatch.setattr(descriptor_budget, "os", Mock(stat=Mock(side_effect=OSError), listdir=listdir))
    assert [descriptor_budget._used(), descriptor_budget._used()] == [2, descriptor_budget.open_limit()]
    monkeypatch.setattr(descriptor_budget, "resource", None)
    listdir.side_effect = OSError
    assert (descriptor_budget._used(), descriptor_budget.open_limit()) == (0, 1 << 30)
