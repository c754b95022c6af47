"""Shared folders between computers, where bytes cost more than the work to save them."""

import random

import pytest

from tests.share.hall import content, overwrite
from zyre.errors import DecodeError
from zyre.files.link.compression import Compressor, size_on_link
from zyre.share import patching
from zyre.share.patching import Patcher, list_chunks
from zyre.share.wire import PIECE, piece_digest

OLD, NEW = random.Random(1).randbytes(3_000_000), random.Random(2).randbytes(1000)
EDITS = {
    "in place": lambda: OLD[:1_500_000] + NEW + OLD[1_501_000:],
    "appended": lambda: OLD + NEW,
    "cut off": lambda: OLD[:-1000],
    "at the start": lambda: NEW + OLD,
    "at a border": lambda: OLD[: PIECE - 500] + NEW + OLD[PIECE - 500 :],
    "removed": lambda: OLD[:100_000] + OLD[1_300_000:],
    "swapped": lambda: OLD[1_400_000:] + OLD[:1_400_000],
}


@pytest.fixture
def replies(monkeypatch):
    """Makes all links seem slow. The list gets the size of each reply."""
    monkeypatch.setattr("zyre.files.own_node.OwnNode.is_near", lambda self, peer: False)
    monkeypatch.setattr("zyre.files.link.compression._MIN_MEASURED_BYTES", 1 << 30)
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


@pytest.mark.lan
def test_an_insertion_costs_a_few_chunks(replies, hall):
    pytest.importorskip("pyfastcdc")
    a, b = hall.share("a", {"film": OLD}), hall.share("b")
    hall.until(lambda: content(b) == {"film": OLD})
    replies.clear()
    overwrite(a / "film", NEW + OLD)
    hall.until(lambda: content(b) == {"film": NEW + OLD})
    assert sum(replies) < 50_000


def update(new):
    """Build a file from ``OLD``. Returns the length of each fetched range."""
    patcher, fetched = Patcher(lambda offset, length: OLD[offset : offset + length], len(new)), []

    def fetch(offset, length):
        fetched.append(length)
        return new[offset : offset + length]

    for number, offset in enumerate(range(0, len(new), PIECE)):
        digest = piece_digest(piece := new[offset : offset + PIECE])
        built = patcher.find(number, digest) or patcher.patch(number, digest, list_chunks(piece), fetch)
        assert (built or fetch(offset, len(piece))) == piece
    return fetched


@pytest.mark.parametrize("indexed", [100_000, 50])
@pytest.mark.parametrize("edit", EDITS)
def test_only_the_chunks_around_an_edit_are_fetched(monkeypatch, edit, indexed):
    pytest.importorskip("pyfastcdc")
    monkeypatch.setattr(patching, "_MAX_INDEXED_CHUNKS", indexed)
    assert sum(update(EDITS[edit]())) < 50_000


@pytest.mark.parametrize("edit", EDITS)
def test_without_the_extra_only_moved_content_is_fetched_again(monkeypatch, edit):
    monkeypatch.setattr(patching, "_library", lambda: None)
    assert (sum(update(EDITS[edit]())) < 50_000) == (edit in ("in place", "appended", "cut off"))


def test_many_changes_in_a_piece_take_eight_requests():
    new = bytearray(OLD[:PIECE])
    new[::50_000] = bytes(20)
    assert len(update(bytes(new))) == 8


def test_wrong_bytes_and_wrong_lists_make_no_piece():
    patcher, piece = Patcher(lambda offset, length: OLD[offset : offset + length], PIECE), NEW + OLD[1000:PIECE]
    digest, listing = piece_digest(piece), list_chunks(piece)
    assert patcher.patch(0, digest, listing, lambda offset, length: bytes(length)) is None
    for wrong in (b"", listing[1:], listing[12:], listing + bytes(12_000), b"\xff" * 12):
        with pytest.raises(DecodeError):
            patcher.patch(0, digest, wrong, pytest.fail)


def test_a_file_with_nothing_in_common_is_only_sampled():
    patcher, listing = Patcher(lambda offset, length: b"", 20 * PIECE), list_chunks(OLD[:PIECE])
    tried = [n for n in range(20) if patcher.is_worth_trying(n) and not patcher.patch(n, b"", listing, pytest.fail)]
    assert tried == [*range(9), 16]
