"""A node with another protocol gets no service, and gives none."""

import time
from contextlib import ExitStack

import pytest

import zyre
from tests.compatibility.old_nodes import uses
from tests.compatibility.old_nodes.other_process import other_process
from tests.support.nodes import expect, in_threads, until
from tests.support.patience import PATIENCE
from zyre.node.services import Services
from zyre.version import PROTOCOL
from zyre.wire import services

#: The kinds of service messages that ``uses`` does not cause, each with the reason.
ELSEWHERE = {
    "HIDDEN": "only tells a stranger to pair; tests/strangers/test_calls.py",
    "PAIRINGS": "only between paired computers; tests/strangers/test_spreading.py",
    "BRIDGE": "test_bridges.py",
    "FIRSTS": "only between nodes that see each other across a bridge; test_bridges.py",
    "DIAGNOSIS": "test_errors.py",
    "SUMMONS": "goes only to the nodes that JOBS may use",
    "KNOCK": "has no content, and no service reads it",
}
NUMBERS = {name: number for name, number in vars(services).items() if name.isupper() and isinstance(number, int)}
#: Seconds for which both nodes try each service. Between equal nodes, all services work after about one second.
TRIAL = 1.5


def begin(new, other, folder, stack):
    other.run(f"user = uses.User(node, 'new', {str(folder)!r}, stack); user.use_all()")
    user = uses.User(new, "other", folder, stack)
    user.use_all()
    return user


def arrived(user, other):
    """The services that have worked for this node, and those that have worked for the other one."""
    return in_threads(user.arrived, lambda: other.get("user.arrived()"), timeout=3 * PATIENCE)


def kinds_received(other):
    """The names of the services whose messages the other node has received."""
    markers = other.get(f"{{frame for frames in received for frame in frames if frame[:-1] == {services.MARK!r}}}")
    return {name for name, number in NUMBERS.items() if services.MARK + bytes([number]) in markers}


def has_received(other, text):
    return other.get(f"any({text.encode()!r} in frame for frames in received for frame in frames)")


def test_no_service_is_forgotten():
    assert uses.MESSAGES | ELSEWHERE.keys() == NUMBERS.keys() - {"_LENGTH"}
    assert {name for name in vars(Services) if not name.startswith("_")} <= uses.USES.keys()


@pytest.mark.slow
@pytest.mark.parametrize("secret", [None, "a secret of this lab"], ids=["open", "secret"])
def test_no_service_works_in_either_direction(new, other, tmp_path):
    with ExitStack() as stack:
        user = begin(new, other, tmp_path, stack)
        end = time.monotonic() + TRIAL
        while time.monotonic() < end:
            assert arrived(user, other) == [[], []]
        assert arrived(user, other) == [[], []]
        # The whisper arrives after everything that the services have sent.
        new.whisper("other", "the end")
        other.run("until(lambda: any(frames[-1].endswith(b'the end') for frames in received))")
        assert kinds_received(other) == set()
        assert not has_received(other, user.own)
        other.run("node.whisper('new', 'still here')")
        expect(new, zyre.Whisper, content=(b"still here",))


@pytest.mark.full
def test_the_same_uses_work_between_equal_protocols(port, tmp_path):
    """Without this test, the one above would also pass if a use were wrong."""
    with (
        other_process(PROTOCOL) as other,
        other.node(port=port, groups=["LAB"]),
        zyre.Node("new", port=port, interface="lo", groups=["LAB"]) as new,
        ExitStack() as stack,
    ):
        until(lambda: new.peers_in("LAB"))
        user, everything = begin(new, other, tmp_path, stack), [sorted(uses.USES)] * 2
        end = time.monotonic() + PATIENCE
        while (found := arrived(user, other)) != everything:
            assert time.monotonic() < end, [uses.USES.keys() - set(names) for names in found]
        assert kinds_received(other) >= uses.MESSAGES
        assert has_received(other, user.own)
