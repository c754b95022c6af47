"""Shared folders between computers, where bytes cost more than the work to save them."""

import pytest

from tests.share.hall import content
from zyre.files.link.compression import Compressor, size_on_link


@pytest.fixture
def replies(monkeypatch):
    """Makes all links seem slow. The list gets the size of each reply."""
    monkeypatch.setattr("zyre.files.own_node.OwnNode.is_near", lambda self, peer: False)
    monkeypatch.setattr("zyre.files.link.compression._TELLING", 1 << 30)
    reply, sizes = Compressor.reply, []

    def counted(*arguments):
        sizes.append(size_on_link(frames := reply(*arguments)))
        return frames

    monkeypatch.setattr(Compressor, "reply", counted)
    return sizes


@pytest.mark.lan
def test_large_and_small_files_travel_compressed(replies, hall):
    files = {str(number): b"line %d\n" % number * 5000 for number in range(10)} | {"log": b"a line\n" * 200_000}
    hall.share("a", files)
    b = hall.share("b")
    hall.until(lambda: content(b) == files)
    assert sum(replies) < 30_000
