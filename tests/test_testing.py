"""The simulated LAN for tests: ordinary programs that use zyre.Node in virtual time."""

import subprocess
import sys
from dataclasses import dataclass
from functools import partial

import pytest

import zyre
import zyre.bridge
import zyre.metrics
import zyre.web
from zyre.sim.checks.checkers import CheckFailed
from zyre.sim.reports.chart import describe_message
from zyre.streams import Stream
from zyre.testing import LOSSY_WIFI, Conditions, Lan, simulated
from zyre.wire import zre

pytest_plugins = ["pytester"]


def echo(node):
    """An ordinary program: it answers whispers until its node stops."""
    for event in node:
        if isinstance(event, zyre.Whisper):
            node.whisper(event, b"re:", *event.content)


def ask(node, peer):
    """An ordinary program: it sends a question and waits for the answer."""
    node.whisper(peer, "hello")
    for event in node.stream().of(zyre.Whisper).timeout(5):
        return event.content
    return ()


@pytest.fixture
def alice(lan):
    return lan.node("alice")


@pytest.fixture
def bob(lan, alice):
    """A node that has met alice."""
    bob = lan.node("bob")
    lan.settle()
    return bob


def test_a_simulated_node_opens_no_real_port(lan):
    """Regression test: pages and metrics of a simulated node were served at a port of this computer."""
    node = lan.node("alice")
    for serve in (
        lambda: zyre.web.serve(node),
        lambda: zyre.metrics.serve(node),
        lambda: zyre.bridge.trunk(node, groups=["*"]),
        lambda: node.gossip_bind("tcp://127.0.0.1:*"),
    ):
        with pytest.raises(zyre.UsageError, match="runs in the simulator"):
            serve()


def test_ordinary_programs_run_unchanged(lan, alice, bob):
    lan.spawn(echo, bob)
    asked = lan.spawn(ask, alice, bob.uuid)
    lan.run_for(1)
    assert asked.finished
    assert asked.result == (b"re:", b"hello")


def test_the_test_itself_can_wait(lan):
    alice, bob = lan.node("alice"), lan.node("bob")
    entered = alice.recv(timeout=5)
    assert isinstance(entered, zyre.Enter)
    bob.recv(timeout=5)
    assert bob.whisper(alice, "hi")
    assert alice.recv(timeout=5) == zyre.Whisper(bob.uuid, "bob", (b"hi",))
    before = lan.now
    with pytest.raises(zyre.RecvTimeout):
        alice.recv(timeout=3)
    assert lan.now == pytest.approx(before + 3)


async def never_run(node):
    """A program for an AsyncNode."""
    raise AssertionError("it runs")


def test_coroutine_program_needs_an_async_node(alice, lan):
    with pytest.raises(zyre.UsageError, match=r"lan.async_node\('alice'\)"):
        lan.spawn(partial(never_run, alice))
    with pytest.raises(zyre.UsageError, match=r"lan.spawn\(program, node\)"):
        lan.spawn(never_run(alice))
    lan.spawn(lambda: never_run(alice))
    with pytest.raises(zyre.UsageError, match="async_node"):
        lan.run_for(1)


# -- programs belong to the process of a node --------------------------------------------------------------------------


@dataclass
class Ticker:
    """A program as an object that holds its node."""

    node: zyre.Node
    lan: Lan
    ticks: int = 0

    def run(self):
        """Count the seconds."""
        while True:
            self.lan.sleep(1)
            self.ticks += 1


def run_ticker(ticker, node=None):
    """Run a Ticker from a plain function."""
    ticker.run()


def spawn_closure(lan, ticker):
    node = ticker.node
    run = partial(run_ticker, Ticker(lan.node("carol"), lan))  # holds another node, but at a deeper level

    def program():
        while node.uuid and run:
            lan.sleep(1)
            ticker.ticks += 1

    lan.spawn(program)


SPAWNERS = {
    "argument": lambda lan, ticker: lan.spawn(run_ticker, Ticker(lan.node("carol"), lan), ticker.node),
    "method": lambda lan, ticker: lan.spawn(ticker.run),
    "held by an argument": lambda lan, ticker: lan.spawn(run_ticker, ticker),
    "partial": lambda lan, ticker: lan.spawn(partial(run_ticker, ticker, node=ticker.node)),
    "closure": spawn_closure,
    "said": lambda lan, ticker: lan.spawn(lambda nodes: ticker.run(), lan.world.nodes, on=ticker.node),
}


