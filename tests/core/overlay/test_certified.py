"""Large clusters with an authority: they work like others, and no member can speak or read for another one."""

from dataclasses import replace
from functools import cache, partial

import pytest

from tests.sim.recorded import record
from tests.sim.test_sparse_histories import play
from tests.support.extensions import without
from zyre.core.overlay.copies import COPY_RETENTION
from zyre.core.overlay.stream import stream_of
from zyre.engine.security.authority import Authority
from zyre.events import Exit, Gap, Refused, Shout
from zyre.sim.replay import Replay
from zyre.wire import relay, roster
from zyre.wire.extensions import encode_extension
from zyre.wire.relay import Fetch, Heads, Position, Relayed
from zyre.wire.roster import Member, State, encode_member
from zyre.wire.security.signed_roster import SignedCopy, SignedEntry, digest_of

from .certified import CertifiedCluster, MemberHost, issue
from .cluster import events, gone, identity
from .test_messages import numbered, texts

pytest.importorskip("cryptography")


@pytest.fixture
def cluster(tmp_path):
    """Its first node may join only the group "all"."""
    return CertifiedCluster(tmp_path, permitted={0: "all"}.get).settled()


@pytest.fixture
def liar(cluster):
    return cluster.nodes[0]


@pytest.fixture
def victim(cluster, liar):
    return cluster.strangers(liar)[0]


def say(node, message_id, fields):
    """Send a message of the test's making to all neighbours."""
    connections = node.machine.overlay.connections
    for link in connections.active:
        connections.send(link, message_id, fields)
    node.driver._settle()


def spread(node, entry):
    say(node, roster.STATUS, roster.pack_status(roster.CHOSEN | roster.KEEP, 0, 0, bytes(16), 32) + entry)


def entry_of(node):
    return SignedEntry.decode(node.machine.overlay.exchange.own_entry().octets)


def signed_by(node, unsigned):
    return unsigned._replace(signature=node.machine.overlay.table.sign(unsigned.signed)).encode()


def claim(liar, victim):
    """A valid entry of the liar's certificate for the uuid of the victim."""
    own, other = entry_of(liar), entry_of(victim).member
    details = own.member.details._replace(incarnation=other.details.incarnation)
    return signed_by(liar, own._replace(member=other._replace(version=other.version + 9, details=details)))


def stream(node):
    return stream_of(identity(node), node.machine.incarnation)


def shout_and_hear(cluster, sender, receivers, group="all"):
    for text in numbered(3):
        sender.shout(group, text)
    cluster.world.run_for(0.3)  # too short for a repair
    assert [node.name for node in receivers if node is not sender and texts(node, sender) != numbered(3)] == []


def test_members_keep_to_their_neighbours_and_reach_all(cluster, liar, victim):
    assert cluster.most_links() <= 8
    shout_and_hear(cluster, victim, cluster.nodes)
    assert victim.machine.counters.ledger.relayed
    liar.whisper(victim, "hello")
    cluster.world.run_for(0.3)
    assert texts(victim, liar) == [b"hello"]
    assert not [event for node in cluster.nodes for event in events(node, Refused, Exit, Gap)]


@pytest.mark.parametrize(("end", "reason", "seconds"), [("stop", "left", 1.0), ("kill", "crashed", 5.0)])
def test_all_learn_of_an_end(cluster, victim, end, reason, seconds):
    getattr(victim, end)()
    cluster.agree(within=seconds)
    assert {event.reason for node in cluster.world.alive for event in events(node, Exit)} == {reason}


def test_no_member_can_forge_an_entry(cluster, liar, victim):
    true = entry_of(victim)
    member = true.member._replace(version=true.member.version + 9, details=true.member.details._replace(groups=()))
    farewell = entry_of(liar)._replace(member=Member(member.peer, member.version, State.GONE, None, "left"))
    changed = true._replace(member=member)
    for entry in changed.encode(), signed_by(liar, changed), encode_member(member), claim(liar, victim):
        spread(liar, entry)
    spread(liar, signed_by(liar, farewell))
    cluster.world.run_for(1.0)
    tables = [node.machine.overlay.table for node in cluster.nodes if node is not victim]
    assert {table.entries[member.peer].octets for table in tables} == {true.encode()}
    assert not gone(cluster.nodes)


def test_no_member_can_bring_in_a_node_of_another_authority(cluster, liar, tmp_path):
    stranger = cluster.add("x", member=issue(Authority.found(tmp_path / "other", "large"), "x"), port=7000)
    spread(liar, entry_of(stranger).encode())
    cluster.world.run_for(1.0)
    assert not [node for node in cluster.nodes if stranger.uuid in node.peers]


