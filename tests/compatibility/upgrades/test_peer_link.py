"""A link with shared memory was "direct" in 0dfd30be, and "shared memory" in 8a5a45de."""

import copy
import json
import pickle
from dataclasses import asdict

import pytest
from tests.engine.memory.helpers import sharing, whispered
from tests.support.nodes import expect, meeting

import zyre
from zyre.core.journal.checkpoint import freeze
from zyre.support.event_json import json_line, peer_record
from zyre.vitals.values import decode_values, encode_values

pytestmark = pytest.mark.only_on_linux("has no shared memory")


@pytest.fixture
def nodes():
    with meeting("camera", "screen") as (camera, screen):
        sharing(camera, screen)
        yield camera, screen


def test_comparisons_of_both_releases_hold(nodes):
    peer = nodes[0].peers["screen"]
    (watched,) = decode_values(encode_values({"links": [[peer.uuid, None, peer.link, 0, 0, 0]]}))["links"]
    for link in peer.link, copy.deepcopy(peer).link, pickle.loads(pickle.dumps(peer)).link, watched.link:
        for text, is_equal in ("direct", True), ("shared memory", True), ("zeromq", False), (None, False):
            assert [link == text, text == link, link in (text, "relayed")] == [is_equal] * 3
            assert [link != text, text != link] == [not is_equal] * 2
        assert link in {"direct", "zeromq"}
        assert link in {"direct", "shared memory"}
    match peer, peer.link:
        case zyre.Peer(link="direct"), "shared memory":
            pass
        case _:
            pytest.fail("a pattern does not match")


def test_each_outlet_gets_plain_text(nodes):
    camera, screen = nodes
    peer = camera.peers["screen"]
    link, text = asdict(peer)["link"], "shared memory"
    assert (f"{link}", repr(link)) == (text, repr(text))
    assert json.loads(json_line(peer_record(peer, "")))["link"] == text
    assert whispered(camera, screen, link).text == text
    assert whispered(camera, screen, {"link": link, link: 1}).unpack() == {"link": text, text: 1}
    for codec in "json", "msgpack":
        camera.whisper(screen, [link], codec=codec)
        assert expect(screen, zyre.Whisper).decode(codec) == [text]
    with camera._host.calling("test") as driver:
        assert f'"{text}"' in json.dumps(freeze(driver.machine))
    camera.state("LINKS")["screen"] = link
    assert camera.state("LINKS")["screen"] == text
