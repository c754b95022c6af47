"""Functions, services and requests: a node neither serves a stranger nor chooses one."""

import asyncio
from enum import StrEnum

import pytest

import zyre
from tests.cli.command import run
from tests.support.computers import meet, overhear
from tests.support.nodes import expect, until
from zyre.functions.directory import describe
from zyre.requests.wire import encode_answer
from zyre.services.runtime import runtime_of

ADVICE = "is here but not paired; run `zyre pair` on both"


def offer(node, name="who", **options):
    """Offer a function that returns the node's name. Returns the list of its calls' arguments."""
    calls = []
    node.function(name=name, **options)(lambda *arguments: calls.append(arguments) or node.name)
    return calls


def serve(node, name="who", **options):
    calls = []
    node.service(name, **options)(lambda request: calls.append(request.name) or node.name)
    return calls


def refusals(caplog):
    return [record.getMessage() for record in caplog.records if record.getMessage().startswith("refused")]


def test_a_call_to_an_unpaired_provider_teaches_both_sides(lan, caplog):
    server, caller = lan.node("server"), lan.node("caller", paired=False)
    lan.node("sensor")
    calls, heard = offer(server, "add_secretly"), overhear(lan, caller)
    lan.settle()
    began = lan.now
    for _ in range(2):
        with pytest.raises(zyre.NotPaired) as caught:
            caller.call("add", 1, y=2)
    assert lan.now - began < 2 * 2
    assert str(caught.value) == f"No paired computer offers 'add'. 'server' {ADVICE}"
    assert isinstance(caught.value, zyre.NoSuchFunction)
    assert b"add_secretly" not in heard
    assert calls == []
    (line,) = refusals(caplog)
    assert "'caller'" in line
    assert "zyre pair" in line


def test_a_stranger_that_knows_the_name_is_refused(lan, caplog):
    server, eve = lan.node("server"), lan.node("eve", paired=False, open=True)
    calls = offer(server, "function") + serve(server, "service")
    started = []

    @server.function
    def stream():
        started.append(True)
        yield 1

    lan.settle()
    for name in ("function", "service", "stream", "missing"):
        with pytest.raises(zyre.NotPaired, match=ADVICE):
            eve.request("server", name)
    assert describe(eve, server.uuid) == ([], [])
    assert calls == started == []
    assert runtime_of(server).calls.counts["served"] == 1, "only the description"
    assert len(refusals(caplog)) == 1


@pytest.mark.parametrize("opens_own", [False, True])
def test_a_classmate_takes_no_calls(lan, opens_own):
    caller, mine, his = lan.node("caller"), lan.node("mine"), lan.node("his", paired=False, open=True)
    offer(mine)
    taken = offer(his)
    if opens_own:
        offer(caller, open=True)
    lan.settle()
    expected = {"mine", "caller"} if opens_own else {"mine"}
    assert {caller.call("who") for _ in range(8)} == set(caller.remote("who", all=True)()) == expected
    assert taken == []


@pytest.mark.parametrize(("has_functions", "options"), [(False, {}), (True, {"timeout": 10})])
def test_a_call_waits_for_a_paired_provider_that_is_starting(lan, has_functions, options):
    caller, server, eve = lan.node("caller"), lan.node("server"), lan.node("eve", paired=False)
    if has_functions:
        offer(eve)
    lan.settle()
    lan.spawn(lambda: (lan.sleep(3), offer(server)))
    assert caller.remote("who", **options)() == "server"


def test_both_sides_must_open_a_function(lan):
    server, eve, open_eve = lan.node("server"), lan.node("eve", paired=False), lan.node("open", paired=False, open=True)
    offer(server, open=True)
    offer(server, "closed")
    lan.settle()
    with pytest.raises(zyre.NotPaired, match=r"use node\.remote\(\.\.\., open=True\)"):
        eve.call("who")
    assert (
        eve.remote("who", open=True)()
        == eve.remote("who", peer="server", open=True)()
        == open_eve.call("who")
        == "server"
    )
    assert [one.name for one in describe(eve, server.uuid).functions] == ["who"]
    for call in (eve.remote("closed", open=True), eve.remote("closed", peer="server"), open_eve.remote("closed")):
        with pytest.raises(zyre.NotPaired):
            call()


def test_a_function_that_is_defined_again_without_open_is_closed(lan):
    server, eve = lan.node("server"), lan.node("eve", paired=False)
    offer(server, open=True)
    lan.settle()
    calls = offer(server, replace=True)
    with pytest.raises(zyre.NotPaired):
        eve.remote("who", open=True)()
    assert calls == []


def test_only_true_opens(lan):
    node = lan.node("node")
    for opening in (lambda: offer(node, open="no"), lambda: serve(node, open="no"), lambda: node.remote("f", open=1)):
        with pytest.raises(zyre.UsageError, match="True or False"):
            opening()


