"""A name from another library leads to the right one."""

import re

import pytest

import zyre
from zyre.jobs.jobs import Jobs
from zyre.jobs.ticket import Ticket
from zyre.support.hints import HINTS, Hinting

CLASSES = {"node": (zyre.Node, zyre.AsyncNode), "jobs": (Jobs,), "ticket": (Ticket,)}


@pytest.mark.parametrize("place", CLASSES)
def test_each_guess_is_wrong_and_each_remedy_exists(place):
    for kind in CLASSES[place]:
        for names, remedy in HINTS[place].items():
            for name in names.split():
                with pytest.raises(AttributeError, match=re.escape(remedy)):
                    getattr(object.__new__(kind), name)
            if place != "node":
                assert hasattr(kind, re.match(r"use (?:the attribute )?(\w+)", remedy)[1])
    for name in re.findall(r"node\.(\w+)", str(HINTS)):
        assert hasattr(zyre.Node, name)


@pytest.mark.parametrize(
    ("guess", "text"),
    [
        (lambda node: node.publish("a", 1, reliable=True), "'reliable'; use mode='reliable'"),
        (lambda node: node.shout("a", "b", reliable=True), "'reliable'; use mode='reliable'"),
        (lambda node: node.publish("a", "b", colour=1), r"publish\(\) got an unexpected keyword argument 'colour'$"),
        (lambda node: node.publish("a", 1, retian=True), "did you mean 'retain'"),
        (lambda node: node.subscribe("a", conflate=True), "newest=True"),
        (lambda node: node.remote("a", retries=3), "retry=True"),
        (lambda node: node.call("f", timeout=3), r"node.remote\(NAME, timeout=...\)"),
        (lambda node: node.call(f, peer="a"), r"node.remote\(NAME, peer=...\)"),
        (lambda node: node.function(Ticket), r"node.object\(the_object\)"),
    ],
)
def test_a_wrong_argument_names_the_right_one(lan, guess, text):
    node = lan.node("node")
    node.function(f)
    node.call("f")
    with pytest.raises(TypeError, match=text):
        guess(node)


def f(): ...


def test_asking_for_the_leader_of_another_group_leads_to_the_election(lan):
    node = lan.node("node")
    with pytest.raises(zyre.UsageError, match=r"node.group\('x'\).contest\(\)"):
        node.leader("x")
    group = node.group("x")
    assert group.leader_now is None
    group.contest()
    assert group.leader(timeout=30) == node.leader("x") == group.leader_now == node.uuid


def test_other_errors_are_those_of_python():
    class Broken(Hinting):
        _hint_place = "node"

        @property
        def value(self):
            return None.inner

    with pytest.raises(AttributeError, match="'inner'"):
        _ = Broken().value
    with pytest.raises(AttributeError) as raised:
        _ = zyre.Node().pubilsh
    assert raised.value.name == "pubilsh"  # Python suggests a name from this