@pytest.mark.parametrize("reason", ["crashed", "left"])
def test_a_false_report_removes_no_member(cluster, liar, victim, reason):
    spread(liar, encode_member(Member(identity(victim), (1 << 63) - 1, State.GONE, None, reason, 99)))
    cluster.world.run_for(15.0)
    assert not gone(cluster.nodes)


def test_a_node_with_the_uuid_of_a_listed_member_is_refused(cluster, liar, victim):
    twin = cluster.add("twin", identity=identity(victim))
    twin.driver.connect(liar.machine.overlay.exchange.own_entry().endpoint, None)
    cluster.world.run_for(3.0)
    liar.whisper(victim.uuid, "private")
    cluster.world.run_for(1.0)
    assert (texts(victim, liar), texts(twin, liar), gone(cluster.nodes)) == ([b"private"], [], set())
    assert "wrong key" in {event.code for event in events(liar, Refused)}


def test_the_uuid_of_a_departed_node_can_move_to_another_member(cluster, victim):
    victim.kill()
    cluster.agree()
    heir = cluster.add("heir", identity=identity(victim))
    shout_and_hear(cluster.settled(), heir, cluster.world.alive)


def copy_of(sender, entry, group="all"):
    copy, salt = Relayed(stream(sender), 1, False, group, b"", entry, ((b"forged",),)), bytes(16)
    return SignedCopy(copy, salt, digest_of(copy, salt))


def test_no_member_can_forge_a_shout(cluster, liar, victim):
    true = entry_of(victim).encode()
    for entry in true, entry_of(liar).encode(), claim(liar, victim), b"":
        say(liar, relay.RELAYED, signed_by(liar, copy_of(victim, entry)))
    signed = SignedCopy.decode(signed_by(victim, copy_of(victim, true)))
    say(liar, relay.RELAYED, encode_extension(signed.copy))
    say(liar, relay.RELAYED, signed._replace(copy=signed.copy._replace(contents=((b"changed",),))).encode())
    say(liar, relay.RELAYED, signed.blank.encode())
    cluster.world.run_for(1.0)
    shout_and_hear(cluster, victim, cluster.nodes)


def test_no_member_can_make_others_skip_future_shouts(cluster, liar, victim):
    say(liar, relay.HEADS, encode_extension(Heads((Position(stream(victim), 1000),), (10**9,))))
    cluster.world.run_for(10.0)
    shout_and_hear(cluster, victim, cluster.nodes)
    assert not [gap for node in cluster.nodes for gap in events(node, Gap)]


def test_no_member_can_join_a_forbidden_group_or_shout_to_it(cluster, liar):
    for node in cluster.nodes:
        node.join("board")
    cluster.world.run_for(1.0)
    liar.shout("board", "forbidden")
    say(liar, relay.RELAYED, signed_by(liar, copy_of(liar, entry_of(liar).encode(), "board")))
    cluster.world.run_for(1.0)
    assert {node.peers[liar.uuid].groups for node in cluster.nodes[1:]} == {frozenset({"all"})}
    shout_and_hear(cluster, liar, cluster.nodes)


@pytest.mark.slow
@pytest.mark.parametrize("readers", [12, 29])
def test_only_members_that_may_join_a_group_get_the_bytes_of_its_shouts(tmp_path, readers):
    cluster = CertifiedCluster(tmp_path, 32, permitted=lambda number: "all" if number >= readers else None).settled()
    (sender, *board), others, overheard = cluster.nodes[:readers], cluster.nodes[readers:], []
    for node in cluster.nodes:
        node.join("board")
    for node in others:
        node.host.overheard = overheard
    cluster.world.run_for(2.0)
    sender.shout("board", "the salaries")
    sender.shout("all", "lunch")
    cluster.world.run_for(0.3)
    assert sender.machine.overlay.relay.recent == 2
    assert {tuple(texts(node, sender)) for node in board} == {(b"the salaries", b"lunch")}
    assert {tuple(texts(node, sender)) for node in others} == {(b"lunch",)}
    for node in others:
        say(node, relay.FETCH, encode_extension(Fetch(stream(sender), 1, 0)))
    late = next(node for node in cluster.strangers(sender) if node in board)
    cluster.world.partition([late], [node for node in cluster.nodes if node is not late])
    cluster.world.run_for(4.0)
    sender.shout("board", "more salaries")
    assert sender.machine.overlay.relay.recent == 3
    cluster.world.run_for(12.0)
    cluster.world.heal()
    cluster.settled()
    assert texts(late, sender)[2:] == [b"more salaries"]
    assert b"salaries" not in b"".join(overheard)
    assert not [gap for node in cluster.nodes for gap in events(node, Gap)]


