import random

import pytest

from tests.core.gossip.rig import Rig
from tests.support.seeds import seeds
from zyre.config import GossipConfig
from zyre.core.gossip.effects import Delivery, OpenRemote, Reply, Say
from zyre.core.gossip.hubs import Hubs
from zyre.core.gossip.transitions import CLIENT_RULES, HUB_RULES, Phase
from zyre.wire.discovery import gossip, zgossip
from zyre.wire.discovery.zgossip import HELLO, INVALID, PING, PONG, PUBLISH, encode_command, encode_publish

HUB_AND_TWO = ("hub", "a", "b")


@pytest.fixture
def rig():
    made = Rig()
    for name in HUB_AND_TWO:
        made.add(name)
    made.join("a>hub", "b>hub")
    made.run(1.0)
    return made


@pytest.fixture
def alone():
    """A hub without clients."""
    made = Rig()
    made.add("hub")
    return made


def keys(rig, name):
    return [delivery.key for delivery in rig.delivered[name]]


def tuples_between(rig, one, other):
    """Number of tuples sent from one service to another."""
    frames = [frame for source, target, frame in rig.carried if (source, target) == (one, other)]
    return sum(len(gossip.decode_tuples(frame)) for frame in frames if frame[:4] == b"\xaa\xa2\x07\x01")


# -- tuples ------------------------------------------------------------------------------------------------------------


def test_every_service_delivers_each_tuple_once(rig):
    for name in HUB_AND_TWO:
        rig.do(name, "publish", name, "here")
    rig.run(0.1)
    assert all(sorted(keys(rig, name)) == ["a", "b", "hub"] for name in HUB_AND_TWO)
    assert rig.agree(dict.fromkeys(HUB_AND_TWO, "here"))
    rig.run(100.0)
    assert all(len(keys(rig, name)) == 3 for name in HUB_AND_TWO), "and nothing more, however long"


def test_a_new_service_gets_existing_tuples(rig):
    rig.do("a", "publish", "k", "v")
    rig.do("a", "publish", "lasting", "v", lasting=True)
    rig.run(1.0)
    rig.add("late")
    rig.join("late>b")
    rig.run(0.1)
    assert rig.agree({"k": "v", "lasting": "v"})


def test_tuples_of_one_publisher_come_in_order_also_while_it_connects():
    rig = Rig()
    for name in HUB_AND_TWO:
        rig.add(name)
    rig.join("b>hub")
    rig.run(1.0)
    rig.join("a>hub")
    for number in range(40):
        rig.do("a", "publish", f"k{number}", "v")
        rig.run(0.0005)
    rig.run(0.1)
    assert keys(rig, "b") == [f"k{number}" for number in range(40)]


def test_a_changed_value_replaces_the_old_one(rig):
    for value in ("1", "2", "2", "3"):
        rig.do("a", "publish", "k", value)
    rig.run(0.1)
    assert [delivery.value for delivery in rig.delivered["b"]] == ["1", "2", "3"]


def test_a_withdrawal_reaches_all_services(rig):
    rig.do("a", "publish", "k", "v")
    rig.run(0.1)
    assert rig.do("a", "unpublish", "k")
    assert not rig.do("a", "unpublish", "k")
    rig.run(0.1)
    assert rig.agree({})
    assert rig.delivered["b"] == [Delivery("k", "v"), Delivery("k", None, "withdrawn")]
    rig.do("a", "publish", "k", "v")
    rig.run(0.1)
    assert rig.agree({"k": "v"})


def test_simultaneous_changes_converge(rig):
    for name in HUB_AND_TWO:
        rig.do(name, "publish", "k", f"of {name}")
    rig.run(1.0)
    assert len({tuple(rig.tuples(name).items()) for name in HUB_AND_TWO}) == 1
    assert all(len(keys(rig, name)) <= 3 for name in HUB_AND_TWO)


def test_leaving_withdraws_all_but_lasting_tuples(rig):
    rig.do("a", "publish", "presence", "v")
    rig.do("a", "publish", "setting", "v", lasting=True)
    rig.do("b", "publish", "other", "v")
    rig.run(0.1)
    rig.do("a", "leave")
    rig.run(0.1)
    assert rig.tuples("b") == {"setting": "v", "other": "v"}


def test_tuples_of_a_crashed_service_expire_after_the_lease(rig):
    rig.do("a", "publish", "presence", "v")
    rig.do("a", "publish", "setting", "v", lasting=True)
    rig.run(100.0)
    assert len(rig.tuples("b")) == 2, "alive for longer than a lease"
    rig.kill("a")
    rig.run(30.0)
    assert len(rig.tuples("b")) == 2
    rig.run(50.0)
    assert rig.tuples("hub") == rig.tuples("b") == {"setting": "v"}
    assert rig.delivered["b"][-1] == Delivery("presence", None, "lapsed")


