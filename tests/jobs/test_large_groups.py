"""Jobs in groups with more members than ``Limits.mesh``."""

import subprocess
import sys
import threading

import pytest

import zyre
from tests.groups.crowd import CONFIG, crowd, links
from tests.support.nodes import meeting
from tests.support.patience import PATIENCE
from zyre.core.peers.groups import permits
from zyre.jobs.own_node import OwnNode

pytestmark = pytest.mark.slow


def work(lan, nodes, seconds=2, group="ALL"):
    for node in nodes:
        lan.spawn(node.jobs(group).work, lambda job: lan.sleep(seconds), on=node)


def finish(lan, tickets, within=10):
    """Returns the names of the workers."""
    lan.run_until(lambda: all(ticket.finished for ticket in tickets), within)
    return {ticket.result().name for ticket in tickets}


def put(node, count, group="ALL"):
    return [node.jobs(group).put("job") for _ in range(count)]


def test_an_issuer_connects_to_as_many_workers_as_it_needs_and_these_to_no_other(lan):
    issuer, *workers = crowd(lan, 24, 12)
    before = links([issuer]), links(workers)
    work(lan, workers)
    finish(lan, put(issuer, 1))
    assert links([issuer]) <= before[0] + 1
    assert len(finish(lan, put(issuer, 23))) == 23
    assert links(workers) <= before[1] + 1


def test_all_put_and_work_without_a_full_mesh(lan):
    nodes = crowd(lan, 30, 12)
    work(lan, nodes, 0.5)
    lan.run_for(1)
    finish(lan, [ticket for node in nodes for ticket in put(node, 2)])
    assert links(nodes) < 16


def test_a_job_finds_the_only_free_worker(lan):
    first, second, *workers = crowd(lan, 10)
    work(lan, workers, 100)
    put(first, 7)
    lan.run_for(3)
    put(second, 1)
    lan.run_until(lambda: second.jobs("ALL").count("running"), within=8)


def test_a_member_lists_and_cancels_the_jobs_of_an_issuer_that_it_has_not_greeted(lan):
    group = "é" * 127  # too long for the prefix of a role
    issuer, reader, *_ = crowd(lan, 9, groups=[group])
    (ticket,), jobs = put(issuer, 1, group), reader.jobs(group)
    asking = lan.spawn(lambda: (jobs.wait_for_members(5), jobs.list_all()[0].id, jobs.cancel(ticket.id)), on=reader)
    lan.run_for(3)
    assert asking.result == (True, ticket.id, True)


def test_members_that_disagree_on_the_size_find_each_other(lan):
    issuer, *_ = crowd(lan, 8)
    work(lan, crowd(lan, 1, config=zyre.NodeConfig()))
    lan.run_for(1)
    finish(lan, put(issuer, 1))


def test_without_room_an_issuer_says_so_and_replaces_workers_that_take_nothing(lan, caplog, monkeypatch):
    monkeypatch.setattr(OwnNode, "check_capacity", lambda node, members: "the remedy" * (members > 3))
    issuer, *workers = crowd(lan, 10)
    for node in workers:
        lan.spawn(lambda node: (node.jobs("ALL").get().done(), lan.sleep(100)), node)
    lan.run_for(1)
    tickets = put(issuer, 6)
    lan.run_for(0.4)
    assert sum(ticket.finished for ticket in tickets) == 3
    finish(lan, tickets, 30)
    assert caplog.messages == ["only 3 of the 9 workers of 'ALL' can get jobs at a time: the remedy"]
    for node in workers:
        put(node, 1)
    lan.run_for(1)
    with pytest.raises(zyre.UsageError, match="the 9 issuers of 'ALL': the remedy"):
        issuer.jobs("ALL").list_all()


def test_the_right_to_a_group_includes_its_roles():
    assert permits(("lab-*",), "zyre.workers/lab-1")
    assert not permits(("lab-*",), "zyre.issuers/office")


@pytest.mark.skipif(sys.platform != "linux", reason="sets the limits of Linux")
@pytest.mark.parametrize(("hard", "expected"), [(1024, "1024 1024 True"), (2048, "1024 2048 False")])
def test_the_limit_for_descriptors_rises_when_workers_need_it(hard, expected):
    program = f"""if True:
        import resource, zyre
        from zyre.jobs.own_node import OwnNode, open_limit
        resource.setrlimit(resource.RLIMIT_NOFILE, (1024, {hard}))
        node = OwnNode(zyre.Node(interface="lo"))
        before, remedy = node.check_capacity(200) or open_limit(), node.check_capacity(400)
        print(before, open_limit(), "ulimit -n" in remedy)"""
    done = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, timeout=PATIENCE)
    if "not allowed to raise" in done.stderr:
        pytest.skip("the hard limit is lower")
    assert done.stdout.strip() == expected, done.stderr


@pytest.mark.full
def test_real_workers_all_get_a_job():
    together = threading.Barrier(11, timeout=PATIENCE)
    with meeting(*"abcdefghijkl", groups=["ALL"], config=CONFIG) as (issuer, *workers):
        threads = [threading.Thread(target=one.jobs("ALL").work, args=(lambda _: together.wait(),)) for one in workers]
        for thread in threads:
            thread.start()
        assert len({ticket.result(PATIENCE).name for ticket in put(issuer, 11)}) == 11
    for thread in threads:
        thread.join(PATIENCE)
