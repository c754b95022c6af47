"""Records a member of a simulated large cluster, beginning with a checkpoint in the middle of its life.

PYTHONPATH=CHECKOUT/src:CHECKOUT python make_sparse_journal.py FOLDER [SEED]
"""

import json
import lzma
import sys
import tempfile
from pathlib import Path

from tests.core.overlay.cluster import Cluster
from tests.sim.recorded import record
from zyre.config import Limits, NodeConfig

#: All versions relay a shout to so many members.
SIZE = 48


def shout(cluster, senders, text):
    for number in range(3):
        for sender in senders:
            sender.shout("all", f"{text} {number}")
        cluster.world.run_for(0.3)


def live(path, seed):
    """Returns the events after the checkpoint."""
    cluster = Cluster(SIZE, seed, config=NodeConfig(limits=Limits(mesh=4)))
    node = record(cluster.world, "recorded", path, groups=["all"], config=cluster.config)
    sender, leaver, victim, partner, *_ = cluster.settled().strangers(node)
    shout(cluster, (sender, leaver, node), "before")
    node.recorder._rotate()
    earlier = len(node.events)
    shout(cluster, (sender, leaver, node), "after")
    node.whisper(partner, "question")
    sender.whisper(node, "behind the shouts")
    partner.join("late")
    leaver.stop()
    victim.kill()
    cluster.add("new")
    cluster.world.run_for(15.0)
    shout(cluster, (sender,), "last")
    node.recorder.close()
    return node.events[earlier:]


def describe(event):
    return " ".join([type(event).__name__, event.name, getattr(event, "text", "")]).strip()


def main(folder, seed="1"):
    Path(folder).mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory() as scratch:
        events = live(path := Path(scratch, "journal"), int(seed))
        Path(folder, "sparse.journal.xz").write_bytes(lzma.compress(path.read_bytes()))
    Path(folder, "sparse.expected.json").write_text(json.dumps(list(map(describe, events)), indent=1) + "\n")


if __name__ == "__main__":
    main(*sys.argv[1:])
