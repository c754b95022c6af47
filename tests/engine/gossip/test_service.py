import asyncio
import gc
import logging
import os
import select
import threading

import pytest
import trio
import zmq

import zyre
from tests.support.features import needs_fork, needs_ipc
from tests.support.gossip import until, until_all_hold
from tests.support.nodes import unused_port
from tests.support.patience import PATIENCE
from zyre import AsyncGossip, Delivery, Gossip, GossipConfig
from zyre.engine.security.certificate_files import new_certificate, save_certificate


def test_a_socket_of_the_program_gets_answers_by_inproc():
    """The first part of zgossip_test: HELLO gets no message, PING gets PONG."""
    context = zmq.Context()
    with Gossip("server", context=context) as server, context.socket(zmq.DEALER) as client:
        server.bind("inproc://zgossip")
        client.rcvtimeo = round(PATIENCE * 1000)
        client.connect("inproc://zgossip")
        client.send(b"\xaa\xa0\x01\x01")
        client.send(b"\xaa\xa0\x03\x01")
        assert client.recv() == b"\xaa\xa0\x04\x01"
    context.term()


def test_scenario_of_czmqs_test():
    """zgossip_test of CZMQ: three services and four tuples, in the order of publication; STATUS returns four."""
    with Gossip("base") as base, Gossip("alpha") as alpha, Gossip("beta") as beta:
        base.set("server/timeout", "100")
        base.bind("inproc://base")
        alpha.connect("inproc://base")
        alpha.publish("inproc://alpha-1", "service1")
        alpha.publish("inproc://alpha-2", "service2")
        until(lambda: base.status() == 2)
        beta.connect("inproc://base")
        beta.publish("inproc://beta-1", "service1")
        beta.publish("inproc://beta-2", "service2")
        got = [alpha.recv(PATIENCE) for _ in range(4)]
        assert [(delivery.key, delivery.value) for delivery in got] == [
            ("inproc://alpha-1", "service1"),
            ("inproc://alpha-2", "service2"),
            ("inproc://beta-1", "service1"),
            ("inproc://beta-2", "service2"),
        ]
        assert alpha.status() == 4
        until_all_hold({delivery.key: delivery.value for delivery in got if delivery.value}, base, alpha, beta)


@needs_ipc
def test_tcp_ipc_and_inproc_at_once(tmp_path):
    with Gossip("hub") as hub, Gossip("a") as a, Gossip("b") as b, Gossip("c") as c:
        tcp, ipc, inproc = hub.bind("tcp://127.0.0.1:*"), hub.bind(f"ipc://{tmp_path}/hub"), hub.bind("inproc://all")
        for service, endpoint in ((a, tcp), (b, ipc), (c, inproc)):
            service.connect(endpoint)
            service.publish(endpoint, "v")
        until_all_hold(dict.fromkeys((tcp, ipc, inproc), "v"), hub, a, b, c)


def test_ports():
    with Gossip() as hub:
        assert hub.port == 0
        assert hub.bind("tcp://127.0.0.1:*") == f"tcp://127.0.0.1:{hub.port}"
        with pytest.raises(zyre.AddressInUse, match=str(hub.port)):
            Gossip().bind(f"tcp://127.0.0.1:{hub.port}")
        with pytest.raises(zyre.NetworkError, match="cannot be bound"):
            hub.bind("tcp://192.0.2.1:*")
        assert hub.bind("tcp://[::1]:*") == f"tcp://[::1]:{hub.port}"
        with Gossip() as client:
            client.connect(f"tcp://[::1]:{hub.port}")
            client.publish("k", "v")
            assert hub.recv(PATIENCE) == Delivery("k", "v")
        hub.bind("inproc://ports")
        assert hub.port == 0


@pytest.mark.slow
def test_client_starts_before_its_hub_and_survives_it():
    endpoint = f"tcp://127.0.0.1:{unused_port()}"
    with Gossip("client") as client:
        client.connect(endpoint)
        client.publish("mine", "v")
        for _ in range(3):
            with Gossip("hub") as hub:
                hub.bind(endpoint)
                assert hub.recv(PATIENCE) == Delivery("mine", "v")


