"""Replicas in the simulator: linearizability under faults, and members that differ."""

import asyncio
import itertools
import random
from dataclasses import dataclass, field
from typing import NamedTuple

import pytest

import zyre
from tests.replicas.shops import Shop
from zyre.testing import simulated

NAMES = "ada", "bob", "cleo"


class Full(Exception):
    pass


@dataclass
class Ledger:
    """Its list is the order in which the calls have taken effect, so no search for a linearization is needed."""

    tokens: list[int] = field(default_factory=list)

    def add(self, token: int) -> int:
        self.tokens.append(token)
        if token % 5 == 0:
            raise Full(len(self.tokens) - 1)
        return len(self.tokens) - 1


class Done(NamedTuple):
    token: int
    began: float
    ended: float
    before: int
    """The number of tokens that the call has found."""


class Client:
    """Makes one call after the other, and repeats an unfinished one after a timeout or a crash."""

    def __init__(self, lan, size, tokens, history, reads):
        self.lan, self.size, self.tokens, self.history, self.reads = lan, size, tokens, history, reads
        self.unfinished = self.id = None
        self.is_over = False

    def run(self, node):
        ledger = node.replica("LEDGER", Ledger, size=self.size)
        for _ in range(10_000):
            if self.unfinished is None:
                if self.is_over:
                    return
                self.unfinished = next(self.tokens), self.lan.now
                self.id = self.unfinished[0] if self.unfinished[0] % 2 else None
            elif self.id is None:  # it has crashed in a call without an id, which may or may not take effect
                self.unfinished = None
                continue
            token, began = self.unfinished
            try:
                before = ledger.remote(id=self.id).add(token)
                assert ledger.tokens[before] == token
            except Full as error:
                (before,) = error.args
            except zyre.NoMajority as error:
                self.id = error.id
                continue
            self.history.append(Done(token, began, self.lan.now, before))
            self.unfinished = None
            self.reads.append(ledger.tokens)
            self.lan.sleep(0.25)


def play(seed, troubles):
    chance, tokens, history, reads = random.Random(seed), itertools.count(1), [], []
    with simulated(seed) as lan:
        nodes = [lan.node(name, store=True) for name in NAMES] + [lan.node("guest")]
        clients = [Client(lan, size, tokens, history, reads) for size in (3, 3, 3, 0)]
        tasks = [lan.spawn(client.run, node) for client, node in zip(clients, nodes, strict=True)]
        lan.run_until(lambda: len(history) > 4)
        for _ in range(troubles):
            victims = chance.sample(range(4), chance.choice((1, 1, 2, 4)))
            is_cut = len(victims) < 4 and chance.random() < 0.5
            if is_cut:
                lan.partition([nodes[index] for index in victims])
            else:
                for index in victims:
                    lan.kill(nodes[index])
            for index in victims:
                lan.run_for(chance.choice((0.01, 1, 7)) * chance.random())
                if not is_cut:
                    nodes[index] = lan.restart(nodes[index])
                    tasks[index] = lan.spawn(clients[index].run, nodes[index])
            lan.heal()
            lan.run_for(3 * chance.random())
        for client in clients:
            client.is_over = True
        lan.run_until(lambda: all(task.finished for task in tasks), 120)
        lan.run_for(40)
        final, *others = [node.replica("LEDGER", Ledger).tokens for node in nodes]
        assert others == [final] * 3
    assert len(set(final)) == len(final) > 10
    assert all(token % 5 for token in final)
    assert all(read == final[: len(read)] for read in reads)
    assert all(final[done.before] == done.token for done in history if done.token % 5)
    for earlier, later in itertools.permutations(history, 2):
        if earlier.ended < later.began:
            assert earlier.before + bool(earlier.token % 5) <= later.before


@pytest.mark.slow
@pytest.mark.parametrize(
    ("seed", "troubles"), [(0, 10), *(pytest.param(seed, 25, marks=pytest.mark.full) for seed in range(1, 13))]
)
def test_calls_are_linearizable_under_kills_and_cuts(seed, troubles, monkeypatch):
    monkeypatch.setattr("zyre.replicas.follower.MIN_FREED_BYTES", 0)
    play(seed, troubles)


def open_all(lan, *kinds):
    nodes = [lan.node(name, store=True) for name in NAMES[: len(kinds)]]
    return nodes, [node.replica("SHOP", kind, size=len(kinds)) for node, kind in zip(nodes, kinds, strict=True)]


def stop_failed(node, text):
    with pytest.raises(zyre.ReplicaError, match=text):
        node.stop()


@dataclass
class Generous(Shop):
    def restock(self, item: str, count: int = 1) -> None:
        super().restock(item, count + 1)


@pytest.mark.parametrize("odd", range(3))
def test_only_the_member_with_another_version_stops(lan, odd):
    nodes, shops = open_all(lan, *(Generous if index == odd else Shop for index in range(3)))
    shops[odd - 1].restock("pie", 5)
    lan.run_for(10)
    with pytest.raises(zyre.ReplicaError, match=r"differs from that of .*different versions"):
        shops[odd].stock  # noqa: B018
    assert shops[odd - 1].order("pie", 1) == 1
    stop_failed(nodes[odd], "differs")
    assert lan.restart(nodes[odd]).replica("SHOP", Shop, size=3).stock == {"pie": 4}


TICKS = itertools.count()


@dataclass
class Moody(Shop):
    def restock(self, item: str, count: int = 1) -> None:
        self.stock[item] = next(TICKS)


