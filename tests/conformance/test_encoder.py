"""The kit's own encoding, compared with golden bytes and with zyre.wire."""

import json
from pathlib import Path

import pytest
from hypothesis import given

from tests.wire.strategies import HELLOS
from zyre.conformance import encoder
from zyre.identity import PeerId
from zyre.wire import zre

VECTORS = json.loads((Path(__file__).parents[1] / "vectors" / "zre.json").read_text("utf-8"))
GOLDEN = [bytes.fromhex(vector["frames"][0]) for vector in VECTORS["messages"]]


@pytest.mark.parametrize(
    "frame", [frame for frame in GOLDEN if frame[2:3] == b"\x01"], ids=lambda frame: f"{len(frame)} octets"
)
def test_golden_greetings_are_read_and_written(frame):
    endpoint, groups, status, name, headers = encoder.read_hello(frame[6:])
    again = encoder.hello(endpoint, name, groups, status, headers.items())
    assert encoder.header(1, int.from_bytes(frame[4:6], "big")) + again == frame


@pytest.mark.full
@given(HELLOS)
def test_hello_equals_that_of_zyre_wire(hello):
    fields = encoder.hello(hello.endpoint, hello.name, hello.groups, hello.status, hello.headers.items())
    assert fields == zre.encode_hello(hello)


@pytest.mark.parametrize("command", range(1, 11))
def test_headers_and_changes_are_the_library_s(command):
    assert encoder.header(command, 515) == zre.pack_header(command, 515)
    assert encoder.change("group", 256) == zre.encode_group_change("group", 0)
    assert encoder.vote("group", bytes(range(16))) == zre.encode_vote("group", PeerId.parse(bytes(range(16))))
    assert encoder.COMMANDS[command] == zre.MESSAGE_NAMES[command]


def test_truncated_and_extended_hellos_are_refused():
    fields = encoder.hello("tcp://h:1", "n", ["g"], 1, [("a", "b")])
    for size in range(len(fields)):
        with pytest.raises(ValueError, match="in the middle"):
            encoder.read_hello(fields[:size])
    with pytest.raises(ValueError, match="1 bytes follow"):
        encoder.read_hello(fields + b"x")
