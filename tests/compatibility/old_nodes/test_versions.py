"""Nodes tell their version, and commands show it."""

import json

import pytest

import zyre
from tests.cli.command import run_among
from tests.core.overlay.rig import MemberRig, Neighbour, alive
from tests.core.rig import Rig
from tests.support.nodes import maker
from tests.support.patience import PATIENCE
from zyre.core.journal.journal import decode_profile, encode_profile
from zyre.core.profile import NodeProfile
from zyre.peer_versions import version_lines, version_of
from zyre.wire.extensions import VERSION_HEADER


@pytest.fixture
def node(port):
    with maker(port=port, interface="lo") as make:
        yield make


def test_a_version_is_no_header_and_a_plain_node_tells_none(node):
    ada, _, _ = node("ada"), node("ben", headers={"A": "1"}), node("plain", extensions=())
    ben, plain = (ada.wait_for(name, timeout=PATIENCE) for name in ("ben", "plain"))
    assert (ben.version, ben.headers) == (zyre.__version__, {"A": "1"})
    assert (plain.version, version_of(plain)) == ("", "unknown (plain ZRE)")


@pytest.mark.parametrize("told", ["", "1\x1b[2J", "1.0\n", "1: ada", "latest", "1" * 33, "\N{SUPERSCRIPT TWO}"])
def test_a_malformed_version_counts_as_none(told):
    assert Rig().ready(headers={VERSION_HEADER: told}).record.to_public().version == ""


def test_a_listed_member_keeps_its_version_when_it_connects_and_while_it_is_suspected():
    rig, entry = MemberRig(), alive(5, headers={VERSION_HEADER: "1.2.3"})
    rig.table.merge([entry])
    (peer := Neighbour(rig, 5)).greet()
    for public in entry.public, peer.record.to_public(), rig.watch._stand_in(peer.record).public:
        assert (public.version, public.headers) == ("1.2.3", {})


def test_the_entry_of_a_node_has_its_version(node):
    ada = node("ada")
    assert ada._host.ask(lambda machine: machine.overlay.exchange.own_entry()).public.version == zyre.__version__


def test_a_journal_keeps_the_version_that_its_node_has_told():
    profile = NodeProfile.make(zyre.PeerId.parse("1" * 32))._replace(version="1.2.3")
    assert decode_profile(json.loads(encode_profile(profile))).version == "1.2.3"


def test_lines_stay_short():
    versions = [("old", "1.1.0"), *((name, "2.0.0") for name in "abcdefghij")]
    assert version_lines(versions) == ["version 1.1.0: old", "version 2.0.0: a, b, c, d, e, f, g, h and 2 more"]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("words", "text"),
    [
        ("peers --wait 0.1", "version {}: ada"),
        ("peers --wait 0.1 --versions", "  {}"),
        ("peers --wait 0.1 --versions --json", '"version": "{}"'),
        ("doctor --seconds 0.5", "version {}: ada"),
        ("doctor --seconds 0.5 --json ada", '"versions": [{{"name": "ada", "version": "{}"}}]'),
    ],
)
def test_commands_show_the_version(words, text, node, port):
    node("ada")
    _, lines, error = run_among(1, *words.split(), "--interface", "lo", "--port", port)
    assert text.format(zyre.__version__) in "\n".join([*lines, error])
