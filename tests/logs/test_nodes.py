"""Views of real and simulated nodes."""

import asyncio
import gc
import logging
import logging.config
import time

import pytest

import zyre.logs
from tests.support.nodes import meeting, until, unused_port
from tests.support.patience import PATIENCE
from zyre.logs import Line, Private
from zyre.logs.handler import store_of


def read(view, count):
    """The next lines of a view, without remarks."""
    found = []
    deadline = time.monotonic() + PATIENCE
    while len(found) < count:
        entries = view.read(max(0.0, deadline - time.monotonic()))
        found += [entry for entry in entries if isinstance(entry, Line)]
    return found


@pytest.fixture
def pair():
    """A node whose root logger has a handler, and a viewer."""
    with meeting("cam2", "viewer") as (node, viewer):
        zyre.logs.install(node)
        yield node, viewer


def test_lines_have_the_time_of_the_cluster_and_the_last_one_arrives(lan):
    node, viewer = lan.node("cam2"), lan.node("viewer")
    handler = zyre.logs.Handler(node)
    with zyre.logs.watch(viewer) as view:
        lan.run_for(10)
        handler.handle(logging.makeLogRecord({"msg": "no lens", "levelno": 20, "name": "lens"}))
        logged, error = node.clock.now(), node.clock.error
        node.stop()
        (line,) = view.read(1)
    assert error < line.error < 0.1
    assert line.time == pytest.approx(logged, abs=line.error)
    with pytest.raises(zyre.NodeStopped):
        view.read(1)


def test_levels_and_configurations_while_a_viewer_looks(pair):
    _, viewer = pair
    log = logging.getLogger("lens")
    log.warning("first")
    with zyre.logs.watch(viewer, level="debug") as view:
        assert read(view, 1)[0].text == "first"
        until(lambda: log.isEnabledFor(logging.DEBUG), "the lower level")
        log.debug("details")
        line = read(view, 1)[0]
        assert (line.name, line.level_name, line.logger, line.text) == ("cam2", "DEBUG", "lens", "details")
        assert line.error < PATIENCE
        assert abs(line.local_time - time.time()) < 2 * PATIENCE
        logging.config.dictConfig(
            {"version": 1, "disable_existing_loggers": False, "root": {"level": "ERROR", "handlers": []}}
        )
        until(lambda: logging.root.handlers and log.isEnabledFor(logging.DEBUG), "the return of handler and level")
        log.debug("more")
        assert read(view, 1)[0].text == "more"
    until(lambda: logging.root.level == logging.ERROR, "the program's own level")


def test_a_view_without_later_lines_ends(pair):
    _, viewer = pair
    for number in range(20):
        logging.warning("line %d", number)
    with zyre.logs.watch(viewer, follow=False, last=3) as view:
        assert [entry.text for entry in view] == ["line 17", "line 18", "line 19"]

    async def read_all():
        with zyre.logs.watch(viewer, "CAM?", "none", follow=False, text="line 1") as view:
            return [entry.text async for entry in view]

    assert len(asyncio.run(read_all())) == 10


def test_a_view_without_later_lines_waits_for_a_slow_node(lan):
    node, viewer = lan.node("cam2"), lan.node("viewer")
    viewer.clock.now()
    lan.run_for(10)
    with zyre.logs.watch(viewer, follow=False) as view:
        lan.run_for(1.6)
        assert not view.is_gathered
        zyre.logs.Handler(node).handle(logging.makeLogRecord({"msg": "no lens", "levelno": 20, "name": "lens"}))
        assert [entry.text for entry in view] == ["no lens"]


