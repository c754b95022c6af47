"""Record the journal of a simulated sender on a slow link, on which 8a5a45de repeats data that are not lost.

PYTHONPATH=RELEASE/src python -m tests.compatibility.make_slow_journal FOLDER
"""

import json
import lzma
import sys
from contextlib import closing
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest
from tests.compatibility.make_sparse_journal import describe
from tests.sim.recorded import record
from tests.support.slow_links import SlowLinks

from zyre import Limits, NodeConfig
from zyre.testing import Lan

#: Mode, number and size of the messages.
CASES = {"pieces": (None, 2, 1_500_000), "reliable": ("reliable", 120, 30_000)}


def run(path, case, seed=1, link_messages=130):
    """Send while other peers come and go. Returns the sender's events, and the bytes on the link for each one sent."""
    mode, count, size = CASES[case]
    config = NodeConfig(limits=Limits(link_messages=link_messages))
    with pytest.MonkeyPatch.context() as patch, closing(Lan(seed, checkers=())) as lan:
        links = SlowLinks(patch, 60_000)
        receiver = lan.node("receiver", groups=["ROOM"])
        simulated = record(lan.world, "sender", path, groups=["ROOM"], config=config)
        sender = lan._node_of(simulated)
        lan.run_for(3)

        def send():
            for _ in range(count):
                sender.whisper(receiver.uuid, bytes(size), mode=mode)
                lan.sleep(0.3)

        lan.spawn(send, on=sender)
        for number in range(40):
            guest = lan.node(f"guest {number}", groups=["ROOM"], port=0)
            guest.connect(sender.endpoint)
            lan.run_for(2)
            guest.shout("ROOM", "hello")
            receiver.shout("ROOM", "welcome")
            guest.stop()
        simulated.recorder.close()
        return list(simulated.events), links.bytes / (count * size)


def main(folder):
    for case, seed in (("pieces", 2), ("reliable", 1)):
        with TemporaryDirectory() as scratch:
            events, traffic = run(path := Path(scratch, "journal"), case, seed)
            assert traffic > 1.1, "nothing was repeated"
            Path(folder, f"{case}.journal.xz").write_bytes(lzma.compress(path.read_bytes()))
        Path(folder, f"{case}.expected.json").write_text(json.dumps(list(map(describe, events))) + "\n")


if __name__ == "__main__":
    main(sys.argv[1])
