"""Shared state on simulated nodes: the same programs as on real ones, with partitions in virtual time."""

import collections

import pytest

import zyre
from zyre.state import Change, MapClosed, StateError


def read(feed):
    """All changes that are there."""
    found = []
    try:
        while True:
            found.append(feed.get_nowait())
    except zyre.WouldBlock:
        return found


@pytest.fixture
def pair(lan):
    """The state of one group at two nodes that know each other."""
    alice, bob = lan.node("alice", groups=["SHOW"]), lan.node("bob", groups=["SHOW"])
    states = alice.state("SHOW"), bob.state("SHOW")
    lan.run_for(3)
    return states


def test_a_program_meets_a_member_and_writes_and_ends(lan):
    show = lan.node("alice").state("SHOW")

    def write(node):
        node.recv()
        node.state("SHOW")["scene"] = 3
        node.stop()

    lan.run_for(3)
    lan.spawn(write, lan.node("bob"))
    lan.run_for(3)
    assert dict(show) == {"scene": 3}


def test_members_share_a_dict(lan):
    alice, bob = lan.node("alice"), lan.node("bob")
    show = alice.state("SHOW")
    show["scene"] = 3
    show.update(light={"red": 0.5}, blob=b"\0\xff")
    lan.run_for(3)
    other = bob.state("SHOW")
    lan.run_for(3)
    assert other.copy() == show.copy() == {"scene": 3, "light": {"red": 0.5}, "blob": b"\0\xff"}
    other["scene"] += 1
    del other["blob"]
    assert other.setdefault("scene", 9) == 4
    lan.run_for(0.1)
    assert dict(show) == {"scene": 4, "light": {"red": 0.5}}
    assert "blob" not in show
    assert len(show) == 2
    assert show.get("blob") is None
    with pytest.raises(KeyError):
        del show["blob"]
    show.clear()
    lan.run_for(0.1)
    assert list(other) == []


def test_changes_begin_with_the_content(lan, pair):
    show, other = pair
    show["scene"] = 1
    show["note"] = None
    lan.run_for(1)
    changes, visitors = other.changes(), other.counter("visitors").changes()
    assert read(changes) == [Change("scene", 1, "alice"), Change("note", None, "alice")]
    show["scene"] = 2
    show.counter("visitors").add(2)
    lan.run_for(1)
    other["note"] = 1
    other["scene"] = 3
    del other["note"]
    assert read(changes) == [Change("scene", 3, "bob"), Change("note", None, "bob", deleted=True)]
    assert read(visitors) == [Change("visitors", 2, "alice")]


def test_a_program_follows_the_changes_until_the_node_stops(lan, pair):
    show, other = pair
    seen = []
    task = lan.spawn(lambda state: seen.extend(state.changes()), other, on=None)
    for scene in range(3):
        show["scene"] = scene
        lan.run_for(1)
    assert [change.value for change in seen] == [0, 1, 2]
    next(node for node in lan._sims if node.name == "bob").stop()
    lan.run_for(1)
    assert task.finished
    with pytest.raises(zyre.NodeStopped):
        other["scene"] = 5


def test_both_sides_of_a_partition_write(lan):
    alice, bob = lan.node("alice"), lan.node("bob")
    left, right = alice.state("SHOW"), bob.state("SHOW")
    left.update(scene=1, old="x")
    lan.run_for(3)
    lan.partition([alice], [bob])
    lan.run_for(60)
    left["scene"] = 2
    lan.run_for(5)
    right["scene"] = 3
    del right["old"]
    left.counter("visitors").add(2)
    right.counter("visitors").add(5)
    changes = left.changes()
    read(changes)
    lan.heal()
    lan.run_for(30)
    assert left.copy() == right.copy() == {"scene": 3}
    assert left.counter("visitors").value == right.counter("visitors").value == 7
    assert Change("scene", 3, "bob", lost=2) in read(changes)


def test_votes_count_until_the_map_closes(lan, pair):
    show, other = pair
    end = show._content.time + 10
    votes, others = show.map("question 7", until=end), other.map("question 7", until=end)
    votes["voter 1"] = "a"
    others["voter 2"] = "b"
    others["voter 1"] = "b"
    lan.run_for(11)
    with pytest.raises(MapClosed, match=r"'voter 2' was not written: the map 'question 7' was closed 1\.\d s before"):
        others["voter 2"] = "a"
    assert collections.Counter(votes.values()) == {"b": 2}
    assert votes.closed
    assert show.copy() == {}, "a map has keys of its own"


@pytest.mark.full
def test_no_vote_is_lost_or_counted_twice_when_the_presenter_changes_networks(lan):
    """Voters reach the hall through several nodes, and repeat a vote at another one until it is confirmed."""
    presenter, *gateways = (lan.node(name) for name in ("presenter", "door", "stage", "balcony"))
    votes = [node.state("HALL").map("question 7") for node in (presenter, *gateways)]
    lan.run_for(3)
    for voter in range(400):
        votes[1 + voter % 3][f"voter {voter}"] = "maybe"
        if voter == 100:
            lan.partition([presenter])
        if voter % 10 == 0:
            lan.run_for(1)
        votes[1 + voter * 7 % 3][f"voter {voter}"] = "yes" if voter % 4 else "no"
    lan.run_for(20)
    lan.heal()
    lan.run_for(30)
    for content in votes:
        assert collections.Counter(content.values()) == {"yes": 300, "no": 100}