@pytest.mark.parametrize("options", [{}, {"ttl": 90.0}, {"lasting": True}])
def test_a_restarted_publisher_replaces_its_earlier_value(rig, options):
    """The other services had a higher version of the key, and so the old value came back, and later expired."""
    for value in ("1", "2", "3"):
        rig.do("a", "publish", "k", value)
    rig.do("a", "publish", "job", "done")
    rig.do("a", "unpublish", "job")
    rig.run(1.0)
    rig.kill("a")
    rig.run(1.0)
    rig.add("a")
    rig.do("a", "publish", "k", "4", **options)
    rig.do("a", "publish", "job", "new", **options)
    rig.join("a>hub")
    rig.run(70.0)
    assert rig.agree({"k": "4", "job": "new"})


def test_a_tuple_expires_after_its_time_to_live(rig):
    rig.do("a", "publish", "k", "v", ttl=2.0)
    rig.run(1.0)
    assert rig.agree({"k": "v"})
    rig.do("a", "publish", "k", "v", ttl=2.0)
    rig.run(1.5)
    assert rig.agree({"k": "v"}), "said again, and so for longer"
    rig.run(1.0)
    assert rig.agree({})


def test_a_tuple_with_two_publishers_survives_the_loss_of_one(rig):
    for name in ("a", "b"):
        rig.do(name, "publish", "service", "here")
    rig.run(30.0)
    rig.do("a", "unpublish", "service")
    rig.run(1.0)
    assert rig.tuples("hub") == {"service": "here"}
    rig.do("a", "publish", "service", "here")
    rig.run(30.0)
    rig.kill("a")
    rig.run(200.0)
    assert rig.agree({"service": "here"})


# -- networks ----------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize("seed", seeds(range(3)))
def test_services_agree_in_any_connected_network(seed):
    chance = random.Random(seed)
    rig = Rig()
    names = [f"s{number}" for number in range(12)]
    for name in names:
        rig.add(name)
    for number, name in enumerate(names[1:], 1):
        rig.join(f"{name}>{chance.choice(names[:number])}")
    for _ in range(6):
        rig.join(">".join(chance.sample(names, 2)))
    rig.do(names[0], "connect", names[0])
    for name in names:
        rig.do(name, "publish", f"of {name}", "v")
        rig.do(name, "publish", "of all", name)
    rig.run(2.0)
    expected = {f"of {name}": "v" for name in names} | {"of all": rig.tuples(names[0])["of all"]}
    assert rig.agree(expected)
    assert all(keys(rig, name).count(f"of {other}") == 1 for name in names for other in names)


def test_reconnecting_sends_only_differences(rig):
    for number in range(300):
        rig.do("a", "publish", f"k{number}", "v")
    rig.run(1.0)
    assert tuples_between(rig, "a", "hub") == tuples_between(rig, "hub", "b") == 300
    assert tuples_between(rig, "hub", "a") == tuples_between(rig, "b", "hub") == 0
    rig.carried.clear()
    rig.reset("b", "hub")
    rig.do("b", "publish", "new", "v")
    rig.run(5.0)
    assert len(rig.tuples("hub")) == 301
    assert tuples_between(rig, "hub", "b") == 0
    assert tuples_between(rig, "b", "hub") == 1


def test_a_restarted_hub_has_all_tuples_within_three_seconds(rig):
    for name in ("a", "b"):
        rig.do(name, "publish", name, "v")
    rig.run(1.0)
    rig.kill("hub")
    rig.run(10.0)
    rig.do("a", "publish", "meanwhile", "v")
    rig.add("hub")
    rig.run(3.0)
    assert rig.agree({"a": "v", "b": "v", "meanwhile": "v"})


def test_an_immediate_restart_of_a_hub_is_detected(rig):
    rig.do("a", "publish", "k", "v")
    rig.run(1.0)
    rig.kill("hub")
    rig.add("hub")
    rig.run(3.0)
    assert rig.agree({"k": "v"})


def test_a_silent_connection_is_detected_by_timeout(rig):
    rig.do("a", "publish", "k", "1")
    rig.run(1.0)
    rig.silence("a", "hub")
    rig.do("a", "publish", "k", "2")
    rig.run(20.0)
    assert rig.tuples("b") == {"k": "1"}
    rig.silence("a", "hub", False)
    rig.run(4.0)
    assert rig.agree({"k": "2"})


def test_tuples_return_after_a_long_disconnection(rig):
    rig.do("a", "publish", "mine", "v")
    rig.do("b", "publish", "other", "v")
    rig.run(1.0)
    rig.silence("a", "hub")
    rig.do("b", "unpublish", "other")
    rig.run(400.0)
    assert rig.tuples("hub") == {}
    assert rig.tuples("a") == {"mine": "v"}
    rig.silence("a", "hub", False)
    rig.run(30.0)
    assert rig.agree({"mine": "v"}), "what was withdrawn meanwhile does not come back"


