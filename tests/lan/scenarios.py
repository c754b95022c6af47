"""The table of scenarios: what happens, and how nodes must react, in the simulator and in the network lab.

Each scenario is a function that uses a `Stage`; its docstring states the expected behaviour. On real networks, names
that start with "z" are libzyre nodes. "a, b = stage.cast('a', 'b')" starts two nodes on two hosts of one LAN.
"""

from .stage import BEACON, EVASIVE, EXPIRED, SOON

SCENARIOS = {}

LONG = EXPIRED + 1.0
"""Seconds of an interruption after which a peer has expired."""


def scenario(play):
    """Add a scenario to the table."""
    SCENARIOS[play.__name__] = play
    return play


def nobody_left(stage, *actors):
    """Check that no node reported another one as gone."""
    exits = [(actor, sighting) for actor in actors for sighting in actor.saw("Exit")]
    assert not exits, stage.report()


def wait_until_evasive(stage, missing, *others):
    """Wait until the others have noticed an interruption, long before they give the peer up."""
    stage.wait(lambda: all(other.saw("Evasive", missing) for other in others), why=f"{missing} is evasive")


def talk(stage, *actors):
    """Check that messages arrive between all pairs in both directions, so that the nodes do not only see each other.

    A message is sent again if its sender has seen the peer leave in the meantime. On a busy machine, a process may
    stand still for longer than its peers wait.
    """
    before = {(to, by): len(to.saw("Whisper", by)) for to in actors for by in actors if to is not by}
    exits = {(to, by): [len(by.saw("Exit", to))] for to, by in before}
    for to, by in before:
        by.whisper(to)

    def heard(to, by):
        sent = exits[to, by]
        arrived = len(to.saw("Whisper", by)) - before[to, by]
        if not arrived and len(by.saw("Exit", to)) > sent[-1] and to.name in by.sees:
            sent.append(len(by.saw("Exit", to)))
            by.whisper(to)
        return 1 <= arrived <= len(sent)

    stage.wait(lambda: all(heard(*pair) for pair in before), why=f"a message from each of {actors} to each other")


def talk_again(stage, *actors):
    """Check that messages soon arrive between all pairs in both directions, even if the first ones are lost."""
    before = {(to, by): len(to.saw("Whisper", by)) for to in actors for by in actors if to is not by}

    def heard():
        return all(len(to.saw("Whisper", by)) > count for (to, by), count in before.items())

    for _ in range(round(2 * SOON / BEACON)):
        for to, by in before:
            by.whisper(to)
        stage.pass_time(BEACON / 2)
        if heard():
            return
    stage.wait(heard, why=f"a message from each of {actors} to each other")


# -- starting and stopping -----------------------------------------------------------------------------------------


@scenario
def mesh(stage):
    """Five nodes, one of which starts later, find each other, and all can exchange messages."""
    actors = stage.cast("a", "b", "c", "zoe")
    stage.meet(*actors)
    actors += stage.cast("zed")
    stage.meet(*actors)
    talk(stage, *actors)
    nobody_left(stage, *actors)


@scenario
def goodbye(stage):
    """A node that says goodbye is reported as gone at once, long before it would expire."""
    a, b, z = stage.cast("a", "b", "z")
    stage.meet(a, b, z)
    b.stop()
    stage.wait(lambda: a.sees == {"z"} and z.sees == {"a"}, EXPIRED / 2, why="b has left")
    assert a.saw("Exit", b, "left"), stage.report()
    z.stop()
    stage.wait(lambda: not a.sees, EXPIRED / 2, why="z has left")
    assert a.saw("Exit", z, "left"), stage.report()


@scenario
def goodbye_without_datagrams(stage):
    """Our nodes receive a goodbye even if the last beacon is lost, and after all earlier messages."""
    a, b = stage.cast("a", "b")
    stage.meet(a, b)
    stage.drop_broadcasts()
    b.whisper(a, 100)
    b.stop()
    stage.wait(lambda: not a.sees, EXPIRED / 2, why="b has left")
    assert a.saw("Exit", b, "left"), stage.report()
    assert len(a.saw("Whisper", b)) == 100, stage.report()


