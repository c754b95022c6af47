"""The messages of ``zyre web chat`` after a restart."""

import pytest

import zyre
from tests.support.nodes import until
from tests.support.patience import PATIENCE

pytestmark = pytest.mark.slow


def test_only_the_guests_of_the_same_link_get_the_earlier_messages(web, port):
    def history():
        return [one["text"] for one in node.request(server, "history", timeout=PATIENCE).json()]

    with zyre.Node("desk", interface="lo", port=port) as node:
        host = web("chat", "--keep-link", "--name", "first")
        server = node.wait_for("first", timeout=PATIENCE)
        until(lambda: node.shout("CHAT", "hello"))
        until(history)
        host.stop()
        host = web("chat", "--keep-link", "--name", "second")
        server = node.wait_for("second", timeout=PATIENCE)
        assert history() == ["hello"]
        host.stop()
        web("chat", "--name", "third")
        server = node.wait_for("third", timeout=PATIENCE)
        assert history() == []
