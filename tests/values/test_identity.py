import json
import pickle
import uuid
from types import SimpleNamespace

import pytest
from hypothesis import given
from hypothesis import strategies as st

from zyre.errors import InvalidPeer
from zyre.events import Evasive
from zyre.identity import NamedPeer, PeerId

TEXT = "0123456789ABCDEF0123456789ABCDEF"
PEER = PeerId(TEXT)


@given(st.binary(min_size=16, max_size=16))
def test_bytes_round_trip(octets):
    assert PeerId.parse(octets).octets == octets


@pytest.mark.parametrize(
    "value",
    [
        PEER,
        TEXT,
        TEXT.lower(),
        str(uuid.UUID(TEXT)),
        uuid.UUID(TEXT),
        bytes.fromhex(TEXT),
        bytearray.fromhex(TEXT),
        Evasive(PEER, "alice"),
        SimpleNamespace(uuid=PEER),
        SimpleNamespace(peer=None, uuid=uuid.UUID(TEXT)),
    ],
    ids=lambda value: type(value).__name__,
)
def test_accepted_forms_of_a_peer(value):
    assert PeerId.parse(value) == PEER
    assert type(PeerId.parse(value)) is PeerId


@pytest.mark.parametrize(
    "value",
    [
        "",
        "alice",
        TEXT[:-1],
        TEXT + "0",
        TEXT + "\n",
        TEXT.replace("0", "g"),
        b"",
        b"x" * 15,
        7,
        None,
        object(),
        "É" * 32,
    ],
)
def test_other_values_are_refused_with_a_remedy(value):
    with pytest.raises(InvalidPeer, match="32 hexadecimal digits"):
        PeerId.parse(value)


@given(st.text() | st.binary() | st.integers() | st.none())
def test_any_value_is_an_identity_or_invalid_peer(value):
    """Invariant: parse returns 32 upper-case digits or raises InvalidPeer."""
    try:
        peer = PeerId.parse(value)
    except InvalidPeer:
        return
    assert len(peer) == 32
    assert set(peer) <= set("0123456789ABCDEF")


def test_identity_behaves_like_text():
    assert {TEXT: 1}[PEER] == 1
    assert f"{PEER}" == TEXT
    assert repr(PEER) == f"PeerId('{TEXT}')"
    assert PEER.short == TEXT[:6]


def test_identity_can_be_pickled():
    copy = pickle.loads(pickle.dumps(PEER))
    assert type(copy) is PeerId
    assert copy == PEER


def test_a_named_identity_is_printed_by_name_and_equals_the_plain_one():
    plain = PeerId("A1B2C3" + "0" * 26)
    named = NamedPeer(plain, "ben")
    assert (f"{named}", repr((named,))) == ("ben (A1B2C3)", "(ben (A1B2C3),)")
    assert named == plain
    assert {named: 1}[plain] == 1
    assert pickle.loads(pickle.dumps(named)).name == "ben"
    assert type(PeerId.parse(named)) is PeerId
    assert json.dumps(named) == f'"{"A1B2C3" + "0" * 26}"'
