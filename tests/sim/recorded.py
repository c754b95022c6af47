"""Record journals of simulated nodes, for histories that are impossible to stage on a real network."""

from tests.support.extensions import without
from zyre.config import Limits, NodeConfig, Timing
from zyre.engine.storage.journal_file import Recorder
from zyre.sim import LOSSY_WIFI, World

__all__ = ["record", "swarm"]

GROUPS = ["G", "H", "I"]


def record(world, name, path, *, limit=1 << 26, contents=True, **options):
    """Start a node with a journal. Like real nodes with a journal, it has no direct connections."""
    options.setdefault("extensions", without("direct"))
    node = world.node(name, start=False, **options)
    driver = node.driver
    recorder = Recorder(path, node.host.profile, node.machine, contents=contents, limit=limit, clock=node.box.clock.now)
    driver._links = recorder.around_links(driver._links)
    driver._clock = recorder.around_clock(driver._clock)
    driver._deliver = recorder.around_deliver(driver._deliver)
    driver._tap = recorder.tap
    node.recorder = recorder
    node.start()
    return node


def swarm(seed, path, seconds=40, **options):
    """Run a recorded node among five others, with many faults. Returns the events of the recorded node."""
    world = World(seed, LOSSY_WIFI, trace=False)
    config = NodeConfig(
        timing=Timing(evasive=0.5, silent=1, expired=3, handshake=1, send_patience=0.2),
        limits=Limits(link_messages=5, inbox_messages=5, backlog=3, groups=2),
    )
    node = record(world, "recorded", path, groups=["G"], config=config, **options)
    others = [world.node(f"other {number}", groups=["G"], config=config) for number in range(5)]
    chance = world.entropy
    for _ in range(seconds * 5):
        world.run_for(0.2)
        other, group = chance.choice(others), chance.choice(GROUPS)
        match chance.randrange(12):
            case 0:
                getattr(chance.choice([node, other]), chance.choice(["join", "leave", "contest"]))(group)
            case 1:
                other.stall(chance.choice([0.5, 2.0, 4.0]))
            case 2:
                others.remove(other)
                chance.choice([other.kill, other.stop])()
                others.append(world.restart(other, same_identity=chance.random() < 0.5))
            case 3:
                world.partition([node], [other])
            case 10:
                world.reset(node, other)
            case 11:
                world.heal()
            case 4:
                world.change_address(chance.choice([node, other]).box)
            case 5:
                node.host.set_header("seen", group)
            case _:
                for number in range(8):
                    if other.alive:
                        node.whisper(other, f"{number}")
                        other.whisper(node, f"{number}", b"\xff")
                        other.shout(group, "hello")
                    node.shout(group, "hello")
    if chance.random() < 0.5:
        node.stop()
    node.recorder.close()
    return node.events
