"""Whatever the holder of a lock has written to shared data, the next holder reads."""

import asyncio
import random
from collections import Counter
from contextlib import suppress

import pytest

import zyre
from tests.groups.test_locks import LEASE, voters
from tests.support.nodes import in_threads, maker
from tests.support.patience import PATIENCE
from tests.support.seeds import seeds


class State:
    def __init__(self, node):
        self.data = node.state("SHOP")

    def count(self):
        return self.data.get("sold", 0)

    def add(self):
        self.data["sold"] = self.count() + 1


class Log:
    def __init__(self, node):
        self.data, self.seen = node.eventlog("SHOP"), 0
        self.reading = self.data.read()

    def count(self):
        self.seen += len(list(self.reading.at_hand()))
        return self.seen

    def add(self):
        self.data.append("sold")


class AgreedLog(Log):
    def __init__(self, node):
        self.data, self.seen = node.eventlog("SHOP", order="agreed", size=3), 0
        self.reading = self.data.read()


class Document:
    """Counts by deletions, which the version vector of Yjs does not show."""

    def __init__(self, node):
        pytest.importorskip("pycrdt", reason="the extra documents is not installed")
        self.data = node.document("SHOP", initial="x" * 1000)

    def count(self):
        return 1000 - len(self.data["text"])

    def add(self):
        del self.data["text"][0]


each_kind = pytest.mark.parametrize("kind", [State, Log, AgreedLog, Document])


def tills(lan, count=3, **options):
    nodes = [lan.node(f"till{number}", groups=["TILLS"], store=True, **options) for number in range(count)]
    lan.run_for(3)
    return nodes


def lock_of(node, **options):
    return node.group("TILLS").lock("till", lease=2, **options)


def sell(node, data, sales, **options):
    with lock_of(node, **options):
        number = data.count()
        data.add()
    sales.append(number)


@each_kind
def test_a_holder_that_was_cut_off_reads_what_it_has_missed(lan, kind):
    nodes, sales = tills(lan), []
    data = [kind(node) for node in nodes]
    lan.run_for(5)
    lan.unplug(nodes[2], 25)
    for _ in range(3):
        sell(nodes[0], data[0], sales, size=3)
    sell(nodes[2], data[2], sales, size=3)
    assert sales == [0, 1, 2, 3]


@each_kind
def test_the_writes_of_a_block_survive_a_crash_right_after_it(lan, kind):
    nodes, sales = tills(lan), []
    data = [kind(node) for node in nodes]
    lan.run_for(5)
    with lock_of(nodes[0]):
        for _ in range(5):
            data[0].add()
    lan.kill(nodes[0])
    sell(nodes[1], data[1], sales)
    assert sales == [5]


@each_kind
@pytest.mark.parametrize("lease", [2, 60])
def test_a_block_raises_if_its_writes_reach_no_majority(lan, kind, lease):
    nodes = tills(lan)
    data = [kind(node) for node in nodes]
    with pytest.raises(zyre.LockLost), nodes[0].group("TILLS").lock("till", lease=lease):  # noqa: PT012
        lan.unplug(nodes[0], 200)
        data[0].add()


@each_kind
@pytest.mark.lan
def test_real_nodes_draw_each_number_once(kind, tmp_path):
    def work(node, data):
        for _ in range(60):
            with node.group("TILLS").lock("till", lease=LEASE, size=3):
                number = data.count()
                data.add()
            sales.append(number)

    sales = []
    with maker(groups=["TILLS"], interface="lo") as start:
        nodes = [start(name, store=tmp_path / name) for name in "abc"]
        data = [kind(node) for node in nodes]
        in_threads(*(lambda one=one: work(*one) for one in zip(nodes * 2, data * 2, strict=True)))
    assert sorted(sales) == list(range(360))


@pytest.mark.lan
def test_one_lock_protects_several_kinds_of_data():
    def work(node, data):
        for _ in range(30):
            with node.group("TILLS").lock("till", lease=LEASE, size=2):
                sales.append({one.count() for one in data})
                for one in data:
                    one.add()

    sales = []
    with voters("a", "b", groups=["TILLS"]) as nodes:
        data = [[kind(node) for kind in (State, Log, Document)] for node in nodes]
        in_threads(*(lambda one=one: work(*one) for one in zip(nodes, data, strict=True)))
    assert sales == [{number} for number in range(60)]


@pytest.mark.lan
def test_tasks_draw_each_number_once(port):
    async def work(node, data):
        for _ in range(30):
            async with node.group("TILLS").lock("till", lease=LEASE, size=2):
                sales.append(data.count())
                await asyncio.sleep(0)
                data.add()
            lock = node.group("TILLS").lock("till", lease=LEASE, size=2)
            await lock.acquire(PATIENCE)
            sales.append(data.count())
            data.add()
            lock.release()

    async def main():
        options = {"port": port, "interface": "lo", "groups": ["TILLS"]}
        async with zyre.AsyncNode(**options) as one, zyre.AsyncNode(**options) as other:
            await asyncio.gather(*(work(node, State(node)) for node in (one, other, one, other)))

    sales = []
    asyncio.run(main())
    assert sales == list(range(240))


@each_kind
def test_the_writes_of_a_block_that_raises_are_protected(lan, kind):
    nodes, sales = tills(lan), []
    data = [kind(node) for node in nodes]
    lan.run_for(5)
    with pytest.raises(ZeroDivisionError), lock_of(nodes[0]):  # noqa: PT012
        data[0].add()
        data[0].add()
        1 / 0  # noqa: B018
    sell(nodes[1], data[1], sales)
    assert sales == [2]


