"""The journals of a gateway and of another node replay to the same events, guests included."""

import random

import pytest

from tests.sim.recorded import record
from zyre.core.guests.numbers import Numbers
from zyre.core.journal.checkpoint import freeze, thaw
from zyre.identity import PeerId
from zyre.sim import LOSSY_WIFI, World
from zyre.sim.replay import Replay
from zyre.wire.guests import ROUTE_HEADER

pytestmark = pytest.mark.slow

GROUPS = ["G", "H"]


def history(folder, seed, steps=300, **options):
    """Two recorded gateways whose guests come, change, talk, and move between them."""
    world = World(seed, LOSSY_WIFI, trace=False)
    nodes = [record(world, name, folder / name, groups=["G"], **options) for name in ("one", "two")]
    world.node("third", groups=GROUPS)
    chance = random.Random(seed)
    guests = [PeerId(f"{number:032X}") for number in range(1, 9)]
    for claim in range(steps):
        world.run_for(0.1)
        driver, guest = chance.choice(nodes).driver, chance.choice(guests)
        match chance.randrange(6):
            case 0 | 1:
                groups = chance.sample(GROUPS, chance.randrange(3))
                driver.put_guest(guest, "Mia", {"claim": str(claim)}, groups, claim)
            case 2:
                driver.remove_guest(guest)
            case 3:
                driver.whisper_from(guest, chance.choice([*guests, *(node.uuid for node in world.nodes)]), (b"x", b"y"))
            case 4:
                driver.shout_from(guest, chance.choice(GROUPS), (b"x",))
            case 5:
                driver.shout(chance.choice(GROUPS), (b"x",))
                driver.whisper(guest, (b"z",))
    for node in nodes:
        node.recorder.close()
    return nodes


def replayed(path):
    return [event for moment in Replay(path) for event in moment.events]


@pytest.mark.full
@pytest.mark.parametrize("seed", range(3))
def test_a_gateway_replays(tmp_path, seed):
    for node in history(tmp_path, seed):
        again = replayed(tmp_path / node.name)
        assert again == node.events
        assert [event.via for event in again] == [event.via for event in node.events]
        assert any(event.via == node.uuid for event in again)
        assert any(event.via not in (node.uuid, None) for event in again)


@pytest.mark.full
def test_a_gateway_replays_from_a_checkpoint(tmp_path):
    for node in history(tmp_path, 5, steps=1500, limit=150_000):
        again = replayed(tmp_path / node.name)
        assert 0 < len(again) < len(node.events)
        assert again == node.events[-len(again) :]
        assert [event.via for event in again] == [event.via for event in node.events[-len(again) :]]


def test_a_gateway_replays_without_contents(tmp_path):
    for node in history(tmp_path, 7, contents=False):
        assert [type(event) for event in replayed(tmp_path / node.name)] == [type(event) for event in node.events]


def test_a_checkpoint_has_the_messages_that_wait_for_earlier_ones_but_not_their_contents():
    driver, far, source = World(1).node("bridge", groups=["G"]).driver, PeerId("FA" * 16), Numbers(1)
    driver.put_guest(far, "far", {ROUTE_HEADER: "A B"}, ["G"], 1)
    first, missing, third = (source.next("G") for _ in range(3))
    for number in (first, first, third):
        driver.number_message(number)
        driver.shout_from(far, "G", (b"secret",))
    machine = thaw(freeze(driver.machine, contents=False))
    machine.guests.messages.next_number = missing
    machine.guests.messages.shout_from(far, "G", (b"late",))
    assert [event.content for event in machine.events[:2]] == [(b"late",), (bytes(6),)]
