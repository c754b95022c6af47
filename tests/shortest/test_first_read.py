"""A program that has just started reads what the present members have."""

import asyncio
from contextlib import suppress

import pytest

import zyre
import zyre.services.meeting.search  # before a test changes DISCOVERY, which would become the length of its wait
from tests.shortest.kinds import kind  # noqa: F401, a fixture
from tests.support.nodes import drain, until


def test_the_first_read_has_the_content_of_a_member(lan, kind, caplog):  # noqa: F811
    kind.write(kind.open(lan.node("keeper")))
    lan.run_for(10)
    assert kind.read(kind.open(lan.node("newcomer"))) == 23
    assert not caplog.records


def test_a_node_that_is_alone_waits_once_and_less_than_a_second(lan, kind):  # noqa: F811
    shared = kind.open(lan.node("alone"))
    assert not kind.read(shared)
    waited = lan.now
    assert not kind.read(shared)
    assert lan.now == waited < 1


def test_a_member_that_is_held_up_is_waited_for(lan, kind):  # noqa: F811
    keeper, reader = lan.node("keeper"), lan.node("reader")
    kind.write(kind.open(keeper))
    lan.run_for(10)
    lan.stall(keeper, 3)
    assert kind.read(kind.open(reader)) == 23


def test_a_handler_waits_for_the_content(lan):
    lan.node("keeper").state("G")["a"] = 23
    reader, seen = lan.node("reader"), []
    reader.wait_for("keeper")
    state = reader.state("G")
    reader.on(zyre.Enter)(lambda event: seen.extend((state.get("a"), len(state))))
    reader.recv()
    assert seen == [23, 1]


def test_a_task_without_a_block_waits_at_its_first_read(port):
    pytest.importorskip("pycrdt", reason="the extra documents is not installed")

    async def read():
        async with zyre.AsyncNode(port=port, interface="lo") as node:
            await node.wait_for("keeper")
            notes = node.document("notes")
            return str(notes["text"]), node.state("G").get("a")

    with zyre.Node("keeper", port=port, interface="lo") as keeper:
        keeper.state("G")["a"] = 23
        keeper.document("notes")["text"] += "kept"
        assert asyncio.run(read()) == ("kept", 23)


def test_a_task_waits_at_the_start_of_its_block(port, caplog):
    async def read():
        async with zyre.AsyncNode(port=port, interface="lo") as node:
            await node.wait_for("keeper")
            async with node.state("G") as state:
                return state["a"]

    with zyre.Node("keeper", port=port, interface="lo") as keeper:
        keeper.state("G")["a"] = 23
        assert asyncio.run(read()) == 23
    assert "was read before" not in caplog.text


@pytest.mark.parametrize("was_deleted", [False, True])
@pytest.mark.parametrize("in_batch", [False, True])
def test_a_default_loses_against_an_older_value_that_arrives_late(lan, was_deleted, in_batch):
    nodes = [lan.node(name, config=zyre.NodeConfig(relay=False)) for name in ("heating", "display", "witness")]
    heating, display, witness = states = [node.state("HOME") for node in nodes]
    if was_deleted:
        heating["target"] = 20
        del heating["target"]
    lan.run_for(5)
    lan.partition(nodes[0], nodes[1:])
    heating["target"] = 23
    lan.run_for(60)
    if in_batch:
        with display.batch():
            display["unit"] = "C"
            display.setdefault("target", 18)
    assert (display.setdefault("target", 18), display.setdefault("mode", "day")) == (18, "day")
    lan.run_for(1)
    assert witness.copy() == display.copy()
    lan.heal()
    lan.run_for(30)
    assert {(state["target"], state["mode"]) for state in states} == {(23, "day")}


def test_defaults_of_a_task_that_reads_too_early_replace_and_repeat_nothing(port):
    pytest.importorskip("pycrdt", reason="the extra documents is not installed")

    async def join_late():
        async with zyre.AsyncNode(port=0, interface="lo") as node:
            state, copy = node.state("G"), node.document("notes", initial="one two")["text"]
            assert (state.setdefault("a", 18), state.map("m").setdefault("b", 18), str(copy)) == (18, 18, "one two")
            state["done"] = True
            copy.insert(0, ">")
            keeper.connect(node.endpoint)
            await asyncio.to_thread(until, lambda: "done" in kept and kept == state and str(copy) == str(text))

    with zyre.Node(port=0, interface="lo") as keeper:
        kept, text = keeper.state("G"), keeper.document("notes", initial="one two")["text"]
        kept["a"] = kept.map("m")["b"] = 23
        del text[3:]
        asyncio.run(join_late())
        assert (kept["a"], kept.map("m")["b"], str(text)) == (23, 23, ">one")


def test_a_stored_default_still_loses(port, tmp_path):
    with zyre.Node(port=port, interface="lo") as heating:
        (home := heating.state("HOME", store=tmp_path / "heating"))["target"] = 23
        with zyre.Node(port=0, interface="lo") as display:
            display.state("HOME", store=tmp_path / "display").setdefault("target", 18)
        with zyre.Node(port=port, interface="lo") as display:
            state = display.state("HOME", store=tmp_path / "display")
            until(lambda: state["target"] == 23)
        assert home["target"] == 23


