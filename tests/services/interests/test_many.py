"""Thousands of subscriptions work, and cost no more each than a few. Beyond a limit, the call raises."""

import random

import pytest

import zyre
from tests.services.interests.test_joins import shouts
from tests.services.interests.test_matching import LARGE
from tests.support.nodes import drain
from zyre.core.peers import pattern_index
from zyre.core.peers.followers import Edit, Followers, fits_a_guest, format_for_guest, format_patterns, read_patterns
from zyre.core.peers.pattern_index import PatternIndex
from zyre.services import interests
from zyre.services.interests import follow, patterns_of
from zyre.support.patterns import matches

FORMS = ["devices/{}/*", "*/device-{}/power", "devices/{}/powe?", "devices/{}/power"]


def topic_of(form, number):
    return form.format(number).replace("*", "x").replace("?", "r")


@pytest.mark.parametrize("count", [1500, pytest.param(10_000, marks=pytest.mark.slow)])
@pytest.mark.parametrize("form", FORMS)
def test_each_of_many_subscriptions_gets_its_topic_and_no_other(lan, form, count):
    early, display = lan.node("early"), lan.node("display")
    lan.run_for(2)
    ends = [follow(display, form.format(number)) for number in range(count)]
    late = lan.node("late")
    lan.run_for(3)
    for end in ends[::2]:
        end()
    lan.run_for(0.1)
    for sender in (early, late):
        drain(display)
        for number in range(count + 10):
            sender.shout(topic_of(form, number), "x")
        lan.run_for(2)
        assert [group for group, _ in shouts(display)] == [topic_of(form, number) for number in range(1, count, 2)]


def test_a_new_pattern_counts_at_once_and_a_series_makes_few_events(lan):
    sensor, display = lan.node("sensor"), lan.node("display")
    lan.run_for(2)
    patterns = [f"devices/{number} %/*" for number in range(1000)]
    for pattern in patterns:
        follow(display, pattern)
    lan.run_for(0.05)
    assert sensor.shout("devices/999 %/power", "x") == 1
    lan.run_for(1)
    updates = [event for event in drain(sensor) if isinstance(event, zyre.Updated)]
    assert len(updates) < 50
    assert read_patterns(updates[-1].changed["X-PATTERNS"]) == patterns_of(sensor.peers["display"]) == tuple(patterns)


def test_many_patterns_reach_the_members_of_a_large_cluster(lan):
    sensor, *others = (lan.node(f"n{number}", config=LARGE) for number in range(12))
    lan.run_for(40)
    display = next(node for node in others if sensor.peers[node.uuid].link == "on demand")
    for number in range(5000):
        follow(display, f"devices/{number}/*")
    lan.run_for(10)
    assert [sensor.shout(f"devices/{number}/power", "x") for number in (0, 4999, 5000)] == [1, 1, 0]


def test_a_subscription_beyond_a_limit_raises_and_changes_nothing(lan, monkeypatch):
    monkeypatch.setattr(interests, "MAX_PATTERNS", 2)
    node = lan.node("display", config=zyre.NodeConfig(limits=zyre.Limits(groups=2)))
    ends = [follow(node, pattern) for pattern in ("a/*", "b/*", "a", "b")]
    for refused in (lambda: node.subscribe("c/*"), lambda: node.subscribe("c"), lambda: node.join("c")):
        with pytest.raises(zyre.InvalidConfig):
            refused()
    for pattern in ("*a" * 17, "[\x01-\uffff]"):
        with pytest.raises(zyre.InvalidName, match="too complex"):
            node.subscribe(pattern)
    assert (node.groups, node.headers["X-PATTERNS"]) == ({"a", "b"}, "a/* b/*")
    ends[0]()
    follow(node, "c/*")


def test_the_index_agrees_with_a_plain_search():
    chance = random.Random(1)
    pieces = ["a", "b", "/", "*", "?", "[ab]", "[!a]", "[]a]", "[", "]", "é", "e\u0301"]
    patterns = sorted({"".join(chance.choices(pieces, k=chance.randint(1, 4))) for _ in range(400)})
    index = PatternIndex(patterns)
    for pattern in patterns[::3]:
        index.discard(pattern)
    del patterns[::3]
    for _ in range(300):
        name = "".join(chance.choices(["a", "b", "/", "[", "]", "[ab]", "e\u0301"], k=chance.randint(1, 4)))
        assert sorted(index.matching(name)) == [pattern for pattern in patterns if matches(name, [pattern])]


@pytest.mark.parametrize("form", FORMS[:3])
def test_a_search_tests_only_a_few_patterns(form, monkeypatch):
    index, tested = PatternIndex(form.format(number) for number in range(10_000)), []
    monkeypatch.setattr(pattern_index, "_matches", lambda name, pattern: tested.append(pattern))
    index.matching(topic_of(form, 7777))
    assert 0 < len(tested) < 10


def test_only_the_follower_tests_all_of_many_costly_patterns():
    text = format_patterns(f"[{number}]" for number in range(2000))
    tables = Followers(), Followers(is_exact=True)
    for table in tables:
        table.put("peer", text, None)
    assert [table.of("other") for table in tables] == [("peer",), ()]


def test_an_edit_is_found_wherever_a_word_is_removed():
    words = ["a*", "a*b", "a*bc", "b*", "ba*", "a", "a*bcd"]
    for word in words:
        rest = " ".join(other for other in words if other != word)
        assert Edit.between(" ".join(words), rest) == (False, word)
        assert Edit.between(rest, f"{rest} {word}") == (True, word)
    assert Edit.between("a* b*", "a* c* d*") is Edit.between("a* b* c*", "a*") is Edit.between("a*", "b*") is None


@pytest.mark.parametrize("form", [*FORMS[:3], "küche/{}/*"])
def test_a_bridge_widens_the_patterns_that_do_not_fit_a_guest(form):
    text = format_for_guest([form.format(number) for number in range(1000)])
    assert fits_a_guest(text)
    assert all(matches(topic_of(form, number), read_patterns(text)) for number in range(1000))
