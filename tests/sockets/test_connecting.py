import pytest

from tests.support.features import needs_ipc
from tests.support.patience import PATIENCE
from zyre.sockets import AddressInUse, InvalidEndpoint, Message, Socket, WrongUse


def test_bind_returns_where(endpoint):
    with Socket("pull") as pull, Socket("push") as push:
        resolved = pull.bind(endpoint)
        assert "*" not in resolved
        assert pull.endpoints("bind") == [resolved] == [pull.get_option("last_endpoint")]
        assert push.connect(resolved) == resolved
        assert push.endpoints("connect") == [resolved]
        push.send("hello")
        assert pull.recv_string(timeout=PATIENCE) == "hello"


@needs_ipc
def test_wildcards_are_resolved(monkeypatch, tmp_path):
    monkeypatch.setenv("TMPDIR", str(tmp_path))  # the directory in which libzmq creates its paths
    with Socket("pub") as socket:
        tcp, ipc = socket.bind("tcp://*:*"), socket.bind("ipc://*")
        assert tcp.startswith("tcp://0.0.0.0:")
        assert ipc.startswith(f"ipc://{tmp_path}")
        assert socket.endpoints("bind") == [tcp, ipc]


def test_one_call_takes_several_endpoints():
    with Socket("pull") as pull, Socket("push") as push:
        places = pull.bind("tcp://127.0.0.1:*", "inproc://several")
        assert places == pull.endpoints("bind")
        assert push.connect(*places) == places == push.endpoints("connect")
        push.disconnect(*places)
        pull.unbind(*places)
        assert pull.endpoints("bind") == push.endpoints("connect") == []
        with pytest.raises(InvalidEndpoint):
            pull.bind("inproc://several", "nonsense")
        assert pull.endpoints("bind") == [], "all endpoints are checked first"


@pytest.mark.parametrize("by", ["given", "returned"])
def test_unbind(by):
    with Socket("pub") as socket, Socket("pub") as other:
        returned = socket.bind("tcp://127.0.0.1:*")
        with pytest.raises(AddressInUse):
            other.bind(returned)
        socket.unbind("tcp://127.0.0.1:*" if by == "given" else returned)
        assert socket.endpoints("bind") == []


def test_disconnect(pair, port):
    push, pull = pair("push", "pull")
    with Socket("pull", bind=f"tcp://127.0.0.1:{port}") as other:
        push.connect(f"tcp://127.0.0.1:{port}")
        push.disconnect("inproc://pair")
        assert push.endpoints("connect") == [f"tcp://127.0.0.1:{port}"]
        for _ in range(3):
            push.send("x", timeout=PATIENCE)
            assert other.recv_string(timeout=PATIENCE) == "x"
        assert not pull.readable


def test_subscriptions(pair):
    sub, pub = pair("sub", "pub")
    sub.subscribe("a", b"b")
    sub.subscribe("a")
    sub.unsubscribe("a", "b")
    assert pub.writable  # reading the state makes it process the subscriptions
    for text in ("b", "a1", "c"):
        pub.send(text)
    sub.unsubscribe("a")
    sub.subscribe("")
    assert pub.writable
    pub.send("d")
    assert [sub.recv_string(), sub.recv_string()] == ["a1", "d"]


def test_an_xsub_subscribes_too(pair):
    xsub, xpub = pair("xsub", "xpub")
    xsub.subscribe("topic")
    assert xpub.recv() == Message(b"\x01topic")
    xpub.send(["topic", "content"])
    assert xsub.recv().strings == ("topic", "content")
    xsub.unsubscribe("topic")
    assert xpub.recv() == Message(b"\x00topic")


def test_the_mode_is_one_of_two(pair):
    with pytest.raises(WrongUse, match="'bind' or 'connect'"):
        pair("sub", "pub")[0].endpoints("both")
