"""Pages with event logs that have gaps, or an agreed order."""

import pytest

from tests.peers.harness import unused_port
from tests.support.nodes import maker
from tests.support.patience import PATIENCE
from tests.web.page_client import PageClient
from tests.web.stores.test_page_stores import follow
from zyre.web import serve

pytestmark = pytest.mark.slow


def write(page, value):
    page.send("write", store="log CLASS", page="1", id=1, writes=[{"n": 1, "value": value}])
    assert not page.read("written")["failures"]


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
