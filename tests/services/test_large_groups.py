"""Services in a cluster that is larger than ``Limits.mesh``: small groups work, and some services refuse large ones."""

import pytest

import zyre
from tests.support.extensions import without
from zyre.config import Limits, NodeConfig
from zyre.services import Service, start

MESH = 20
CONFIG = NodeConfig(limits=Limits(mesh=MESH))
WITHOUT_ROSTER = without("roster")


def cluster(lan, count=50, groups=(), extensions=None):
    nodes = [lan.node(f"n{number}", config=CONFIG, groups=groups, extensions=extensions) for number in range(count)]
    lan.run_until(lambda: all(len(node.peers) == count - 1 for node in nodes))
    lan.run_for(15)
    return nodes


def links(nodes):
    """The average number of connections of a node."""
    return sum(peer.link != "on demand" for node in nodes for peer in node.peers) / len(nodes)


def have_one_clock(nodes):
    return len({(node.clock.reference, node.clock.timescale) for node in nodes}) == 1


def work(jobs):
    for job in jobs:
        job.done(job.text.upper())


@pytest.mark.full
def test_small_groups_work_in_a_large_cluster(lan):
    nodes = cluster(lan)
    before, team = links(nodes), nodes[5::15]
    states = [node.state("TEAM") for node in team]
    logs = [node.eventlog("TEAM") for node in team]
    jobs = [node.jobs("TEAM") for node in team]
    states[0]["scene"] = 3
    logs[1].append(b"start")
    ticket = jobs[0].put("frame")

    def lock():
        with team[1].group("TEAM").lock("door", lease=1.0) as held:
            return held is not None

    lan.spawn(work, jobs[2], on=team[2])
    result = lan.spawn(lambda: ticket.result(timeout=10).text, on=team[0])
    record = lan.spawn(lambda: next(iter(logs[2].read())).content, on=team[2])
    locked = lan.spawn(lock, on=team[1])
    lan.run_for(5)
    assert [state["scene"] for state in states] == [3, 3, 3]
    assert (result.result, record.result, locked.finished) == ("FRAME", (b"start",), True)
    assert have_one_clock(team)
    assert links(nodes) < before + 1


@pytest.mark.full
def test_group_at_the_limit_works_in_a_large_cluster(lan):
    states = [node.state("TEAM") for node in cluster(lan, 30)[: MESH + 1]]
    for state in states:
        state.counter("members").add(1)
    lan.run_for(5)
    assert {state.counter("members").value for state in states} == {MESH + 1}


@pytest.mark.full
def test_clocks_of_all_nodes_agree_with_few_connections(lan):
    nodes = cluster(lan)
    before = links(nodes)
    for node in nodes:
        node.clock.now()
    lan.run_until(lambda: have_one_clock(nodes), within=4)
    assert links(nodes) < before + 12
    (reference,) = (node for node in nodes if node.uuid == node.clock.reference)
    nodes.remove(reference)
    lan.kill(reference)
    lan.run_until(lambda: have_one_clock(nodes) and nodes[0].clock.reference != reference.uuid, within=30)


def test_large_group_is_refused(lan, tmp_path):
    nodes = cluster(lan, 30, groups=["ALL", "zyre.share/all"])
    node = lan.node("late", config=CONFIG)
    lan.run_until(lambda: len(node.peers.in_group("ALL")) == len(nodes))
    calls = {
        "node.files.share": lambda: node.files.share(tmp_path, "all"),
        "zyre.services.start": lambda: start(node, Service(), "ALL"),
    }
    for name, call in calls.items():
        with pytest.raises(zyre.UsageError, match=rf"{name}\(\) .* has 30 other nodes, .* limit of 20: .*Limits.mesh"):
            call()
    assert "ALL" not in node.groups
    with pytest.raises(zyre.UsageError, match="has 30 other nodes"):
        node.group("ALL").barrier("go", 31)


def test_shared_data_are_refused_without_the_extension_for_trees(lan):
    pytest.importorskip("pycrdt")
    node = cluster(lan, 25, ["ALL"], WITHOUT_ROSTER)[0]
    for call in (node.state, node.eventlog, node.document, node.timeline):
        with pytest.raises(zyre.UsageError, match="has 24 other nodes"):
            call("ALL")


@pytest.mark.full
def test_group_that_outgrows_the_limit_refuses_writes_and_resumes(lan, caplog):
    nodes = cluster(lan, extensions=WITHOUT_ROSTER)
    opened = [(node.state("ALL"), node.eventlog("ALL"), node.jobs("ALL")) for node in nodes]
    state, log, jobs = opened[-1]
    state["early"] = 1
    log.append(b"early")
    lan.run_for(5)
    assert sum("node.state()" in message for message in caplog.messages) == len(nodes)
    for write in (lambda: state.update(late=1), lambda: log.append(b"late")):
        with pytest.raises(zyre.UsageError, match="'ALL' has 49 other nodes"):
            write()

    for node in nodes[:-10]:
        lan.kill(node)
    lan.run_until(lambda: all(len(node.peers) == 9 for node in nodes[-10:]))
    state["late"] = 2
    ticket = jobs.put("late")
    lan.spawn(work, opened[-2][2], on=nodes[-2])
    result = lan.spawn(lambda: ticket.result(timeout=10).text, on=nodes[-1])
    lan.run_for(8)
    assert [dict(state) for state, _, _ in opened[-10:]] == [{"early": 1, "late": 2}] * 10
    assert all("1 records" in repr(log) for _, log, _ in opened[-10:])
    assert result.result == "LATE"


@pytest.mark.slow
def test_timeline_reaches_waiting_peers_when_the_cluster_shrinks(lan):
    nodes = cluster(lan, 2, extensions=WITHOUT_ROSTER)
    film = nodes[0].timeline("film")
    film.pause(7.0)
    late = lan.node("late", config=CONFIG, start=False)
    crowd = [lan.node(f"c{number}", config=CONFIG) for number in range(25)]
    lan.run_until(lambda: len(nodes[0].peers) == 26)
    late.start()
    lan.run_until(lambda: late.uuid in nodes[0].peers)
    with pytest.raises(zyre.UsageError, match="the cluster has 27 other nodes"):
        film.play()
    for node in crowd:
        lan.kill(node)
    lan.run_until(lambda: len(late.peers) == len(nodes[0].peers) == 2)
    copy = late.timeline("film")
    film.pause(9.0)
    lan.run_until(lambda: copy.position == 9.0, within=5)