def test_a_friend_gets_just_its_names(lan, caplog):
    server, bob = lan.node("server"), lan.node("bob", paired_for=["who"])
    offer(server)
    offer(server, "garage")
    lan.settle()
    assert bob.call("who") == "server"
    assert [one.name for one in describe(bob, server.uuid).functions] == ["who"]
    assert bob.remote("who", peer="server")() == "server"
    for peer in (None, "server", server.uuid):
        with pytest.raises(zyre.NotPaired, match="is paired only for who; run `zyre pair --only garage` on both"):
            bob.call("garage") if peer is None else bob.request(peer, "garage")
    lan.settle()
    (line,) = refusals(caplog)
    assert "which is paired only for who; to allow it, run `zyre pair --only NAME` on both" in line


def test_a_paired_peer_wins_its_name(lan):
    caller, his = lan.node("caller"), lan.node("archive", paired=False, open=True)
    taken = offer(his)
    lan.settle()
    assert caller.request("archive", "who", open=True).peer == his.uuid
    mine = lan.node("archive")
    lan.settle()
    assert caller.peers["archive"] == caller.wait_for("archive") == mine.uuid
    with pytest.raises(zyre.NoSuchFunction):
        caller.remote("who", peer="archive")()
    offer(mine)
    lan.settle()
    assert caller.remote("who", peer="archive")() == "archive"
    assert caller.request("archive", "who").peer == mine.uuid
    assert len(taken) == 1


def test_a_request_to_a_group_leaves_strangers_out(lan):
    asker, mine = lan.node("asker"), lan.node("mine", groups=["CREW"])
    his, listener = lan.node("his", groups=["CREW"], paired=False), lan.node("listener", paired=False)
    listener.subscribe("*")
    serve(mine)
    taken, heard = serve(his, open=True), overhear(lan, listener)
    lan.settle()
    answers = asker.ask("CREW", "who", "my argument")
    assert ([reply.name for reply in answers.all()], answers.errors, answers.silent) == (["mine"], (), ())
    assert {asker.request("who", group="CREW", one=True).name for _ in range(4)} == {"mine"}
    with pytest.raises(zyre.NoQuorum, match=f"'his' {ADVICE}"):
        asker.ask("CREW", "who", quorum=2).all()
    lan.settle()
    assert taken == []
    assert b"my argument" not in heard
    assert {reply.name for reply in asker.ask("CREW", "who", open=True)} == {"mine", "his"}
    assert {asker.request("who", group="CREW", one=True, open=True).name for _ in range(4)} == {"mine", "his"}


def test_a_reply_counts_only_from_a_peer_that_was_asked(lan):
    asker, eve = lan.node("asker"), lan.node("eve", groups=["CREW"], paired=False)
    lan.node("silent", groups=["CREW"])
    lan.settle()
    answers = asker.ask("CREW", "who")
    eve.whisper("asker", encode_answer(1), "forged")
    assert answers.all() == ()


def test_real_nodes_follow_a_pairing(home, computer, caplog):
    other = computer()
    server, caller = home.node("server"), other.node("caller")
    offer(server)
    meet(server, caller)
    with pytest.raises(zyre.NotPaired, match=f"'server' {ADVICE}"):
        caller.call("who")
    home.pair(other)
    assert caller.remote("who", timeout=30)() == "server"


@pytest.mark.slow
def test_the_command_names_the_remedy(own, computer, port):
    calls = offer(own("server"))
    with computer().logged_in():
        for words in (["who"], []):
            code, lines, error = run("call", *words, "--interface", "lo", "--port", str(port))
            assert (code, lines) == (1, [])
            assert f"'server' {ADVICE}" in error
    assert calls == []


def test_a_friend_that_was_removed_learns_why(home, computer):
    home.pair(other := computer(), ["who"])
    home.pairings.change(lambda stored: stored.without(other.pairings.keys.public))
    server, caller = home.node("server"), other.node("caller")
    calls = offer(server)
    meet(server, caller)
    for call in (caller.remote("who"), lambda: caller.request("server", "who")):
        with pytest.raises(zyre.NotPaired, match="removed this computer, so run `zyre pair --only who` on both again"):
            call()
    assert calls == []


def test_a_friend_waits_for_its_function_although_others_are_hidden(lan):
    server, bob = lan.node("server"), lan.node("bob", paired_for=["who"])
    offer(server, "garage")
    lan.settle()
    lan.spawn(lambda: (lan.sleep(3), offer(server)))
    assert bob.call("who") == "server"


def test_a_node_without_a_name_is_named_with_its_address(own, stranger):
    server, caller = own(None), stranger("caller")
    offer(server)
    meet(server, caller)
    with pytest.raises(zyre.NotPaired, match=rf"'{server.name}' at 127\.0\.0\.1 {ADVICE}"):
        caller.call("who")


