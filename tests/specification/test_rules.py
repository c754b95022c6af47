"""A real node follows the rules of the manual, as a peer without this package sees them."""

import hmac
import socket
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing
from typing import NamedTuple

import pytest
import zmq
from zmq.utils import z85

import zyre
from tests.specification.manual import LAYOUTS, VECTORS, example, pack, parse
from tests.specification.raw_peer import RawPeer
from tests.support.nodes import expect, until
from tests.support.patience import PATIENCE
from zyre.config import BASE_EXTENSIONS
from zyre.services import Service, start

NODE, GUEST = bytes(16), b"\xcc" * 16


def flags(layout, *names):
    return sum(LAYOUTS[layout].constants[name] for name in names)


@pytest.fixture
def pair(port):
    """A function that starts a node, and a raw peer that it does not know yet."""
    with zmq.Context() as context, ExitStack() as stack:

        def pair(**options):
            raw = stack.enter_context(closing(RawPeer(context, is_secured="secret" in options)))
            node = zyre.Node("real", port=port, interface="lo", groups=["CHAT"], **options)
            node.start()
            stack.callback(node.stop, timeout=0.1)  # the raw peer confirms nothing after its test
            return node, raw

        yield pair


@pytest.fixture
def meet(pair):
    """A function that returns a node, and a connected raw peer with these options, or without extensions for None."""

    def meet(extensions, /, headers=(), **options):
        node, raw = pair(**options)
        raw.greet(node.endpoint, dict(headers) | ({} if extensions is None else {"X-ZYRE-EXT-2": extensions}))
        node.wait_for("raw", timeout=PATIENCE)
        return node, raw

    return meet


def test_only_common_extensions_and_notices_count(meet):
    node, raw = meet("direct roster teleport same-uuid", extensions=BASE_EXTENSIONS | {"direct", "memory"})
    assert raw.expect("HELLO").headers["X-ZYRE-EXT-2"] == "direct memory"
    (peer,) = node.peers
    assert (peer.extensions, peer.headers) == (BASE_EXTENSIONS | {"direct", "same-uuid"}, {})


def test_a_peer_without_extensions_gets_plain_numbered_messages(meet):
    node, raw = meet(None)
    node.set_header("role", "eye")
    node.whisper("raw")
    node.guests.add("Mia").shout("CHAT", "hi")
    raw.expect("HELLO", name="real")
    raw.expect("WHISPER", content=[b""])
    raw.expect("SHOUT", content=[b"hi"])
    assert raw.unread == []
    assert raw.sequences == list(range(1, len(raw.sequences) + 1))


def test_the_answer_to_a_dialled_hello_repeats_the_endpoint(meet):
    _, raw = meet("", {"X-ZYRE-INC": "17a3f09c11d4a2b1 dial tcp://localhost:1"})
    assert raw.expect("HELLO").headers["X-ZYRE-INC"][16:] == " answer tcp://localhost:1"


def test_a_different_digest_is_repaired(meet):
    node, raw = meet("")
    raw.send("CHECK", **vars(example("CHECK")))
    raw.expect("ASK")
    raw.send("TELL", **vars(example("TELL")))
    raw.expect("CONFIRM", version=3)
    assert expect(node, zyre.Updated).changed == {"role": "eye"}


def test_a_node_answers_requests(meet):
    node, raw = meet(None, open=True)
    node.service("add", codec="json")(lambda request: sum(request.json()))
    for id, service in enumerate(("add", "subtract")):
        raw.send("REQUEST", id=id, milliseconds=0xFFFFFFFF, service=service, content=[b"[1,2]"])
    raw.expect("REPLY", id=0, content=[b"3"])
    raw.expect("FAULT", id=1, reason=flags("FAULT", "UNKNOWN"))


def test_a_node_takes_a_reply(meet):
    node, raw = meet(None)
    with ThreadPoolExecutor() as pool:
        reply = pool.submit(node.request, "raw", "echo", "hi", timeout=PATIENCE)
        request = raw.expect("REQUEST", service="echo")
        raw.send("REPLY", id=request.id, content=request.content)
        assert reply.result().text == "hi"


def test_numbered_messages_arrive_once_and_in_order(meet):
    node, raw = meet("")
    single = {"flags": flags("NUMBERED", "PROMPT"), "kind": flags("NUMBERED", "WHISPER"), "messages": 1, "fields": b""}
    for number in (1, 0, 0, 1):
        raw.send("NUMBERED", **single, attempt=0, stream=7, number=number, content=[b"%d" % number])
    raw.expect("ACK", flags=flags("ACK", "GAP"), stream=7, position=0)
    raw.expect("ACK", position=2)
    assert [expect(node, zyre.Whisper).text for _ in range(2)] == ["0", "1"]


