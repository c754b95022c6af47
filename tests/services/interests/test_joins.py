"""``follow``: a node receives the shouts to all groups that match a pattern."""

import pytest

import zyre
from tests.support.nodes import drain
from zyre.services.interests import follow


def shouts(node):
    return [(event.group, event.content[0]) for event in drain(node) if isinstance(event, zyre.Shout)]


def test_a_name_is_a_counted_join(lan):
    node = lan.node("display", groups=["own"])
    first, second, own = follow(node, "a"), follow(node, "a"), follow(node, "own")
    first()
    first()
    assert node.groups == {"a", "own"}
    second()
    own()
    assert node.groups == {"own"}


def test_a_name_is_joined_again_if_the_program_leaves_it(lan):
    node = lan.node("display")
    follow(node, "a")
    node.leave("a")
    lan.run_for(1)
    assert node.groups == {"a"}


def test_the_visible_groups_are_joined_for_a_plain_sender(lan):
    display = lan.node("display")
    end = follow(display, "*")
    sensor = lan.node("sensor", groups=["a/1", "zyre.clock"], extensions=())
    lan.run_for(1)
    sensor.shout("a/1", b"1")
    lan.run_for(1)
    assert (display.groups, shouts(display)) == ({"a/1"}, [("a/1", b"1")])
    end()
    assert not display.groups


def test_a_follower_can_ask_to_be_a_member_too(lan):
    display = lan.node("display")
    follow(display, "a/*", as_member=True)
    lan.node("sensor", groups=["a/1", "b"])
    lan.run_for(1)
    assert display.groups == {"a/1"}


@pytest.mark.parametrize(("pattern", "ours"), [("a/+/b", "a/*/b"), ("a/#", "a/*"), ("a.>", "a.*"), ("c++/#1", None)])
def test_wildcards_of_other_libraries_get_a_warning(lan, caplog, pattern, ours):
    follow(lan.node("display"), pattern)
    assert [message.endswith(f"as in {ours!r}") for message in caplog.messages] == ([True] if ours else [])


def test_a_joined_pattern_is_a_name_and_gets_one_warning(caplog):
    node = zyre.Node(groups=["a/*"])
    for group in ("a/*", "b/#", "b/#", "Lab [A]"):
        node.join(group)
    assert node.groups == {"a/*", "b/#", "Lab [A]"}
    assert [message.rpartition(" ")[2] for message in caplog.messages] == [
        "node.subscribe('a/*')",
        "node.subscribe('b/*')",
    ]
    node.stop()


def test_a_function_for_a_group_that_is_never_joined_gets_a_warning(lan, caplog):
    node = lan.node("display", groups=["joined", "left"])
    follow(node, "a/*")
    for group in ("joined", "left", "a/1", "kitchen", "kitchen"):
        node.on(zyre.Shout, group=group)(print)
    node.on(zyre.Join, group="other")(print)
    node.leave("left")
    node.stop()
    (message,) = caplog.messages
    assert "node.join('kitchen')" in message
