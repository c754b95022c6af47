"""Invariant: a decoder of our extensions returns the content of any bytes, or raises DecodeError."""

from tests.fuzz.guided import fuzz, instrumented

with instrumented():
    from zyre.errors import DecodeError, InvalidKey
    from zyre.security.credential import Credential, parse_certificate
    from zyre.security.revocation import Revocations
    from zyre.wire import bundle, chunk, delivery_reports, guests, zre
    from zyre.wire.security import revocations

SEEDS = [
    zre.pack_header(delivery_reports.TALLY, 1) + delivery_reports.encode_tally(1, 2),
    zre.pack_header(delivery_reports.TALLIED, 1)
    + delivery_reports.encode_tallied(delivery_reports.Tallied(1, 2, 0, 2)),
    zre.pack_header(chunk.CHUNK, 1) + chunk.encode_chunk(chunk.Chunk(1, 0, b"x", b"h", (1,)))[0],
    zre.pack_header(revocations.NOTICE, 1) + bytes(8),
    zre.pack_header(revocations.BULLETIN, 1) + Revocations(7, frozenset(), bytes(64)).pack(),
    Revocations(7, frozenset(("1" * 40,)), b"s" * 64).pack(),
    zre.pack_header(bundle.BUNDLE, 1) + b"".join(bundle.encode_bundle("G", [(b"a", b"bc"), (b"", b"d")])),
    zre.pack_header(bundle.BUNDLE, 1) + b"".join(bundle.encode_bundle("", [(b"ab",), (b"cd",)])),
    guests.encode(guests.Guests(1, guests.CHANGE, 1))[1],
    guests.GUEST.encode(guests.GuestState(bytes(16), 1, "Mia", {"seat": "4"}, ("CLASS",))),
]


def decode_bundle(data):
    """Use the bytes after the first 8 as the content, because random sizes would rarely match."""
    frame, _, body = data.partition(b"\x08")
    found = bundle.decode_bundle(frame, [body])
    contents = list(found.contents())
    assert len(contents) == found.messages <= bundle.MAX_BUNDLE_MESSAGES
    assert b"".join(map(b"".join, contents)) == body


def one_input(data):
    for decode in (
        delivery_reports.decode_tally,
        delivery_reports.decode_tallied,
        decode_bundle,
        chunk.decode_chunked,
        lambda data: chunk.decode_chunk(data, [b"x"]),
        revocations.decode_bulletin,
        Revocations.unpack,
        Credential.unpack,
        lambda data: guests.decode((guests.MESSAGE_MARK, data)),
        lambda data: guests.decode_guest(data, 1000),
        lambda data: parse_certificate(data.decode("latin-1")),
    ):
        try:
            decode(data)
        except DecodeError, InvalidKey:
            continue


if __name__ == "__main__":
    fuzz(one_input, SEEDS)
