"""Guests on real nodes, which meet on the loopback interface."""

import sys

import pytest

import zyre
from tests.peers.harness import ReferencePeer, require, unused_port
from tests.support.nodes import expect, in_threads, meeting, until


class Page:
    """What a page in a browser would do: it collects events."""

    def __init__(self):
        self.events = []

    def texts(self, kind):
        return [event.text for event in self.events if isinstance(event, kind)]


def test_guests_and_nodes_talk():
    with meeting("gateway", "other") as (gateway, other):
        other.join("CLASS")
        page = Page()
        mia = gateway.guests.add("Mia", groups=["CLASS"], on_event=page.events.append)
        until(lambda: "Mia" in other.peers and gateway.peers_in("CLASS").get("other"))
        assert mia.shout("CLASS", "from Mia") == 1
        assert expect(other, zyre.Shout, peer=mia.uuid).text == "from Mia"
        numbers = [str(number) for number in range(3000)]  # enough to open a batch
        for number in numbers:
            other.shout("CLASS", number)
        other.whisper("Mia", "end")
        until(lambda: page.texts(zyre.Whisper) == ["end"])
        assert page.texts(zyre.Shout) == numbers
        large = b"x" * 3_000_000
        other.whisper(mia.uuid, large)
        assert mia.whisper("other", large)
        assert expect(other, zyre.Whisper).content == (large,)
        until(lambda: page.events[-1].content == (large,))
    assert not mia.is_here
    assert mia.shout("CLASS", "too late") == 0


def test_requests_of_the_gateway_and_of_others():
    def page(event):
        if isinstance(event, zyre.Whisper):
            first = event.content[0]
            mia.whisper(event.peer, first[:4] + b"\x02" + first[5:13], b"pong")

    with meeting("gateway", "other") as (gateway, other):
        mia = gateway.guests.add("Mia", groups=["CLASS"], on_event=page)
        assert gateway.request("Mia", "ping", timeout=20).text == "pong"
        until(lambda: "Mia" in other.peers)
        assert other.request("Mia", "ping", timeout=20).text == "pong"


@pytest.mark.slow
def test_secured_nodes_have_guests_too():
    with meeting("gateway", "other", secret="correct horse battery staple") as (gateway, other):
        page = Page()
        mia = gateway.guests.add("Mia", on_event=page.events.append)
        until(lambda: "Mia" in other.peers)
        assert other.peers_by_other_secret == ()
        other.whisper(mia.uuid, "hello")
        until(lambda: page.texts(zyre.Whisper) == ["hello"])


@pytest.mark.parametrize("error", [ValueError, SystemExit])
def test_a_failing_function_does_not_stop_the_others(caplog, error):
    def fail(event):
        raise error

    page = Page()
    with meeting("gateway") as gateway:
        gateway.guests.add("Mia", on_event=fail)
        tom = gateway.guests.add("Tom", on_event=page.events.append)
        gateway.whisper(tom, "hello")
        until(lambda: page.texts(zyre.Whisper) == ["hello"])
    assert "the function of a guest failed" in caplog.text


@pytest.mark.interop
def test_libzyre_hears_guests_as_their_gateway():
    require("libzyre")
    port = unused_port()
    with ReferencePeer("libzyre", port=port) as peer, meeting("gateway", port=port) as gateway:
        peer.join("CLASS")
        until(lambda: any("CLASS" in node.groups for node in gateway.peers))
        mia = gateway.guests.add("Mia", groups=["CLASS"])
        assert mia.shout("CLASS", b"hello", b"\0\xff") == 1
        peer.wait_for("SHOUT", peer=gateway.uuid, group="CLASS", content=[b"hello", b"\0\xff"])
        mia.join("GAME")
        mia.set_header("seat", "4")
        mia.remove()
        gateway.whisper(peer.uuid, b"end")
        peer.wait_for("WHISPER", content=[b"end"])
        peer.never("SHOUT", within=0)
        peer.never("WHISPER", within=0)
        assert peer.peers() == [gateway.uuid]


def test_changes_of_a_guest_in_several_threads_all_count():
    """Regression test: of two groups joined at the same time, one could be missing."""
    before = sys.getswitchinterval()
    with zyre.Node("gateway", interface="lo", port=unused_port()) as gateway:
        mia = gateway.guests.add("Mia")
        names = [[f"{thread}.{number}" for number in range(50)] for thread in range(4)]
        sys.setswitchinterval(1e-6)
        try:
            in_threads(*(lambda own=own: [mia.join(name) for name in own] for own in names))
        finally:
            sys.setswitchinterval(before)
        assert mia.groups == gateway.peers["Mia"].groups == set().union(*names)
