"""Replicas on real nodes, with real files."""

import asyncio
import shutil
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from dataclasses import dataclass

import pytest

import zyre
from tests.peers.harness import unused_port
from tests.replicas.shops import Shop, SoldOut
from tests.support.nodes import until
from tests.support.patience import PATIENCE


@pytest.fixture
def start(tmp_path):
    """Start nodes of one cluster. They are stopped at the end."""
    port = unused_port()
    with ExitStack() as stack:
        yield lambda name: stack.enter_context(zyre.Node(name, interface="lo", port=port, store=tmp_path / name))


@pytest.fixture
def often(monkeypatch):
    monkeypatch.setattr("zyre.replicas.follower.MAX_CALLS", 20)
    monkeypatch.setattr("zyre.replicas.follower.MIN_FREED_BYTES", 0)


def shop_on(node, size=1, kind=Shop):
    return node.replica("SHOP", kind, size=size).remote(timeout=PATIENCE)


def test_calls_reads_and_a_restart(start):
    node = start("ada")
    shop = shop_on(node)
    shop.restock("pie", count=2)
    assert (shop.remote(id=7).order("pie", 1), shop.stock, shop.total) == (1, {"pie": 1}, 1)
    with pytest.raises(SoldOut, match="only 1 of pie"):
        shop.remote(id="large").order("pie", 2)
    with pytest.raises(zyre.UsageError, match="count"):
        shop.order("pie", "two")
    with pytest.raises(zyre.InvalidConfig, match="id='7' for another call"):
        shop.remote(id=7).order("tart", 1)
    for change in (lambda: shop.stock.clear(), lambda: setattr(shop, "last", 0)):
        with pytest.raises(zyre.InvalidType, match="only the methods"):
            change()
    changes = shop.changes()
    assert next(changes) == Shop({"pie": 1}, {1: ("pie", 1)}, 1)
    shop.restock("pie", 5)
    assert next(changes).stock == {"pie": 6}
    node.stop()
    assert list(changes) == []
    shop = shop_on(start("ada"))
    assert (shop.stock, shop.remote(id=7).order("pie", 1)) == ({"pie": 6}, 1)
    with pytest.raises(SoldOut, match="only 1 of pie"):
        shop.remote(id="large").order("pie", 2)


def test_a_replica_leaves_the_event_log_of_its_name_alone(start, often):
    node = start("ada")
    log = node.eventlog("SHOP", order="agreed", size=1)
    assert log.append("opened").wait_agreed(PATIENCE)
    shop = shop_on(node)
    for _ in range(30):
        shop.restock("pie")
    shop.close()
    with pytest.raises(zyre.ObjectClosed, match="replica"):
        shop.restock("pie")
    assert [record.value for record in log.read().at_hand()] == ["opened"]


@dataclass
class Dearer(Shop):
    takings: int = 0

    def restock(self, item: str, count: int = 1) -> None:
        raise StopIteration(item)


def test_a_changed_class_does_not_repeat_the_calls_of_an_orderly_run(start):
    with shop_on(start("ada")) as shop:
        shop.restock("pie", 3)
    shop._node.stop()
    shop = shop_on(start("ada"), kind=Dearer)
    assert (shop.stock, shop.takings) == ({"pie": 3}, 0)
    with pytest.raises(StopIteration):
        shop.restock("pie")


@pytest.mark.parametrize("share", [0, 0.3])
def test_a_sole_voter_with_a_damaged_end_of_its_log_gives_no_number_twice(start, tmp_path, share):
    with start("ada") as node:
        shop = shop_on(node)
        shop.restock("pie", 100)
        assert [shop.order("pie", 1) for _ in range(50)][-1] == 50
    [file] = tmp_path.glob("ada.eventlogs/*/*.agreed")
    file.write_bytes(file.read_bytes()[: int(share * file.stat().st_size)])
    for _ in range(2):
        with start("ada") as node, pytest.raises(zyre.StoreError, match=r"calls may be lost.*recover=True"):
            shop_on(node)
    last = start("ada").replica("SHOP", Shop, size=1, recover=True).remote(timeout=PATIENCE).last
    assert (last > 0, last < 50) == (share > 0, True)