@pytest.mark.slow
def test_a_member_with_only_excluded_neighbours_reaches_its_group(tmp_path):
    cluster = CertifiedCluster(tmp_path, 32, mesh=1, permitted=lambda number: "board" if number < 5 else "all")
    board = cluster.nodes[:5]
    for node in board:
        node.join("board")
    cluster.settled()
    alone = next(node for node in board if len({*board} & {*cluster.strangers(node)}) == 4)
    alone.shout("board", "hello")
    cluster.world.run_for(0.3)
    assert alone.machine.overlay.relay.recent
    assert [texts(node, alone) for node in board if node is not alone] == [[b"hello"]] * 4


@pytest.mark.slow
def test_shouts_without_copies_are_a_gap_but_not_for_a_new_member(cluster, liar, victim):
    cluster.world.partition([liar], cluster.nodes[1:])
    victim.shout("all", "missed")
    cluster.world.run_for(COPY_RETENTION + 5)
    cluster.world.heal()
    new = cluster.add("new")
    cluster.settled()
    shout_and_hear(cluster, victim, [liar, new])
    assert ([gap.missed for gap in events(liar, Gap)], events(new, Gap)) == ([1], [])


def revoke_one(cluster):
    revoked, *others = cluster.nodes
    last = entry_of(revoked)
    cluster.revoke(revoked, at=others[0])
    seconds = cluster.agree(others, within=5.0)
    spread(others[0], signed_by(revoked, last._replace(member=last.member._replace(version=last.member.version + 99))))
    revoked.shout("all", "still here")
    cluster.world.run_for(2.0)
    cluster.agree(others, within=0.0)
    told = {tuple((event.name, event.reason) for event in events(node, Exit, Shout)) for node in others}
    assert told == {((revoked.name, "revoked"),)}
    return seconds


def test_a_revocation_reaches_all(cluster):
    revoke_one(cluster)


@pytest.mark.full
@pytest.mark.timeout(900)
def test_a_revocation_reaches_a_thousand_nodes_within_five_seconds(tmp_path):
    print(f"{revoke_one(CertifiedCluster(tmp_path, 1000, mesh=200).settled()):.1f} s")


def test_all_follow_new_permissions(cluster, liar):
    liar.join("board")
    cluster.world.run_for(1.0)
    member = liar.host.protection.member
    renewed = cluster.authority.issue(member.certificate.public, groups="board")
    liar.host.protection.renew(replace(member, certificate=replace(renewed, secret_key=member.certificate.secret_key)))
    cluster.world.run_for(2.0)
    assert {node.peers[liar.uuid].groups for node in cluster.nodes[1:]} == {frozenset({"board"})}


def test_a_member_without_the_extension_sees_all(cluster, victim):
    cluster.add("outsider", extensions=without("roster"))
    cluster.agree()
    shout_and_hear(cluster, victim, cluster.world.alive)


@pytest.mark.parametrize(("contents", "limit"), [(False, 1 << 26), (True, 1 << 16)])
def test_a_journal_replays_without_keys(cluster, liar, tmp_path, contents, limit):
    path = tmp_path / "journal"
    with cluster.as_member(issue(cluster.authority, "recorded")):
        node = record(cluster.world, "r", path, groups=["all"], config=cluster.config, contents=contents, limit=limit)
    sender = cluster.settled().strangers(node)[-1]
    cluster.revoke(liar, at=sender)
    for one in (node, sender) * 5:
        one.shout("all", "the salaries" * 4000)
        cluster.world.run_for(0.2)
    node.stop()
    node.recorder.close()
    replay = Replay(path)
    list(replay)
    assert replay.events == len(node.events)
    assert bool(replay.about["segment"]) == contents  # it then begins with a checkpoint
    salt = SignedCopy.decode(node.machine.overlay.relay._copies.streams[stream(sender)].copies[1][1]).salt
    assert contents or not any(secret in path.read_bytes() for secret in (salt, b"salaries"))


@pytest.mark.full
@pytest.mark.parametrize("seed", range(24))
def test_a_random_history_breaks_no_rule(seed, tmp_path, monkeypatch):
    member = cache(partial(issue, Authority.found(tmp_path / "authority", "large")))
    monkeypatch.setattr("zyre.sim.world.SimHost", lambda *given: MemberHost(member(given[3].name), *given))
    play(seed)
