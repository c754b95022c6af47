"""No text of a program's own loggers leaves its node unless the program asks for that, and then only after filters."""

import logging
import re

import pytest

import zyre
import zyre.logs
from tests.support.nodes import until
from tests.support.patience import PATIENCE
from zyre.logs.handler import store_of
from zyre.logs.store import LineStore
from zyre.logs.uncaught_exception import add_last_words
from zyre.recording import collect

SECRET = "a long secret of this workshop"


def hide_passwords(record):
    record.msg, record.args = re.sub(r"password=\w+", "password=***", record.getMessage()), ()
    return True


class HidingRecord(logging.LogRecord):
    def getMessage(self):
        return re.sub(r"password=\w+", "password=***", super().getMessage())


def lines_seen_by(viewer):
    return [line.text for line in zyre.logs.watch(viewer, follow=False) if isinstance(line, zyre.logs.Line)]


@pytest.fixture
def log():
    """A logger of the program, which no other test shares."""
    logger = logging.Logger("shop.database")
    logger.addHandler(logging.NullHandler())
    return logger


@pytest.fixture
def new_node(port, monkeypatch):
    monkeypatch.setattr("zyre.engine.receiving.flight_recorder.FlightRecorder.is_first", True)
    return lambda name, **options: zyre.Node(name, port=port, interface="lo", secret=SECRET, **options)


@pytest.fixture
def collected(new_node, tmp_path):
    def collect_from(*names):
        with new_node("laptop") as laptop:
            for name in names:
                laptop.wait_for(name, PATIENCE)
            collect(laptop, tmp_path / "all.jsonl", last=600, following=0, timeout=PATIENCE, include_self=False)
        return (tmp_path / "all.jsonl").read_text("utf-8")

    return collect_from


@pytest.mark.slow
def test_without_a_handler_peers_learn_nothing_of_the_programs_warnings(new_node, collected, log):
    with new_node("shop"):
        log.warning("cannot reach the orders")
        logging.getLogger("zyre.shop").warning("a name below zyre does not make it a line of zyre")
        logging.getLogger("zyre").warning("a warning of zyre itself")
        history = collected("shop")
    assert "a warning of zyre itself" in history
    assert not re.search("orders|shop.database|below zyre", history)


@pytest.mark.slow
@pytest.mark.parametrize("place", ["logger", "handler", "record"])
def test_with_a_handler_peers_get_the_filtered_lines(place, new_node, collected, log):
    with new_node("shop") as shop, new_node("viewer") as viewer:
        log.addHandler(handler := zyre.logs.Handler(shop))
        handler.addFilter(lambda record: "dropped" not in record.getMessage())
        if place != "record":
            (log if place == "logger" else handler).addFilter(hide_passwords)
        kind = HidingRecord if place == "record" else logging.LogRecord
        for text in ("dropped", "password=tulip"):
            log.handle(kind(log.name, logging.WARNING, "", 0, "login with %s", (text,), None))
        viewer.wait_for("shop", PATIENCE)
        until(lambda: lines_seen_by(viewer))
        viewed = lines_seen_by(viewer)
        history = collected("shop")
    assert viewed == ["login with password=***"]
    assert re.findall(r"login with [^\"]*", history) == viewed


@pytest.mark.slow
def test_the_filters_of_zyres_own_logger_apply(new_node, collected, monkeypatch):
    own = logging.getLogger("zyre")
    monkeypatch.setattr(own, "filters", [hide_passwords, lambda record: "dropped" not in record.getMessage()])
    with new_node("shop"):
        own.warning("a job has failed with password=%s", "rose")
        own.warning("a job has failed and is dropped")
        assert set(re.findall(r"a job has failed [^\"]*", collected("shop"))) == {"a job has failed with password=***"}


@pytest.mark.slow
def test_a_node_does_not_give_away_the_warnings_of_a_private_one_in_its_process(new_node, collected):
    with new_node("shop"), new_node("vault", private=True):
        logging.getLogger("zyre").warning("a job of the vault has failed")
        assert "of the vault" not in collected("shop", "vault")


@pytest.mark.parametrize(
    ("judge", "expected"), [(hide_passwords, 2), (lambda record: False, 0), (lambda record: 1 / 0, 0)]
)
def test_the_exception_that_ends_a_program_passes_the_filters(judge, expected):
    store, handler = LineStore(lambda: 0.0), logging.Handler()
    handler.addFilter(judge)
    store.handlers.add(handler)
    add_last_words(store, ConnectionError("no login with password=" + "tulip"))
    texts = [text for line in store.since(0)[1] for text in (line.text, line.traceback)]
    assert [text.strip().endswith("password=***") for text in texts] == [True] * expected


@pytest.mark.parametrize(
    ("step", "expected"),
    [
        (lambda logger, handler: None, ["password=tulip"]),
        (lambda logger, handler: logger.addFilter(hide_passwords), ["password=***"]),
        (lambda logger, handler: logger.removeHandler(handler), []),
        (lambda logger, handler: logging.disable(), []),
    ],
    ids=["nothing", "a filter on the logger", "the handler is removed", "logging is disabled"],
)
def test_the_exception_that_ends_a_program_is_treated_like_its_other_lines(step, expected, monkeypatch):
    logger, node = logging.getLogger("shop.till"), zyre.Node(port=0, interface="lo")
    monkeypatch.setattr(logger, "handlers", [handler := zyre.logs.Handler(node)])
    monkeypatch.setattr(logger, "filters", [])
    logger.error("the first line")
    try:
        step(logger, handler)
        add_last_words(store := store_of(node), ConnectionError("no login with password=" + "tulip"))
    finally:
        logging.disable(logging.NOTSET)
    assert [line.text.split()[-1] for line in store.since(1)[1]] == expected
    node.stop()
