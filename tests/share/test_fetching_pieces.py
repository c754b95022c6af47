"""How the pieces of large files in a shared folder travel."""

import os

import pytest

from tests.share.hall import MIB, content
from tests.support.nodes import until

pytestmark = pytest.mark.lan


@pytest.mark.full
def test_large_files_have_connections_of_their_own_and_survive_broken_ones(hall):
    a, b = hall.share("a"), hall.share("b")
    server = hall.folders[0]._files._data_server
    (a / "film").write_bytes(os.urandom(60 * MIB))
    for _ in range(10):
        until(lambda: server._channels or (b / "film").exists())
        for channel in list(server._channels):
            channel.interrupt()
    until(lambda: content(a) == content(b))