@pytest.mark.parametrize("how", SPAWNERS)
def test_program_dies_with_its_node(lan, how):
    ticker = Ticker(lan.node("alice"), lan)
    SPAWNERS[how](lan, ticker)
    lan.run_for(3.5)
    before = ticker.ticks
    lan.kill(ticker.node)
    lan.run_for(10)
    assert ticker.ticks == before
    assert lan.world.scheduler.tasks[0].finished


@pytest.mark.parametrize("what", ["stall", "suspend"])
def test_program_pauses_with_its_node(lan, what):
    ticker, other = (Ticker(lan.node(name), lan) for name in ("alice", "bob"))
    for one in (ticker, other):
        lan.spawn(one.run)
    lan.run_for(3.5)
    getattr(lan, what)(ticker.node, 20)
    late = lan.spawn(run_ticker, ticker)
    lan.run_for(19)
    assert (ticker.ticks, other.ticks) == (3, 22)
    lan.run_for(3.2)
    assert ticker.ticks == 3 + 1 + 2 + 2, "the one that was due, and two programs that go on"
    assert not late.finished


def test_a_program_can_kill_its_own_node(lan):
    done = []

    def program(node, verb):
        try:
            lan.sleep(1)
            verb(node)
            done.append("and lives on")
        finally:
            with pytest.raises(zyre.NodeStopped, match="killed"):
                node.join("G")
            lan.sleep(1)
            done.append("and waits")

    for name, verb in (("alice", lan.kill), ("bob", lan.restart)):
        task = lan.spawn(program, lan.node(name), verb)
        lan.run_for(5)
        assert task.finished
    assert not done
    assert [node.name for node in lan.world.alive] == ["bob"]


def test_a_killed_program_says_no_goodbye(alice, bob, lan):
    def program(node):
        with node:
            lan.sleep(100)

    lan.spawn(program, bob)
    lan.run_for(1)
    lan.kill(bob)
    lan.run_until(lambda: not alice.peers)
    assert [event.reason for event in alice.stream().of(zyre.Exit).until(0.001)] == ["crashed"]


def test_program_without_a_node_survives_and_gets_an_explanation(lan, alice, bob):
    def program():
        lan.kill(alice)
        alice.recv()
        for verb in (alice.recv, lambda: alice.shout("G", "x"), lambda: alice.request(bob, "x"), alice.start):
            with pytest.raises(zyre.NodeStopped, match=r"was killed; lan\.restart"):
                verb()
        return lan.restart(alice)

    task = lan.spawn(program, on=None)
    lan.run_until(lambda: task.finished)
    lan.settle()
    assert task.result.peers
    assert [peer.name for peer in alice.peers] == ["bob"], "as a stopped node shows whom it knew"


def test_stop_sends_all_queued_messages(lan, alice, bob):
    """More messages than fit into the connection: the rest waits in the node's queue."""
    count = sum(bool(alice.whisper(bob, str(number))) for number in range(3000))
    alice.stop()
    lan.run_for(5)
    assert len(list(bob.stream().of(zyre.Whisper).until(0.001))) == count == 3000


@pytest.mark.parametrize(("mode", "count", "size"), [("best_effort", 3, 3_000_000), ("reliable", 20, 700_000)])
def test_stop_sends_large_messages_completely(lan, alice, bob, mode, count, size):
    for number in range(count):
        alice.whisper(bob, bytes([number]) * size, mode=mode)
    alice.stop()
    lan.run_for(5)
    arrived = bob.stream().of(zyre.Whisper).until(0.001)
    assert [event.content[0][0] for event in arrived] == list(range(count))


def test_stop_ends_a_call_that_waits_for_room(lan, alice, bob):
    lan.stall(bob, 1000)

    def flood(node):
        sent = 0
        while node.whisper(bob, "more"):
            sent += 1
        return sent

    task = lan.spawn(flood, alice)
    lan.run_for(1)
    assert not task.finished
    alice.stop(timeout=1)
    lan.run_for(1)
    assert task.result


# -- streams -----------------------------------------------------------------------------------------------------------


