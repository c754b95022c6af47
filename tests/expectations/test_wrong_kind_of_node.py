"""Mistakes with a node that sound right: the other kind of node, and ``private=True`` for security."""

import pytest

import zyre
from tests.support.loops import LOOPS


class TestTheOtherKindOfNode:
    @pytest.mark.parametrize("loop", LOOPS)
    async def test_asynchronous_statements_name_async_node(self, loop):
        node = zyre.Node(port=0, interface="lo")
        with pytest.raises(TypeError, match=r"'async with' needs a zyre\.AsyncNode"):
            async with node:
                pass
        with pytest.raises(TypeError, match=r"'async for' needs a zyre\.AsyncNode"):
            async for _ in node:
                pass
        node.start()  # a coroutine may use a Node without ``await``
        node.stop()

    def test_plain_statements_name_node(self):
        node = zyre.AsyncNode(port=0, interface="lo")
        with pytest.raises(TypeError, match=r"needs 'async with'.*zyre\.Node"), node:
            pass
        with pytest.raises(TypeError, match=r"needs 'async for'.*zyre\.Node"):
            list(node)
