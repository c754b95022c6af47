"""``follow``: a node receives the shouts to all groups that match a pattern."""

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
