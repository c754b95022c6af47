"""Functions, services and requests: a node neither serves a stranger nor chooses one."""

import pytest

import zyre
from tests.cli.command import run
from tests.support.computers import meet, overhear
from tests.support.nodes import expect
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
    assert eve.remote("who", open=True)() == eve.remote("who", peer="server")() == open_eve.call("who") == "server"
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


def test_a_friend_gets_just_its_names(lan):
    server, bob = lan.node("server"), lan.node("bob", paired_for=["who"])
    offer(server)
    offer(server, "garage")
    lan.settle()
    assert bob.call("who") == "server"
    assert [one.name for one in describe(bob, server.uuid).functions] == ["who"]
    for call in (lambda: bob.call("garage"), lambda: bob.request("server", "garage")):
        with pytest.raises(zyre.NotPaired):
            call()


def test_a_paired_peer_wins_its_name(lan):
    caller, his = lan.node("caller"), lan.node("archive", paired=False, open=True)
    taken = offer(his)
    lan.settle()
    assert caller.request("archive", "who").peer == his.uuid, "like a whisper"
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
    with pytest.raises(zyre.NotPaired, match=f"'server' {ADVICE}"):
        caller.call("who")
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
