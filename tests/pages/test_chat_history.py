"""The messages of ``zyre web chat`` after a restart."""

from itertools import count

import pytest

import zyre
from tests.support.nodes import until
from tests.support.patience import PATIENCE

pytestmark = pytest.mark.slow


def test_the_earlier_messages_stay_until_their_link_is_replaced(web, port, home):
    def start(*arguments):
        host = web(*arguments, "--name", name := f"host {next(numbers)}")
        server = node.wait_for(name, timeout=PATIENCE)
        return host, lambda: [one["text"] for one in node.request(server, "history", timeout=PATIENCE).json()]

    def history_with(*arguments):
        host, history = start(*arguments)
        messages = history()
        host.stop()
        return messages

    numbers = count()
    with zyre.Node("desk", interface="lo", port=port) as node:
        host, _ = start("chat")
        until(lambda: node.shout("CHAT", "hello"))
        until(lambda: any(home.rglob("last.messages")))
        host.kill()
        assert history_with("chat", "--group", "FAMILY") == history_with("--only", "chat,map") == []
        assert history_with("chat", "--for", 600) == history_with("chat") == ["hello"]
        assert history_with("chat", "--new-link") == []
    assert any(b"hello" in path.read_bytes() for path in home.glob("**/.zyre-trash/*/*"))
