"""A peer writes nonsense into its memory or its references, or shares memory that is not safe to read."""

import mmap
import os
import random
from types import SimpleNamespace

import pytest

from tests.engine.direct.helpers import connection_of
from tests.engine.memory.helpers import frame, sharing, whispered
from tests.support.nodes import until
from zyre.engine.memory.borrower import Borrower
from zyre.engine.memory.channel import Channel
from zyre.engine.memory.loans import Loans
from zyre.engine.memory.segments import Descriptor, create_segment, map_segment
from zyre.errors import DecodeError
from zyre.support.system.memory_files import new_memory_file
from zyre.wire import direct_stream as wire
from zyre.wire import zre

HEAD = zre.pack_header(zre.WHISPER, 1)


def test_a_descriptor_allows_only_reading():
    _, descriptor = create_segment(65536)
    for change in (os.ftruncate, mmap.mmap, lambda number, size: os.write(number, bytes(size))):
        with pytest.raises(PermissionError):
            change(descriptor.number, 4096)


def test_memory_that_could_shrink_or_is_too_short_is_refused():
    unsealed = Descriptor(new_memory_file("zyre"))
    os.write(unsealed.number, bytes(65536))
    for descriptor in (unsealed, create_segment(4096)[1]):
        with pytest.raises(DecodeError):
            map_segment(descriptor, 65536)


def test_random_references_and_notices_are_valid_or_refused():
    chance, borrower = random.Random(1), Borrower(Loans(1 << 20), b"peer", 1 << 20)
    borrower.add_segment(create_segment(4 * 4096)[1], 1, 4096, 4)
    connection = SimpleNamespace(socket=None, reader=SimpleNamespace(use=id))
    channel, valid = Channel(SimpleNamespace(pause=id), connection, borrower), 0
    for _ in range(5000):
        reference = chance.randrange(3), chance.randrange(6), chance.choice([0, 1, 4096, 4097, 1 << 63])
        body = wire.encode_shared(HEAD, [reference], 0)[wire.HEADER.size :]
        kind = wire.MEMORY | chance.choice([0, chance.randrange(8)])
        try:
            message = channel.take(kind, body[: chance.choice([99, chance.randrange(26)])], len(HEAD))
        except DecodeError:
            continue
        if message and message[2:]:
            assert message[2] == bytes(reference[2])
            valid += 1
    assert valid > 100


@pytest.mark.lan
def test_nonsense_in_the_memory_is_only_content(alice, bob):
    sharing(alice, bob)
    event = whispered(alice, bob, frame(1))
    for segment in alice._host._direct.memory.pool.segments.values():
        segment.memory[:] = os.urandom(len(segment.memory))
    assert len(event.content[0]) == len(frame(1))
    assert whispered(alice, bob, frame(2)).content == (frame(2),)


@pytest.mark.lan
@pytest.mark.parametrize(
    "nonsense",
    [
        wire.encode_shared(HEAD, [(999, 0, 65536)], 0),
        wire.encode_notice(wire.SEGMENT, 999, 65536, 1),
        wire.encode_notice(wire.RETURN, *range(20_000)),
    ],
    ids=["unknown segment", "no descriptor", "too long"],
)
def test_nonsense_on_the_connection_ends_it_and_loses_nothing(alice, bob, nonsense):
    sharing(alice, bob)
    connection = connection_of(alice, bob)
    with alice._host._lock:
        connection.write(nonsense)
    assert whispered(alice, bob, frame(1)).content == (frame(1),)
    until(lambda: not connection.is_open)
