"""A stopping node closed a TCP connection with megabytes in the kernel, and the next acknowledgement reset it."""

import pytest

import zyre
from tests.engine.direct.helpers import connected
from tests.support.nodes import expect, in_threads, meeting
from tests.support.patience import PATIENCE
from zyre.engine.direct import connection, links

pytestmark = [pytest.mark.lan, pytest.mark.slow]


@pytest.mark.parametrize(
    ("kernel_tells", "count", "size"), [(True, 20, 700_000), (False, 20, 700_000), (False, 250, 30_000)]
)
def test_the_last_messages_arrive_by_tcp(kernel_tells, count, size, monkeypatch):
    monkeypatch.setattr(links, "IS_LINUX", False)  # offers no Unix domain socket
    if not kernel_tells:
        monkeypatch.setattr(connection, "unsent_in_kernel", lambda tcp: None)
        monkeypatch.setattr(connection, "IS_LINUX", False)
    for _ in range(10):  # about one attempt in three lost messages
        with meeting("alice", "bob") as (alice, bob):
            send_and_stop(alice, bob, count, size)


def send_and_stop(alice, bob, count, size):
    connected(alice, bob)
    for number in range(count):
        alice.whisper(bob, bytes([number]) * size)
    _, arrived = in_threads(
        lambda: alice.stop(PATIENCE), lambda: [expect(bob, zyre.Whisper).content[0][0] for _ in range(count)]
    )
    assert arrived == list(range(count))