@scenario
def killed(stage):
    """A killed process is reported as crashed at once, for our nodes and for libzyre's, because its host resets the
    connections. libzyre itself waits until the peer expires."""
    a, b, z = stage.cast("a", "b", "z")
    stage.meet(a, b, z)
    b.kill()
    stage.wait(lambda: a.sees == {"z"}, EXPIRED * 0.7, why="b has crashed")
    assert a.saw("Exit", b, "crashed"), stage.report()
    stage.wait(lambda: z.sees == {"a"}, why="libzyre knows it, too")
    z.kill()
    stage.wait(lambda: not a.sees, EXPIRED * 0.7, why="z has crashed")
    assert a.saw("Exit", z, "crashed"), stage.report()


@scenario
def unplugged(stage):
    """A node without a network connection becomes evasive, then silent, and expires at the configured time."""
    a, b, z = stage.cast("a", "b", "z")
    stage.meet(a, b, z)
    stage.check_not_before(EXPIRED * 0.7, lambda: bool(a.saw("Exit", b)), lambda: stage.pull_cable(b))
    stage.wait(lambda: a.sees == {"z"} and z.sees == {"a"}, why="b has expired")
    assert [sighting.kind for sighting in a.events if sighting.who == "b"][-3:] == ["Evasive", "Silent", "Exit"]
    assert a.saw("Exit", b, "expired"), stage.report()
    stage.pull_cable(z)
    stage.wait(lambda: not a.sees, why="z has expired")
    assert a.saw("Exit", z, "expired"), stage.report()


@scenario
def restarted(stage):
    """A new node at the endpoint of a dead one replaces it at once, before the dead one expires."""
    a, c = stage.cast("a", "c")
    place = stage.host("lan")
    (b,) = stage.cast("b", hosts=[place], tcp_port=20100)
    stage.meet(a, b, c)
    b.kill()
    (b2,) = stage.cast("b2", hosts=[place], tcp_port=20100)
    stage.meet(a, b2, c)
    assert a.saw("Exit", b, "replaced") or a.saw("Exit", b, "crashed"), stage.report()
    talk(stage, a, b2, c)


# -- network faults --------------------------------------------------------------------------------------------------


@scenario
def partition(stage):
    """Two halves of a partitioned network continue separately, and find each other again afterwards."""
    a, b, y, z = stage.cast("a", "b", "zara", "zoe")
    stage.meet(a, b, y, z)
    stage.partition([a, y], [b, z])
    stage.apart([a, y], [b, z])
    stage.meet(a, y)
    stage.meet(b, z)
    stage.heal()
    stage.meet(a, b, y, z)
    talk(stage, a, b, y, z)
    assert not a.saw("Exit", y), stage.report()
    assert not y.saw("Exit", a), stage.report()


@scenario
def one_way(stage):
    """If packets pass in only one direction, a third node relays, and no peer leaves."""
    a, b, c = stage.cast("a", "b", "c")
    stage.meet(a, b, c)
    stage.check_not_before(EXPIRED + 1.0, lambda: bool(b.saw("Exit")), lambda: stage.one_way(a.host, b.host))
    stage.wait(lambda: b.saw("Returned", a), why="b hears a through c")
    talk(stage, a, b, c)
    stage.heal()
    stage.pass_time(EXPIRED)
    talk(stage, a, b, c)
    nobody_left(stage, a, b, c)


@scenario
def one_way_from_the_start(stage):
    """A peer that can be heard but not reached is not reported. Both find each other when both directions work."""
    places = [stage.host("lan"), stage.host("lan")]
    (b,) = stage.cast("b", hosts=places[1:])
    stage.one_way(*places)
    (a,) = stage.cast("a", hosts=places[:1])
    stage.pass_time(EXPIRED)
    assert not a.events + b.events, stage.report()
    stage.heal()
    stage.meet(a, b, within=2 * SOON)
    talk(stage, a, b)


@scenario
def cable_out_for_a_moment(stage):
    """After a short loss of the cable no peer has left, and messages sent in between arrive."""
    a, b, c = stage.cast("a", "b", "c")
    stage.meet(a, b, c)
    talk(stage, a, b, c)
    stage.pull_cable(a)
    a.whisper(b, 3)
    b.whisper(a, 3)
    wait_until_evasive(stage, a, b, c)
    stage.plug_cable(a)
    stage.wait(lambda: len(a.saw("Whisper", b)) == len(b.saw("Whisper", a)) == 4, why="what was said meanwhile")
    stage.pass_time(EXPIRED)
    nobody_left(stage, a, b, c)
    assert not a.lost(b) + b.lost(a), stage.report()