@pytest.mark.slow
def test_a_thousand_tuples_are_sent_quickly(alone):
    for number in range(3000):
        alone.do("hub", "publish", f"key {number}", "v" * 50)
    alone.add("a")
    alone.join("a>hub")
    alone.run(0.1)
    assert alone.tuples("a") == alone.tuples("hub")
    assert max(len(frame) for _, _, frame in alone.carried) < 140_000


def test_a_service_closes_a_connection_to_itself():
    rig = Rig()
    rig.add("one")
    rig.join("one>one")
    rig.run(1.0)
    assert len(rig.ours("one")._hubs) == 0


def test_a_disconnected_service_gets_no_more_tuples(rig):
    rig.do("b", "disconnect", "hub")
    rig.do("b", "disconnect", "nobody")
    rig.run(1.0)
    rig.do("a", "publish", "k", "v")
    rig.run(10.0)
    assert rig.tuples("b") == {}
    assert rig.ours("hub").clients == 1


def test_a_full_table_is_not_compared_endlessly(alone):
    alone.add("small", tuples=10)
    alone.join("small>hub")
    for number in range(40):
        alone.do("hub", "publish", f"k{number}", "v")
    alone.run(10.0)
    assert len(alone.tuples("small")) == 10
    compared = alone.ours("small").resyncs
    alone.run(100.0)
    assert alone.ours("small").resyncs == compared


# -- a single machine --------------------------------------------------------------------------------------------------


def said(rig, *frames, client=b"\0anon"):
    """The hub's answers to a client outside the rig."""
    hub = rig.ours("hub")
    for frame in frames:
        hub.receive_frames((client, frame), rig.now)
    rig._arm("hub")
    return [effect.frame for effect in hub.take_effects() if isinstance(effect, Reply) and effect.client == client]


def test_a_czmq_client_gets_the_answers_of_a_czmq_hub(alone):
    assert said(alone, encode_command(PING)) == [encode_command(PONG)]
    assert said(alone, encode_publish("k", "v")) == [encode_command(INVALID)]
    assert said(alone, encode_command(HELLO)) == []
    assert said(alone, encode_publish("k", "v")) == []
    assert said(alone, encode_command(HELLO), client=b"\0other") == [encode_publish("k", "v")]
    assert said(alone, encode_command(PONG)) == [encode_command(INVALID)]
    assert alone.tuples("hub") == {"k": "v"}


def test_a_second_hello_is_answered_with_all_tuples(alone):
    alone.do("hub", "publish", "k", "v")
    assert said(alone, encode_command(HELLO), encode_command(HELLO)) == [encode_publish("k", "v")] * 2


@pytest.mark.parametrize(
    "frame",
    [b"", b"\xaa", b"\xaa\xa0\x09\x01", b"\xaa\xa0\x02\x01\x05k", gossip.encode_root(gossip.PULSE, 1), b"\xaa\xa2"],
)
def test_malformed_frames_are_counted_and_ignored(alone, frame):
    said(alone, encode_command(HELLO))
    assert said(alone, frame) == []
    assert alone.ours("hub").counters.violations == 1
    alone.ours("hub").receive_frames((b"\0anon", encode_command(PING), b"more"), 0.0)
    assert alone.ours("hub").counters.violations == 2
    assert said(alone, encode_command(PING)) == [encode_command(PONG)]


def test_a_forgotten_zyre_client_must_start_a_new_session(alone):
    client = gossip.MARK + b"x" * 20
    assert said(alone, gossip.encode_root(gossip.PULSE, 1), client=client) == [encode_command(INVALID)]


def test_clients_expire_after_the_configured_timeout(alone):
    alone.do("hub", "expire_clients_after", 0.1)
    said(alone, encode_command(HELLO))
    alone.run(0.05)
    assert said(alone, encode_command(PING)) == [encode_command(PONG)]
    alone.run(0.11)
    assert alone.ours("hub").clients == 0
    assert said(alone, encode_publish("k", "v")) == [encode_command(INVALID)]


def test_a_silent_client_stays_while_it_is_connected(alone):
    said(alone, encode_command(HELLO))
    hub = alone.ours("hub")
    hub.handle_timeout(5.0)
    assert hub.take_effects() == [Reply(b"\0anon", encode_command(PONG))], "which CZMQ's clients ignore"
    hub.handle_timeout(10.0)
    alone.now = 10.0
    alone._settle("hub")
    assert hub.clients == 0, "it could not be sent"


