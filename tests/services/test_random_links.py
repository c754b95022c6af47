"""Links break at random, noticed or not. Changes reach all members as long as some way connects them."""

from itertools import combinations

import pytest

from tests.eventlog.network import LogNetwork
from tests.state.network import StateNetwork
from zyre.services.testing import Network
from zyre.timeline.machine import TimelineMachine
from zyre.timeline.plan import Cue


def state(seed, size):
    return (
        StateNetwork(seed, writers=size),
        lambda member, step: member.service.put({("", str(step)): b"1"}),
        lambda member: member.service.replica.size,
    )


def eventlog(seed, size):
    network = LogNetwork(seed)
    for number in range(size):
        network.start(str(number))
    return network, lambda member, step: member.service.append(), lambda member: member.service.log.history.records


def document(seed, size):
    from tests.documents.test_machine import add, edit  # skips the test without the extra

    network = Network(seed)
    for _ in range(size):
        add(network)
    return (
        network,
        lambda member, step: edit(member, -1, "word"),
        lambda member: member.replica.digest(),
    )


def timeline(seed, size):
    network = Network(seed)
    for _ in range(size):
        network.add(lambda member: TimelineMachine(member.peer, lambda: network.now))
    return (
        network,
        lambda member, step: member.service.copy.add(str(step), Cue(network.now, 0, 1), member.now()),
        lambda member: len(member.service.copy.plans),
    )


def history(seed):
    network, write, read = (state, eventlog, document, timeline)[seed % 4](seed, 3 + seed % 7)
    network.loss = 0.1 * (seed % 3 == 0)
    pick, members = network.random, network.members
    tree = {(pick.randrange(number), number) for number in range(1, len(members))}
    links = [pair for pair in combinations(range(len(members)), 2) if pair not in tree]
    pick.shuffle(links)
    for step in range(8):
        for _ in range(min(len(links), pick.choice((0, 1, 1, 8)))):
            one, other = links.pop()
            network.cut(members[one], members[other], unnoticed=pick.choice((0, 10)))
        network.run_for(pick.choice((0, 0.5, 10, 40)))
        write(pick.choice(members), step)
        if step % 2:
            network.run_for(90 if network.loss else 15)  # a lost question is repeated after five seconds
            assert len(set(map(read, members))) == 1, f"seed {seed}"


@pytest.mark.parametrize("seeds", [[*range(8), 491], pytest.param(range(8, 500), marks=pytest.mark.full)])
def test_changes_arrive_over_any_links(seeds):
    for seed in seeds:
        history(seed)
