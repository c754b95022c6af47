"""Machines and programs of Dask find each other by headers, which a node with another protocol can read, too."""

import asyncio

import pytest

import zyre
from tests.compatibility.old_nodes.other_process import NOTICES, environment_of_1_1
from tests.compute.room import Machine
from tests.support.nodes import until
from tests.support.patience import PATIENCE
from zyre.compute.announcements import GROUP, SCHEDULER_HEADER, VERSIONS_HEADER, Place, schedulers
from zyre.compute.find_scheduler import Access, Finder

pytestmark = pytest.mark.slow

SCHEDULER = "tcp://127.0.0.1:5701"
ANNOUNCE = f"""
    from zyre.compute import announcements
    node.headers[announcements.VERSIONS_HEADER] = "3.11 2025.1"
    node.headers[announcements.SCHEDULER_HEADER] = {SCHEDULER!r}
    node.join(announcements.GROUP)
"""


def test_neither_node_takes_the_scheduler_of_the_other(other, port):
    other.run(ANNOUNCE)
    headers = {VERSIONS_HEADER: "3.11 2025.1", SCHEDULER_HEADER: SCHEDULER}
    with zyre.Node("new", port=port, interface="lo", groups=[GROUP], headers=headers) as new:
        assert new.wait_for("other", timeout=PATIENCE).headers[SCHEDULER_HEADER] == SCHEDULER
        assert schedulers(new.peers) == []
        assert other.get("node.wait_for('new', timeout=PATIENCE); announcements.schedulers(node.peers)") == []


async def test_a_program_that_finds_no_scheduler_says_where_to_upgrade(other, port):
    other.run(ANNOUNCE)
    async with Finder(Access(Place(None, port), interface="lo")) as finder:
        await asyncio.to_thread(until, lambda: other.notice in finder.why_nothing())


@pytest.mark.full
def test_a_machine_schedules_although_one_of_1_1_has_won_the_election(port, monkeypatch):
    monkeypatch.setenv("ZYRE_SECRET", "a secret of this room")
    options = "--port", str(port), "--interface", "lo"
    with Machine("other", *options, **environment_of_1_1()) as other:
        other.wait_for("working")
        with Machine("new", *options) as new:
            new.wait_for("workers", workers=1)
            assert NOTICES[1] in [report.get("reason") for report in new.reports]
