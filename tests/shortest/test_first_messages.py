"""The first messages of a node reach the peers that are present, once and in order."""

import inspect
from types import SimpleNamespace

import pytest

import zyre
from tests.guests.support import events_of
from zyre.cli.common.errors_and_exit_codes import NoResult
from zyre.cli.common.find_peer import find_only_peer
from zyre.core.host import DISCOVERY_PERIOD
from zyre.services.meeting.search import STALL_TIMEOUT
from zyre.waiting.handlers import call_handlers

#: The calls that send, by the name of their method. ``to`` is a group or a name.
CALLS = {
    "shout": lambda node, to, text, **mode: node.shout(to, text, **mode),
    "shout_nowait": lambda node, to, text, **mode: node.shout_nowait(to, text, **mode),
    "shout_many": lambda node, to, text, **mode: node.shout_many(to, [text], **mode),
    "whisper": lambda node, to, text, **mode: node.whisper(to, text, **mode),
    "whisper_nowait": lambda node, to, text, **mode: node.whisper_nowait(to, text, **mode),
    "whisper_many": lambda node, to, text, **mode: node.whisper_many(to, [text], **mode),
}


def texts(node):
    return [event.text for event in events_of(node) if isinstance(event, zyre.Shout | zyre.Whisper)]


def in_handler(function):
    call_handlers([lambda event: function()], None)


def crew(lan, *names, **options):
    """Members of CREW that have run for a while."""
    members = [lan.node(name, groups=["CREW"], **options) for name in names]
    lan.run_for(5)
    return members


def hold_up(lan, node, seconds):
    (sim,) = lan.sims(node)
    sim.host.stall()
    lan.world.after(seconds, sim.host.resume)


@pytest.mark.parametrize("kind", [zyre.Node, zyre.AsyncNode])
def test_the_table_has_all_methods_that_send(kind):
    assert {name for name, _ in inspect.getmembers(kind) if name.startswith(("shout", "whisper"))} == set(CALLS)


@pytest.mark.parametrize("call", CALLS)
@pytest.mark.parametrize("mode", ["best_effort", "reliable", "durable"])
@pytest.mark.parametrize("place", [lambda function: function(), in_handler], ids=["thread", "handler"])
def test_a_short_program_reaches_a_quick_and_a_busy_member(lan, caplog, call, mode, place):
    quick, busy = crew(lan, "quick", "busy", store=True)
    hold_up(lan, busy, 0.6)
    node = lan.node("short", store=True)
    to = "CREW" if call.startswith("shout") else "busy"
    place(lambda: [CALLS[call](node, to, text, mode=mode) for text in "abc"])
    node.stop()
    lan.run_for(3)
    assert (texts(quick), texts(busy)) == (list("abc") * (to == "CREW"), list("abc"))
    assert not caplog.text


@pytest.mark.parametrize("answers", [0, 1], ids=["no answer", "no answer about the group"])
@pytest.mark.parametrize("has_young_peer", [False, True])
def test_a_late_answer_to_the_roll_call_does_not_cost_a_member_its_messages(lan, caplog, answers, has_young_peer):
    slow, busy = crew(lan, "slow", "busy")
    hold_up(lan, busy, 2.5)
    if has_young_peer:
        lan.node("young")
    node = lan.node("short")
    (sim,) = lan.sims(node)
    lan.run_until(lambda: len(node.peers) == 1 + has_young_peer)
    if answers:
        sim.host.driver.call_roll("")
        lan.run_until(lambda: sim.host.machine.roll_calls.count == 1 + has_young_peer)
    hold_up(lan, slow, 1.5)
    assert node.shout("CREW", "go") == 2
    node.stop()
    lan.run_for(3)
    assert texts(slow) == texts(busy) == ["go"]
    assert not caplog.text


@pytest.mark.parametrize("option", ["live", "keep_last"])
def test_a_live_shout_arrives_without_a_wait(lan, option):
    (member,) = crew(lan, "member")
    node, began = lan.node("camera"), lan.now
    node.group("CREW", **{option: True}).shout("frame")
    assert lan.now == began
    lan.run_for(2)
    assert texts(member) == ["frame"]


def test_a_shout_for_a_moment_arrives(lan):
    (member,) = crew(lan, "member")
    node = lan.node("short")
    assert node.shout("CREW", "go", at=node.clock.now() + 2) == 1
    lan.run_for(5)
    assert texts(member) == ["go"]


def test_a_plain_member_gets_the_first_shout(lan):
    (member,) = crew(lan, "member", extensions=())
    assert lan.node("short").shout("CREW", "go") == 1
    lan.run_for(1)
    assert texts(member) == ["go"]


def test_later_messages_do_not_overtake_a_kept_one(lan):
    (member,) = crew(lan, "member")
    node = lan.node("short")
    node.shout_nowait("CREW", "a")
    lan.run_for(0.1)
    node.whisper_nowait(member.uuid, "b")
    node.whisper(member.uuid, "c")
    node.shout("CREW", "d")
    lan.run_for(1)
    assert texts(member) == list("abcd")