def test_streams_and_handlers_keep_virtual_time(lan):
    alice, bob = lan.node("alice", groups=["G"]), lan.node("bob", groups=["G"])
    lan.settle()
    heard = []
    alice.on(zyre.Shout)(heard.append)
    bob.shout("G", "one")
    ticks = Stream.merge(alice.stream().of(zyre.Shout), Stream.every(1.0, alice)).until(3.5)
    assert [item for item in ticks if isinstance(item, int)] == [1, 2, 3]
    assert [event.content for event in heard] == [(b"one",)]


def test_ticks_use_the_clock_of_the_merged_node(alice, lan):
    ticks = Stream.every(1.0).until(8.5).map(str)
    both = Stream.merge(Stream.merge(ticks, Stream.every(1.7)), alice.stream()).until(4.5)
    assert list(both) == ["1", 1, "2", "3", 2, "4"]
    assert lan.now == pytest.approx(4.5)


# -- faults ------------------------------------------------------------------------------------------------------------


def test_a_partition_expires_and_heals(lan):
    alice, bob, carol = (lan.node(name) for name in ("alice", "bob", "carol"))
    lan.settle()
    lan.partition([alice], [bob, carol])
    assert lan.run_until(lambda: not alice.peers and len(bob.peers) == 1) <= 31
    assert [peer.name for peer in bob.peers] == ["carol"]
    lan.heal()
    lan.settle()
    reasons = [event.reason for event in alice.stream().of(zyre.Exit).until(0.001)]
    assert reasons == ["expired", "expired"]


def test_a_separated_node_does_not_reach_later_nodes_either(alice, lan):
    lan.partition(alice)
    bob = lan.node("bob")
    lan.run_for(10)
    assert not alice.peers
    lan.heal()
    lan.settle()
    assert bob in alice.peers


def test_a_single_side_is_cut_off_from_all_others(lan):
    alice, bob, carol = (lan.node(name) for name in ("alice", "bob", "carol"))
    lan.settle()
    lan.partition(alice)
    lan.run_for(31)
    assert not alice.peers
    assert [peer.name for peer in bob.peers] == ["carol"]
    lan.heal()
    lan.settle()
    lan.partition(carol, [alice, bob])
    lan.run_for(31)
    assert [len(node.peers) for node in (alice, bob, carol)] == [1, 1, 0]


@pytest.mark.parametrize("before", [lambda lan, node: None, lambda lan, node: lan.suspend(node, 1000)])
def test_restart_kills_a_running_node(lan, alice, bob, before):
    before(lan, bob)
    lan.run_for(1)
    again = lan.restart(bob)
    lan.settle()
    assert [peer.uuid for peer in alice.peers] == [again.uuid]
    with pytest.raises(zyre.UsageError, match=r"lan\.restart"):
        lan.kill(bob)


def test_killed_node_restarts(lan, alice, bob):
    lan.kill(bob)
    again = lan.restart(bob)
    lan.settle()
    assert again.uuid != bob.uuid
    assert [event.reason for event in alice.stream().of(zyre.Exit).until(0.001)] == ["replaced"]
    same = lan.restart(again, same_identity=True) if lan.kill(again) is None else again
    lan.settle()
    assert same.uuid == again.uuid


def test_a_node_that_was_never_started_can_be_restarted(lan):
    alice, bob = lan.node("alice"), lan.node("bob", start=False)
    bob = lan.restart(bob)
    lan.settle()
    assert [peer.uuid for peer in alice.peers] == [bob.uuid]


def test_restart_keeps_the_interface_and_turns_the_computer_on(lan):
    box = lan.world.box(segments=("office", "lan"))
    node = lan.node("node", box=box, interface="eth1")
    neighbour = lan.node("neighbour", box=lan.world.box(segments=("office",)))
    friend = lan.node("friend")
    lan.run_for(1)
    lan.world.power_off(box)
    node = lan.restart(node)
    lan.run_for(5)
    assert [peer.name for peer in node.peers] == ["friend"]
    assert [peer.uuid for peer in friend.peers] == [node.uuid]
    assert not neighbour.peers


def test_restart_finds_another_port_if_its_own_is_taken(lan):
    box = lan.world.box()
    first = lan.node("first", box=box)
    lan.kill(first)
    second = lan.node("second", box=box)
    first = lan.restart(first)
    lan.settle()
    assert [peer.uuid for peer in second.peers] == [first.uuid]