def test_a_batch_arrives_as_a_whole(lan, pair):
    show, other = pair
    feed = other.changes()
    with show.batch():
        show["x"] = 1
        show["y"] = show["x"] + 1
        show.counter("moves").add(1)
        assert show.copy() == {"x": 1, "y": 2}
        assert show.counter("moves").value == 1
        lan.run_for(1)
        assert other.copy() == {}
    while not (changes := read(feed)):
        lan.run_for(0.0001)
    assert [change.key for change in changes] == ["x", "y"]


def test_a_batch_that_fails_writes_nothing(pair):
    show, _ = pair
    with pytest.raises(StateError), show.batch():
        show.update(x=1) or show.update(y=object())
    assert show.copy() == {}


def test_sync_tells_how_many_members_agree(lan, pair):
    show, other = pair
    show["scene"] = 5
    task = lan.spawn(lambda state: state.sync(timeout=10), show, on=None)
    lan.run_for(1)
    assert task.result == 1
    assert other["scene"] == 5


def test_a_member_sends_its_last_writes_when_it_closes_the_state(lan):
    alice, bob = lan.node("alice"), lan.node("bob")
    show = alice.state("SHOW")
    lan.run_for(3)

    def visit(node):
        with node.state("SHOW") as state:
            state["scene"] = 3
        state.close()

    task = lan.spawn(visit, bob)
    lan.run_for(1)
    assert task.finished
    assert (show.copy(), show.sync(timeout=1), bob.groups) == ({"scene": 3}, 0, frozenset())


def test_sync_needs_no_wait_after_the_start(lan):
    alice, bob = lan.node("alice"), lan.node("bob")
    show = alice.state("SHOW")
    bob.state("SHOW")["light"] = 1
    show["scene"] = 5
    task = lan.spawn(lambda: alice.state("SHOW").sync())
    lan.run_for(3)
    assert task.result == 1
    assert bob.state("SHOW").copy() == show.copy() == {"light": 1, "scene": 5}


def test_sync_ends_without_other_members(lan):
    alice = lan.node("alice")
    task = lan.spawn(lambda: alice.state("SHOW").sync(timeout=2))
    lan.run_for(3)
    assert task.result == 0


@pytest.mark.parametrize(
    ("key", "value", "message"),
    [
        ("x", [object()], "'x' was not written: value[0] has the type object, which cannot be sent"),
        ("x", {1: 2, "1": 3}, "has two keys with the same text"),
        ("x", "x" * 70_000, "the value has 70,002 bytes; the limit is 65,536: send larger data with node.files"),
        (5, 5, "5 was not written: keys are text, not int"),
        ("k" * 2000, 5, "the key has 2,000 bytes; the limit is 1,024"),
    ],
)
def test_what_cannot_be_stored_is_refused_at_once(pair, key, value, message):
    show, _ = pair
    with pytest.raises(StateError) as caught:
        show.update({"good": 1, key: value})
    assert message in str(caught.value)
    assert show.copy() == {}


def test_the_longest_keys_values_and_names_arrive(lan, pair):
    show, other = pair
    show.map("n" * 253)["k" * 1024] = "v" * 65_534  # and two quotes
    lan.run_for(1)
    assert other.maps["n" * 253].copy() == {"k" * 1024: "v" * 65_534}
    for name in ("", "n" * 254):
        with pytest.raises(StateError, match="has 1 to 253 bytes"):
            show.counter(name)


def test_a_full_state_accepts_no_more(pair, monkeypatch):
    show, _ = pair
    monkeypatch.setattr("zyre.state.content._MAX_KEYS", 2)
    monkeypatch.setattr("zyre.state.content._MAX_STATE_BYTES", 20)
    show.update(a=1, b=1)
    with pytest.raises(StateError, match="has 2 keys, which is the limit"):
        show["c"] = 1
    with pytest.raises(StateError, match="which is the limit: delete some"):
        show["a"] = b"x" * 16
    show["a"] = b"x" * 15  # one more byte tells the type
    del show["b"]
    assert len(show) == 1


def test_a_long_state_is_summarized(pair):
    show, _ = pair
    show.update({f"key {number}": number for number in range(1001)})
    with show.batch():
        del show["key 5"]
        assert len(show) == 1000
        show["key 5"] = 5
    assert (len(show), repr(show)) == (1001, "<State SHOW with 1,001 keys>")
    show.map("votes").update(dict.fromkeys(map(str, range(100)), 1))
    assert repr(show.map("votes")).startswith("<StateMap votes {'0': 1, ")
    with pytest.raises(StateError, match=r"until= is a time of node\.clock in seconds, not 'soon'"):
        show.map("votes", until="soon")


def test_a_state_needs_a_running_node(lan):
    with pytest.raises(zyre.NodeNotStarted):
        lan.node("alice", start=False).state("SHOW")
