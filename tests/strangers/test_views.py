"""Which groups, headers and shouts pass between a node and its strangers and friends."""

import random

import pytest

import zyre
from tests.sim.test_replay import replayed
from tests.support.computers import meet, overhear, unread
from tests.support.nodes import drain, until
from zyre.core.admission.trust import WHOLE_NODE
from zyre.services.trust import open_item
from zyre.sim.checks.message_accounts import MessageAccounts
from zyre.testing import LOSSY_WIFI


def view(node, of):
    peer = node.peers[of.uuid]
    return set(peer.groups), dict(peer.headers)


def use_items(node):
    host = node._host
    host.restrict_header("X-NAMES", "function", None)
    host.restrict_header("X-SECRET-PORT")
    host.set_header("X-NAMES", "secret-add photos")
    host.set_header("X-SECRET-PORT", "9")
    host.join("secret-score", "state", ("state", "secret-score"))
    host.join("photos", "share", ("folder", "photos"))
    host.make_private("secret-page")
    node.join("secret-page", newest=True)
    node.join("CHAT")
    node.headers["room"] = "7"


ALL = (
    {"CHAT", "photos", "secret-page", "secret-score"},
    {
        "room": "7",
        "X-NAMES": "secret-add photos",
        "X-SECRET-PORT": "9",
    },
)


@pytest.mark.parametrize("is_before_start", [True, False])
def test_each_peer_sees_what_it_is_admitted_to(lan, is_before_start):
    laptop, desk = lan.node("laptop", start=not is_before_start), lan.node("desk")
    eve, bob = lan.node("eve", paired=False), lan.node("bob", paired_for=["photos"])
    heard = overhear(lan, eve)
    lan.run_for(2)
    use_items(laptop)
    laptop.start()
    lan.run_for(3)
    assert view(desk, laptop) == ALL
    assert view(bob, laptop) == ({"CHAT", "photos"}, {"room": "7", "X-NAMES": "photos"})
    assert view(eve, laptop) == ({"CHAT"}, {"room": "7"})

    laptop._host.remove_header("X-SECRET-PORT")
    laptop._host.release_group("photos", "share")
    lan.reset(laptop, eve)
    lan.run_for(15)
    laptop.stop()
    lan.run_for(1)
    assert b"CHAT" in heard
    assert not [word for word in (b"secret", b"photos", b"x-names") if word in heard.lower()]


def test_an_open_node_hides_nothing(lan):
    laptop, eve = lan.node("laptop", open=True), lan.node("eve", paired=False)
    use_items(laptop)
    lan.run_for(3)
    assert view(eve, laptop) == ALL


def test_opening_an_item_announces_it(lan):
    laptop, eve = lan.node("laptop"), lan.node("eve", paired=False)
    use_items(laptop)
    lan.run_for(3)
    open_item(laptop._host, "function", "secret-add")
    open_item(laptop._host, "state", "secret-score")
    lan.run_for(0.5)
    assert view(eve, laptop) == ({"CHAT", "secret-score"}, {"room": "7", "X-NAMES": "secret-add"})


def test_a_group_is_public_while_the_program_subscribes_to_it(lan):
    laptop, eve = lan.node("laptop"), lan.node("eve", paired=False)
    laptop._host.join("score", "state", ("state", "score"))
    with laptop.subscribe("score"):
        lan.run_for(2)
        assert view(eve, laptop)[0] == {"score"}
    lan.run_for(1)
    assert (view(eve, laptop)[0], laptop.groups) == (set(), {"score"})


@pytest.mark.parametrize("seed", range(3))
def test_every_peer_gets_a_correct_status(lan, seed):
    """libzyre aborts if the status in a JOIN or LEAVE is not the previous one plus one."""
    laptop, chance = lan.node("laptop"), random.Random(seed)
    peers = [lan.node("libzyre", paired=False, extensions=()), lan.node("bob", paired_for=["A"]), lan.node("desk")]
    steps = [
        laptop.join,
        laptop.leave,
        lambda group: laptop._host.join(group, "state", ("state", group)),
        lambda group: laptop._host.release_group(group, "state"),
        lambda group: group == "C" and open_item(laptop._host, "state", group),
    ]
    for _ in range(600):
        chance.choice(steps)(chance.choice("ABC"))
        lan.run_for(chance.random() / 100)
    lan.settle()
    assert [dict(peer.statistics().violations) for peer in peers] == [{}] * 3


def test_views_are_repaired_after_losses(lan):
    laptop, eve = lan.node("laptop"), lan.node("eve", paired=False)
    lan.settle()
    lan.weather(LOSSY_WIFI)
    use_items(laptop)
    lan.reset(laptop, eve)
    lan.run_for(30)
    assert view(eve, laptop) == ({"CHAT"}, {"room": "7"})


