"""A stored event log keeps what its named readers have not read, and has no default limits."""

import math
from contextlib import contextmanager

import pytest

import zyre
from tests.peers.harness import unused_port
from tests.support.nodes import maker, until
from tests.support.patience import PATIENCE
from zyre.eventlog.history import NO_LIMIT, History
from zyre.eventlog.limits_file import Limits, store_limits
from zyre.eventlog.wire import encode_records
from zyre.identity import PeerId
from zyre.support.disk.checked_text import write_checked


@pytest.fixture(params=[{}, {"order": "agreed", "size": 1}], ids=["ordinary", "agreed"])
def sales(request, tmp_path):
    @contextmanager
    def sales(**limits):
        with zyre.Node("shop", store=tmp_path / "shop.db", interface="lo", port=0) as node:
            yield node.eventlog("SALES", **request.param, **limits)

    return sales


def fill(log):
    """Append until the log refuses, and return the texts that it has accepted."""
    accepted = []
    with pytest.raises(zyre.StoreError, match="the reader 'the invoices' has not read"):  # noqa: PT012
        for number in range(100):
            assert log.append(f"{number}").wait_stored(PATIENCE)
            accepted.append(f"{number}")
    return accepted


@pytest.mark.parametrize("limit", [{"keep": 8}, {"keep_bytes": 500}], ids=["records", "bytes"])
def test_append_raises_until_the_reader_of_an_earlier_run_has_read_on(sales, limit):
    with sales(**limit) as log:
        log.reader("the invoices")
    with sales() as log:
        accepted = fill(log)
    with sales() as log:
        assert fill(log) == []
        assert [record.text for record in log.reader("the invoices").at_hand()] == accepted
        assert log.append("more").wait_stored(PATIENCE)
        assert next(log.read()).text != "0"


def test_a_deleted_reader_holds_no_records(sales):
    with sales(keep=8) as log:
        log.reader("the invoices")
        fill(log)
        for _ in range(2):
            log.delete_reader("the invoices")
        assert log.append("more").wait_stored(PATIENCE)
    with sales() as log:
        assert all(log.append("more").wait_stored(PATIENCE) for _ in range(10))


def test_records_of_other_members_are_kept_for_a_reader(tmp_path):
    with maker(port=unused_port(), interface="lo") as make:
        log = make("shop", store=tmp_path / "shop.db").eventlog("SALES", keep=4)
        reading = log.reader("invoices")
        till = make("till").eventlog("SALES")
        for number in range(20):
            till.append(f"{number}")
        until(lambda: "20 records" in repr(log))
        assert [record.text for record in reading.at_hand()] == [f"{number}" for number in range(20)]


def test_age_removes_only_what_all_readers_have_read():
    key = PeerId.parse("a" * 32), 1
    history = History(key, keep=100, size=1 << 20)
    for number in (1, 2, 3):
        history.add(encode_records("SALES", key, "shop", number, [number], [(b"sale",)]))
    history.positions = {"fast": {key: 3}, "slow": {key: 1}}
    history.trim(expiry=math.inf)
    assert (history.streams[key].trimmed, history.records, history.unread) == (1, 2, None)


NONE = NO_LIMIT, NO_LIMIT, math.inf


def test_only_a_log_without_a_store_has_default_limits(tmp_path):
    defaults = [Limits(None, None, None).complete(folder) for folder in (None, tmp_path)]
    assert defaults == [(100_000, 64 << 20, 86400), NONE]


@pytest.mark.parametrize(
    ("saved", "limits"),
    [
        ("[100000, 67108864, 86400.0]", NONE),
        ("[1000, 67108864, 86400]", (1000, NO_LIMIT, 86400)),
        ("[100000, 5000, 3600.0]", (NO_LIMIT, 5000, 3600)),
    ],
)
def test_a_store_of_version_1_loses_only_its_default_limits(tmp_path, saved, limits):
    write_checked(tmp_path / "limits", "zyre event log limits 1", saved)
    assert Limits(None, None, None).complete(tmp_path) == limits


def test_former_defaults_that_the_program_gives_are_remembered(tmp_path):
    given = 100_000, 64 << 20, 86400.0
    store_limits(Limits(*given).complete(tmp_path), tmp_path)
    for _ in range(2):
        store_limits(limits := Limits(None, None, None).complete(tmp_path), tmp_path)
        assert limits == given
