"""Messages of shared state: what is encoded is decoded, and nothing else is."""

import pytest

from tests.state.network import GROUP, StateNetwork
from zyre.errors import DecodeError
from zyre.state.wire import Changes, Check, Flag, Have, Head, Item, Listing, Writer, decode, encode_body, encode_head

ITEMS = {"scene": Item(7, 5, b"3"), "gone": Item(8, 6, None), "\u00fc": Item(9, 5, b"")}
BODIES = [
    Check(1 << 63, Flag.REPORT),
    Have({5: 7, 6: 8}),
    Changes(9, [Writer(5, 0, 9, "alice"), Writer(6, 1, 8, "b\u00f6b")], [("", ITEMS), ("+x", {})], Flag.ANSWER),
    Changes(9, [Writer(5, 0, 9, "alice")], [("", {str(time): Item(time, 5, b"x" * 9) for time in range(99)})]),
    Changes(9, [Writer(life, 0, 9, "") for life in range(9)], []),
    Changes(9, [], [("", {})]),
    Listing({5: 7}, (1, 2, 3), Flag.ANSWER),
]


def encode(body):
    return encode_head(type(body), Head("SHOW", 1000, 999)), encode_body(body)


@pytest.mark.parametrize("body", BODIES, ids=lambda body: type(body).__name__)
def test_messages_are_decoded(body):
    assert decode(encode(body)) == (Head("SHOW", 1000, 999), body)


@pytest.mark.parametrize("body", BODIES, ids=lambda body: type(body).__name__)
def test_truncated_messages_are_refused(body):
    head, rest = encode(body)
    for cut in range(len(rest)):
        with pytest.raises(DecodeError):
            decode((head, rest[:cut]))
    for cut in range(len(head)):
        with pytest.raises(DecodeError):
            decode((head[:cut], rest))


def test_invalid_messages_are_counted_and_change_nothing():
    network = StateNetwork(writers=2)
    network.run_for(1)
    alice, bob = network.writers
    head, body = encode(BODIES[2])
    flipped = [body[:place] + bytes([byte ^ 255]) + body[place + 1 :] for place, byte in enumerate(body)]
    for frames in [
        (),
        (head,),
        (b"\x02" + head[1:], body),
        (b"\x01\x09" + head[2:], body),
        *((head, x) for x in flipped),
    ]:
        alice.receive(bob.member.peer, frames, alice.member.now())
    assert alice.refused > 4
    assert len(alice.wrong_clocks) == 1, "the time in the head is of 1970"
    assert alice.replica.version_vector == {}
    alice.receive(bob.member.peer, (encode_head(Check, Head("OTHER", 0)), encode_body(Check(1))), alice.member.now())
    assert GROUP in alice.groups