def test_a_pattern_does_not_repeat_the_hidden_groups_of_a_peer(lan):
    laptop, desk = lan.node("laptop"), lan.node("desk")
    libzyre = lan.node("libzyre", paired=False, extensions=(), groups=["sensors"])
    desk._host.join("photos", "share", ("folder", "photos"))
    with laptop.subscribe("*"):
        lan.run_for(3)
        assert view(libzyre, laptop)[0] == {"sensors"}
        libzyre.join("photos")
        lan.run_for(1)
        assert view(libzyre, laptop)[0] == {"sensors", "photos"}


def shouts(node):
    return [(event.name, event.group) for event in drain(node) if isinstance(event, zyre.Shout)]


SENDS = {
    "one": lambda node, group: node.shout(group, "x"),
    "many": lambda node, group: node.shout_many(group, ["x", "y"]),
    "reliable": lambda node, group: node.shout(group, "x", mode="reliable"),
    "durable": lambda node, group: node.shout(group, "x", mode="durable"),
    "live": lambda node, group: node.group(group, live=True).shout("x"),
}


@pytest.mark.parametrize("send", SENDS.values(), ids=SENDS)
def test_shouts_of_a_private_group_pass_only_between_admitted_peers(lan, send):
    # The checkers of reliable and durable messages expect an event for each acknowledged one.
    lan.world.checkers = (MessageAccounts(),)
    laptop, desk = lan.node("laptop", store=True), lan.node("desk", groups=["page"], store=True)
    eve = lan.node("eve", paired=False, groups=["page"], store=True)
    laptop._host.make_private("page", WHOLE_NODE)
    laptop.join("page")
    with laptop.subscribe("*") as everything:
        lan.run_for(3)
        send(laptop, "page")
        send(eve, "page")
        lan.run_for(3)
        assert {message.name for message in unread(everything)} <= {"laptop"}
    assert (shouts(laptop), shouts(eve)) == ([], [])
    assert set(shouts(desk)) == {("laptop", "page"), ("eve", "page")}


def test_a_private_group_keeps_no_shouts_for_an_absent_stranger(lan):
    laptop, eve = lan.node("laptop"), lan.node("eve", paired=False, groups=["page"])
    laptop._host.make_private("page")
    lan.settle()
    lan.partition(laptop, eve)
    lan.run_until(lambda: eve.uuid not in laptop.peers)
    laptop.shout("page", "x", mode="reliable")
    lan.heal()
    lan.run_for(30)
    assert eve.uuid in laptop.peers
    assert shouts(eve) == []


def test_real_nodes_hide_groups_and_headers(own, stranger, friend):
    laptop = own("laptop")
    use_items(laptop)
    desk, eve, bob = own("desk"), stranger("eve"), friend("bob", ["photos"])
    meet(laptop, desk, eve, bob)
    assert view(desk, laptop) == ALL
    assert view(bob, laptop) == ({"CHAT", "photos"}, {"room": "7", "X-NAMES": "photos"})
    assert view(eve, laptop) == ({"CHAT"}, {"room": "7"})
    open_item(laptop._host, "state", "secret-score")
    until(lambda: "secret-score" in view(eve, laptop)[0])


def test_a_roll_call_does_not_tell_who_has_a_hidden_group(lan):
    laptop, desk, eve = lan.node("laptop"), lan.node("desk"), lan.node("eve", paired=False)
    desk._host.join("photos", "share", ("folder", "photos"))
    lan.settle()
    answers = []
    for guess in ("photos", "films"):
        eve._host.driver.call_roll(guess)
        lan.run_for(1)
        answers.append(eve._host.machine.roll_calls._replies[laptop.uuid, guess][1])
    assert answers[0] == answers[1] != []


@pytest.mark.parametrize("limit", [1 << 26, 1 << 16], ids=["whole", "from a checkpoint"])
def test_a_journal_with_hidden_groups_replays(own, stranger, friend, tmp_path, limit):
    eve, bob = stranger("eve"), friend("bob", ["photos"])
    laptop = own("laptop", journal=tmp_path / "j", journal_limit=limit)
    meet(laptop, eve, bob)
    use_items(laptop)
    for _ in range(200):
        laptop.whisper(eve.uuid, bytes(500))
    laptop._host.release_group("photos", "share")
    open_item(laptop._host, "state", "secret-score")
    until(lambda: "secret-score" in view(eve, laptop)[0])
    laptop.stop()
    _, events = replayed(tmp_path / "j")
    assert (tmp_path / "j.1").exists() or {event.name for event in events} >= {"eve", "bob"}
