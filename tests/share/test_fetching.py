"""The requests for the contents that a shared folder lacks. The tests do the work of the fetcher's threads."""

import os
from unittest.mock import Mock

import pytest

from zyre.errors import RequestTimeout
from zyre.files import landing
from zyre.files.wire import ENDED
from zyre.share import fetching
from zyre.share.fetching_pieces import PieceFetcher
from zyre.share.versions import Version
from zyre.share.wire import SMALL_FILE_BYTES, digest_of, piece_digest

PIECES = [os.urandom(1000) for _ in range(130)]
FILM = Version(digest_of(map(piece_digest, PIECES)), 130_000, 1, False, "a", "w", 1)


@pytest.fixture
def fetcher(tmp_path, monkeypatch):
    monkeypatch.setattr(fetching, "PIECE", 1000)
    monkeypatch.setattr("zyre.share.patching.PIECE", 1000)
    monkeypatch.setattr(fetching.Fetcher, "_run", Mock())
    monkeypatch.setattr(fetching, "sync_disk", Mock())
    made = fetching.Fetcher(Mock(peers=[Mock(uuid="a"), Mock(uuid="b")]), Mock(), tmp_path, Mock(), lambda *_: None)
    yield made
    made.close()


def fetch_film(fetcher, available):
    """Fetch the film, of which only peer "b" has pieces, and only the first ones. Returns the numbers of those sent."""
    pieces = {("b", number): (piece_digest(data), data) for number, data in enumerate(PIECES[:available])}
    fetch = fetcher._remote.fetch = Mock(side_effect=lambda peer, version, number: pieces.get((peer, number)))
    fetcher.want([FILM._replace(digest="small", size=SMALL_FILE_BYTES), FILM])
    fetcher._fetch_large()
    return sorted(call.kwargs["number"] for call in fetch.call_args_list if call.args == ("b",))


@pytest.mark.parametrize(("size", "count"), [(2, 256), (SMALL_FILE_BYTES, 15)])
def test_small_files_are_requested_together_and_the_next_peer_only_for_the_rest(fetcher, monkeypatch, size, count):
    monkeypatch.setattr(os, "fsync", Mock())
    contents = [number.to_bytes(size) for number in range(count + 1)]
    digests = [piece_digest(data).hex() for data in contents]
    fetcher._members.request.side_effect = [contents[2:count], [contents[1], b"unwanted"]]
    fetcher.want([FILM, *(FILM._replace(digest=digest, size=size) for digest in digests)])
    fetcher._fetch_small()
    assert [list(call.args[1].digests) for call in fetcher._members.request.mock_calls] == [digests[:-1], digests[:2]]
    assert fetcher.left == (3, FILM.size + 2 * size)
    assert fetcher.take() == (digests[1:-1], {digests[0]})
    syncs = 1 if landing._syncfs() else count - 1  # Linux syncs the disk for the long reply, and then the single file
    assert (fetching.sync_disk.call_count, os.fsync.call_count) == (1, syncs)


@pytest.mark.parametrize(("damaged", "first"), [(None, 100), (5001, 5)])
def test_an_interrupted_film_continues_after_its_last_sound_piece(fetcher, damaged, first):
    """Only the last pieces were compared."""
    fetch_film(fetcher, 100)
    assert fetcher.left == (2, SMALL_FILE_BYTES + 30_000)
    fetcher._remote.fetch = lambda peer, version, number: (b"", f"from {peer}".encode())
    fetcher._sources = {"b"}
    assert [fetcher.read(FILM, number) for number in (99, 100)] == [PIECES[99], b"from b"], "the last source is first"
    assert fetcher.take() == ([], {FILM.digest})
    if damaged:
        with fetcher.path(FILM.digest).open("r+b") as file:
            file.seek(damaged)
            file.write(b"changed")
    assert fetch_film(fetcher, 130) == list(range(first, 130))
    assert fetcher.take() == ([FILM.digest], set())
    assert fetcher.path(FILM.digest).read_bytes() == b"".join(PIECES)


def test_a_piece_that_the_old_file_has_is_not_fetched(fetcher):
    digests = [*map(piece_digest, PIECES)]
    fetcher._members.request.side_effect = [digests[:64], digests[64:128], digests[128:]]
    fetcher._old = lambda digest, offset, length: b"old" if offset == 70_000 else PIECES[offset // 1000]
    assert fetch_film(fetcher, 130) == [70]


@pytest.mark.parametrize(("free", "ready"), [(40_000, [FILM.digest]), (39_999, [])])
def test_the_rest_of_a_film_must_leave_a_tenth_of_a_small_disk_free(fetcher, monkeypatch, free, ready):
    fetch_film(fetcher, 100)
    fetcher.take()
    monkeypatch.setattr("shutil.disk_usage", lambda path: Mock(total=100_000, free=free))
    fetcher._wait_for_disk = Mock(side_effect=fetching._Unwanted)
    fetch_film(fetcher, 130)
    assert fetcher.take()[0] == ready


def test_a_request_for_a_piece_is_sent_four_times_and_a_closed_folder_has_no_piece():
    pieces = PieceFetcher(Mock(), Mock(has_messages=lambda: False))
    exchange = pieces._connections.exchange = Mock(side_effect=RequestTimeout("share", "a", 1.0))
    with pytest.raises(RequestTimeout):
        pieces.fetch("a", FILM._replace(size=5), 0)
    assert exchange.call_count == 4
    exchange.side_effect = [(ENDED, b"")]
    assert pieces.fetch("a", FILM._replace(size=5), 0) is None