def test_removed_tuples_are_delivered():
    with Gossip("hub") as hub, Gossip("a") as a:
        hub.bind("inproc://goes")
        a.connect("inproc://goes")
        until(lambda: a.hubs == 1)  # or the tuple could expire before it is sent
        a.publish("short", "v", ttl=0.2)
        assert hub.recv(PATIENCE) == Delivery("short", "v")
        assert hub.recv(PATIENCE) == Delivery("short", None, "lapsed")
        a.publish("k", "v")
        assert a.unpublish("k")
        assert [hub.recv(PATIENCE), hub.recv(PATIENCE)] == [Delivery("k", "v"), Delivery("k", None, "withdrawn")]
        a.publish("presence", "v")
        a.publish("setting", "v", lasting=True)
        until(lambda: hub.status() == 2)
        a.close()
        until_all_hold({"setting": "v"}, hub)
        assert not hub.unpublish("presence")


def test_lasting_tuples_of_a_short_program_reach_the_hub(caplog):
    """Regression test: the program ended before it was connected, and the tuples were lost without a word."""

    async def publish(endpoint):
        async with AsyncGossip("task") as task:
            task.connect(endpoint)
            task.publish("of a task", "v", lasting=True)
            await task.close(PATIENCE)

    with Gossip("hub") as hub:
        endpoint = hub.bind("tcp://127.0.0.1:*")
        with Gossip("thread") as thread:
            thread.connect(endpoint)
            thread.publish("of a thread", "v", lasting=True)
            thread.close(PATIENCE)
        asyncio.run(publish(endpoint))
        until_all_hold({"of a thread": "v", "of a task": "v"}, hub)
    assert not caplog.messages
    lonely = Gossip("lonely")
    lonely.connect("inproc://no-hub")
    lonely.publish("k", "v", lasting=True)
    lonely.close(0.01)
    assert "no gossip hub has answered" in caplog.text


def test_disconnecting():
    with Gossip("hub", config=GossipConfig(probe=0.1)) as hub, Gossip("a") as a:
        hub.bind("inproc://disconnecting")
        a.connect("inproc://disconnecting")
        until(lambda: hub.statistics()["clients"] == 1)
        a.disconnect("inproc://disconnecting")
        hub.publish("k", "v")
        a.publish("other", "v")
        until(lambda: hub.statistics()["clients"] == 0, 30.0)
        assert a.tuples == {"other": "v"}


def test_secured_hub_refuses_clients_without_its_key():
    certificate = new_certificate()
    with Gossip("hub", certificate=certificate) as hub, Gossip("a") as a, Gossip("stranger") as stranger:
        hub.zap_domain = "gossip"
        endpoint = hub.bind("tcp://127.0.0.1:*")
        a.connect(endpoint, public_key=certificate.public_key)
        stranger.connect(endpoint)
        stranger.publish("stranger", "v")
        a.publish("k", "v")
        assert hub.recv(PATIENCE) == Delivery("k", "v")
        until(lambda: stranger.statistics()["reconnects"] > 0)
        assert hub.tuples == {"k": "v"}
        assert hub.zap_domain == "gossip"


def test_the_key_of_a_hub_may_follow_its_endpoint_and_change():
    """Regression test: the key after the endpoint was ignored, and so was a second key for the same endpoint."""
    former, present = new_certificate(), new_certificate()
    with Gossip("hub", certificate=present) as hub, Gossip("a") as a:
        endpoint = hub.bind("tcp://127.0.0.1:*")
        a.connect(f"{endpoint}|{former.public_key}")
        until(lambda: a.statistics()["reconnects"] > 0)
        a.connect(f"{endpoint}|{present.public_key}")
        until(lambda: a.hubs == 1)


# -- reading -----------------------------------------------------------------------------------------------------------


