import inspect
import pickle

import pytest

import zyre
from zyre import errors
from zyre.errors import (
    AddressInUse,
    BarrierBroken,
    CallError,
    DecodeError,
    ForkedNodeError,
    GossipClosed,
    GroupTimeout,
    IdentityInUse,
    InternalError,
    InvalidArguments,
    InvalidConfig,
    InvalidEndpoint,
    InvalidFrame,
    InvalidKey,
    InvalidName,
    InvalidPayload,
    InvalidPeer,
    InvalidType,
    LockTimeout,
    NetworkError,
    NodeNotStarted,
    NodeStopped,
    NoInterface,
    NoQuorum,
    NoSuchFunction,
    NoSuchService,
    NotPaired,
    ObjectClosed,
    PayloadError,
    PeerGone,
    PeerTimeout,
    PlainPeer,
    RecvTimeout,
    RequestTimeout,
    ServiceBusy,
    ServiceError,
    StoreError,
    UsageError,
    WouldBlock,
    ZyreError,
)

#: One example of each error, with a part of its message that contains the remedy or a detail.
EXAMPLES = [
    (zyre.MessagesLost("t", "sensor", "0" * 32, 1200), "1,200 of the messages"),
    (zyre.Conflict("the state of 'HALL'", "visitors"), "an update of 'visitors' in the state of 'HALL' is lost"),
    (zyre.LockLost("LAB", "printer"), "the lock 'printer' of the group 'LAB' was lost"),
    (zyre.Unfinished("script", ("2 jobs",)), "without finishing 2 jobs"),
    (InvalidName("group", "g" * 300, "takes 300 bytes in UTF-8; the limit is 255"), "limit is 255"),
    (InvalidPeer("bob"), "its name, a uuid.UUID"),
    (InvalidEndpoint("http://x", "has the transport 'http'"), "tcp://192.168.1.7:5670"),
    (InvalidFrame(2, {"a": 1}), "codec='json'"),
    (InvalidPayload("json", 1, "a set is not JSON serializable"), "object 1"),
    (InvalidType("timeout is '1'; it must be a number"), "a number"),
    (InvalidConfig("evasive must be below silent"), "evasive"),
    (InvalidKey("certificate", "has no secret key: load its NAME_secret file"), "NAME_secret"),
    (NodeNotStarted("whisper"), "node.start()"),
    (NodeNotStarted("zyre.web.serve"), "zyre.web.serve() needs"),
    (ForkedNodeError("whisper"), "create a Node here"),
    (GossipClosed("get"), "create a new Gossip"),
    (NodeStopped("recv"), "create a new Node"),
    (ObjectClosed("state", "SHOW"), "node.state('SHOW') was closed; the same call opens it again"),
    (WouldBlock(), "recv(timeout=...)"),
    (PlainPeer("AB12CD", "reliable"), "best_effort"),
    (RecvTimeout(1.5), "1.5 s"),
    (RequestTimeout("add", "AB" * 16, 2.0), "within 2 s"),
    (PeerGone("add", "AB" * 16), "not here"),
    (NoSuchService("add", "AB" * 16), "@node.service('add')"),
    (NoSuchFunction("ad", "did you mean 'add'?"), "did you mean 'add'?"),
    (NotPaired("add", "run `zyre pair` on both"), "zyre pair"),
    (InvalidArguments("add", "AB" * 16, "TypeError", "x must be int"), "x must be int"),
    (ServiceBusy("add", "AB" * 16, "is at its limit of open requests"), "try again"),
    (ServiceError("add", "AB" * 16, "ValueError", "no numbers"), "ValueError"),
    (NoQuorum("add", "G", 3, 1), "1 of the 3"),
    (errors.SeveralProviders("psu", ("bench", "spare")), "bench, spare"),
    (CallError("add"), "add"),
    (NoInterface(None, ("lo",)), "interface='lo'"),
    (NoInterface("eth9", ("lo", "eth0")), "lo, eth0"),
    (AddressInUse("tcp://10.0.0.1:5"), "another port"),
    (PeerTimeout("ben", 10.0, ("alice",)), "'ben' did not appear within 10 s; here: alice"),
    (GroupTimeout("G", 3, 2), "2 of 3 members"),
    (BarrierBroken("G", "scene 3", 2, 3, ("carol",)), "missing: carol"),
    (LockTimeout("G", "printer", 5.0), "a majority"),
    (LockTimeout("G", "printer", 5.0, "this node has left the group"), "left the group"),
    (LockTimeout("G", "", 5.0), "contest()"),
    (IdentityInUse("node.id"), "stop that node first"),
    (StoreError("the store x is full"), "is full"),
    (NetworkError("no route"), "no route"),
    (PayloadError("json", 0, "AB" * 16, "Expecting value"), "Expecting value"),
    (DecodeError("name is truncated"), "name"),
    (InternalError("a defect"), "defect"),
]
BASES = (UsageError, zyre.Timeout, zyre.PeerError, zyre.ResourceError, zyre.Closed)
FAMILY = [value for value in vars(errors).values() if inspect.isclass(value) and issubclass(value, ZyreError)]


@pytest.mark.parametrize(("error", "words"), EXAMPLES, ids=lambda value: type(value).__name__)
def test_message_contains_the_remedy(error, words):
    assert words in str(error)


@pytest.mark.parametrize("error", [error for error, _ in EXAMPLES], ids=lambda value: type(value).__name__)
def test_pickling_keeps_all_attributes(error):
    copy = pickle.loads(pickle.dumps(error))
    assert type(copy) is type(error)
    assert (str(copy), copy.args, vars(copy)) == (str(error), error.args, vars(error))


def test_every_error_has_an_example_here():
    assert set(FAMILY) - {ZyreError, *BASES} == {type(error) for error, _ in EXAMPLES}


def test_all_names_every_error():
    assert set(errors.__all__) == {error.__name__ for error in FAMILY}


@pytest.mark.parametrize("error", FAMILY)
def test_docstring_tree_contains_every_error(error):
    line = next(line for line in errors.__doc__.splitlines() if error.__name__ in line.split())
    builtin = [base.__name__ for base in error.__bases__ if base.__module__ == "builtins" and base is not Exception]
    assert all(f"({name})" in line for name in builtin), line


@pytest.mark.parametrize(
    ("error", "builtin"),
    [(InvalidName, ValueError), (InvalidFrame, TypeError), (RecvTimeout, TimeoutError), (NetworkError, OSError)],
)
def test_errors_derive_from_builtin_exceptions(error, builtin):
    assert issubclass(error, builtin)


def test_usage_network_and_peer_errors_are_separate():
    assert not issubclass(NodeStopped, UsageError), "you stopped it: that is no wrong call"
    assert not issubclass(NetworkError, UsageError)
    assert not issubclass(DecodeError, UsageError)


def test_five_bases_catch_every_error_that_programs_can_handle():
    public = [value for name in zyre.__all__ if inspect.isclass(value := getattr(zyre, name))]
    outside = {error for error in public if issubclass(error, ZyreError) and not issubclass(error, BASES)}
    losses = {zyre.MessagesLost, zyre.Conflict, zyre.LockLost, zyre.ReplicaError, zyre.Unfinished}
    assert outside == {ZyreError, InternalError, zyre.SocketError, *losses}


def test_a_call_that_never_waits_raises_no_error_of_the_system():
    """Programs may catch OSError before WouldBlock."""
    assert issubclass(WouldBlock, zyre.Timeout)
    assert not issubclass(WouldBlock, OSError)


def test_long_values_are_shortened_in_messages():
    assert len(str(InvalidName("name", "x" * 100_000, "is too long"))) < 100
