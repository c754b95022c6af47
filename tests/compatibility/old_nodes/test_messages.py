"""Whispers, shouts and values on an exact topic pass between nodes with different protocols."""

import pytest

import zyre
from tests.support.nodes import expect, until
from tests.support.patience import PATIENCE

pytestmark = [
    pytest.mark.slow,
    pytest.mark.parametrize("secret", [None, "a secret of this lab"], ids=["open", "secret"]),
]


def test_each_takes_the_other_for_a_plain_peer(new, other, secret):
    peer = new.peers["other"]
    assert (peer.protocol, peer.extensions) == (other.protocol, frozenset())
    assert other.get("list(node.peers['new'].extensions)") == []
    assert bool(new.public_key) == other.get("bool(node.public_key)") == bool(secret)


def test_whispers_and_shouts_pass_both_ways(new, other):
    frames = (b"first", b"x" * 300_000)
    for kind, verb, here, there in (("Whisper", "whisper", "new", "other"), ("Shout", "shout", "LAB", "LAB")):
        getattr(new, verb)(there, *frames)
        other.run(f"""
            event = next(node.stream().of(zyre.{kind}).timeout(PATIENCE))
            node.{verb}({here!r}, event.name, *event.content)
        """)
        assert expect(new, getattr(zyre, kind), name="other").content == (b"new", *frames)


def test_values_on_an_exact_topic_pass_both_ways(new, other):
    other.run("questions = node.subscribe('climate/kitchen')")
    with new.subscribe("climate/hall") as answers:
        until(lambda: new.peers_in("climate/kitchen"))
        new.publish("climate/kitchen", {"degrees": 21.5})
        other.run("""
            until(lambda: node.peers_in("climate/hall"))
            message = questions.get(timeout=PATIENCE)
            node.publish("climate/hall", [message.sender, message.value])
        """)
        message = answers.get(timeout=PATIENCE)
    assert (message.sender, message.value) == ("other", ["new", {"degrees": 21.5}])
