"""Invariant: unpacking a frame raises only PayloadError, and returns no array of objects or one larger than the frame.
Commands can show every frame."""

import numpy as np

from tests.fuzz.guided import fuzz, instrumented

with instrumented():
    import zyre.conversion.arrays.unpacking  # noqa: F401  # loaded here, so that it is instrumented
    from zyre.conversion.arrays.summary import summarize
    from zyre.errors import PayloadError
    from zyre.events import Whisper
    from zyre.identity import PeerId
    from zyre.payload import encode_frames

PEER = PeerId("5" * 32)
SEEDS = list(
    encode_frames(
        (
            np.eye(2),
            np.ones(2, "U2,M8[ms],(2,)>i2"),
            {"a": [np.int8(1), b"b"], "c": np.zeros((0, 3))},
            {1: complex("nan")},
        )
    )
)


def array_bytes(value):
    if isinstance(value, np.ndarray):
        assert not value.dtype.hasobject
        return value.nbytes
    if isinstance(value, dict):
        value = list(value.values())
    return sum(map(array_bytes, value)) if isinstance(value, list) else 0


def one_input(data):
    summarize(data)
    for copy in True, False:
        try:
            value = Whisper(PEER, "bob", (data,)).unpack(copy=copy)
        except PayloadError:
            continue
        assert array_bytes(value) <= len(data)


if __name__ == "__main__":
    fuzz(one_input, SEEDS)
