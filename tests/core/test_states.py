"""The state table: it is complete and consistent, and the node follows it."""

from itertools import product

import pytest
from hypothesis import given
from hypothesis import strategies as st

from tests.core.invariants import check_machine
from tests.core.rig import Foreign, Rig, check_lives, names, read
from zyre.core.effects import LinkAnswered, LinkLost, LinkRefused, Send
from zyre.core.states import TRANSITIONS, Action, Input, PeerState, Phase, Violation
from zyre.events import Exit
from zyre.wire import zre
from zyre.wire.incarnations import INCARNATION_HEADER, format_incarnation

EVERY_PAIR = list(product(PeerState, Input))
GONE = {Action.REPLACE, Action.DISMISS, Action.EXPIRE, Action.GIVE_UP, Action.MOURN, Action.FORGET}


@given(st.sampled_from(EVERY_PAIR))
def test_every_state_has_actions_for_every_input(pair):
    """Invariant: the table has a row, with at least one action, for each state and each input."""
    assert TRANSITIONS[pair]
    assert all(isinstance(action, Action) for action in TRANSITIONS[pair])


def test_the_table_has_no_other_rows():
    assert set(TRANSITIONS) == set(EVERY_PAIR)


def test_every_action_is_used():
    assert {action for actions in TRANSITIONS.values() for action in actions} == set(Action)


@pytest.mark.parametrize("state", PeerState)
def test_only_a_known_peer_can_be_removed(state):
    used = {action for (of, _), actions in TRANSITIONS.items() if of is state for action in actions}
    assert bool(used & GONE) == (state is not PeerState.ABSENT)
    assert (Action.FORGET in used) == (state is PeerState.PENDING), "who never entered goes without an event"


def test_phases_follow_each_other():
    assert tuple(Phase) == (Phase.ALIVE, Phase.EVASIVE, Phase.SILENT, Phase.EXPIRED)


def test_violations_are_named_by_their_own_names():
    assert all(violation.value == violation.name.lower() for violation in Violation)


# -- the node follows the table --------------------------------------------------------------------------------------


def bring(state):
    rig = Rig(groups=["G"], extensions=["incarnation"])
    peer = Foreign(rig)
    if state is not PeerState.ABSENT:
        peer.beacon()
    if state is PeerState.READY:
        peer.hello(groups=("G",), headers=LIFE)
    assert rig.state(peer.id) is state
    rig.events()
    rig.effects()
    return rig, peer


def overdue(peer):
    peer.rig.run_for(11.0)


def beyond(peer):
    """Probes of its endpoint succeed again and again, but no message arrives."""
    for _ in range(31):
        peer.rig.run_for(1.0)
        if peer.rig.state(peer.id) is not PeerState.ABSENT:
            peer.rig.machine.receive_report(LinkAnswered(peer.link), peer.rig.now)


def refused(peer):
    """Its connection broke, and its host refuses connections until the crash is certain."""
    identity = zre.identity_frame(peer.id.octets)
    peer.rig.machine.receive_report(LinkLost(identity), peer.rig.now)
    for _ in range(2):
        if peer.rig.state(peer.id) is not PeerState.ABSENT:
            peer.rig.machine.receive_report(LinkRefused(peer.link), peer.rig.now)
        peer.rig.run_for(peer.rig.machine._timing.verify)


def last_beacon(peer):
    peer.beacon(port=0)
    peer.rig.run_for(peer.rig.machine._timing.farewell)


LIFE = {INCARNATION_HEADER: format_incarnation(7)}

GIVE = {
    Input.FOUND: Foreign.beacon,
    Input.HELLO: Foreign.hello,
    Input.HELLO_AGAIN: lambda peer: peer.hello(groups=("G",), headers=LIFE),
    Input.MESSAGE: lambda peer: peer.whisper(b"x"),
    Input.LAST_BEACON: last_beacon,
    Input.GOODBYE: lambda peer: peer.send(zre.GOODBYE),
    Input.OVERDUE: overdue,
    Input.BEYOND: beyond,
    Input.REFUSED: refused,
}

#: HELLO is sent because a process accepts connections at the endpoint of a quiet peer, and may be a restarted one.
_ONE_HELLO = ["PING"] * 4 + ["HELLO"] + ["PING"] * 25

