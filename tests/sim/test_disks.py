"""A simulated disk keeps all that a real store keeps."""

import os
import re
import threading

import pytest
from pycrdt import Text

import zyre
from tests.house.checks import modules
from zyre.testing import simulated


def area(width: int, height: int) -> int:
    return width * height


def texts(reading):
    return [record.text for record in reading.at_hand()]


def notes(node):
    return node.document("notes").get("text", type=Text)


def read_result(node):
    node.function(area)
    return node.jobs(area).ticket("first").result(timeout=60)


#: For each kind of file beside a store: a function that writes, one that reads, and what it must read.
KEPT = {
    ".states": (lambda node: node.state("STOCK").update(pie=3), lambda node: dict(node.state("STOCK")), {"pie": 3}),
    ".documents": (lambda node: notes(node).insert(0, "pie"), lambda node: str(notes(node)), "pie"),
    ".eventlogs": (
        lambda node: node.eventlog("ORDERS").append("pie").wait_stored(30),
        lambda node: texts(node.eventlog("ORDERS").read()),
        ["pie"],
    ),
    ".jobs": (lambda node: node.jobs(area, id="first").put(3, 4), read_result, 12),
}


def test_each_file_beside_a_store_has_a_test():
    sources = "".join(path.read_text("utf-8") for path in modules().values())
    assert set(re.findall(r'(?:beside_store|folder_for)\("(.+?)"', sources)) == {*KEPT, ".jobs-kept"}


@pytest.mark.parametrize("end", ["kill", "stop"])
@pytest.mark.parametrize("kind", KEPT)
def test_data_survives_a_restart(lan, kind, end):
    write, read, expected = KEPT[kind]
    node = lan.node("till", store=True)
    write(node)
    lan.run_for(0.01)
    if end == "stop":
        node.stop()
    again = lan.restart(node)
    assert again.uuid == node.uuid
    assert read(again) == expected


def test_a_keeper_resumes_the_jobs_of_its_peers(lan):
    keeper, client = lan.node("keeper", store=True), lan.node("client")
    lan.settle()
    client.jobs(area, peer="keeper").put(3, 4)
    lan.run_for(1)
    lan.kill(client)
    lan.restart(keeper)
    done = []

    @lan.node("worker").function(name="area")
    def work(width: int, height: int) -> int:
        done.append(width * height)
        return done[-1]

    lan.run_until(lambda: done)


def night(seed):
    """Agree on a record, switch all voters off, and agree on another. Returns what happened, and when."""
    with simulated(seed) as lan:
        nodes = [lan.node(f"till{number}", store=True) for number in range(3)]
        logs = [node.eventlog("ORDERS", order="agreed", size=3) for node in nodes]
        assert logs[0].append("pie").wait_agreed(30)
        for node in nodes:
            lan.kill(node)
        # Two are a majority only if they remember that they are voters.
        logs = [lan.restart(node).eventlog("ORDERS", order="agreed", size=3) for node in nodes[1:]]
        assert logs[0].append("tea").wait_agreed(30)
        agreed_at = lan.now
        lan.run_for(1)
        return [texts(log.read()) for log in logs], agreed_at


def test_voters_keep_their_votes_and_records_and_a_seed_repeats_the_run():
    first = night(1)
    assert first[0] == [["pie", "tea"]] * 2
    assert night(1) == first


def test_a_reader_goes_on_after_an_orderly_end(lan):
    node = lan.node("till", store=True)
    log = node.eventlog("ORDERS")
    log.append("pie")
    log.append("tea")
    reader = log.reader("kitchen")
    assert [reader.get(5).text, reader.get(5).text] == ["pie", "tea"]
    node.stop()
    assert "pie" not in texts(lan.restart(node).eventlog("ORDERS").reader("kitchen"))


def test_a_closed_log_can_be_opened_again(lan):
    node = lan.node("till", store=True)
    with node.eventlog("ORDERS") as log:
        log.append("pie")
    assert texts(node.eventlog("ORDERS").read()) == ["pie"]


def test_a_new_identity_gets_an_empty_disk(lan):
    node = lan.node("till", store=True)
    node.state("STOCK")["pie"] = 3
    again = lan.restart(node, same_identity=False)
    assert again.uuid != node.uuid
    assert dict(again.state("STOCK")) == {}


def test_a_broken_disk_stores_no_record_until_it_is_repaired(lan):
    node = lan.node("till", store=True)
    log = node.eventlog("ORDERS")
    lan.sims(node)[0].host.store.broken = "No space left on device"
    receipt = log.append("pie")
    with pytest.raises(zyre.StoreError, match="No space left"):
        receipt.wait_stored(30)
    lan.heal()
    lan.run_until(lambda: receipt.stored)


def test_a_path_is_refused_with_the_remedy(lan):
    with pytest.raises(zyre.UsageError, match=r"lan.node\('till', store=True\)"):
        lan.node("till", store="till.db")


def test_no_file_or_thread_is_left():
    threads = set(threading.enumerate())
    with simulated() as lan:
        node = lan.node("till", store=True)
        for write, _, _ in KEPT.values():
            write(node)
        folder = lan.sims(node)[0].host.store.folder()
        assert os.listdir(folder)
    assert not os.path.exists(folder)
    assert set(threading.enumerate()) <= threads
