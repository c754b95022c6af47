import pytest
from hypothesis import given
from hypothesis import strategies as st

from tests.core.rig import peer_id
from tests.wire.strategies import HELLOS, mutated
from zyre.config import Limits
from zyre.core.admission.hello import ReceivedHello, is_group, judge_hello, read_identity
from zyre.core.states import Violation
from zyre.endpoint import Endpoint
from zyre.wire import zre

PEER = peer_id(7)
IDENTITY = zre.identity_frame(PEER.octets)
LIMITS = Limits(groups=2, headers=2, header_value=10, hello=200)


def judge(hello, limits=LIMITS):
    return judge_hello([IDENTITY, zre.pack_header(zre.HELLO, 1) + zre.encode_hello(hello)], limits)


def hello(**said):
    return zre.Hello(**{"endpoint": "tcp://10.0.0.2:5", "name": "n", **said})


def test_a_valid_hello_is_decoded():
    said = hello(groups=("A", "B"), status=7, headers={"k": "v" * 10})
    greeting = judge(said)
    assert isinstance(greeting, ReceivedHello)
    assert greeting.peer == PEER
    hello_fields = greeting.hello_fields
    assert (hello_fields.sequence, hello_fields.endpoint) == (1, Endpoint("tcp", "10.0.0.2", 5))
    assert (hello_fields.name, hello_fields.status, hello_fields.groups) == (said.name, 7, ("A", "B"))
    assert hello_fields.headers == {"k": "v" * 10}
    assert hello_fields.extensions is None


@pytest.mark.parametrize(
    "said",
    [
        hello(groups=("A", "B", "C")),
        hello(headers={"a": "", "b": "", "c": ""}),
        hello(headers={"a": "v" * 11}),
        hello(headers={"a": "é" * 6}),
        hello(name="n" * 220),
        hello(endpoint="nonsense"),
        hello(endpoint=""),
        hello(endpoint="tcp://10.0.0.2:0"),
    ],
)
def test_a_hello_over_a_limit_or_without_a_reachable_endpoint_is_refused(said):
    assert judge(said) is Violation.HELLO_REFUSED


def test_a_hello_that_is_too_long_is_not_decoded():
    frame = zre.pack_header(zre.HELLO, 1) + b"\xff" * 300
    assert judge_hello([IDENTITY, frame], LIMITS) is Violation.HELLO_REFUSED


def test_a_truncated_hello_is_malformed():
    frame = zre.pack_header(zre.HELLO, 1) + zre.encode_hello(hello())[:-1]
    assert judge_hello([IDENTITY, frame], LIMITS) is Violation.FRAME_MALFORMED


@pytest.mark.parametrize("identity", [b"", b"\x01", PEER.octets, b"\x02" + PEER.octets, IDENTITY + b"x"])
def test_an_identity_is_01_and_a_uuid(identity):
    """A regression: a peer with another first byte was admitted, but its later messages were rejected."""
    assert read_identity(identity) is None
    frame = zre.pack_header(zre.HELLO, 1) + zre.encode_hello(hello())
    assert judge_hello([identity, frame], LIMITS) is Violation.IDENTITY_MALFORMED


def test_the_identity_is_read():
    assert read_identity(IDENTITY) == PEER


@given(st.binary(max_size=80) | mutated(HELLOS.map(zre.encode_hello)), st.binary(max_size=20) | st.just(IDENTITY))
def test_any_hello_is_valid_or_a_violation(fields, identity):
    """Invariant: checking never raises, and an accepted HELLO is within the limits and has a reachable endpoint."""
    verdict = judge_hello([identity, zre.pack_header(zre.HELLO, 1) + fields], LIMITS)
    if isinstance(verdict, ReceivedHello):
        assert len(verdict.hello_fields.groups) <= 2
        assert verdict.hello_fields.endpoint.is_reachable
    else:
        assert verdict in (Violation.HELLO_REFUSED, Violation.FRAME_MALFORMED, Violation.IDENTITY_MALFORMED)


@pytest.mark.parametrize(("name", "possible"), [("G", True), ("", False), ("a\0b", False), ("\ufffd" * 100, False)])
def test_received_group_names_follow_our_own_rules(name, possible):
    assert is_group(name) is possible


def test_a_hello_may_reach_its_limits():
    said = hello(headers={"a": "", "b": ""})
    limits = Limits(headers=2, header_value=10, hello=zre.HEADER_SIZE + len(zre.encode_hello(said)))
    assert judge(said, limits).hello_fields.has_reachable_address
