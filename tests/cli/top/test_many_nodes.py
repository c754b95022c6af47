"""``zyre top`` and ``zyre peers`` in a large cluster."""

from unittest.mock import Mock

import pytest
from click.testing import CliRunner

import zyre
from tests.cli.conftest import place, port  # noqa: F401  # fixtures
from tests.cli.top.test_overview import press, text
from tests.support.crowd import crowd
from zyre.cli import cli
from zyre.cli.common.waiting import wait_for_all_peers
from zyre.cli.top import Entry, Overview
from zyre.vitals import Vitals, Watch
from zyre.vitals.selection import Selection
from zyre.vitals.service import vitals_of

PEERS = crowd()


def test_only_visible_rows_are_asked_and_the_screen_says_so():
    found = Overview()
    found.update([Entry(PEERS["worker-0999"], None)])
    found.is_partial = True
    found.update([Entry(peer, Vitals() if peer.name < "camera-0100" else None) for peer in PEERS])
    assert "Rows 1-20 of 1,000. Counters and totals cover only 20 nodes." in text(found)
    assert "Rows 981-1,000 of 1,000" in text(press(found, "end"))
    assert found.wanted(is_screen=True) == [entry.uuid for entry in found.entries[-20:]]
    assert "Order and totals cover only 20 nodes" in text(press(found, "s", "/", *"light", "enter"))
    assert PEERS[found.wanted(is_screen=True)[0]].name == "light-0001"


def test_scrolling_does_not_use_up_the_descriptors():
    selection, peers = Selection(), [peer.uuid for peer in PEERS]
    assert [len(selection.admit(peers[at * 100 :], None, at)) for at in range(4)] == [100, 100, 40, 0]
    assert selection.admit(peers[500:], peers[999], 5) == {peers[999]}
    assert len(selection.admit(peers[500:], None, 75)) == 100


def test_a_watch_asks_only_selected_peers_in_a_large_cluster(lan):
    config = zyre.NodeConfig(limits=zyre.Limits(mesh=12))
    viewer, *others = (lan.node(f"node{number}", config=config) for number in range(20))
    lan.run_until(lambda: len(viewer.peers) == 19)
    watch = Watch(viewer)
    assert watch.is_partial
    for selected in ([], others[:3], others[2:6]):
        watch.select(node.uuid for node in selected)
        lan.run_for(2)
        assert [node for node in others if watch.vitals(node.uuid)] == selected
        assert [node for node in others if vitals_of(node)._reporter._viewers] == selected, "the others have stopped"
    watch.open(others[-1].uuid)
    lan.run_until(lambda: (vitals := watch.vitals(others[-1].uuid)) and vitals.links)


@pytest.mark.parametrize(("sizes", "waits"), [([0], 0), ([9, 400, 1000, 1000], 3), (range(1, 20), 10)])
def test_commands_wait_while_peers_appear(sizes, waits):
    rosters = map(crowd, sizes)
    node = Mock(peers=next(rosters))
    node._node_runtime.host.ask.return_value = False  # no peers behind relays
    wait = Mock(side_effect=lambda _: setattr(node, "peers", next(rosters)))
    wait_for_all_peers(node, wait)
    assert wait.call_count == waits


@pytest.mark.slow
def test_peers_prints_one_line_for_each_node_and_the_count(monkeypatch, place):  # noqa: F811
    monkeypatch.setattr(zyre.Node, "peers", PEERS)
    monkeypatch.setenv("COLUMNS", "80")
    command = ["peers", "--wait", "0.01", *map(str, place)]
    result = CliRunner().invoke(cli, command)
    lines = result.stdout.splitlines()
    versions, count = result.stderr.splitlines()
    assert (len(lines), count) == (1002, "1,000 nodes")
    assert versions.endswith(" and 992 more")
    assert max(map(len, lines)) <= 80
    assert lines[2].split()[:2] == ["camera-0000", "tcp://192.168.100.1:49152"]
    assert CliRunner().invoke(cli, [*command, "--filter", "ROLE=light"]).stderr.endswith("\n200 of 1,000 nodes\n")