def test_the_receipts_of_a_kept_shout_cover_the_members_that_were_met_later(lan):
    members = crew(lan, "ada", "bob")
    node = lan.node("short")
    sent, whispered = node.shout_nowait("CREW", "go", mode="reliable"), node.whisper_nowait("ada", mode="reliable")
    assert sent.wait(5) == {member.uuid: zyre.Fate.DELIVERED for member in members}
    assert whispered.wait(5) is zyre.Fate.DELIVERED


def test_a_node_that_is_alone_waits_once_and_less_than_a_second(lan):
    node, began = lan.node("alone"), lan.now
    assert node.shout("CREW", "go") == 0
    waited = lan.now - began
    assert node.shout("OTHER", "go") == 0
    node.stop()
    assert DISCOVERY_PERIOD <= waited == lan.now - began < 1


@pytest.mark.parametrize(("group", "longest"), [("CREW", STALL_TIMEOUT), ("QUICK", DISCOVERY_PERIOD)])
def test_only_a_stuck_member_prolongs_the_wait_and_is_named(lan, caplog, group, longest):
    quick, stuck = crew(lan, "quick", "stuck")
    quick.join("QUICK")
    hold_up(lan, stuck, 8)
    node, began = lan.node("short"), lan.now
    assert node.shout(group, "go") == 1
    assert lan.now - began == pytest.approx(longest, abs=0.15)
    assert ("no longer waits for 'stuck'" in caplog.text) == (group == "CREW")


def test_a_kept_whisper_to_an_unknown_name_is_reported(lan, caplog):
    node = lan.node("short")
    receipt = node.whisper_nowait("bbo", "go", mode="reliable")
    assert receipt.wait(5) is zyre.Fate.REFUSED
    lan.run_for(1)
    assert "is lost: 'bbo' is not the name of a peer" in caplog.text
    with pytest.raises(zyre.Unfinished, match="'bbo' is not the name"):
        node.stop()


def test_the_kept_messages_are_limited(lan, caplog):
    (member,) = crew(lan, "member")
    node = lan.node("short")
    for _ in range(65):
        node.shout_nowait("CREW", bytes(1 << 20))
    assert caplog.text.count("too many messages wait") == 1
    lan.run_until(lambda: member in node.peers)
    with pytest.raises(zyre.WouldBlock):
        node.shout_nowait("CREW", "more")


@pytest.mark.parametrize(
    "use",
    [
        lambda node: node.wait_for("arm"),
        lambda node: node.whisper("arm", "move"),
        lambda node: node.whisper_many("arm", ["move"]),
        lambda node: node.request("arm", "move"),
        lambda node: node.peers["arm"],
    ],
    ids=["wait_for", "whisper", "whisper_many", "request", "peers"],
)
def test_a_new_node_does_not_take_the_quicker_of_two_namesakes(lan, use):
    _, busy = crew(lan, "arm", "arm")
    hold_up(lan, busy, 1.5)
    with pytest.raises(zyre.InvalidPeer, match="is the name of 2 peers"):
        use(lan.node("short"))


def test_a_new_node_finds_its_peers_by_name(lan, caplog):
    ada, bob = crew(lan, "ada", "bob")
    node = lan.node("short")
    peers = node.peers
    assert (peers["ada"].uuid, peers["bob"].uuid) == (ada.uuid, bob.uuid)
    node.stop()
    assert not caplog.text


def test_get_waits_for_a_namesake_but_not_for_an_absent_peer(lan):
    quick, busy = crew(lan, "arm", "arm")
    hold_up(lan, busy, 1.5)
    node, began = lan.node("short"), lan.now
    assert node.peers.get("arm") is None
    assert lan.now == began
    lan.run_until(lambda: quick in node.peers)
    with pytest.raises(zyre.InvalidPeer, match="is the name of 2 peers"):
        node.peers.get("arm")


def test_a_lookup_that_must_not_wait_leads_to_one_warning_about_the_namesake(lan, caplog):
    quick, busy = crew(lan, "arm", "arm")
    hold_up(lan, busy, 0.6)
    node = lan.node("short")
    lan.run_until(lambda: quick in node.peers)
    began = lan.now
    in_handler(lambda: [node.peers["arm"] for _ in range(3)])
    assert lan.now == began
    node.stop()
    assert caplog.text.count("'arm' is the name of 2 peers") == 1


def test_a_command_does_not_take_the_quicker_of_two_namesakes(lan):
    _, busy = crew(lan, "arm", "arm")
    hold_up(lan, busy, 1.5)
    node = lan.node("command")
    lan.run_until(lambda: node.peers)
    with pytest.raises(NoResult, match="2 nodes match"):
        find_only_peer(node, "arm")


@pytest.mark.parametrize("by_name", [True, False])
def test_wait_for_returns_a_peer_that_came_and_went(lan, by_name):
    (bell,) = crew(lan, "bell")
    button = lan.node("button", start=False)
    waiting = lan.spawn(bell.wait_for, "button" if by_name else button.uuid, 5, on=bell)
    lan.run_for(0.1)
    waiting.home = paused = SimpleNamespace(stalled=True)  # only the waiting thread gets no processor
    button.start()
    button.wait_for(bell.uuid)
    lan.run_for(0.1)
    button.stop()
    lan.run_until(lambda: not bell.peers)
    paused.stalled = False
    lan.world.scheduler.catch_up()
    lan.run_until(lambda: waiting.finished)
    assert waiting.result.uuid == button.uuid