def test_a_call_to_a_private_computer_names_the_remedy(home, stranger, monkeypatch):
    monkeypatch.delenv("ZYRE_PRIVATE")
    home.pairings.set_private(True)
    offer(home.node("server"))
    caller = stranger("caller")
    expect(caller, zyre.Refused, code="secured peer")
    with pytest.raises(zyre.NotPaired, match="zyre pair"):
        caller.call("who")


def test_a_call_names_a_wrong_secret(own):
    offer(own("server", secret="the secret of the lab"))
    caller = own("caller", secret="the secret of the lob")
    expect(caller, zyre.Refused, code="wrong secret")
    with pytest.raises(zyre.NoSuchFunction, match="another secret"):
        caller.remote("who", timeout=0.1)()


@pytest.mark.slow
def test_the_command_calls_the_service_of_a_friend(home, computer, port):
    home.pair(other := computer(), ["who"])
    serve(home.node("server"))
    with other.logged_in():
        assert run("call", "who", "--interface", "lo", "--port", str(port))[:2] == (0, ["server"])


class Names(StrEnum):
    ROBOT = "robot"


@pytest.mark.parametrize("name", ["robot", Names.ROBOT])
@pytest.mark.parametrize("who", [{"paired": False}, {"paired_for": ["photos"]}], ids=["stranger", "friend"])
@pytest.mark.parametrize("has_function", [True, False])
def test_a_name_proves_nothing(lan, name, who, has_function):
    caller, his = lan.node("caller"), lan.node("robot", open=True, **who)
    heard = overhear(lan, his)
    if has_function:
        offer(his)
    lan.settle()
    began = lan.now
    with pytest.raises(zyre.NotPaired, match=r"'robot' is .*`zyre pair"):
        caller.remote("who", peer=name)("my secret")
    assert lan.now - began < 2
    for _ in range(2):  # the second time, the name is in a cache
        with pytest.raises(zyre.NotPaired, match=r"'robot' is .*`zyre pair.*open=True"):
            caller.request(name, "who", "my secret")
    lan.settle()
    assert b"my secret" not in heard


def test_a_stranger_is_called_by_its_identity_or_with_open(lan):
    caller, his = lan.node("caller"), lan.node("robot", paired=False, open=True)
    offer(his)
    lan.settle()
    for peer in (his.uuid, his.uuid.lower(), caller.peers["robot"]):
        assert caller.remote("who", peer=peer)() == caller.request(peer, "who").name == "robot"
    assert caller.remote("who", peer="robot", open=True)() == caller.request("robot", "who", open=True).name == "robot"
    with pytest.raises(zyre.UsageError, match="True or False"):
        caller.request("robot", "who", open="no")


def test_a_peer_that_cannot_pair_is_asked_by_its_name(lan):
    caller, plain = lan.node("caller"), lan.node("printer", paired=False, extensions=())
    serve(plain, open=True)
    lan.settle()
    assert caller.request("printer", "who").text == "printer"


def test_a_task_that_waits_for_a_name_does_not_ask_a_stranger(home, stranger, port):
    calls = serve(stranger("printer", open=True))

    async def ask():
        async with zyre.AsyncNode("caller", port=port, interface="lo") as node:
            with pytest.raises(zyre.NotPaired, match=ADVICE):
                await node.request("printer", "who")
            assert calls == []
            assert (await node.request("printer", "who", open=True)).text == "printer"

    asyncio.run(ask())


@pytest.mark.slow
@pytest.mark.parametrize("provide", [offer, serve])
def test_the_command_calls_an_unpaired_name_only_with_open(home, stranger, port, provide):
    calls = provide(printer := stranger("printer", open=True))
    call = ("call", "who", "--interface", "lo", "--port", str(port), "--peer")
    code, _, error = run(*call, "printer")
    assert (code, f"'printer' {ADVICE}" in error, calls) == (1, True, [])
    assert run(*call, "printer", "--open")[:2] == run(*call, printer.uuid)[:2] == (0, ["printer"])


@pytest.mark.parametrize("only", [(), ["tail"]], ids=["own computer", "friend"])
def test_a_stream_that_a_removal_ends_names_the_cause(home, computer, only):
    home.pair(other := computer(), only)
    server, caller = home.node("server"), other.node("caller")

    @server.function
    def tail():
        yield from range(10**9)

    until(lambda: "server" in caller.peers)
    items = caller.call("tail")
    next(items)
    home.pairings.change(lambda stored: stored.without(other.pairings.keys.public))
    until(lambda: (peer := server.peers.get(caller.uuid)) is not None and not (peer.paired or peer.paired_for))
    with pytest.raises((zyre.PeerGone, zyre.ServiceError), match="a pairing has changed"):
        for _ in zip(range(10**5), items, strict=False):
            pass
