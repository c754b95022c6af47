"""``zyre peers``, ``shout``, ``whisper`` and ``listen``, each with nodes of the test."""

import json
import subprocess
import sys

import pytest

import zyre
from tests.support.nodes import expect
from tests.support.patience import PATIENCE, tolerance
from zyre.cli.common.errors_and_exit_codes import NoResult
from zyre.cli.common.find_peer import find_peer
from zyre.cli.common.options import split_pairs
from zyre.support.plain_text import safe

from .command import Command, run, run_among


@pytest.mark.slow
def test_peers_lists_all_nodes(make_node, place):
    ada = make_node("ada", "CHAT", headers={"role": "printer"})
    code, lines, _ = run("peers", "--wait", tolerance(1.5), *place)
    assert code == 0
    assert lines[0].split() == ["name", "uuid", "address", "paired", "groups", "headers", "found", "by", "link"]
    assert lines[2].split()[:6] == ["ada", ada.uuid.short, ada.endpoint, "yes", "CHAT", "role=printer"]


@pytest.mark.slow
def test_peers_as_json_by_group(make_node, place):
    ada = make_node("ada", "CHAT", headers={"role": "printer"})
    make_node("ben")
    code, (line,), _ = run_among(2, "peers", "--wait", "0.7", "--group", "CHAT", "--json", *place)
    peer = json.loads(line)
    assert code == 0
    assert peer.pop("found_by") in ("beacon", "hello")
    assert peer.pop("link") in ("direct", "zeromq")
    assert peer.pop("time").endswith("Z")
    assert peer == {
        "type": "peer",
        "name": "ada",
        "uuid": str(ada.uuid),
        "address": ada.endpoint,
        "headers": {"role": "printer"},
        "groups": ["CHAT"],
        "relay": None,
        "relay_name": None,
        "paired": True,
        "paired_for": [],
    }


@pytest.mark.slow
def test_peers_without_other_nodes(place):
    code, lines, error = run("peers", "--wait", "0.1", *place)
    assert (code, lines) == (1, [])
    assert error.startswith("zyre: no nodes found on UDP port")
    assert error.count("\n") == 1


@pytest.mark.slow
def test_a_shout_reaches_the_group_with_all_its_frames(make_node, place):
    members = make_node("ada", "CHAT"), make_node("ben", "CHAT")
    code, (line,), _ = run("shout", "CHAT", "hello", "wörld", "--members", 2, "--timeout", PATIENCE, "--json", *place)
    for member in members:
        shout = expect(member, zyre.Shout)
        assert (shout.group, shout.content) == ("CHAT", (b"hello", "wörld".encode()))
    record = json.loads(line)
    assert code == 0
    assert (record["type"], record["group"], record["peers"], record["messages"]) == ("sent", "CHAT", 2, 1)


@pytest.mark.slow
def test_shout_to_an_empty_group_lists_existing_groups(make_node, place):
    make_node("ada", "CHAT")
    arguments = "shout", "CHAP", "hello", "--timeout", "0.7", *place
    code, lines, error = run_among(1, *arguments)
    assert (code, lines) == (1, [])
    assert error == "zyre: 'CHAP' had no members within 0.7 s; existing groups: CHAT\n"


@pytest.mark.full
def test_shout_to_a_group_with_too_few_members(make_node, place):
    make_node("ada", "CHAT")
    arguments = "shout", "CHAT", "hello", "--members", 2, "--timeout", "0.7", *place
    code, _, error = run_among(1, *arguments)
    assert code == 1
    assert "only 1 of 2" in error


@pytest.mark.full
@pytest.mark.parametrize("address", ["name", "uuid", "lower", "dashes", "prefix"])
def test_a_whisper_by_any_address(address, make_node, place):
    ada = make_node("ada" if address == "name" else "ada\x1b[2J")
    uuid = str(ada.uuid)
    peer = {
        "name": "ada",
        "uuid": uuid,
        "lower": uuid.lower(),
        "dashes": "-".join((uuid[:8], uuid[8:12], uuid[12:16], uuid[16:20], uuid[20:])),
        "prefix": ada.uuid.short,
    }[address]
    code, (line,), _ = run("whisper", peer, "hello", "--timeout", PATIENCE, *place)
    assert (code, line) == (0, f"1 message to {safe(ada.name)} at {ada.endpoint}")
    assert expect(ada, zyre.Whisper).content == (b"hello",)


@pytest.mark.slow
def test_every_input_line_is_sent_as_a_message(make_node, place):
    ada = make_node("ada")
    lines = [b"line %d" % number for number in range(5000)] + [b"\xff\xfe", b"", b"no line feed"]
    code, output, _ = run("whisper", "ada", "-", "--timeout", PATIENCE, *place, stdin=b"\n".join(lines))
    assert code == 0
    assert output[0].startswith("5003 messages to ada")
    assert [expect(ada, zyre.Whisper).content for _ in lines] == [(line,) for line in lines]


@pytest.mark.slow
def test_whisper_to_an_absent_node_lists_available_nodes(make_node, place):
    make_node("ada")
    arguments = "whisper", "eve", "hello", "--timeout", "0.7", *place
    code, _, error = run_among(1, *arguments)
    assert code == 1
    assert error == "zyre: no node 'eve' was found within 0.7 s; available: ada\n"


