"""A way that passes beacons, but no TCP."""

import pytest

from tests.lan.networks.remote_node import meet
from zyre.sim.replay import Replay

pytestmark = [pytest.mark.slow, pytest.mark.lan, pytest.mark.full]

ENDLESS_PAUSE = """
reports = type(node._host.machine.delivery_reports)
reports._can_defer = lambda part, record, now: record.counters.asked_at is not None
from zyre.core.effects import DirectStalled
stalls, handlers = [], node._host.machine._report_handlers
handlers[DirectStalled] = lambda *both, handle=handlers[DirectStalled]: stalls.append(handle(*both))
"""


def test_a_change_passes_a_broken_link_without_a_periodic_question(network, tmp_path):
    computers = network.computers("ABC")
    network.lan(*computers)
    config = "relay=False, config=zyre.NodeConfig(timing=zyre.Timing(prove=600, unreachable=1800))"
    writer, reader, _ = nodes = [one.node(f"{config}, journal='{tmp_path / one.name}.journal'") for one in computers]
    meet(*nodes)
    for node in nodes:
        node.ask("state = node.state('ALL')")
    writer.wait("node.whisper('B', 'hello', mode='best_effort') and node.peers['B'].link == 'direct'")
    record = "node._host.machine.directory.by_id[node.peers['B'].uuid]"
    writer.wait(f"node.whisper('B', 'hello', mode='best_effort') and {record}.counters.asked_at")
    writer.ask(ENDLESS_PAUSE)
    writer.ask("state['scene'] = 1; state.sync()")
    rule = f"ip saddr {writer.computer.address} ip protocol tcp drop"
    reader.computer.run("nft", f"table ip wall {{ chain c {{ type filter hook input priority 0; {rule}; }};}}")
    writer.ask("state['scene'] = 2")
    writer.wait("stalls")
    reader.wait("state.get('scene') == 2")
    writer.stop()
    assert list(Replay(tmp_path / "A.journal"))
