"""A lost connection causes a probe before the peer is reported as crashed."""

from tests.core.invariants import check_machine
from tests.core.rig import Foreign, Rig
from zyre.core.effects import LinkAnswered, LinkLost, LinkRefused, Probe
from zyre.events import Exit, Whisper
from zyre.wire import zre
from zyre.wire.extensions import EXTENSION_HEADER
from zyre.wire.incarnations import INCARNATION_HEADER, format_incarnation
from zyre.wire.zre import identity_frame


def lose(peer):
    peer.rig.machine.receive_report(LinkLost(identity_frame(peer.id.octets)), peer.rig.now)


def refuse(peer):
    peer.rig.machine.receive_report(LinkRefused(peer.link), peer.rig.now)


def probes(rig):
    return [effect for effect in rig.effects() if isinstance(effect, Probe)]


def application_events(rig):
    check_machine(rig.machine)
    return rig.events()


def test_two_refusals_without_a_sign_of_life_mean_a_crash(rig, peer):
    lose(peer)
    assert probes(rig) == [Probe(peer.link, peer.endpoint)]
    refuse(peer)
    rig.run_for(0.1)
    assert (probes(rig), application_events(rig)) == ([], [])
    rig.run_for(0.15)
    assert probes(rig) == [Probe(peer.link, peer.endpoint)]
    refuse(peer)
    assert application_events(rig) == [Exit(peer.id, "peer1", "crashed")]


def test_late_timers_between_two_refusals_are_no_sign_of_life(rig, peer):
    """A regression: on a busy computer, each late timer began the check again, so the crash was never reported, and
    more and more test connections made the computer even busier."""
    lose(peer)
    refuse(peer)
    rig.now += 0.5
    rig.machine.handle_timeout(rig.now)
    assert peer.link in [probe.link for probe in probes(rig)]
    refuse(peer)
    assert application_events(rig) == [Exit(peer.id, "peer1", "crashed")]


def test_refusals_at_the_same_moment_count_once(rig, peer):
    lose(peer)
    for _ in range(5):
        refuse(peer)
    assert application_events(rig) == []


def test_messages_in_transit_arrive_before_the_exit(rig, peer):
    lose(peer)
    refuse(peer)
    peer.whisper(b"last words")
    for _ in range(2):
        rig.run_for(0.25)
        refuse(peer)
    assert application_events(rig) == [Whisper(peer.id, "peer1", (b"last words",)), Exit(peer.id, "peer1", "crashed")]


def test_a_peer_that_accepts_connections_has_not_crashed(rig, peer):
    lose(peer)
    rig.effects()
    rig.machine.receive_report(LinkAnswered(peer.link), rig.now)
    assert rig.commands(peer) == ["PING"]
    rig.run_for(1.0)
    assert application_events(rig) == []


def test_an_accepted_connection_between_refusals_resets_the_count(rig, peer):
    """A process that restarts at once at the same endpoint."""
    lose(peer)
    refuse(peer)
    rig.machine.receive_report(LinkAnswered(peer.link), rig.now)
    rig.run_for(0.25)
    refuse(peer)
    assert application_events(rig) == []


def test_a_beacon_between_two_refusals_starts_the_next_probe_at_once(rig, peer):
    """The beacon may come from a restarted process, which sends one as soon as it listens. A late beacon does
    no harm."""
    lose(peer)
    rig.effects()
    peer.beacon()
    assert probes(rig) == []
    refuse(peer)
    peer.beacon()
    assert probes(rig) == [Probe(peer.link, peer.endpoint)]
    refuse(peer)
    assert application_events(rig) == []
    rig.run_for(0.25)
    refuse(peer)
    assert application_events(rig) == [Exit(peer.id, peer.name, "crashed")]


def test_a_host_that_does_not_respond_proves_nothing(rig, peer):
    lose(peer)
    rig.run_for(4.0)
    assert application_events(rig) == []
    peer.send(zre.PING_OK)
    rig.run_for(4.0)
    assert application_events(rig) == []


def test_a_rebooted_host_without_the_process_is_found_by_the_probe_of_a_quiet_peer(rig, peer):
    rig.run_for(5.1)
    refuse(peer)
    rig.run_for(0.25)
    refuse(peer)
    assert application_events(rig)[-1] == Exit(peer.id, "peer1", "crashed")


def test_reports_about_unknown_and_removed_peers_change_nothing(rig):
    peer, pending = rig.ready(1), Foreign(rig, 2)
    pending.beacon()
    link = peer.link
    peer.send(zre.GOODBYE)
    rig.events()
    for identity in (identity_frame(peer.id.octets), identity_frame(pending.id.octets), b"", b"\x01" * 17):
        rig.machine.receive_report(LinkLost(identity), rig.now)
    for number in (link, pending.link, 99):
        rig.machine.receive_report(LinkRefused(number), rig.now)
        rig.machine.receive_report(LinkAnswered(number), rig.now)
    rig.run_for(1.0)
    assert application_events(rig) == []


def test_a_peer_that_listens_again_gets_a_hello_marked_as_an_answer():
    """A restarted process needs the HELLO; the same process ignores it."""
    rig = Rig(extensions=["incarnation"], incarnation=9)
    plain = rig.ready(1)
    kin = rig.ready(2, headers={EXTENSION_HEADER: "incarnation", INCARNATION_HEADER: format_incarnation(5)})
    for peer, said in ((plain, ["PING"]), (kin, ["PING", "HELLO"])):
        lose(peer)
        rig.effects()
        rig.machine.receive_report(LinkAnswered(peer.link), rig.now)
        sent = rig.sent(peer)
        assert [message.command for message in sent] == said
    hello = zre.decode_hello(b"......" + sent[-1].fields)
    assert hello.headers[INCARNATION_HEADER] == format_incarnation(9, answer=True)