def test_reset_leaves_other_nodes_of_the_computer_alone(lan):
    box = lan.world.box()
    alice, bob, carol = lan.node("alice"), lan.node("bob", box=box), lan.node("carol", box=box)
    lan.settle()
    alice.whisper(carol, "hello")
    lan.reset(alice, bob)
    lan.run_for(1)
    assert [event.content for event in carol.stream().of(zyre.Whisper).until(0.001)] == [(b"hello",)]


def test_the_shared_clock_is_right_after_a_suspend(lan, alice, bob):
    """Nodes use clocks that go on while the computer sleeps."""
    alice.clock.wait()
    bob.clock.wait()
    lan.suspend(bob, 3600)
    lan.run_for(3600)
    assert abs(alice.clock.now() - bob.clock.now()) < 1


@pytest.mark.parametrize("what", ["stall", "suspend", "unplug"])
def test_short_absence_causes_no_exit(lan, alice, bob, what):
    getattr(lan, what)(bob, 8)
    lan.run_for(8)
    lan.settle()
    assert not list(alice.stream().of(zyre.Exit).until(0.001))


def test_durable_messages_outlive_both_programs(lan):
    alice, bob = (lan.node(name, store=True) for name in ("alice", "bob"))
    lan.settle()
    lan.kill(bob)
    receipt = alice.whisper(bob.uuid, "bill", mode="durable")
    lan.run_for(1)
    assert receipt.stored
    lan.kill(alice)
    again = [lan.restart(node, same_identity=True) for node in (alice, bob)]
    told = next(iter(again[1].stream().of(zyre.DurableWhisper).timeout(10)))
    assert told.content == (b"bill",)


def test_one_way_paths_and_hidden_computers(lan):
    alice, bob = lan.node("alice"), lan.node("bob", start=False)
    lan.hide(bob)
    bob.start()
    lan.run_for(3)
    assert "bob" in [peer.name for peer in alice.peers], "the hidden one can connect, and say HELLO"
    assert not bob.peers, "and nobody can connect back to it"


def test_bad_conditions_delay_messages_but_lose_none(lan):
    alice, bob = lan.node("alice"), lan.node("bob")
    lan.weather(LOSSY_WIFI)
    lan.settle()
    for number in range(100):
        alice.whisper(bob, f"#{number}")
    lan.run_for(30)
    numbers = [event.content[0] for event in bob.stream().of(zyre.Whisper).until(0.001)]
    assert numbers == [f"#{number}".encode() for number in range(100)]


def test_conditions_are_no_text_as_in_a_scenario_file(lan):
    lan.node("alice")
    with pytest.raises(zyre.UsageError, match="write WIFI"):
        lan.weather("wifi")
    lan.run_for(1)


def test_a_latency_is_no_plain_number():
    with pytest.raises(zyre.UsageError, match=r"Fixed\(0.05\)"):
        Conditions(latency=0.05)


def test_chart_shows_all_faults(lan, alice, bob):
    lan.one_way(alice, [bob])
    lan.hide(bob)
    lan.weather(LOSSY_WIFI)
    lan.reset(alice, bob)
    notes = [line.partition("--- ")[2] for line in lan.chart().splitlines() if "--- " in line]
    assert notes == [
        "traffic from alice to bob is blocked",
        "bob accepts no connections",
        f"new conditions: {LOSSY_WIFI}",
        "the connections between alice and bob break",
    ]


def test_the_chart_leaves_housekeeping_out(lan, alice, bob):
    alice.whisper(bob, "x")
    lan.stall(bob, 6)
    lan.run_for(10)
    chart = lan.chart(alice, bob)
    assert "WHISPER" in chart
    assert "PING" not in chart


def test_programs_may_send_any_text(lan):
    """The checkers took a text with ``#`` for one of their own numbered messages."""
    lamp, switch = lan.node("lamp"), lan.node("switch")
    lan.settle()
    colours = ["#ff0000", "#000000", "#000000", "#kitchen"]
    for colour in colours:
        switch.whisper(lamp, colour)
    lan.run_for(1)
    assert [event.content[0].decode() for event in lamp.stream().of(zyre.Whisper).until(0.001)] == colours