def test_the_number_of_clients_is_limited():
    rig = Rig()
    rig.add("hub", neighbours=3)
    for number in range(5):
        said(rig, encode_command(HELLO), client=bytes([0, number]))
    assert (rig.ours("hub").clients, rig.ours("hub").counters.clients_refused) == (3, 2)


def test_a_plain_service_sends_only_zgossip_messages(alone):
    alone.add("plain", plain=True)
    alone.add("other", plain=True)
    alone.join("plain>hub", "hub>other", "other>plain")
    for name in alone.services:
        alone.do(name, "publish", name, "v")
    alone.run(30.0)
    assert alone.agree({"hub": "v", "plain": "v", "other": "v"})
    assert not [frame for _, _, frame in alone.carried if gossip.is_own(frame)]


def test_a_client_starts_with_hello_and_ping():
    rig = Rig()
    machine = rig.add("a")
    machine.connect("tcp://x:1", 0.0, "key")
    opened, *said = machine.take_effects()
    assert isinstance(opened, OpenRemote)
    assert (opened.endpoint, opened.public_key, opened.identity[:5]) == ("tcp://x:1", "key", gossip.MARK)
    assert said == [Say(1, encode_command(HELLO)), Say(1, encode_command(PING))]


def test_every_command_has_a_rule_in_every_phase():
    commands = (HELLO, PUBLISH, PING, PONG, INVALID)
    assert set(zgossip.COMMAND_NAMES) == set(commands)
    for rules in (HUB_RULES, CLIENT_RULES):
        assert set(rules) == {(phase, command) for phase in Phase for command in commands}


# -- sleep of the computer ---------------------------------------------------------------------------------------------


def test_tuples_do_not_expire_because_the_computer_slept(rig):
    """Regression test: after a sleep of more than a minute, all tuples of other services were removed and published
    again. Only those of a service that died in the meantime may expire."""
    rig.do("hub", "publish", "of the hub", "v")
    rig.add("dying")
    rig.join("dying>hub")
    rig.run(0.1)
    rig.do("dying", "publish", "of the dying", "v")
    rig.run(0.1)
    rig.sleep("a", 300.0, lambda: rig.kill("dying"))
    rig.run(10.0)
    assert rig.agree({"of the hub": "v"})
    assert [(delivery.key, delivery.reason) for delivery in rig.delivered["a"]] == [
        ("of the hub", "published"),
        ("of the dying", "published"),
        ("of the dying", "lapsed"),
    ]
    assert len(rig.delivered["b"]) == 3, "the tuple of the dead service did not come back"


@pytest.mark.parametrize("lasting", [True, False])
def test_a_lasting_tuple_is_unsent_until_a_hub_has_answered(lasting):
    rig = Rig()
    service = rig.add("a")
    rig.run(1.0)
    assert rig.do("a", "publish", "k", "v", lasting=lasting)
    assert not service.has_unsent, "there is no hub to wait for"
    rig.join("a>hub")
    assert (service.has_unsent, service.hubs) == (lasting, 0)
    rig.add("hub")
    rig.run(5.0)
    assert (service.has_unsent, service.hubs) == (False, 1)


def test_an_unchanged_value_is_not_sent_again(rig):
    for _ in range(2):
        rig.do("a", "publish", "k", "v")
        rig.run(0.1)
    assert tuples_between(rig, "a", "hub") == 1


def test_tables_are_compared_only_after_two_pings_with_the_same_difference(rig):
    rig.run(0.25)
    rig.ours("hub").table.publish("k", "v", rig.now, lease=0.0)  # as if its message had been lost
    for expected in ({}, {"k": "v"}):
        rig.run(0.5)
        assert rig.tuples("a") == expected


def test_a_new_timeout_applies_to_present_clients_from_their_last_message(alone):
    said(alone, zgossip.encode_command(zgossip.HELLO))
    alone.do("hub", "expire_clients_after", 2.0)
    alone.run(1.0)
    said(alone, zgossip.encode_command(zgossip.PING))
    for clients in (1, 0):
        alone.run(1.0)
        assert len(alone.ours("hub")._clients) == clients


def test_a_hub_keeps_its_key_until_it_is_given_another():
    hubs = Hubs(GossipConfig())
    for key in ("old", "new", None):
        hubs.add("hub", key, 0.0)
    assert [(hub.public_key, hubs.close(hub, 0.0)) for hub in hubs] == [("new", None)]


def test_a_stopping_service_leaves_a_tuple_that_another_one_has_published_too(rig):
    for name in "ab":
        rig.do(name, "publish", "k", "v")
        rig.run(0.1)
    assert [rig.ours(name)._publications.ending() for name in "ab"] == [[], ["k"]]
    assert [record.key for record in rig.ours("a")._publications.renew(rig.now)] == ["k"]