def test_blocking_and_nonblocking_reads():
    with Gossip() as gossip:
        with pytest.raises(zyre.WouldBlock):
            gossip.recv_nowait()
        with pytest.raises(zyre.RecvTimeout):
            gossip.recv(0.01)
        gossip.publish("k", "v")
        assert select.select([gossip], [], [], PATIENCE)[0]
        assert gossip.recv_nowait() == Delivery("k", "v")
        gossip.publish("k", "v")
        gossip.publish("k", "w")
        assert gossip.recv(PATIENCE).value == "w", "the same value is no news"


def test_iteration_ends_when_the_service_is_closed():
    gossip = Gossip()
    seen = []
    reader = threading.Thread(target=lambda: seen.extend(delivery.key for delivery in gossip))
    reader.start()
    gossip.publish("k", "v")
    until(lambda: seen == ["k"])
    gossip.close()
    reader.join(PATIENCE)
    assert not reader.is_alive()
    gossip.close()
    with pytest.raises(zyre.GossipClosed, match="create a new Gossip"):
        gossip.publish("k", "v")
    with pytest.raises(zyre.GossipClosed):
        gossip.recv()
    with pytest.raises(zyre.GossipClosed):
        gossip.bind("inproc://late")
    assert "closed" in repr(gossip)


def test_unread_deliveries_are_bounded():
    with Gossip(config=GossipConfig(unread=10)) as gossip:
        for number in range(30):
            gossip.publish(f"k{number}", "v")
        until(lambda: gossip.statistics()["dropped"] == 20)
        assert [gossip.recv(PATIENCE).key for _ in range(10)] == [f"k{n}" for n in range(10)]
        gossip.publish("more", "v")
        assert gossip.recv(PATIENCE).key == "more"
        assert gossip.status() == 31


def test_unreferenced_service_ends():
    with Gossip("hub") as hub:
        hub.bind("inproc://forgotten")
        forgotten = Gossip("forgotten")
        forgotten.connect("inproc://forgotten")
        forgotten.publish("k", "v")
        until_all_hold({"k": "v"}, hub)
        del forgotten
        until(lambda: (gc.collect(), not hub.tuples)[1])  # while another thread collects, one collection does nothing


async def exchange():
    async with zyre.AsyncGossip("hub") as hub, zyre.AsyncGossip("a") as a:
        endpoint = hub.bind("tcp://127.0.0.1:*")
        a.connect(endpoint)
        with pytest.raises(zyre.RecvTimeout):
            await a.recv(0.01)
        hub.publish("k", "v")
        seen = []
        async for delivery in a:
            seen.append(delivery)
            break
        hub.unpublish("k")
        seen.append(await a.recv(PATIENCE))
        await a.close()
        assert [delivery async for delivery in a] == []
        return seen


def test_on_asyncio_and_trio():
    expected = [Delivery("k", "v"), Delivery("k", None, "withdrawn")]
    assert asyncio.run(exchange()) == expected
    assert trio.run(exchange) == expected


# -- errors ------------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("key", "value", "match"),
    [
        ("", "v", "is empty"),
        ("é" * 128, "v", "takes 256 bytes"),
        ("k\0", "v", "NUL"),
        ("k", "v\0", "NUL"),
        (b"k", "v", "must be a str, not bytes"),
        ("k", 7, "must be a str, not int"),
        ("k", "\ud800", "valid Unicode"),
    ],
)
def test_invalid_tuples_are_refused(key, value, match):
    with Gossip() as gossip, pytest.raises(zyre.InvalidName, match=match):
        gossip.publish(key, value)


