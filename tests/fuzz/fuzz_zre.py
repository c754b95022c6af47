"""Invariant: a decoder of messages returns no more than the bytes contain, or raises DecodeError."""

from functools import partial

from tests.fuzz.guided import fuzz, instrumented
from tests.fuzz.seeds import FRAMES

with instrumented():
    from zyre.core.admission.hello import decode_fields
    from zyre.errors import DecodeError
    from zyre.wire import incarnations, state_sync, zre
    from zyre.wire.discovery import introductions
    from zyre.wire.elections import leases
    from zyre.wire.extensions import application_headers, decode_extension, offered_extensions

DECODERS = (
    *(zre.decode_hello, zre.decode_group_change, zre.decode_shout_group, zre.decode_vote, zre.unpack_header),
    *(
        partial(decode_extension, kind)
        for kind in (introductions.Introduce, state_sync.Change, state_sync.Tell, incarnations.Rival, leases.Vote)
    ),
)


def one_input(data):
    for decode in DECODERS:
        try:
            decoded = decode(data)
        except DecodeError:
            continue
        if isinstance(decoded, zre.Hello):
            assert sum(map(len, decoded.groups)) + sum(map(len, decoded.headers.values())) <= len(data)
            offered_extensions(decoded.headers)
            application_headers(decoded.headers)
    decode_fields(data)


if __name__ == "__main__":
    fuzz(one_input, FRAMES)