def test_a_reliable_message_is_sent_again_until_it_is_acknowledged(meet):
    node, raw = meet("")
    receipt = node.whisper("raw", "hi", mode="reliable")
    stream = raw.expect("NUMBERED", attempt=0, number=0, content=[b"hi"]).stream
    raw.expect("PROBE", stream=stream, position=1)
    raw.send("ACK", flags=flags("ACK", "GAP"), attempt=0, stream=stream, position=0)
    raw.expect("NUMBERED", attempt=1, number=0, content=[b"hi"])
    raw.send("ACK", flags=0, attempt=1, stream=stream, position=1)
    assert receipt.wait(timeout=PATIENCE) == zyre.Fate.DELIVERED


def test_a_durable_message_is_confirmed_after_the_program_has_taken_it(meet, tmp_path):
    node, raw = meet("durable", store=tmp_path / "store")
    raw.send("OFFER", flags=flags("OFFER", "ASK", "NEW"), stream=7, after=0, first=3)
    raw.expect("HAVE", flags=flags("HAVE", "ANSWER"), arrived=2, taken=0)
    raw.send("LETTERS", **vars(example("LETTERS")))
    raw.send("WHISPER", content=[b"next"])
    assert [expect(node, zyre.Whisper).text for _ in range(2)] == ["hi", "next"]
    raw.expect("HAVE", arrived=3, taken=3)


def test_a_tally_counts_bundles_but_no_transfers(meet):
    node, raw = meet("")
    raw.send("TALLY", link=1, sent=0)
    for layout in ("BUNDLE", "FIRST-CHUNK", "CHUNK"):
        raw.send(layout, **vars(example(layout)))
    raw.send("TALLY", link=1, sent=2)
    raw.expect("CHUNKED", **vars(example("CHUNKED")))
    raw.expect("TALLIED", link=1, sent=2, base=0, got=2)
    assert expect(node, zyre.Shout).text == "hello"


def test_a_guest_of_the_node(meet):
    (node, raw), events = meet(""), []
    guest = node.guests.add("Mia", on_event=events.append)
    listed = raw.expect("GUESTS", flags=flags("GUESTS", "FIRST", "LAST"), total=1)
    raw.send("GUESTS-NOTED", edition=listed.edition, flags=0)
    mia = parse("GUEST", listed.content)
    guest.shout("CHAT", "hi")
    raw.expect("GUEST-SHOUT", sender=mia.uuid, group="CHAT", content=[b"hi"])
    raw.send("GUEST-WHISPER", sender=NODE, receiver=mia.uuid, content=[b"welcome"])
    until(lambda: any(isinstance(event, zyre.Whisper) and event.text == "welcome" for event in events))
    guest.remove()
    raw.expect("GUEST-GONE", edition=listed.edition + 1, uuid=mia.uuid)


def test_a_guest_of_the_raw_peer(meet):
    node, raw = meet("")
    raw.send("GUESTS", **vars(example("GUESTS")))
    raw.expect("GUESTS-NOTED", edition=5, flags=0)
    raw.send("GUEST-SHOUT", **vars(example("GUEST-SHOUT")))
    node.whisper(expect(node, zyre.Shout, name="Mia").peer, "welcome")
    raw.expect("GUEST-WHISPER", sender=NODE, receiver=GUEST, content=[b"welcome"])
    raw.send("GUEST-GONE", edition=7, uuid=GUEST, flags=0)
    raw.expect("GUESTS-NOTED", edition=5, flags=flags("GUESTS-NOTED", "WANTS_ALL"))
    raw.send("GUEST-GONE", edition=6, uuid=GUEST, flags=0)
    expect(node, zyre.Exit, name="Mia")


