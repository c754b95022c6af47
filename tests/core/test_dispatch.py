from zyre.events import Shout, Whisper
from zyre.wire import zre
from zyre.wire.services import CLOCK, MARK

MESSAGE = (MARK + bytes([CLOCK]), b"more")


def test_a_program_does_not_see_messages_of_services_that_its_node_does_not_run(rig, peer):
    rig.events()
    peer.whisper(*MESSAGE)
    assert rig.events() == []


def test_a_node_with_services_gets_their_messages(rig, peer):
    rig.events()
    rig.machine.dispatch.has_services = True
    peer.whisper(*MESSAGE)
    assert [event.content for event in rig.events() if isinstance(event, Whisper)] == [MESSAGE]


def test_a_small_shout_is_an_ordinary_event(rig, peer):
    peer.send(zre.SHOUT, zre.encode_shout("G"), b"x")
    assert list(map(type, rig.events())) == [Shout]
