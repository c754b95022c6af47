"""A peer behind a refusing firewall leaves once, and enters again when it hears this node."""

import pytest

from tests.core.rig import Foreign, Rig, names, read
from zyre.config import Limits
from zyre.core.effects import LinkRefused, OpenLink, Probe, Send, Warn
from zyre.core.states import READY
from zyre.wire import zre
from zyre.wire.extensions import EXTENSION_HEADER
from zyre.wire.incarnations import INCARNATION_HEADER, format_incarnation, read_dialled


@pytest.fixture
def rig():
    return Rig(extensions=["incarnation"], incarnation=9, limits=Limits(peers=2))


def hello(peer, incarnation=5, **more):
    peer.hello(headers={EXTENSION_HEADER: "incarnation", INCARNATION_HEADER: format_incarnation(incarnation, **more)})


def refusing(rig, number=1, hellos=2, reason="unreachable"):
    """A peer that has entered, and was removed after two refused connections."""
    peer = Foreign(rig, number)
    for _ in range(hellos):
        hello(peer)
    for _ in range(2):
        rig.machine.receive_report(LinkRefused(peer.link), rig.now)
        rig.run_for(0.25)
        if hellos > 1 and rig.state(peer.id) is READY:
            peer.beacon()
    assert rig.events()[-1].reason == reason
    rig.effects()
    return peer


def of_kind(kind, effects):
    return [effect for effect in effects if isinstance(effect, kind)]


def test_repeated_hellos_cause_one_challenge_one_warning_and_no_event(rig):
    peer = refusing(rig)
    for second in range(60):
        if second % 6 == 0:
            hello(peer)
        peer.beacon()
        rig.run_for(1)
    assert rig.events() == []
    effects = rig.effects()
    assert len(of_kind(OpenLink, effects)) == 1
    hellos = [zre.decode_hello(one.frames[0]) for one in of_kind(Send, effects) if read(one).command == "HELLO"]
    assert [read_dialled(one.headers) for one in hellos] == ["", "challenge"]
    (warning,) = of_kind(Warn, effects)
    assert "'peer1' reaches this node, but gets nothing that is sent to 10.0.0.2, port 49152" in warning.text


@pytest.mark.parametrize(
    "proof", [{"answer": True, "dialled": "challenge"}, {"dialled": "challenge"}, {"incarnation": 6}], ids=str
)
def test_an_answer_its_own_challenge_or_a_restart_admit_the_peer(rig, proof):
    peer = refusing(rig, hellos=1, reason="crashed")
    hello(peer, dialled="tcp://10.0.0.1:49152")
    hello(peer, answer=True)  # a peer also sends this unasked, after its test connection was accepted
    assert rig.events() == []
    hello(peer, **proof)
    peer.whisper(b"at last")
    assert names(rig.events()) == ["Enter", "Whisper"]
    assert of_kind(Warn, rig.effects()) == []


def test_the_third_hello_causes_a_warning_and_each_further_one_a_probe(rig):
    peer, reactions = Foreign(rig), []
    for _ in range(4):
        hello(peer)
        reactions.append(names(of_kind(Warn | Probe, rig.effects())))
    assert reactions == [[], [], ["Warn", "Probe"], ["Probe"]]


def test_no_more_processes_are_remembered_than_a_node_may_have_peers(rig):
    oldest, second, _ = (refusing(rig, number) for number in (1, 2, 3))
    hello(second)
    hello(oldest)
    assert [event.name for event in rig.events()] == [oldest.name]
