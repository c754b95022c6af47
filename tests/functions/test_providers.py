"""Which provider gets a call, in the simulator."""

import copy
import json
import pickle
from collections import Counter

import pytest

import zyre


def provider(lan, name, **options):
    node = lan.node(name, **options)
    node.function(lambda: name, name="who")
    return node


def crew(lan, *names):
    boss, providers = lan.node("boss"), [provider(lan, name) for name in names]
    lan.run_for(1)  # the first call of a new node would wait for further peers
    return boss, *providers


def test_providers_take_turns_and_the_node_itself_is_one(lan):
    _, a, _, _ = crew(lan, "a", "b", "c")
    assert Counter(a.call("who") for _ in range(9)) == {"a": 3, "b": 3, "c": 3}


def test_a_lone_node_calls_its_own_function_at_once(lan):
    node, began = provider(lan, "a"), lan.now
    assert node.call("who") == "a"
    assert lan.now - began < 0.1


def test_a_peer_or_a_group_limits_the_providers(lan):
    provider(lan, "c", groups=["GPU"])
    boss, a, _ = crew(lan, "a", "b")
    for options, name in [({"peer": "b"}, "b"), ({"peer": a.uuid}, "a"), ({"peer": a}, "a"), ({"group": "GPU"}, "c")]:
        assert {boss.remote("who", **options)() for _ in range(4)} == {name}
    with pytest.raises(zyre.NoSuchFunction, match="at the peer 'd'; it is offered by 'a', 'b', 'c'"):
        boss.remote("who", peer="d")()
    provider(lan, "b")
    lan.settle()
    with pytest.raises(zyre.InvalidPeer, match="2 providers"):
        boss.remote("who", peer="b")()


def test_a_caller_waits_for_its_provider(lan):
    boss = lan.node("boss")
    task = lan.spawn(lambda: boss.call("who"))
    lan.run_for(1)
    late = lan.node("late")
    lan.run_for(2)
    late.function(lambda: "late", name="who")
    lan.run_for(1)
    assert task.result == "late"


def test_a_misspelt_name_fails_before_the_timeout(lan):
    boss, _ = crew(lan, "a")
    began = lan.now
    with pytest.raises(zyre.NoSuchFunction, match="did you mean 'who'"):
        boss.call("whoo")
    assert lan.now - began < 2
    with pytest.raises(zyre.NoSuchFunction, match="which has 'who'"):
        boss.call("print")
    assert lan.now - began > 6


@pytest.mark.parametrize(
    ("offered", "called"),
    [("get_speed", "set_speed"), ("lock", "unlock"), ("start_motor", "stop_motor"), ("arm.move_x", "arm.move_y")],
)
def test_a_call_waits_for_its_provider_beside_a_related_function(lan, offered, called):
    boss, a = crew(lan, "a")
    a.function(lambda: "other", name=offered)
    task = lan.spawn(lambda: boss.call(called))
    lan.run_for(3)
    a.function(lambda: "found", name=called)
    lan.run_for(1)
    assert task.result == "found"


def test_a_chosen_timeout_holds_beside_a_similar_name(lan, caplog):
    boss, a = crew(lan, "a")
    task = lan.spawn(boss.remote("whom", timeout=60))
    lan.run_for(30)
    assert "did you mean 'who'" in caplog.text
    a.function(lambda: "found", name="whom")
    lan.run_for(1)
    assert task.result == "found"


def test_a_stop_ends_the_wait_for_a_provider(lan):
    boss = lan.node("boss")
    lan.spawn(lambda: (lan.sleep(2), boss.stop()))
    with pytest.raises(zyre.NodeStopped):
        boss.remote("who", timeout=60)()
    assert lan.now < 3


def test_calls_go_on_when_a_provider_dies(lan):
    boss, a, _ = crew(lan, "a", "b")
    lan.kill(a)
    lan.run_for(0.01)  # the broken connection is known, but not yet the crash
    assert {boss.call("who") for _ in range(6)} == {"b"}


def test_a_restarted_peer_is_not_confused_with_its_crashed_process(lan):
    boss, a = crew(lan, "a")
    boss.call("who")
    lan.kill(a)
    provider(lan, "a")
    lan.run_for(0.05)
    assert len(boss.peers.named("a")) == 2
    assert boss.remote("who", peer="a")() == "a"


def test_no_call_fails_when_a_provider_stops(lan):
    boss, a, _ = crew(lan, "a", "b")

    def calls():
        return [boss.call("who") for _ in range(300)]

    task = lan.spawn(calls)
    lan.run_for(0.01)
    a.stop()
    lan.run_for(30)
    assert "a" in task.result[:2]
    assert set(task.result[-10:]) == {"b"}


@pytest.mark.parametrize("retry", [False, True])
def test_a_call_that_may_have_run_is_repeated_only_if_allowed(lan, retry):
    boss, *providers = crew(lan, "a", "b")
    ran = []
    for node in providers:
        node.function(lambda node=node: (ran.append(node), lan.sleep(1))[1], name="work")
    lan.settle()

    def call():
        try:
            return boss.remote("work", retry=retry, timeout=30)()
        except zyre.PeerGone as error:
            return error.__notes__[0]

    task = lan.spawn(call)
    lan.run_for(0.5)
    lan.kill(ran[0])
    lan.run_for(10)
    assert len(ran) == 1 + retry
    assert task.result is None if retry else "retry=True" in task.result


