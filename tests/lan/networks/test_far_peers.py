"""In every network all nodes meet, and the farthest two are ordinary peers."""

import random

import pytest

from tests.lan.networks.layouts import LAYOUTS
from tests.lan.networks.network import SECURITIES
from tests.lan.networks.remote_node import meet, wait_until
from tests.support.patience import PATIENCE

pytestmark = [pytest.mark.slow, pytest.mark.lan]

IN_THE_GATE = {("chain", "members"), ("nat-alone", "open"), ("babel-ends", "secret")}
CASES = [
    pytest.param(layout, security, marks=() if (layout, security) in IN_THE_GATE else pytest.mark.full)
    for layout in LAYOUTS
    for security in SECURITIES
    if (layout, security) != ("lan-and-vpn", "open")  # this wall stays
]


def check_reliable_messages(sender, receiver):
    texts = [str(number) for number in range(50)]
    sender.ask(f"for text in {texts}: node.whisper({receiver.name!r}, text, mode='reliable')")
    wait_until(lambda: receiver.whispers == texts, lambda: f"all messages: {receiver.whispers}")


def check_state(writer, reader):
    reader.ask("state = node.state('ENDS')")
    writer.ask("state = node.state('ENDS'); state[node.name] = 7")
    reader.wait(f"state.get({writer.name!r}) == 7")


def check_file(sender, receiver):
    source, inbox = sender.computer.home / "film", receiver.computer.home / "inbox"
    source.write_bytes(random.Random(1).randbytes(3_000_000))
    receiver.ask(f"inbox = node.files.receive({str(inbox)!r}, accept='always')")
    sender.ask(f"transfer = node.files.send({receiver.name!r}, {str(source)!r})")
    sender.ask(f"transfer.wait({PATIENCE})")
    assert sender.ask("dict(transfer.results)") == {receiver.name: "done"}
    assert (inbox / "film").read_bytes() == source.read_bytes()


def check_lock(one, other):
    for node in (one, other):
        node.ask("lock = node.group('ENDS').lock('door', size=2, lease=3.0)")
    token = one.ask(f"lock.acquire({PATIENCE})")
    with pytest.raises(AssertionError, match="Timeout"):
        other.ask("lock.acquire(0.2)")
    one.ask("lock.release()")
    assert other.ask(f"lock.acquire({PATIENCE})") > token


@pytest.mark.full
@pytest.mark.parametrize(("layout", "security"), CASES)
def test_the_farthest_nodes_work_together(network, layout, security):
    first, *between, last = network.build(layout, security).start_nodes()
    meet(first, *between, last)
    for check in (check_reliable_messages, check_state, check_file):
        check(first, last)
        check(last, first)
    check_lock(first, last)