def test_a_node_that_cannot_meet_peers_does_not_wait(monkeypatch):
    with zyre.Node(port=0, interface="lo") as node:
        state = node.state("G")
        monkeypatch.setattr("zyre.services.meeting.search.PEER_POLL_INTERVAL", "a wait would fail")
        assert "a" not in state


def test_a_frozen_member_is_waited_for_while_it_is_present(lan):
    (keeper := lan.node("keeper")).state("G")["a"] = 23
    reader = lan.node("reader")
    lan.run_for(10)
    lan.stall(keeper, 6)
    assert reader.state("G")["a"] == 23


def test_a_read_that_has_waited_in_vain_raises_and_can_be_repeated(lan):
    config = zyre.NodeConfig(timing=zyre.Timing.within(200))
    (keeper := lan.node("keeper", config=config)).state("G")["a"] = 23
    reader = lan.node("reader", config=config)
    lan.run_for(10)
    lan.stall(keeper, 40)
    with pytest.raises(zyre.Timeout, match="not known yet"):
        reader.state("G").get("a")
    assert reader.state("G")["a"] == 23


@pytest.mark.parametrize("then", ["stop", "read", "wait", "run"])
def test_a_program_that_ends_before_it_could_see_peers_is_warned(lan, then, caplog):
    lan.node("keeper")
    lan.run_for(10)
    with lan.node("newcomer") as node:
        assert not node.peers
        if then == "wait":
            node.wait_for("keeper")
        elif then == "run":
            lan.run_for(1)
        elif then == "read":
            lan.run_until(lambda: node.peers)
    assert ["node.wait_for(name)" in message for message in caplog.messages] == [True] * (then in ("stop", "read"))


@pytest.mark.parametrize("polls", [False, True])
def test_a_program_that_finds_no_members_is_warned_unless_it_looks_again(lan, polls, caplog):
    lan.node("keeper").join("G")
    lan.run_for(10)
    with lan.node("newcomer") as node:
        while not node.group("G").members and polls:
            lan.run_for(0.01)
    assert len(caplog.messages) == (not polls)


@pytest.mark.parametrize("send", ["whisper", "request"])
def test_a_new_node_takes_the_time_to_meet_a_peer_that_it_names(lan, send):
    lan.node("keeper").service("echo")(lambda request: request.text)
    lan.run_for(10)
    newcomer = lan.node("newcomer")
    assert getattr(newcomer, send)("keeper", "echo", "text")
    assert lan.now < 10.1
    for _ in range(2):
        with pytest.raises(zyre.InvalidPeer, match="here: keeper"):
            getattr(newcomer, send)("keper", "echo", "text")
    assert lan.now < 11


@pytest.mark.parametrize("sender", ["whisper_many", "guest"])
def test_other_senders_meet_a_peer_that_they_name(lan, sender):
    keeper = lan.node("keeper")
    lan.run_for(10)
    node = lan.node("newcomer")
    if sender == "guest":
        node.guests.add("phone").whisper("keeper", "text")
    else:
        node.whisper_many("keeper", ["text"])
    lan.run_for(1)
    assert [event.text for event in drain(keeper) if isinstance(event, zyre.Whisper)] == ["text"]


@pytest.mark.parametrize("target", ["keeper", "G"])
def test_a_new_node_meets_the_receivers_of_its_files(port, tmp_path, target, monkeypatch):
    monkeypatch.setattr("zyre.core.host.DISCOVERY_PERIOD", 3)  # for slow machines
    (tmp_path / "note.txt").write_text("text")
    with zyre.Node("keeper", port=port, interface="lo", groups=["G"]) as keeper:
        keeper.files.receive(tmp_path / "inbox", accept=lambda offer: True)
        with zyre.Node(port=port, interface="lo") as node:
            node.files.send(target, tmp_path / "note.txt").wait(30)
    assert [path.read_text() for path in (tmp_path / "inbox").rglob("note.txt")] == ["text"]


@pytest.mark.parametrize("send", ["whisper", "whisper_many", "request"])
def test_a_task_meets_the_peer_that_it_names(port, send, monkeypatch):
    monkeypatch.setattr("zyre.core.host.DISCOVERY_PERIOD", 30)  # for slow machines

    async def main():
        async with zyre.AsyncNode(port=port, interface="lo") as node:
            sending = asyncio.ensure_future(getattr(node, send)("keeper", ["a"] if send == "whisper_many" else "echo"))
            await asyncio.sleep(0.01)
            with keeper:
                return bool(await sending)

    keeper = zyre.Node("keeper", port=port, interface="lo")
    keeper.service("echo")(lambda request: "text")
    assert asyncio.run(main())


@pytest.mark.parametrize("seconds", [0, 5])
def test_a_first_read_after_the_stop_is_right_or_raises(lan, kind, seconds):  # noqa: F811
    kind.write(kind.open(lan.node("keeper")))
    lan.run_for(10)
    with lan.node("newcomer") as node:
        shared = kind.open(node)
        lan.run_for(seconds)
    with suppress(zyre.Closed):
        assert kind.read(shared) == 23


def test_a_loop_over_a_log_that_never_arrived_raises(lan):
    lan.node("keeper").eventlog("SCORES").append("first")
    lan.run_for(10)
    with lan.node("newcomer") as node:
        log = node.eventlog("SCORES")
    with pytest.raises(zyre.Closed, match="stopped before it was fetched"):
        list(log.read())
