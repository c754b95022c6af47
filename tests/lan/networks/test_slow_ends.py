"""Programs that end while their last data cross a slow link."""

import sys

import pytest

from tests.support.patience import PATIENCE

pytestmark = [pytest.mark.slow, pytest.mark.lan, pytest.mark.full]

PROGRAM = """
import logging, os, signal, sys, threading, time, zyre
logging.basicConfig(stream=sys.stdout)

def main():
    node = zyre.Node("A", groups=["ALL"])
    node.start()
    node.wait_for("B")
    {}
    {}

kept = main()
"""
LARGE = "node.whisper('B', 'x' * 3_000_000)"
#: A statement that sends for six seconds or more, and an expression for the receiver.
CASES = {
    "large": (LARGE, "count() == 1"),
    "reliable": ("for _ in range(6): node.whisper('B', 'x' * 500_000, mode='reliable')", "count() == 6"),
    "state": ("for key in range(60): node.state('ALL')[str(key)] = os.urandom(60_000)", "len(state) == 60"),
}
FREEZE = "os.kill(int(os.environ['RECEIVER']), signal.SIGSTOP)"
STREAM = f"threading.Thread(target=lambda: [{LARGE} and time.sleep(0.5) for _ in range(400)], daemon=True).start()"


def run(network, sending, ending):
    """Return the receiver, and the sender's warnings."""
    here, there = network.computers("AB")
    network.lan(here, there)
    here.cables[0].slow_down(4)
    receiver = there.node()
    receiver.ask("state, count = node.state('ALL'), lambda: sum(isinstance(one, zyre.Whisper) for one in events)")
    sender = here.start(sys.executable, "-c", PROGRAM.format(sending, ending), RECEIVER=str(receiver.process.pid))
    return receiver, sender.communicate(timeout=2 * PATIENCE)[0]


@pytest.mark.parametrize("ending", ["return", "return node", "node.stop()"])
@pytest.mark.parametrize("case", CASES)
def test_the_end_of_a_process_waits_for_moving_data(network, case, ending):
    sending, has_arrived = CASES[case]
    receiver, warnings = run(network, sending, ending)
    assert "without finishing" not in warnings
    receiver.wait(has_arrived)


@pytest.mark.parametrize("case", ["large", "reliable"])
def test_it_waits_also_where_the_system_shows_no_progress(network, case):
    sending, has_arrived = CASES[case]
    receiver, warnings = run(network, sending, "sys.modules['zyre.engine.sending.overtime'].each_connection = list")
    assert "without finishing" not in warnings
    receiver.wait(has_arrived)


@pytest.mark.parametrize(
    "ending",
    [
        "node.stop(timeout=2)",
        "signal.raise_signal(signal.SIGINT)",
        FREEZE,
        STREAM,
    ],
    ids=["stop", "Ctrl-C", "frozen peer", "thread that sends on"],
)
def test_other_ends_keep_their_time(network, ending):
    receiver, warnings = run(network, LARGE, f"{ending}; return node")
    assert "without finishing the whispers to B" in warnings
    assert ending in (FREEZE, STREAM) or receiver.ask("count()") == 0
