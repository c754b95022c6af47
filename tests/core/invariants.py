"""Conditions that a NodeMachine must meet after every input."""

from __future__ import annotations

from zyre.core.membership.dialling import Dial
from zyre.core.node import NodeMachine
from zyre.core.presence.timer_wheel import Tick
from zyre.core.states import PeerState, Phase, Violation
from zyre.wire import zre
from zyre.wire.zre import identity_frame


def check_machine(machine: NodeMachine) -> None:
    """Check all invariants."""
    check_directory(machine)
    check_groups(machine)
    check_timers(machine)
    check_counters(machine)


def check_directory(machine: NodeMachine) -> None:
    """The indexes of the directory agree, and every record has a valid state."""
    directory = machine.directory
    records = list(directory)
    assert len(records) <= machine._profile.config.limits.peers
    assert set(directory.by_frame) == {identity_frame(peer.octets) for peer in directory.by_id}
    assert len(directory._by_link) == len(records)
    for peer, record in directory.by_id.items():
        assert record.identity == peer != machine.identity
        assert record.state in (PeerState.PENDING, PeerState.READY)
        assert record.phase is not Phase.EXPIRED
        assert directory.by_frame[identity_frame(peer.octets)] is record
        assert directory.at_link(record.link) is record
        assert directory.at_endpoint(record.endpoint) is record, "two peers at one endpoint"
        assert 0 <= record.sent < 65536
        votes = [message_id for message_id, _ in record.backlog if message_id in (zre.ELECT, zre.LEADER)]
        assert len(votes) <= machine._profile.config.limits.backlog
    assert all(record in records for record in directory._by_endpoint.values())
    for anonymous in machine._membership.dialling.anonymous():
        assert anonymous.identity is None
        assert directory.at_link(anonymous.link) is None


def check_groups(machine: NodeMachine) -> None:
    """Each group's members and each peer's groups agree."""
    groups, limit = machine._groups, machine._profile.config.limits.groups
    by_record = {(group, record.peer) for record in machine.directory for group in record.groups}
    by_group = {(group, peer) for group in groups.all_known() for peer in groups.connected(group)}
    assert by_record == by_group
    assert all(groups.connected(group) for group in groups.all_known()), "an empty group is forgotten"
    for record in machine.directory:
        assert len(record.groups) <= limit
        assert record.state is PeerState.READY or not record.groups
    for view in map(machine.views.of, machine.directory):
        assert 0 <= view.status < 256
        assert set(view.groups) == {group for group in groups.own if not machine.views.hides(view, group)}


def check_timers(machine: NodeMachine) -> None:
    """Each peer and each connection attempt has exactly one timer."""
    if not machine._running:
        assert machine._timers.next_at == float("inf")
        return
    timers = machine._timers
    subjects = [item for _, entry, item in timers._heap if entry not in timers._cancelled]
    timer_wheel = machine._membership.failure_detector._timer_wheel._slots
    ticks = [item.number for item in subjects if isinstance(item, Tick)]
    assert sorted(ticks) == sorted(timer_wheel), "one timer for each round"
    watched = [record.watched for record in machine.directory]
    assert all(its_round is not None and timer_wheel[its_round.number] is its_round for its_round in watched)
    assert all(its_round.size == watched.count(its_round) > 0 for its_round in timer_wheel.values())
    dials = [item for item in subjects if isinstance(item, Dial)]
    assert sorted(map(id, dials)) == sorted(map(id, machine._membership.dialling))


def check_counters(machine: NodeMachine) -> None:
    """The counters have fixed keys, so that peers cannot make them grow."""
    counters = machine.counters
    assert set(counters.violations) <= set(Violation)
    assert set(counters.dropped) <= {"absent", "peer_slow"}
    assert set(counters.failures) <= {"link"}
    assert min(counters.sent, counters.received, counters.missed, counters.beacons_received) >= 0