def test_settle_expects_no_contact_between_clusters(lan):
    nodes = [lan.node(name, cluster=name[0]) for name in ("a1", "a2", "b1", "b2")]
    nodes += [lan.node(name, port=5671) for name in ("c1", "c2")]
    lan.settle()
    assert [[peer.name for peer in node.peers] for node in nodes] == [["a2"], ["a1"], ["b2"], ["b1"], ["c2"], ["c1"]]


def test_settle_names_nodes_that_disagree(lan):
    alice, bob = lan.node("alice"), lan.node("bob")
    lan.partition([alice], [bob])
    with pytest.raises(CheckFailed, match=r"alice misses \['bob'\]"):
        lan.settle(within=10)


def test_nodes_of_other_networks_are_refused(lan):
    with simulated() as other:
        stranger = other.node("stranger")
        with pytest.raises(zyre.UsageError, match=r"lan\.node"):
            lan.kill(stranger)


def test_exception_in_a_program_fails_the_test(alice, lan):
    def broken(node):
        node.recv()
        raise ValueError("as programs do")

    lan.spawn(broken, alice)
    lan.node("bob")
    with pytest.raises(ValueError, match="as programs do"):
        lan.run_for(5)


def test_a_wait_that_would_never_end_is_an_error():
    with simulated() as lan:
        node = lan.node("alone", start=False)
        node.stop()
        with pytest.raises(zyre.NodeStopped):
            node.recv()


@pytest.mark.slow
def test_the_same_seed_gives_the_same_history():
    def history(seed):
        with simulated(seed, LOSSY_WIFI) as lan:
            nodes = [lan.node(f"n{number}", groups=["G"]) for number in range(5)]
            lan.run_for(20)
            nodes[0].shout("G", "x")
            lan.kill(nodes[1])
            lan.run_for(40)
            return lan.chart(last=10_000)

    assert history(7) == history(7)
    assert history(7) != history(8)


def test_a_chart_has_a_name_for_every_message(lan):
    understood = lan.sims([lan.node("alice")])[0].machine._handlers
    described = [describe_message([zre.pack_header(message_id, 1) + bytes(64)]) for message_id in understood]
    assert len(described) > 30
    assert not [text for text in described if text.startswith("id ")]


@pytest.mark.full
def test_a_failing_test_prints_seed_and_chart(pytester):
    pytester.makepyfile(
        """
        def test_fails(lan):
            alice, bob = lan.node("alice"), lan.node("bob")
            lan.run_for(1)
            assert not alice.peers
        """
    )
    result = pytester.runpytest_subprocess("-p", "no:cacheprovider")
    result.assert_outcomes(failed=1)
    result.stdout.fnmatch_lines(["*simulated network*", "*--zyre-seed *", "*HELLO 1*", "*Enter bob*"])


@pytest.mark.full
@pytest.mark.parametrize("end", ["assert not alice.peers; yield", "yield; assert not alice.peers"])
def test_so_does_a_failing_fixture(pytester, end):
    pytester.makepyfile(
        f"""
        import pytest

        @pytest.fixture
        def alice(lan):
            alice, bob = lan.node("alice"), lan.node("bob")
            lan.run_for(1)
            {end}

        def test_nothing(alice):
            pass
        """
    )
    result = pytester.runpytest_subprocess("-p", "no:cacheprovider")
    assert result.parseoutcomes()["errors"] == 1
    result.stdout.fnmatch_lines(["*simulated network*", "*--zyre-seed *", "*HELLO 1*", "*Enter bob*"])


@pytest.mark.full
def test_the_seed_can_be_given(pytester):
    pytester.makepyfile("def test_seed(lan):\n    assert lan.seed == 17")
    pytester.runpytest_subprocess("-p", "no:cacheprovider", "--zyre-seed", "17").assert_outcomes(passed=1)


@pytest.mark.slow
def test_the_plugin_is_loaded_beside_an_older_pluggy():
    """Debian 12 has pluggy 1.0. Every pytest run of an environment loads the plugin, and must not end with it."""
    program = """
import pluggy, pytest
marker, old = pluggy.HookimplMarker.__call__, "function hookwrapper optionalhook tryfirst trylast specname".split()
def call(self, function=None, **options):
    assert set(options) <= set(old), options
    return marker(self, function, **options)
pluggy.HookimplMarker.__call__ = call
import sys, zyre_pytest
assert 'zyre' not in sys.modules, 'every pytest run would pay for the import'
"""
    subprocess.run([sys.executable, "-c", program], check=True)