@scenario
def cable_out_for_long(stage):
    """After a loss of the cable that is longer than the timeouts, all nodes find each other again."""
    a, b, z = stage.cast("a", "b", "z")
    stage.meet(a, b, z)
    stage.pull_cable(a)
    stage.apart([a], [b, z])
    stage.plug_cable(a)
    stage.meet(a, b, z)
    talk(stage, a, b, z)
    assert not b.saw("Exit", z), stage.report()


@scenario
def another_address(stage):
    """If a host's address changes, its node announces this, and messages arrive there as before. A libzyre node treats
    it as a new peer."""
    a, b, z = stage.cast("a", "b", "z")
    stage.meet(a, b, z)
    stage.change_address(a)
    talk_again(stage, a, b, z)
    assert a.saw("NetworkChanged"), stage.report()
    assert not a.saw("Exit") + b.saw("Exit"), stage.report()
    assert a.sees == {"b", "z"}, stage.report()


@scenario
def other_addresses_for_all(stage):
    """All hosts of a network get new addresses, as after the replacement of a router."""
    a, b, c = stage.cast("a", "b", "c")
    stage.meet(a, b, c)
    for actor in (a, b, c):
        stage.change_address(actor)
    talk_again(stage, a, b, c)
    stage.meet(a, b, c)


@scenario
def another_address_of_the_only_interface(stage):
    """The only interface of a node changes its address, to which the node is bound."""
    a, b = stage.cast("a", "b", one_interface=True)
    stage.meet(a, b)
    stage.change_address(a)
    talk_again(stage, a, b)
    nobody_left(stage, a, b)


@scenario
def another_address_while_talking(stage):
    """A node sends messages while its host's address changes. Afterwards messages arrive in both directions."""
    a, b, c = stage.cast("a", "b", "c")
    stage.meet(a, b, c)
    stage.pass_time(EVASIVE)
    stage.change_address(a)
    for _ in range(round((2 * EXPIRED + 1.0) / EVASIVE)):
        a.whisper(b)
        stage.pass_time(EVASIVE)
    talk(stage, a, b, c)
    assert b.sees == {"a", "c"}, stage.report()


@scenario
def lossy(stage):
    """With a loss of 30% of datagrams, all nodes find each other and none is reported as gone."""
    stage.lose_datagrams(0.3)
    actors = stage.cast("a", "b", "c", "z")
    stage.meet(*actors)
    stage.pass_time(LONG)
    nobody_left(stage, *actors)


@scenario
def resets(stage):
    """Connections are reset repeatedly while 2,000 messages are sent. Each is delivered or lost, the sender knows how
    many of each there were, and the receiver gets a Gap event for the lost ones."""
    a, b = stage.cast("a", "b")
    stage.meet(a, b)
    sent = 0
    for number in range(40):
        a.whisper(b, 50)
        sent += 50
        if number % 5 == 0:
            stage.reset(a, b)
        stage.pass_time(0.05)
    stage.pass_time(0.5)
    a.whisper(b)
    stage.wait(lambda: not a.fates.in_flight, why=f"all of {sent + 1} accounted for")
    stage.wait(lambda: len(b.saw("Whisper", a)) >= a.fates.delivered, why="b has all that was delivered")
    fates = a.fates
    assert fates.offered == sent + 1
    assert fates.delivered <= len(b.saw("Whisper", a)) <= fates.delivered + fates.unknown
    nobody_left(stage, a, b)
    if stage.is_lossless:
        assert (fates.delivered, b.lost(a)) == (sent + 1, 0)
    else:
        assert b.lost(a), "no reset did any harm, so nothing was tested"


@scenario
def resets_while_connecting(stage):
    """A connection that breaks while it is being established is established again, even if one end cannot
    notice this."""
    a, b = stage.cast("a", "b")
    stage.meet(a, b)
    for sent in (2, 4):
        stage.reset(b, a)  # for the connection on which b answers the greeting that a sends after the other reset
        stage.reset(a, b)
        a.whisper(b)
        stage.pass_time(0.5)
        a.whisper(b)
        stage.wait(lambda sent=sent: len(b.saw("Whisper")) + b.lost(a) >= sent, 2 * SOON, why="a reaches b again")
    nobody_left(stage, a, b)