def roster(*peers):
    """Return a Roster of peers with these names and first digits of their uuids."""
    made = (
        zyre.Peer(zyre.PeerId(digits.ljust(32, "0")), name, "tcp://h:1", {}, frozenset(), "beacon")
        for name, digits in peers
    )
    return zyre.Roster({peer.uuid: peer for peer in made})


def test_nodes_with_equal_names_are_selected_by_uuid():
    here = roster(("twin", "AAAAAA1"), ("twin", "BBBBBB2"), ("ada", "AAAAAA3"))
    with pytest.raises(NoResult, match=r"2 nodes match .twin.; give the uuid of one: AAAAAA1.*, BBBBBB2"):
        find_peer(here, "twin")
    with pytest.raises(NoResult, match="2 nodes match 'aaaaaa'"):
        find_peer(here, "aaaaaa")
    assert find_peer(here, "bbbbbb") is here[next(iter(here.named("twin")[1:])).uuid]


def test_short_names_are_not_uuid_prefixes():
    here = roster(("ben", "ADA111"), ("FACADE", "000001"), ("dan", "FACADE"))
    assert find_peer(here, "ADA") is None
    named = find_peer(here, "FACADE")
    assert named.name == "FACADE"


@pytest.mark.slow
def test_listen_prints_presence_and_messages(make_node, place):
    with Command("listen", "CHAT", "--name", "ear", *place) as listen:
        ada = make_node("ada", "CHAT")
        listen.wait_for(r"^\d\d:\d\d:\d\d\.\d{3}  enter     ada +tcp://127.0.0.1:\d+$")
        listen.wait_for("  join      ada           CHAT$")
        ear = expect(ada, zyre.Enter)
        ada.shout("CHAT", "hello", "all")
        listen.wait_for(r"  shout     ada           CHAT: hello \| all$")
        ada.whisper(ear, b"\x1b[31mred")
        listen.wait_for(r"  whisper   ada           \\x1b\[31mred$")
        ada.stop()
        listen.wait_for("  exit      ada           left$")
        listen.interrupt()
        assert listen.end() == (130, "")


@pytest.mark.slow
def test_listen_as_json_ends_by_count(make_node, place):
    with Command("listen", "CHAT", "--messages", "--count", 2, "--json", *place) as listen:
        ada = make_node("ada")
        ear = expect(ada, zyre.Enter)
        ada.shout("CHAT", "ü")
        ada.whisper(ear, b"\xff")
        assert listen.end() == (0, "")
    shout, whisper = map(json.loads, listen.lines)
    assert (shout["type"], shout["peer"], shout["group"], shout["content"]) == ("shout", ada.uuid, "CHAT", ["ü"])
    assert (whisper["type"], whisper["name"], whisper["content_base64"]) == ("whisper", "ada", ["/w=="])


@pytest.mark.full
def test_listen_reports_missing_messages_after_a_timeout(place):
    assert run("listen", "--for", "0.1", *place) == (0, [], "")
    code, _, error = run("listen", "--for", "0.1", "--count", 1, *place)
    assert (code, error) == (1, "zyre: timeout: only 0 of 1 messages arrived within 0.1 s\n")


@pytest.mark.full
@pytest.mark.parametrize("options", [[], ["--json"]])
def test_a_closed_pipe_is_no_error(options, make_node, place):
    make_node("ada")
    command = [sys.executable, "-m", "zyre", "listen", *options, *place]
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE) as process:
        assert b"enter" in process.stdout.readline()
        process.stdout.close()  # as in `zyre listen | head -1`: ends without another event
        assert (process.wait(PATIENCE), process.stderr.read()) == (0, b"")


@pytest.mark.slow
def test_sigterm_cleans_up(make_node, place):
    ada = make_node("ada")
    with Command("listen", *place) as listen:
        listen.wait_for("enter")
        listen.process.terminate()
        assert listen.end() == (143, "")
    assert expect(ada, zyre.Exit).reason == "left"


@pytest.mark.slow
def test_a_name_that_the_output_cannot_encode_is_escaped(make_node, place, monkeypatch):
    """On Windows every pipe is cp1252."""
    monkeypatch.setenv("PYTHONIOENCODING", "cp1252")
    make_node("Robot \N{ROBOT FACE}")
    code, lines, _ = run_among(1, "peers", *place)
    assert code == 0
    assert any("Robot \\U0001f916" in line for line in lines), lines


@pytest.mark.full
@pytest.mark.parametrize("columns", [60, 120])
def test_the_table_of_nodes_fits_the_terminal_and_keeps_addresses_whole(columns, make_node, place, monkeypatch):
    ada = make_node("printer-in-the-hall", "OFFICE", headers={"role": "printer"})
    monkeypatch.setenv("COLUMNS", str(columns))
    command = [sys.executable, "-m", "zyre", "peers", "--wait", str(tolerance(1.5)), *place]
    output = subprocess.run(command, capture_output=True, text=True).stdout
    assert ada.endpoint in output
    assert max(map(len, output.splitlines())) <= columns
    assert ("role=printer" in output) == (columns == 120)


def test_blanks_around_the_equals_sign_are_no_part_of_a_header():
    split = split_pairs("NAME=VALUE")
    assert split(None, None, ("role = printer", "note= x")) == {"role": "printer", "note": " x"}