#: Visible results of each row: events, messages to the peer, links opened and closed, and the new state.
EXPECTED = {
    (PeerState.ABSENT, Input.FOUND): ([], ["HELLO"], 1, 0, PeerState.PENDING),
    (PeerState.ABSENT, Input.HELLO): (["Enter"], ["HELLO"], 1, 0, PeerState.READY),
    (PeerState.ABSENT, Input.HELLO_AGAIN): (["Enter", "Join"], ["HELLO"], 1, 0, PeerState.READY),
    (PeerState.ABSENT, Input.MESSAGE): ([], [], 0, 0, PeerState.ABSENT),
    (PeerState.ABSENT, Input.LAST_BEACON): ([], [], 0, 0, PeerState.ABSENT),
    (PeerState.ABSENT, Input.GOODBYE): ([], [], 0, 0, PeerState.ABSENT),
    (PeerState.ABSENT, Input.OVERDUE): ([], [], 0, 0, PeerState.ABSENT),
    (PeerState.ABSENT, Input.BEYOND): ([], [], 0, 0, PeerState.ABSENT),
    (PeerState.ABSENT, Input.REFUSED): ([], [], 0, 0, PeerState.ABSENT),
    (PeerState.PENDING, Input.FOUND): ([], [], 0, 0, PeerState.PENDING),
    (PeerState.PENDING, Input.HELLO): (["Enter"], [], 0, 0, PeerState.READY),
    (PeerState.PENDING, Input.HELLO_AGAIN): (["Enter", "Join"], [], 0, 0, PeerState.READY),
    (PeerState.PENDING, Input.MESSAGE): ([], [], 0, 0, PeerState.PENDING),
    (PeerState.PENDING, Input.LAST_BEACON): ([], [], 0, 1, PeerState.ABSENT),
    (PeerState.PENDING, Input.GOODBYE): ([], [], 0, 1, PeerState.ABSENT),
    (PeerState.PENDING, Input.OVERDUE): ([], [], 0, 1, PeerState.ABSENT),
    (PeerState.PENDING, Input.BEYOND): ([], [], 0, 1, PeerState.ABSENT),
    (PeerState.PENDING, Input.REFUSED): ([], [], 0, 0, PeerState.PENDING),
    (PeerState.READY, Input.FOUND): ([], [], 0, 0, PeerState.READY),
    (PeerState.READY, Input.HELLO): (["Exit", "Enter"], ["HELLO"], 1, 1, PeerState.READY),
    (PeerState.READY, Input.HELLO_AGAIN): ([], ["HELLO"], 1, 1, PeerState.READY),
    (PeerState.READY, Input.MESSAGE): (["Whisper"], [], 0, 0, PeerState.READY),
    (PeerState.READY, Input.LAST_BEACON): (["Exit"], [], 0, 1, PeerState.ABSENT),
    (PeerState.READY, Input.GOODBYE): (["Exit"], [], 0, 1, PeerState.ABSENT),
    (PeerState.READY, Input.OVERDUE): (["Evasive", "Silent", "Exit"], ["PING"] * 9, 0, 1, PeerState.ABSENT),
    (PeerState.READY, Input.BEYOND): (["Evasive", "Silent", "Exit"], _ONE_HELLO, 0, 1, PeerState.ABSENT),
    (PeerState.READY, Input.REFUSED): (["Exit"], [], 0, 1, PeerState.ABSENT),
}
REASONS = {
    Action.REPLACE: "replaced",
    Action.DISMISS: "left",
    Action.LINGER: "left",
    Action.EXPIRE: "expired",
    Action.GIVE_UP: "unreachable",
    Action.MOURN: "crashed",
}


@pytest.mark.parametrize(("state", "given_input"), EVERY_PAIR, ids=lambda value: value.name)
def test_the_node_follows_the_table(state, given_input):
    rig, peer = bring(state)
    GIVE[given_input](peer)
    events, commands, opened, closed, after = EXPECTED[state, given_input]
    happened = rig.events()
    effects = rig.effects()
    kinds = [type(effect).__name__ for effect in effects]
    assert names(happened) == events
    assert [kinds.count("OpenLink"), kinds.count("CloseLink")] == [opened, closed]
    assert [read(effect).command for effect in effects if isinstance(effect, Send)] == commands
    assert rig.state(peer.id) is after
    reasons = [REASONS[action] for action in TRANSITIONS[state, given_input] if action in REASONS]
    assert [event.reason for event in happened if isinstance(event, Exit)] == reasons
    check_machine(rig.machine)


@pytest.mark.parametrize("state", PeerState)
def test_a_goodbye_of_an_unknown_peer_is_no_violation(state):
    rig, peer = bring(state)
    peer.send(zre.GOODBYE)
    assert rig.state(peer.id) is PeerState.ABSENT
    assert rig.machine.counters.violations.total() == 0


@pytest.mark.parametrize("state", PeerState)
def test_refused_messages_are_counted(state):
    rig, peer = bring(state)
    peer.whisper(b"x")
    assert rig.count("stranger") == (TRANSITIONS[state, Input.MESSAGE] == (Action.REFUSE,))


@given(st.lists(st.sampled_from(list(Input)), max_size=12))
def test_any_inputs_cause_events_only_between_enter_and_exit(walk):
    """Invariant: after any sequence of inputs the state is that of the table, and all events are between Enter and
    Exit."""
    rig, peer = bring(PeerState.ABSENT)
    for given_input in walk:
        GIVE[given_input](peer)
        rig.events()
        rig.effects()
        check_machine(rig.machine)
    here = check_lives(rig.history)
    assert (peer.id in here) == (rig.state(peer.id) is PeerState.READY)
