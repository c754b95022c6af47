"""``Limits.within`` bounds the memory of a node."""

import subprocess
import sys
from contextlib import ExitStack, suppress

import pytest

import zyre
from tests.support.patience import PATIENCE
from zyre import InvalidConfig, Limits

#: Sends to peers that do not read, reads nothing itself, and prints by how many bytes it has grown.
SMALL_NODE = """if True:
    import os, sys, time, zyre

    def memory(line):
        return next(int(row.split()[1]) for row in open("/proc/self/status") if row.startswith(line)) * 1024

    limits = zyre.Limits.within(sys.argv[2], slow_peers=3) if sys.argv[2] else zyre.Limits()
    config = zyre.NodeConfig(limits=limits)
    with zyre.Node("small", port=int(sys.argv[1]), interface="lo", config=config) as node:
        peers = [node.wait_for(f"large {number}", timeout=600) for number in range(3)]
        before = memory("VmRSS")
        print(flush=True)
        for _ in range(3000):
            for peer in peers:
                for mode in ("best_effort", "reliable"):
                    try:
                        node.whisper_nowait(peer, os.urandom(20_000), mode=mode)
                    except zyre.WouldBlock:
                        time.sleep(0.0001)
        sys.stdin.readline()
        print(memory("VmHWM") - before, flush=True)
        os._exit(0)
"""


@pytest.mark.parametrize(
    ("memory", "size"), [("64 MB", 64_000_000), ("64MiB", 64 << 20), ("1.5g", 1_500_000_000), (16_000_000, 16_000_000)]
)
@pytest.mark.parametrize("peers", [1, 8, 500])
def test_all_queues_fit_into_the_budget(memory, size, peers):
    limits = Limits.within(memory, slow_peers=peers)
    shared = limits.mailbox_bytes + limits.unfinished_bytes + limits.durable_bytes + limits.service_bytes
    assert 0.8 * size < shared + peers * (limits.link_bytes + limits.kept_bytes) < 0.9 * size


@pytest.mark.parametrize("memory", [64, "64", "much", "", None, True, float("inf"), float("nan"), "15 MB"])
def test_a_wrong_budget_is_refused_with_an_example(memory):
    with pytest.raises(InvalidConfig, match="at least 16 MB, such as '64 MB'"):
        Limits.within(memory)


@pytest.mark.parametrize("mode", ["best_effort", "reliable"])
def test_the_smallest_budget_carries_its_largest_message_both_ways(port, mode):
    config = zyre.NodeConfig(limits=Limits.within("16 MB"))
    with zyre.Node("a", port=port, interface="lo", config=config) as a, zyre.Node("b", port=port, interface="lo") as b:
        for sender, receiver in ((a, b), (b, a)):
            sender.whisper(sender.wait_for(receiver.name, timeout=PATIENCE), bytes(3_990_000), mode=mode)
            while not isinstance(event := receiver.recv(timeout=PATIENCE), zyre.Whisper):
                pass
            assert (len(event.content[0]), event.mode) == (3_990_000, mode)


@pytest.mark.parametrize("mode", ["best_effort", "reliable"])
def test_both_nodes_warn_once_of_messages_above_a_quarter_of_the_budget(port, mode, caplog):
    config = zyre.NodeConfig(limits=Limits.within("16 MB"))
    with zyre.Node("a", port=port, interface="lo", config=config) as a, zyre.Node("b", port=port, interface="lo") as b:
        for size in (4_100_000, 4_200_000, 2_000_000):
            b.whisper(b.wait_for("a", timeout=PATIENCE), bytes(size), mode=mode)
        while not isinstance(event := a.recv(timeout=PATIENCE), zyre.Whisper):
            pass
        assert len(event.content[0]) == 2_000_000
    of_sender, of_receiver = sorted(text for text in caplog.messages if "Limits.within" in text)
    assert of_sender.startswith("'a' has refused a message of 4,100,000 bytes: it is too large")
    assert of_receiver.startswith("a message of 4,100,000 bytes from 'b' was refused")


def growth(port, budget):
    command = [sys.executable, "-c", SMALL_NODE, str(port), budget]
    with ExitStack() as stack:
        config = zyre.NodeConfig(limits=Limits(mailbox_bytes=1 << 20, mailbox_patience=PATIENCE))
        nodes = [zyre.Node(f"large {number}", port=port, interface="lo", config=config) for number in range(3)]
        peers = [stack.enter_context(node) for node in nodes]
        small = stack.enter_context(subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE))
        stack.callback(small.kill)
        small.stdout.readline()
        targets = [peer.wait_for("small", timeout=PATIENCE) for peer in peers]
        for _ in range(3000):
            for peer, target in zip(peers, targets, strict=True):
                with suppress(zyre.WouldBlock):
                    peer.whisper_nowait(target, bytes(20_000))
        return int(small.communicate(b"\n", 4 * PATIENCE)[0])


@pytest.mark.full
@pytest.mark.only_on_linux("has no /proc")
def test_a_flooded_node_with_slow_peers_stays_within_its_budget(port):
    with_budget, without = growth(port, "32 MB"), growth(port, "")
    print(with_budget, without)
    assert with_budget < 32e6 < without