@pytest.mark.parametrize("kind", [State, Log, Document])
@pytest.mark.parametrize("witness", ["idle", "other data", "hung"])
def test_a_member_without_the_data_delays_no_holder(lan, kind, witness):
    nodes, sales = tills(lan), []
    data = [kind(node) for node in nodes[: 3 if witness == "hung" else 2]]
    nodes[2].join("SHOP")
    if witness == "other data":
        nodes[2].state("OTHER"), nodes[2].eventlog("OTHER"), nodes[2].document("OTHER")
    lan.run_for(10)
    assert [one.count() for one in data] == [0] * len(data)
    if witness == "hung":
        lan.stall(nodes[2], 8)
    began = lan.now
    for number in range(6):
        sell(nodes[number % 2], data[number % 2], sales, size=3)
    assert (sales, lan.now < began + 1) == (list(range(6)), True)


def test_a_member_that_has_just_opened_the_data_soon_makes_up_for_a_hung_one(lan):
    nodes, sales = tills(lan, config=zyre.NodeConfig(timing=zyre.Timing.within(60))), []
    data = [State(node) for node in nodes]
    assert data[0].count() == 0
    lan.stall(nodes[2], 50)
    began = lan.now
    sell(nodes[0], data[0], sales, size=3)
    assert lan.now < began + 8


def test_a_holder_that_was_paused_cannot_overwrite_the_next_one(lan):
    nodes, sales = tills(lan), []
    data = [State(node) for node in nodes]
    with pytest.raises(zyre.LockLost), lock_of(nodes[0]):  # noqa: PT012
        lan.stall(nodes[0], 6)
        sell(nodes[1], data[1], sales)
        lan.run_for(10)
        data[0].data["sold"] = 0
    lan.run_for(10)
    assert [one.count() for one in data] == [1, 1, 1]


def test_a_program_that_has_seen_its_loss_may_write(lan):
    node, *_ = tills(lan)
    state, lock = node.state("SHOP"), lock_of(node)
    lock.acquire()
    lan.unplug(node, 3)
    lan.run_for(3)
    with pytest.raises(zyre.LockLost):
        state["status"] = "selling"
    assert not lock.held
    state["status"] = "standing by"


def test_release_raises_if_the_writes_reach_no_majority(lan):
    nodes = tills(lan)
    data, lock = [State(node) for node in nodes], lock_of(nodes[0])
    lock.acquire()
    lan.unplug(nodes[0], 5)
    data[0].add()
    with pytest.raises(zyre.LockLost):
        lock.release()
    lan.run_for(10)
    assert lock.acquire(10)


@pytest.mark.lan
def test_acquire_keeps_its_timeout_while_writes_are_missing():
    with voters("a", "b", groups=["TILLS"]) as (a, b):
        here, there = Document(a), Document(b)
        lock = a.group("TILLS").lock("till", lease=LEASE)
        with there.data.new_transaction():  # b cannot apply the next edit, nor answer after it
            here.add()
            with pytest.raises(zyre.LockTimeout, match="the document 'SHOP'"):
                in_threads(lambda: lock.acquire(2 * LEASE))
        assert not lock.held
        assert lock.acquire(PATIENCE)
        lock.release()


@pytest.mark.slow
def test_a_lock_protects_the_state_of_a_large_group(lan):
    config = zyre.NodeConfig(limits=zyre.Limits(mesh=8))
    nodes, sales = tills(lan, 30, config=config), []
    data = [State(node) for node in nodes]
    lan.run_for(30)
    assert data[0].data._content._sync.routes.is_tree
    for number in range(6):
        sell(nodes[number * 5], data[number * 5], sales)
    assert sales == list(range(6))


@pytest.mark.parametrize("size", [None, 3])
@pytest.mark.parametrize("seed", seeds(range(100)))
def test_no_pie_is_sold_twice_under_random_faults(lan, seed, size):
    """Three tills try to sell 3,000 pies of 2,500. A kill or a lost lock may waste one."""
    chance, sold, tries = random.Random(seed), [], Counter()
    stock, wanted = (2500, 1000) if seed else (250, 100)

    def work(index):
        state, lock = nodes[index].state("SHOP"), lock_of(nodes[index], **({"size": size} if size else {}))
        while tries[index] < wanted:
            with suppress(zyre.LockLost, zyre.Conflict, zyre.Timeout):
                with lock:
                    if left := state.get("stock", stock):
                        state["stock"] = left - 1
                tries[index] += 1
                sold.extend([left] if left else [])
            lan.sleep(chance.uniform(0, 200 / wanted))

    nodes = tills(lan)
    tasks = [lan.spawn(work, index, on=node) for index, node in enumerate(nodes)]
    for _ in range(12):
        lan.run_for(chance.uniform(2, 12))
        index, seconds = chance.randrange(3), chance.choice((0.3, 3, 12))
        if (fault := chance.choice((lan.unplug, lan.stall, None))) is not None:
            fault(nodes[index], seconds)
            lan.run_for(seconds)
        else:
            lan.kill(nodes[index])
            nodes[index] = lan.restart(nodes[index])
            tasks[index] = lan.spawn(work, index, on=nodes[index])
    lan.run_until(lambda: all(task.finished for task in tasks), 2000)
    assert [pie for pie, count in Counter(sold).items() if count > 1] == []
    assert stock - 24 <= len(sold) <= stock