def test_a_provider_that_does_not_answer_is_avoided(lan):
    boss, a, _ = crew(lan, "a", "b")
    lan.suspend(a, 300)
    began = lan.now
    assert {boss.remote("who", timeout=0.5, retry=True)() for _ in range(10)} == {"b"}
    assert lan.now - began < 1


def test_calls_wait_while_the_provider_is_busy(lan):
    boss, a = crew(lan, "a")
    a.function(lambda: lan.sleep(0.1), name="slow", at_once=1)
    tasks = [lan.spawn(boss.remote("slow", timeout=60)) for _ in range(70)]
    lan.run_for(30)
    assert [task.result for task in tasks] == [None] * 70
    assert a.statistics().calls["served"] == 70


def test_all_providers_answer_one_call(lan):
    _, a, b, c, _ = crew(lan, "a", "b", "c", "d")
    b.function(lambda: 1 / 0, name="who", replace=True)
    lan.suspend(c, 300)
    results = a.remote("who", all=True, timeout=1)()
    assert {name: type(error) for name, error in results.errors.items()} == {
        "b": zyre.ServiceError,
        "c": zyre.RequestTimeout,
    }
    assert results == {"a": "a", "d": "d"}
    with pytest.raises(zyre.InvalidArguments):
        a.remote("who", all=True, timeout=1)("surplus")


def incomplete(lan):
    boss, _, b = crew(lan, "a", "b")
    b.function(lambda: 1 / 0, name="who", replace=True)
    return boss, boss.remote("who", all=True)


def test_each_use_of_incomplete_results_raises_until_the_errors_were_read(lan):
    boss, call = incomplete(lan)
    results = call()
    uses = (
        *(list, dict, len, bool, str, json.dumps, copy.copy, pickle.dumps, "{}".format),
        *(lambda r: r["a"], lambda r: r.get("b"), lambda r: "b" in r, lambda r: r.values(), lambda r: r.items()),
        *(lambda r: {**r}, lambda r: {} | r, lambda r: r | {}, lambda r: r == {"a": "a"}, lambda r: r.copy()),
    )
    for use in uses:
        with pytest.raises(zyre.ServiceError, match="ZeroDivisionError"):
            use(results)
    assert "without b" in repr(results)
    assert list(results.errors) == ["b"]
    assert {repr(results), repr(copy.copy(results))} == {"{'a': 'a'}"}
    for use in uses:
        use(results)
    del results
    boss.stop()


def test_discarded_incomplete_results_make_the_end_fail(lan):
    boss, call = incomplete(lan)
    call()
    with pytest.raises(zyre.Unfinished, match=r"1 call to all providers.*ZeroDivisionError"):
        boss.stop()


def test_namesakes_each_have_their_result(lan):
    boss, *_ = crew(lan, "a", "a")
    assert list(boss.remote("who", all=True)().values()) == ["a", "a"]


def test_a_large_cluster_learns_of_a_new_function(lan):
    config = zyre.NodeConfig(limits=zyre.Limits(mesh=4))
    boss, *others = [lan.node(f"node{number}", config=config) for number in range(16)]
    lan.run_for(120)
    far = next(node for node in others if boss.peers[node.uuid].link == "on demand")
    far.function(lambda: "far", name="who")
    assert boss.call("who") == "far"


def test_the_error_mentions_peer_only_if_there_are_guests(lan):
    boss, a = crew(lan, "a")
    with pytest.raises(zyre.NoSuchFunction) as without_guests:
        boss.call("blink")
    assert "peer=" not in str(without_guests.value)
    a.guests.add("lamp")
    lan.run_for(1)
    with pytest.raises(zyre.NoSuchFunction, match=r"name that guest with .*peer=NAME"):
        boss.call("blink")


def test_a_page_cannot_take_the_calls_of_others(lan):
    boss, a = crew(lan, "a")
    a.guests._add("visitor", None, {"X-FUNCTIONS": "who"}, (), None, reads_only_json=True)
    lan.run_for(1)
    assert boss.peers["visitor"].headers["X-FUNCTIONS"] == "who"
    assert {boss.call("who") for _ in range(4)} == {"a"}


@pytest.mark.parametrize("moves", [False, True])
def test_a_timeout_says_if_the_guest_has_moved(lan, moves):
    boss, a, b = crew(lan, "a", "b")
    lamp = a.guests.add("lamp", on_event=lambda event: None)
    lan.run_for(1)

    def call():
        with pytest.raises(zyre.RequestTimeout) as caught:
            boss.remote("blink", peer="lamp")()
        return str(caught.value)

    task = lan.spawn(call)
    lan.run_for(0.5)
    if moves:
        b.guests.add("lamp", lamp.uuid, on_event=lambda event: None)
    lan.run_for(10)
    assert ("moved to another host" in task.result, "timeout=60" in task.result) == (moves, not moves)