def test_other_mistakes_are_explained():
    with Gossip(config=GossipConfig(tuples=1, value=10)) as gossip:
        with pytest.raises(zyre.InvalidEndpoint, match="wildcard"):
            gossip.connect("tcp://*:5670")
        with pytest.raises(zyre.InvalidEndpoint):
            gossip.bind("nonsense")
        with pytest.raises(zyre.InvalidKey):
            gossip.connect("tcp://127.0.0.1:1", public_key="short")
        for options in ({"ttl": 0.0}, {"ttl": "5"}, {"ttl": 1.0, "lasting": True}):
            with pytest.raises(zyre.UsageError, match="seconds above 0"):
                gossip.publish("k", "v", **options)
        gossip.publish("k", "v")
        for tuple in (("other", "v"), ("k", "v" * 11)):
            with pytest.raises(zyre.UsageError, match="cannot publish"):
                gossip.publish(*tuple)
    with pytest.raises(zyre.InvalidConfig, match="beat < lease < remember"):
        GossipConfig(lease=200)
    with pytest.raises(zyre.InvalidConfig, match="ping < silence"):
        GossipConfig(ping=5)
    with pytest.raises(zyre.InvalidConfig, match="tuples is 0"):
        GossipConfig(tuples=0)


# -- settings ----------------------------------------------------------------------------------------------------------


def test_settings_are_loaded_changed_and_saved(tmp_path):
    certificate = new_certificate()
    save_certificate(certificate, tmp_path / "hub.cert")
    (tmp_path / "hub.zpl").write_text(
        "#   a hub\n"
        "server\n    timeout = 60000\n    background = 1\n"
        "zgossip\n    echo = hello\n"
        "    security\n        mechanism = curve\n        domain = lab\n        secret-key = hub.cert\n"
        "    bind\n        endpoint = tcp://127.0.0.1:*\n"
        "    publish\n        colour = blue\n        shape = round\n"
    )
    with Gossip("hub") as hub, Gossip("a") as a:
        hub.load(tmp_path / "hub.zpl")
        assert (hub.zap_domain, hub.status(), hub.verbose) == ("lab", 2, False)
        a.connect(f"tcp://127.0.0.1:{hub.port}", public_key=certificate.public_key)
        until_all_hold({"colour": "blue", "shape": "round"}, a, hub)
        hub.set("server/timeout", "500")
        hub.set("server/verbose", "1")
        assert hub.verbose
        hub.save(tmp_path / "saved.zpl")
        assert (tmp_path / "saved.zpl").read_text().startswith('#   a hub\n\nserver\n    timeout = "500"\n')
    (tmp_path / "client.zpl").write_text("zgossip\n    connect\n        endpoint = inproc://loaded\n")
    with Gossip("hub") as hub, Gossip("a") as a:
        hub.bind("inproc://loaded")
        a.load(str(tmp_path / "client.zpl"))
        a.publish("k", "v")
        until_all_hold({"k": "v"}, hub)


def test_each_bind_follows_the_security_section_before_it(tmp_path):
    """Regression test: all addresses were open if the first one was, and a client without a key read the tuples."""
    certificate = new_certificate()
    save_certificate(certificate, tmp_path / "hub.cert")
    secured = "    security\n        mechanism = curve\n        secret-key = hub.cert\n"
    binds = "    bind\n        endpoint = tcp://127.0.0.1:*\n"
    ports = []
    with Gossip("hub") as hub, Gossip("with key") as known, Gossip("without key") as unknown, Gossip("open") as other:
        for number, text in enumerate((binds, secured + binds, "    security\n        mechanism = null\n" + binds)):
            (tmp_path / f"{number}.zpl").write_text("zgossip\n" + text)
            hub.load(tmp_path / f"{number}.zpl")
            ports.append(hub.port)
        hub.publish("k", "v")
        unknown.connect(f"tcp://127.0.0.1:{ports[1]}")
        known.connect(f"tcp://127.0.0.1:{ports[1]}", public_key=certificate.public_key)
        until_all_hold({"k": "v"}, known)
        other.connect(f"tcp://127.0.0.1:{ports[0]}")
        other.connect(f"tcp://127.0.0.1:{ports[2]}")
        other.publish("other", "w")
        until_all_hold({"k": "v", "other": "w"}, known, other, hub)
        until(lambda: other.hubs == 2)
        assert (unknown.hubs, unknown.tuples) == (0, {})