@scenario
def resets_among_kinds(stage):
    """A node that drops a peer after a lost message, as libzyre does, finds it again. The peers may not notice it."""
    a, b, z = stage.cast("a", "b", "z")
    stage.meet(a, b, z)
    for source, target in ((a, z), (z, a)) * 3:
        stage.reset(source, target)
        source.whisper(target, 20)
        stage.pass_time(0.2)
        source.whisper(target)
        stage.pass_time(0.2)
    stage.pass_time(EXPIRED)
    stage.meet(a, b, z)
    talk(stage, a, b, z)
    nobody_left(stage, b)


# -- processes -------------------------------------------------------------------------------------------------------


@scenario
def frozen_for_a_moment(stage):
    """A process that is suspended briefly is evasive, but does not expire, and reports no other peer as gone."""
    a, b, c = stage.cast("a", "b", "c")
    stage.meet(a, b, c)
    a.freeze()
    wait_until_evasive(stage, a, b, c)
    a.thaw()
    stage.wait(lambda: bool(b.saw("Returned", a)) and bool(c.saw("Returned", a)), why="a is back")
    stage.pass_time(EVASIVE)
    nobody_left(stage, a, b, c)
    talk(stage, a, b, c)


@scenario
def frozen_for_long(stage):
    """A process that is suspended for longer expires, and is found again when it resumes."""
    a, b, z = stage.cast("a", "b", "z")
    stage.meet(a, b, z)
    a.freeze()
    stage.wait(lambda: b.sees == {"z"} and z.sees == {"b"}, EXPIRED + SOON, why="a was given up")
    assert b.saw("Exit", a, "expired"), stage.report()
    a.thaw()
    stage.meet(a, b, z)
    talk(stage, a, b, z)
    assert (len(b.saw("Exit", a)), len(b.saw("Enter", a))) == (1, 2), stage.report()


# -- several networks and addresses ----------------------------------------------------------------------------------


@scenario
def two_lans(stage):
    """A node on two LANs meets the nodes of both, at their addresses in the same LAN, and those do not meet
    each other."""
    hosts = [stage.host("left"), stage.host("left", "right"), stage.host("right"), stage.host("right")]
    left, hub, right, z = stage.cast("left", "hub", "right", "z", hosts=hosts)
    stage.wait(lambda: hub.sees == {"left", "right", "z"}, why="the hub sees everybody")
    stage.wait(lambda: left.sees == {"hub"}, why="the left LAN is complete")
    stage.wait(lambda: right.sees == {"hub", "z"} and z.sees == {"hub", "right"}, why="the right LAN is complete")
    talk(stage, hub, right, z)
    talk(stage, hub, left)
    nobody_left(stage, left, hub, right, z)


@scenario
def two_ways(stage):
    """Two nodes with two common LANs meet once, on one of them, and go on over the other if that fails."""
    a, b = stage.cast("a", "b", hosts=[stage.host("left", "right"), stage.host("left", "right")])
    stage.meet(a, b)
    stage.pass_time(2 * EVASIVE)
    nobody_left(stage, a, b)
    assert len(a.saw("Enter")) == len(b.saw("Enter")) == 1, stage.report()
    for number in (0, 1):
        stage.pull_cable(a, number)
        stage.pass_time(LONG)
        stage.meet(a, b)
        talk(stage, a, b)
        stage.plug_cable(a, number)
        stage.pass_time(EVASIVE)
    nobody_left(stage, a, b)


@scenario
def two_addresses(stage):
    """A node on an interface with two addresses sends from both, but is a single, stable peer (zyre#698)."""
    place = stage.host("lan")
    stage.add_address(place)
    a, b, z = stage.cast("a", "b", "z", hosts=[place, stage.host("lan"), stage.host("lan")])
    stage.meet(a, b, z)
    stage.pass_time(10.0)
    nobody_left(stage, a, b, z)
    assert all(len(actor.saw("Enter")) == 2 for actor in (a, b, z)), stage.report()
    talk(stage, a, b, z)


@scenario
def no_broadcasts(stage):
    """Without broadcasts no node is found, but an explicit connection works."""
    stage.drop_broadcasts()
    a, b, z = stage.cast("a", "b", "z", tcp_port=20100)
    stage.pass_time(1.0)
    assert not a.sees | b.sees | z.sees, stage.report()
    a.connect(b)
    stage.meet(a, b)
    a.connect(z)
    b.connect(z)
    stage.meet(a, b, z)
    stage.pass_time(LONG)
    nobody_left(stage, a, b, z)
    talk(stage, a, b, z)
