"""A member that leaves out ``order="agreed"`` joins the agreed log, or raises."""

import pytest

import zyre
from tests.cli.command import run
from tests.peers.harness import unused_port
from tests.support.nodes import maker
from tests.support.patience import PATIENCE

REMEDY = r"node.eventlog\('ORDERS', order='agreed'\)"


@pytest.fixture
def port():
    return unused_port()


@pytest.fixture
def make(port):
    with maker(port=port, interface="lo") as make:
        yield make


def open_till(make, tmp_path):
    till = make("till", store=tmp_path / "till.db")
    assert till.eventlog("ORDERS", order="agreed", size=1).append("pie").wait_agreed(PATIENCE)
    return till


@pytest.mark.parametrize("is_first", [False, True])
def test_a_member_gets_the_remedy_and_can_follow_it(make, tmp_path, is_first):
    kitchen = make("kitchen")
    if is_first:
        kitchen.eventlog("ORDERS")
    open_till(make, tmp_path)
    log = kitchen.eventlog("ORDERS")
    for use in (lambda: log.read().get(PATIENCE), lambda: log.append("tea"), log.wait_complete):
        with pytest.raises(zyre.InvalidConfig, match=REMEDY):
            use()
    log.close()
    assert kitchen.eventlog("ORDERS", order="agreed").read().get(PATIENCE).text == "pie"


def test_a_node_gets_the_agreed_log_that_it_has_open_or_stored(make, tmp_path):
    till = open_till(make, tmp_path)
    assert till.eventlog("ORDERS") is till.eventlog("ORDERS", order="agreed")
    till.stop()
    assert make("till", store=tmp_path / "till.db").eventlog("ORDERS").read().get(PATIENCE).text == "pie"


def test_a_member_without_a_vote_does_not_disturb_an_ordinary_log(lan):
    log = lan.node("alice").eventlog("ORDERS")
    lan.node("bob").eventlog("ORDERS", order="agreed")
    lan.run_for(3)
    log.append("pie")
    assert log.read().get_nowait().text == "pie"


@pytest.mark.slow
def test_a_program_that_appends_and_ends_fails(make, tmp_path):
    open_till(make, tmp_path)
    waiter = make("waiter")
    with pytest.raises((zyre.Unfinished, zyre.InvalidConfig), match="order='agreed'"):  # noqa: PT012
        waiter.eventlog("ORDERS").append("tea")
        waiter.stop()


@pytest.mark.slow
def test_the_command_joins_the_agreed_log(make, tmp_path, port):
    till = open_till(make, tmp_path)
    place = ["--interface", "lo", "--port", port, "--timeout", PATIENCE]
    assert run("log", "ORDERS", "tea", *place)[:2] == (0, ["1 record appended to ORDERS"])
    for options in ([], ["--count", 2]):
        code, lines, _ = run("log", "ORDERS", *options, *place)
        assert (code, [line.split()[-1] for line in lines]) == (0, ["pie", "tea"])
    till.stop()