@pytest.mark.slow
def test_settings_that_change_are_read_again(tmp_path, caplog):
    """As with CZMQ. Errors in the file are logged and change nothing."""
    file = tmp_path / "hub.zpl"
    text = "zgossip\n    bind\n        endpoint = inproc://again\n    publish\n        colour = "
    file.write_text(text + "blue\n")
    with Gossip("hub") as hub, Gossip("a") as a:
        hub.load(file)
        a.connect("inproc://again")
        until_all_hold({"colour": "blue"}, a, hub)
        file.write_text(text + "red\n        shape = round\n")
        until_all_hold({"colour": "red", "shape": "round"}, a, hub)
        file.write_text("server\n   timeout = 1\n")
        until(lambda: "line 2" in caplog.text)
        (tmp_path / "new").write_text(text + "green\n")
        (tmp_path / "new").replace(file)
        until_all_hold({"colour": "green", "shape": "round"}, a, hub)


def test_new_addresses_wait_for_their_certificate(tmp_path, monkeypatch, caplog):
    """Regression test: if the certificate in a changed file was missing, the new address was open to everyone. And a
    file below ``~`` was not read again."""
    for name in ("HOME", "USERPROFILE"):
        monkeypatch.setenv(name, str(tmp_path))
    file, text = tmp_path / "hub.zpl", "zgossip\n    bind\n        endpoint = inproc://first\n"
    file.write_text(text)
    security = "    security\n        mechanism = curve\n        secret-key = ~/hub.cert\n"
    endpoint = f"tcp://127.0.0.1:{unused_port()}"
    secured = f"{text}{security}    bind\n        endpoint = {endpoint}\n"
    with Gossip("hub") as hub, Gossip("a") as a:
        hub.load("~/hub.zpl")
        file.write_text(secured)
        until(lambda: "the new entries after it are left out" in caplog.text)
        assert hub.port == 0
        save_certificate(certificate := new_certificate(), tmp_path / "hub.cert")
        file.write_text(secured + "    echo = once more\n")
        a.connect(endpoint, public_key=certificate.public_key)
        until(lambda: a.hubs == 1)


def test_bad_settings_are_refused(tmp_path):
    with Gossip() as gossip:
        with pytest.raises(zyre.InvalidConfig, match="milliseconds"):
            gossip.set("server/timeout", "soon")
        gossip.set("server/verbose", "0")  # failed as well, because of the other setting
        with pytest.raises(zyre.InvalidConfig, match="not the path of a setting"):
            gossip.set("", "1")
        with pytest.raises(OSError, match="none"):
            gossip.load(tmp_path / "none.zpl")
        (tmp_path / "bad.zpl").write_text("server\n   timeout = 1\n")
        with pytest.raises(zyre.InvalidConfig, match="line 2"):
            gossip.load(tmp_path / "bad.zpl")


def test_verbose_writes_to_the_log(caplog):
    caplog.set_level(logging.INFO, "zyre.gossip")
    with Gossip("quiet") as gossip:
        gossip.publish("silent", "v")
        gossip.recv(PATIENCE)
        gossip.verbose = True
        gossip.bind("inproc://verbose")
        gossip.publish("k", "v")
        gossip.recv(PATIENCE)
    text = caplog.text
    assert "quiet: publish k" in text
    assert "quiet: bound to inproc://verbose" in text
    assert "Delivery(key='k', value='v'" in text
    assert "silent" not in text


@needs_fork
def test_forked_child_does_not_affect_the_service():
    with Gossip("hub") as hub, Gossip("a") as a:
        hub.bind("inproc://fork")
        a.connect("inproc://fork")
        child = os.fork()
        if child == 0:
            try:
                a.publish("child", "v")
            except zyre.GossipClosed:
                os._exit(0)
            finally:
                os._exit(1)
        assert os.waitpid(child, 0)[1] == 0
        a.publish("parent", "v")
        until_all_hold({"parent": "v"}, hub, a)