@pytest.mark.parametrize("size", [1, 2, 3])
def test_a_method_that_is_not_deterministic_stops_all_and_its_correction_loses_no_call(lan, size):
    nodes, shops = open_all(lan, *[Moody] * size)
    shops[0].restock("pie", 5)
    lan.run_for(10)
    for node in nodes:
        stop_failed(node, "must not use the time")
    shops = [lan.restart(node).replica("SHOP", Shop, size=size, recover=True) for node in nodes]
    lan.run_for(20)
    assert [shop.stock for shop in shops] == [{"pie": 5}] * size


@pytest.mark.parametrize("size", [1, 3])
def test_a_changed_method_does_not_run_the_calls_of_a_crashed_run(lan, size):
    nodes, shops = open_all(lan, *[Shop] * size)
    shops[0].restock("pie", 5)
    for node in nodes:
        lan.kill(node)
    nodes = [lan.restart(node) for node in nodes]
    for shop in [node.replica("SHOP", Generous, size=size) for node in nodes]:
        with pytest.raises(zyre.ReplicaError, match=r"restock\(\) is in no snapshot"):
            shop.order("tart", 0)
    for node in nodes:
        stop_failed(node, "recover=True")
    for kind in Shop, Generous:
        nodes = [lan.restart(node) for node in nodes]
        shops = [node.replica("SHOP", kind, size=size) for node in nodes]
        assert [shop.stock["pie"] for shop in shops] == [5] * size
        for node in nodes:
            node.stop()


def test_async_members_sell_each_pie_once_through_a_restart(lan):
    async def sell(node, baskets):
        shop = node.replica("SHOP", Shop, size=3)
        await shop.remote(id="delivery", timeout=None).restock("pie", 9)
        return await asyncio.gather(*(shop.remote(id=basket, timeout=None).order("pie", 1) for basket in baskets))

    nodes = [lan.async_node(name, store=True) for name in NAMES]
    tasks = [lan.spawn(sell, node, [f"{node.name} {number}" for number in range(3)]) for node in nodes]
    lan.run_until(lambda: all(task.finished for task in tasks))
    assert sorted(number for task in tasks for number in task.result) == list(range(1, 10))
    lan.kill(nodes[0])
    again = lan.spawn(sell, lan.restart(nodes[0]), ["cleo 0"])
    lan.run_until(lambda: again.finished)
    assert again.result == tasks[2].result[:1]


def test_without_a_majority_a_call_raises_with_an_id_and_reads_come_from_the_disk(lan):
    nodes, shops = open_all(lan, Shop, Shop, Shop)
    shops[0].restock("pie", 5)
    lan.run_for(3)
    for node in nodes:
        lan.kill(node)
    shop = lan.restart(nodes[2]).replica("SHOP", Shop, size=3)
    assert shop.stock == {"pie": 5}
    with pytest.raises(zyre.NoMajority, match="may still be applied") as caught:
        shop.order("pie", 1)
    assert sorted(caught.value.missing) == ["ada", "bob"]
    other = lan.restart(nodes[0]).replica("SHOP", Shop, size=3)
    assert [one.remote(id=caught.value.id).order("pie", 1) for one in (other, shop)] == [1, 1]
    assert shop.stock == {"pie": 4}


def test_a_full_queue_refuses_calls_and_does_not_stop_the_replica(lan, monkeypatch):
    monkeypatch.setattr("zyre.eventlog.history._DEFAULT_WINDOW", 3)
    nodes, shops = open_all(lan, Shop, Shop, Shop)
    shops[0].restock("pie", 50)
    lan.partition(nodes[0])
    ids = []
    for _ in range(8):
        with pytest.raises(zyre.NoMajority) as caught:
            shops[0].remote(timeout=0).order("pie", 1)
        ids.append(caught.value.id)
    lan.run_for(5)
    lan.heal()
    lan.run_for(30)
    assert shops[0].order("pie", 1) == 5
    assert [shops[1].remote(id=id).order("pie", 1) for id in ids] == [1, 2, 3, 4, 6, 7, 8, 9]


def test_a_member_that_was_cut_off_gets_its_answer_from_a_snapshot(lan, monkeypatch):
    monkeypatch.setattr("zyre.replicas.follower.MIN_FREED_BYTES", 0)
    nodes, shops = open_all(lan, Shop, Shop, Shop)
    shops[0].restock("pie", 50)
    lan.partition(nodes[2])
    task = lan.spawn(lambda: shops[2].remote(id="basket", timeout=None).order("pie", 1), on=nodes[2])
    assert shops[0].remote(id="basket", timeout=60).order("pie", 1) == 1
    for _ in range(20):
        shops[1].order("pie", 1)
        lan.run_for(2)
    lan.heal()
    lan.run_until(lambda: task.finished)
    assert (task.result, shops[2].stock) == (1, {"pie": 29})


@pytest.mark.parametrize("is_open", [False, True])
def test_a_stranger_takes_part_only_if_both_sides_open_the_replica(lan, is_open):
    shop = lan.node("ada", store=True).replica("SHOP", Shop, size=1, open=is_open)
    shop.restock("pie")
    other = lan.node("eve", paired=False).replica("SHOP", Shop, open=True)
    if is_open:
        assert other.order("pie", 1) == 1
    else:
        for use in (lambda: other.stock, lambda: other.order("pie", 1)):
            with pytest.raises(zyre.NoMajority):
                use()
        assert shop.stock == {"pie": 1}