def test_shared_state_is_read_and_written(meet):
    node, raw = meet("", open=True)
    state = node.state("CHAT")
    state["scene"] = 3
    head = {"time": raw.expect("STATE-CHECK").head.time, "ticket": 0, "group": "CHAT", "reach": bytes(7)}
    raw.send("STATE-HAVE", head=head, flags=0, known=[])
    (item,) = raw.expect("STATE-CHANGES", flags=flags("STATE-CHECK", "ANSWER", "EVEN")).sections[0].items
    assert (item.key, item.value) == (b"scene", b"3")
    state["scene"] = b"dark"
    (item,) = raw.expect("STATE-CHANGES", flags=0).sections[0].items
    assert item.value == b"\0dark"

    def write(after, upto, size, value):
        writers = [{"life": 9, "after": after, "upto": upto, "name": "raw"}]
        items = [{"writer": 0, "time": upto, "size": size, "key": b"scene", "value": value}]
        raw.send(
            "STATE-CHANGES", head=head, digest=1, flags=0, writers=writers, sections=[{"name": "", "items": items}]
        )

    raw.send("STATE-CHECK", head=head, flags=0, digest=0)  # the first read waits until each member has answered
    write(0, item.time + 1, 1, b"4")
    until(lambda: state["scene"] == 4)
    write(item.time + 1, item.time + 2, 0xFFFFFFFF, b"")
    until(lambda: "scene" not in state)


class Choice(NamedTuple):
    drink: str
    cups: int


class Poll(Service):
    messages = (Choice,)

    def receive(self, peer, message):
        if message == Choice("tea", 2):
            self.send(message)


def test_a_service_of_a_program(meet):
    node, raw = meet("", open=True)
    start(node, Poll(), "CHAT")
    raw.expect("SERVICE", **vars(example("SERVICE")))
    raw.send("CUSTOM", group="CHAT", name="Poll", kind=0, fields=b"\0")
    raw.send("CUSTOM", **vars(example("CUSTOM")))
    raw.expect("CUSTOM", **vars(example("CUSTOM")))


def first_frames(reader, most=100):
    """The first frames of the next messages on a direct connection."""
    for _ in range(most):
        start = reader.read(16)
        if any(start[8:]):  # otherwise it is DIRECT-ACK
            yield parse("DIRECT-MESSAGE", [start + reader.read(int.from_bytes(start[:8], "little"))]).first


def test_a_direct_connection_is_opened_and_broken(meet):
    node, raw = meet("direct")
    node.whisper("raw", "hi")
    offer = raw.expect("LINK-OFFER")
    assert offer.attempt % 2 == (node.uuid.octets > raw.uuid)
    family = socket.AF_UNIX if offer.name else socket.AF_INET
    with socket.socket(family) as connection, connection.makefile("rb") as reader:
        connection.settimeout(PATIENCE)
        connection.connect(b"\0" + offer.name if offer.name else ("127.0.0.1", offer.port))
        connection.sendall(*pack("GREETING", secret=offer.secret))
        assert reader.read(16) == offer.answer
        raw.expect("LINK-SWITCHED", attempt=offer.attempt)
        raw.send("LINK-SWITCHED", attempt=offer.attempt)
        (first,) = raw.pack("WHISPER")
        connection.sendall(*pack("DIRECT-MESSAGE", size=8, length=6, frames=2, first=first, others=b"ho"))
        reading = next(frame for frame in first_frames(reader) if frame[2] == LAYOUTS["LINK-READING"].id)
        assert parse("LINK-READING", [reading]).attempt == offer.attempt
        assert expect(node, zyre.Whisper).text == "ho"
    raw.send("LINK-BROKEN", attempt=offer.attempt)
    raw.expect("LINK-RECEIVED", attempt=offer.attempt, count=1)


def test_a_sealed_beacon_leads_into_a_named_cluster_with_a_secret(pair, port):
    node, raw = pair(secret="correct horse", cluster="lab")
    fields = {"uuid": raw.uuid, "port": raw.port, "key": z85.decode(raw.key), "addresses": [{"ip": b"\x7f\0\0\1"}]}
    (beacon,) = pack("SEALED-BEACON", **fields, milliseconds=int(time.time() * 1000), proof=b"")
    beacon += hmac.digest(VECTORS["beacon"], beacon, "sha256")
    with socket.socket(type=socket.SOCK_DGRAM) as udp:
        udp.sendto(*pack("NAMED-BEACON", tag=example("NAMED-BEACON").tag, beacon=beacon), ("127.0.0.1", port))
    hello = raw.expect("HELLO")
    headers = {"X-ZYRE-CLUSTER": "lab", "X-PUBLICKEY": raw.key.decode()}
    raw.greet(hello.endpoint, headers, hello.headers["X-PUBLICKEY"].encode())
    raw.send("WHISPER", content=[b"hi"])
    assert expect(node, zyre.Whisper).text == "hi"