def test_an_async_node_awaits_calls_and_reads(tmp_path):
    async def main():
        async with zyre.AsyncNode("ada", interface="lo", port=unused_port(), store=tmp_path / "ada") as node:
            async with node.replica("SHOP", Shop, size=1).remote(timeout=PATIENCE) as shop:
                await shop.restock("pie", 20)
                numbers = await asyncio.gather(*(shop.call(Shop.order, "pie", 1) for _ in range(20)))
                assert sorted(numbers) == list(range(1, 21))
                with pytest.raises(SoldOut):
                    await shop.order("pie", 1)
                assert (await shop.stock, await shop.total, (await shop.read()).last) == ({"pie": 0}, 0, 20)
                changes = shop.changes()
                assert (await anext(changes)).last == 20
            assert [state async for state in changes] == []

    asyncio.run(main())


@pytest.mark.slow
def test_members_that_are_new_or_far_behind_get_a_snapshot(start, often, tmp_path):
    nodes = [start(name) for name in ("ada", "bob", "cleo")]
    ada, bob, cleo = [shop_on(node, 3) for node in nodes]
    cleo.remote(id="first").restock("pie", 1000)
    nodes[2].stop()
    with ThreadPoolExecutor(4) as pool:
        numbers = list(pool.map(lambda shop: shop.order("pie", 1), [ada, bob] * 150))
    assert sorted(numbers) == list(range(1, 301))
    for name in ("ada", "bob"):
        folder = tmp_path / f"{name}.eventlogs"
        until(lambda folder=folder: not list(folder.glob("*/000000000001.agreed")), "the deletion of old calls")
    cleo, dora = shop_on(start("cleo"), 3), shop_on(start("dora"), 0)
    dora.remote(id="first").restock("pie", 1000)
    assert cleo.stock == dora.stock == {"pie": 700}
    nodes[1].stop()
    assert dora.replace_voter("bob", PATIENCE)
    nodes[0].stop()
    assert dora.order("pie", 1) == 301


@pytest.mark.slow
def test_a_crash_at_each_step_of_a_deletion_loses_nothing(start, often, tmp_path, monkeypatch):
    """Copies the files before and after each sync and each deletion, and starts a node on each copy."""
    from zyre.eventlog import log_files
    from zyre.eventlog.agreed import disk

    confirmed, images = 0, []

    def with_images(function, is_wanted):
        def step(argument):
            if is_wanted():
                images.append((confirmed, shutil.copytree(tmp_path / "ada.eventlogs", tmp_path / f"{len(images)}")))
            return function(argument)

        return step

    def has_new_file():
        newest = max((tmp_path / "ada.eventlogs").glob("*/*.agreed"))
        return confirmed > 0 and newest.stat().st_size < 400

    node = start("ada")
    shop = shop_on(node)
    with monkeypatch.context() as patch:
        patch.setattr(disk, "sync", with_images(disk.sync, has_new_file))
        patch.setattr(log_files, "sync", with_images(log_files.sync, lambda: True))
        patch.setattr(log_files, "remove_file", with_images(log_files.remove_file, lambda: True))
        for _ in range(70):
            shop.restock("pie")
            confirmed += 1
        node.stop()
    assert len(images) > 5
    for number, (least, image) in enumerate(images):
        image.rename(tmp_path / f"copy{number}.eventlogs")
        with start(f"copy{number}") as node:
            assert least <= shop_on(node).stock["pie"] <= 70


@pytest.mark.slow
@pytest.mark.full
@pytest.mark.timeout(1800)
def test_a_million_calls_leave_few_files_and_few_calls_to_repeat(tmp_path, monkeypatch):
    def open_node():
        return zyre.AsyncNode("ada", interface="lo", port=unused_port(), store=tmp_path / "ada")

    async def main():
        async with open_node() as node:
            shop = node.replica("SHOP", Shop, size=1).remote(timeout=None)
            for _ in range(1000):
                await asyncio.gather(*(shop.restock("pie") for _ in range(1000)))
            shutil.copytree(tmp_path / "ada.eventlogs", tmp_path / "crashed", ignore_dangling_symlinks=True)
        shutil.rmtree(tmp_path / "ada.eventlogs")
        (tmp_path / "crashed").rename(tmp_path / "ada.eventlogs")
        assert sum(path.stat().st_size for path in tmp_path.glob("ada.eventlogs/*/*")) < 16_000_000
        async with open_node() as node:
            shop = node.replica("SHOP", Shop, size=1).remote(timeout=None)
            assert await shop.stock == {"pie": 1_000_000}
            assert shop._member._follower.machine.changes < 25_000

    asyncio.run(main())
