"""Repeated starts and stops, and nodes without a reference, leave no threads, descriptors or memory behind."""

import gc
import mmap
import os
import threading
import weakref

import pytest

import zyre
from tests.support.nodes import expect, until
from zyre import Enter, Exit

pytestmark = [pytest.mark.slow, pytest.mark.lan]

#: Threads or descriptors that may come from earlier tests of the same process.
_OTHERS = 5


def resident():
    """Resident memory in KiB."""
    with open("/proc/self/statm") as file:
        return int(file.read().split()[1]) * mmap.PAGESIZE // 1024


def threads():
    return {thread.name for thread in threading.enumerate()}


def held():
    """The numbers of threads and descriptors of this process."""
    return len(os.listdir("/proc/self/task")), len(os.listdir("/proc/self/fd"))


def collect_until(condition, what):
    """Collect garbage until the condition holds: while another thread collects, one `gc.collect` does nothing."""
    until(lambda: (gc.collect(), condition())[1], what)


def wait_until_released(before=None):
    """libzmq and the engine clean up after the last node in threads of their own."""
    collect_until(lambda: "zyre-engine" not in threads(), "the end of the engine thread")
    if before is not None:  # a leak would leave hundreds; other tests of this process may hold a few
        until(lambda: all(now <= then + _OTHERS for now, then in zip(held(), before, strict=True)), f"about {before}")


def check_memory(job):
    """Run a job that must not leave memory behind. Other things of this process may need more memory once, but a leak
    grows each time."""
    grown = []
    while not grown or grown[-1] >= 5_000:
        assert len(grown) < 3, f"kB of new memory each time: {grown}"
        memory = resident()
        job()
        grown.append(resident() - memory)
    print(f"new memory: {grown} kB")


def live(count, port):
    for _ in range(count):
        node = zyre.Node("alice", port=port, interface="lo", groups=["G"])
        node.start()
        node.fileno()
        node.stop()


@pytest.mark.full
def test_a_thousand_starts_leave_nothing_behind(port):
    live(50, port)
    wait_until_released()
    before = held()

    def thousand():
        live(1000, port)
        wait_until_released(before)

    check_memory(thousand)


@pytest.mark.full
def test_a_hundred_starts_with_a_peer_leave_nothing_behind(port):
    with zyre.Node("bob", port=port, interface="lo") as bob:

        def meet(count):
            for _ in range(count):
                with zyre.Node("alice", port=port, interface="lo") as alice:
                    expect(alice, Enter)
                    expect(bob, Enter, peer=alice.uuid)
                    assert bob.whisper(alice, "hello")
                expect(bob, Exit, peer=alice.uuid)

        meet(10)
        gc.collect()
        until(lambda: not bob.peers)
        descriptors = len(os.listdir("/proc/self/fd"))

        def hundred():
            meet(100)
            gc.collect()
            until(lambda: len(os.listdir("/proc/self/fd")) <= descriptors + 3, "the descriptors to come back")

        check_memory(hundred)


def test_a_dropped_node_is_stopped(port):
    with zyre.Node("bob", port=port, interface="lo") as bob:
        for way in ("dropped", "in a cycle", "in another thread"):
            alice = zyre.Node("alice", port=port, interface="lo")
            alice.start()
            reference = weakref.ref(alice)
            expect(bob, Enter, peer=alice.uuid)
            if way == "in a cycle":
                alice.on(Enter)(lambda event, alice=alice: None)
            if way == "in another thread":
                holder = [alice]
                thread = threading.Thread(target=lambda holder=holder: (holder.clear(), gc.collect()))
                del alice
                thread.start()
                thread.join()
            else:
                del alice
            collect_until(lambda reference=reference: reference() is None, "the end of alice")
            assert expect(bob, Exit).reason == "left"


def test_a_node_can_be_collected_while_another_starts(port):
    """The garbage collector may run at any time, even while the engine holds its own locks."""
    gc.collect()
    threshold = gc.get_threshold()
    gc.set_threshold(1)
    try:
        for _ in range(30):
            node = zyre.Node("alice", port=port, interface="lo")
            node.on(Enter)(lambda event, node=node: None)
            node.start()
            del node
    finally:
        gc.set_threshold(*threshold)
    wait_until_released()


def test_an_iterator_keeps_the_node_alive(port):
    with zyre.Node("bob", port=port, interface="lo") as bob:
        node = _started(port)
        events, alice = iter(node), weakref.ref(node)
        del node
        expect(bob, Enter)
        gc.collect()
        assert isinstance(next(events), Enter)
        del events
        collect_until(lambda: alice() is None, "the end of alice")
        assert expect(bob, Exit).reason == "left"


def test_a_stream_keeps_the_node_alive(port):
    with zyre.Node("bob", port=port, interface="lo") as bob:
        node = _started(port)
        stream, alice = node.stream().of(Enter), weakref.ref(node)
        del node
        expect(bob, Enter)
        gc.collect()
        assert next(stream).name == "bob"
        del stream
        collect_until(lambda: alice() is None, "the end of alice")
        assert expect(bob, Exit).reason == "left"


def _started(port):
    node = zyre.Node("alice", port=port, interface="lo")
    node.start()
    return node
