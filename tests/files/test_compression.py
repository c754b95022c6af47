"""Compressed replies: when they are made, and which are refused."""

import os
import sys
import tracemalloc
from dataclasses import replace

import pytest

from tests.files.conftest import content, write
from zyre.errors import DecodeError
from zyre.files.link import compression
from zyre.files.link.compression import Compressor, Decompressor, size_on_link
from zyre.files.pieces import PIECE

TEXT = b"".join(b"%d,sensor%d,ok\n" % (row, row % 8) for row in range(70_000))[:PIECE]
CODECS = list(compression._codecs())


def expand(reply):
    return Decompressor(lambda peer: False).request("a", lambda wish: reply)


@pytest.mark.parametrize("codec", CODECS)
@pytest.mark.parametrize(
    "frames", [(TEXT,), (b"sum", TEXT), (b"sums", b"", TEXT[:2000], b"x"), (TEXT[: 2**17 - 16],)], ids=len
)
def test_text_shrinks_and_is_restored(codec, frames):
    reply = expand(Compressor().reply(f"later,{codec} 0", lambda: frames))
    assert reply == frames
    assert size_on_link(reply) < sum(map(len, frames)) / 3


def test_a_reply_stays_plain_without_a_common_codec_or_a_gain():
    for wish in ("", "later 0", "zlib", "zlib -1"):
        assert Compressor().reply(wish, lambda: (TEXT,)) == (TEXT,)
    for data in (os.urandom(PIECE), os.urandom(2000), TEXT[:500], 3 * TEXT):
        assert Compressor().reply("zlib 0", lambda data=data: (data,)) == (data,)


@pytest.mark.parametrize(("link", "level"), [(1e6, 6), (5e6, 1), (20e6, 0)])
def test_a_slow_processor_compresses_less_or_not_at_all(link, level):
    compressor = Compressor()
    compressor._speeds = {("zlib", 6): compression._Speed(5e6, 1), ("zlib", 1): compression._Speed(20e6, 1)}
    assert compressor._level("zlib", link) == level


@pytest.mark.parametrize(("is_near", "seconds", "speed"), [(True, 1, ""), (False, 0.01, ""), (False, 1, "983")])
def test_only_slow_links_ask_for_compression(clock, monkeypatch, is_near, seconds, speed):
    monkeypatch.setattr(compression, "time", clock)
    expander, wishes = Decompressor(lambda peer: is_near), []

    def send(wish):
        wishes.append(wish)
        clock.now += seconds
        return (TEXT,)

    for _ in range(2):
        expander.request("a", send)
    assert wishes[1].partition(" ")[2] == speed


@pytest.mark.parametrize("codec", CODECS)
@pytest.mark.parametrize("size", [0, 1000, 20_000_000])
def test_a_reply_never_grows_beyond_its_announced_size(codec, size):
    body = compression._codecs()[codec].compress(bytes(20_000_000), 1)
    tracemalloc.start()
    try:
        with pytest.raises(DecodeError):
            expand((b"", b"", compression._HEADER.pack(codec.encode(), size, 0), body))
        assert tracemalloc.get_traced_memory()[1] < 1_000_000
    finally:
        tracemalloc.stop()


@pytest.mark.parametrize("codec", CODECS)
def test_a_damaged_reply_is_refused(codec):
    _, _, head, body = Compressor().reply(f"{codec} 0", lambda: (TEXT,))
    for damaged in ((head[1:], body), (b"\xff" + head[1:], body), (head, body[:-1]), (head, body[1:])):
        with pytest.raises(DecodeError):
            expand((b"", b"", *damaged))


def test_zlib_serves_in_a_python_without_zstandard(monkeypatch):
    monkeypatch.setitem(sys.modules, "compression", None)
    assert list(compression._codecs.__wrapped__()) == ["zlib"]


@pytest.mark.parametrize(("target", "receivers"), [("b", "b"), ("LAB", "bc")])
def test_large_and_small_files_travel_compressed_between_computers(site, tmp_path, monkeypatch, target, receivers):
    monkeypatch.setattr(compression, "_MIN_MEASURED_BYTES", 1 << 30)  # a plain call would count as a fast link
    replies = []
    for node in site:
        node.peer = replace(node.peer, address="tcp://10.0.0.1:1")
        node.serve = lambda request, serve=node.serve: replies.append(reply := serve(request)) or reply
    folder = write(tmp_path / "logs", large=TEXT, **{str(number): TEXT[:50_000] for number in range(20)})
    site[0].files.send(target, folder)
    for node in site:
        node.work()
    assert all(content(tmp_path / name / "logs") == content(folder) for name in receivers)
    assert sum(map(size_on_link, replies)) < len(receivers) * PIECE / 2