def test_only_members_of_a_secured_cluster_see_lines():
    secret = "4fjx-k2wq-ngt7-uzqa-l5ob-3d6m-ry2e-vhcp"
    port = unused_port()
    log = logging.getLogger("secured")
    with (
        meeting("cam2", "member", port=port, secret=secret) as (node, member),
        zyre.Node("outsider", port=port, interface="lo") as outsider,
        zyre.Node("other secret", port=port, interface="lo", secret=secret.replace("4", "5")) as other,
    ):
        log.addHandler(handler := zyre.logs.Handler(node))
        log.warning("the code is 4711")
        outsider.connect(node.endpoint)
        views = [zyre.logs.watch(viewer, follow=False) for viewer in (member, outsider, other)]
        seen, *others = [list(view) for view in views]
        assert others == [[], []]
        assert [entry.text for entry in seen] == ["the code is 4711"]
        log.removeHandler(handler)


def test_private_nodes_show_that_they_are_private(port):
    log = logging.getLogger("vault")
    with (
        zyre.Node("viewer", port=port, interface="lo") as viewer,
        zyre.Node("vault", port=port, interface="lo", private=True) as vault,
    ):
        log.addHandler(handler := zyre.logs.Handler(vault))
        log.warning("secret")
        until(lambda: vault.uuid in viewer.peers, "the nodes have met")
        with zyre.logs.watch(viewer, follow=False) as view:
            assert list(view) == [Private(vault.uuid, "vault")]
        log.removeHandler(handler)


def test_wrong_arguments_are_refused(pair):
    _, viewer = pair
    for wrong in ({"last": -1}, {"last": 1.5}, {"level": "loud"}, {"logger": logging.getLogger("lens")}):
        with pytest.raises(zyre.InvalidConfig):
            zyre.logs.watch(viewer, **wrong)
    with pytest.raises(zyre.InvalidConfig):
        zyre.logs.watch(viewer, ["cam*"])
    with pytest.raises(zyre.NodeNotStarted):
        zyre.logs.watch(zyre.Node("new", port=0, interface="lo"))


def test_a_handler_can_be_older_than_the_start_and_outlive_the_node(port):
    log = logging.getLogger("early")
    node = zyre.Node("early", port=port, interface="lo")
    log.addHandler(handler := zyre.logs.Handler(node))
    log.warning("before the start")
    with zyre.Node("viewer", port=port, interface="lo") as viewer, zyre.logs.watch(viewer) as view:
        node.start()
        assert read(view, 1)[0].text == "before the start"
        store = store_of(node)
        del node  # forgotten, and so stopped; one collection does nothing while another thread collects
        until(lambda: (gc.collect(), not store.is_open)[1], "the end of the forgotten node")
    log.warning("after the end")
    assert store.since(0)[1] == []
    log.removeHandler(handler)


def test_a_record_of_another_program_hides_no_other_lines(lan):
    """``makeLogRecord`` allows records without a name. Viewers refused all lines that were sent with such a record."""
    handler = zyre.logs.Handler(lan.node("ada"))
    for text, name, level in (("before", "lens", 20), ("foreign", None, 20.0), ("after", "lens", 20)):
        handler.handle(logging.makeLogRecord({"msg": text, "name": name, "levelno": level}))
    assert [line.text for line in zyre.logs.watch(lan.node("ben"), follow=False)] == ["before", "foreign", "after"]


@pytest.mark.parametrize("is_async", [True, False])
def test_viewers_see_the_exception_that_stops_a_node(is_async):
    """Python prints it to standard error only, after the node has stopped."""
    options = {"port": unused_port(), "interface": "lo"}

    def work(node):
        zyre.logs.Handler(node).handle(
            logging.makeLogRecord({"msg": "begin", "levelno": 20, "levelname": "INFO", "name": "lens"})
        )
        assert read(view, 1)[0].text == "begin"
        raise RuntimeError("no lens")

    def run():
        with zyre.Node("cam2", **options) as node:
            work(node)

    async def run_async():
        async with zyre.AsyncNode("cam2", **options) as node:
            work(node)

    with zyre.Node("viewer", **options) as viewer, zyre.logs.watch(viewer) as view:
        with pytest.raises(RuntimeError, match="no lens"):
            asyncio.run(run_async()) if is_async else run()
        (line,) = read(view, 1)
    assert line.text == "the node stops after an exception: RuntimeError: no lens"
    assert "raise RuntimeError" in line.traceback
