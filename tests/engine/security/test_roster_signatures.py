"""Real members that keep to their neighbours. tests/core/overlay/test_certified.py has the forgeries."""

import time

import pytest

import zyre
from tests.support.clusters import look
from tests.support.nodes import expect, maker, until, unused_port
from tests.support.patience import PATIENCE
from zyre.engine.security.authority import load_member, save_revoked
from zyre.engine.security.member_records import MemberRecord, MemberRecords
from zyre.engine.security.roster_signatures import RosterSignatures
from zyre.security.revocation import NONE_REVOKED
from zyre.wire import roster, zre

SPARSE = zyre.NodeConfig(limits=zyre.Limits(mesh=2))


@pytest.fixture
def port():
    return unused_port()


@pytest.fixture
def members(lab, port):
    with maker(interface="lo", port=port, groups=["all"], config=SPARSE) as start:
        nodes = [start(f"n{number}", membership=lab.member(f"n{number}")) for number in range(16)]
        until(lambda: all(len(one.peers) == 15 and len(strangers(one, nodes)) > 6 for one in nodes), "", 3 * PATIENCE)
        yield nodes


def strangers(node, nodes):
    listed = {peer.uuid for peer in node.peers if peer.link == "on demand"}
    return [one for one in nodes if one.uuid in listed]


@pytest.mark.full
def test_a_member_gets_a_new_key_and_is_then_revoked(lab, members):
    node, *others = members
    key = load_member(lab.member(node.name, renew=True)).certificate.public_key
    look(node)
    until(lambda: all(one.peers[node.uuid].headers["X-PUBLICKEY"] == key for one in others), "all know the key")
    node.shout("all", "new key")
    for one in others:
        expect(one, zyre.Shout, content=(b"new key",))
    strangers(node, others)[0].whisper(node.uuid, "hello")
    expect(node, zyre.Whisper, content=(b"hello",))
    lab.authority.revoke(node.name)
    save_revoked(lab.root / others[0].name, lab.authority.revoked)
    for one in others:
        expect(one, zyre.Exit, peer=node.uuid, reason="revoked")


@pytest.mark.full
def test_shared_data_leaders_and_jobs_work_and_stay_within_their_group(lab, members, port):
    limited = lab.member("guest", groups="lobby")
    with zyre.Node("guest", membership=limited, interface="lo", port=port, config=SPARSE) as guest:
        until(lambda: all(len(one.peers) == 16 for one in (guest, *members)), "all know it", 3 * PATIENCE)
        forbidden = guest.state("all").counter("done")
        counters = [one.state("all").counter("done") for one in members]
        for one, counter in zip(members, counters, strict=True):
            counter.add(1)
            one.contest("all")
        until(lambda: {counter.value for counter in counters} == {16}, "one count", 3 * PATIENCE)
        lowest = min(one.uuid for one in members)
        for one in members:
            expect(one, zyre.Leader, peer=lowest)
        ticket = members[0].jobs("all").put("frame")
        members[1].jobs("all").get(PATIENCE).done("rendered")
        assert (ticket.result(PATIENCE).text, forbidden.value) == ("rendered", 0)


def test_a_real_node_screens_its_messages(lab):
    with maker(interface="lo") as start:
        one, two = (start(name, membership=lab.member(name)) for name in ("one", "two"))
        expect(one, zyre.Enter)
        details = roster.Details(1, 0, "tcp://127.0.0.1:1", "unsigned", (), {})
        status = roster.pack_status(0, 1, 0, bytes(16), 0) + roster.encode_member(
            roster.Member(one.uuid, 1, 0, details)
        )
        with one._host.calling("whisper") as driver:
            driver.machine._delivery.send(driver.machine.directory.by_id[two.uuid], roster.STATUS, status)
            driver._settle()
        until(lambda: any("malformed" in name for name in two.statistics().violations), "the refusal")


def test_an_earlier_certificate_from_another_member_replaces_no_newer_one(lab):
    records, now = MemberRecords(lab.authority.public, NONE_REVOKED, 8), int(time.time())
    newer, expired = MemberRecord(now + 99, 2, "ada", ("all",)), MemberRecord(now - 1, 1, "ada")
    assert [records.admits("key", one, now) for one in (newer, expired)] == [True, False]
    assert records.of("key") == newer


def test_nothing_is_verified_for_a_stranger(lab):
    header = zre.pack_header(roster.STATUS, 2)
    frames = [bytes(17) + b"0" * 40, header + roster.pack_status(0, 1, 0, bytes(16), 0)]
    authority = lab.authority.public
    RosterSignatures(authority.octets, MemberRecords(authority, NONE_REVOKED, 8), b"").screen([frames])
    assert frames[1] == header
