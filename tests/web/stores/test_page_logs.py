"""Pages with event logs that have gaps, or an agreed order."""

import pytest

from tests.peers.harness import unused_port
from tests.support.nodes import maker
from tests.support.patience import PATIENCE
from tests.web.page_client import PageClient
from tests.web.stores.test_page_stores import follow
from zyre.support.disk.free_space import Space
from zyre.web import WebLimits, serve

pytestmark = pytest.mark.slow


def write(page, value):
    page.send("write", store="log CLASS", page="1", id=1, writes=[{"n": 1, "value": value}])
    assert not page.read("written")["failures"]


def failures(page, batch, values):
    writes = [{"n": 100 * batch + index, "value": value} for index, value in enumerate(values)]
    page.send("write", store="log CLASS", page="1", id=batch, writes=writes)
    return page.read("written")["failures"]


def test_guests_fill_a_stored_log_only_up_to_its_limit(tmp_path):
    limits, line = WebLimits(log=10_000, records=2), "x" * 1000
    for run, guest in enumerate("ab"):
        with maker(port=unused_port(), interface="lo") as make:
            node = make("desk", store=tmp_path / "desk.db")
            log = node.eventlog("CLASS")
            assert log.append("the host's records do not count" * 1000).wait_stored(PATIENCE)
            with serve(node, groups=["CLASS"], limits=limits) as site, PageClient(site, guest=guest * 32) as page:
                follow(page, "log CLASS")
                refused = failures(page, 1, [line] * 12)
            assert len(refused) == (12 if run else 3)
            assert "the log is full" in str(refused)
            assert sum(len(record.content) == 2 for record in log.read().at_hand()) == 9


def test_guests_do_not_fill_the_disk(tmp_path, monkeypatch):
    with maker(port=unused_port(), interface="lo") as make:
        node = make("desk", store=tmp_path / "desk.db")
        with serve(node, groups=["CLASS"]) as site, PageClient(site, guest="a" * 32) as page:
            follow(page, "log CLASS")
            with monkeypatch.context() as patch:
                patch.setattr("zyre.web.stores.log_store.disk_space", lambda path: Space(1 << 40, 1 << 20))
                assert "nearly full" in str(failures(page, 1, ["refused"]))
            assert not failures(page, 2, ["saved"])
        assert [record.json() for record in node.eventlog("CLASS").read().at_hand()] == ["saved"]


def test_a_page_goes_on_after_a_gap(node):
    log = node.eventlog("CLASS", keep=2)
    with serve(node, groups=["CLASS"]) as site, PageClient(site, guest="a" * 32) as page:
        follow(page, "log CLASS")
        for number in range(1000):
            log.append(f"{number}")
        write(page, "last")


def test_a_page_joins_the_agreed_log_of_other_members(tmp_path):
    with maker(port=unused_port(), interface="lo") as make:
        log = make("desk", store=tmp_path / "desk.db").eventlog("CLASS", order="agreed", size=1)
        with serve(make("gateway"), groups=["CLASS"]) as site, PageClient(site, guest="a" * 32) as page:
            follow(page, "log CLASS")
            write(page, "here")
        assert log.read().get(PATIENCE).json() == "here"
