"""The handler, without a viewer: it keeps lines in bounded memory, and never disturbs the program."""

import itertools
import logging
import logging.config
import os
import signal
import threading

import pytest

import zyre.logs
from tests.support.nodes import in_threads, until
from tests.support.patience import PATIENCE
from zyre.logs import handler as handler_module
from zyre.logs.handler import store_of
from zyre.logs.store import LineStore
from zyre.logs.uncaught_exception import add_last_words


@pytest.fixture
def node():
    with zyre.Node("cam2", port=0, interface="lo") as node:
        yield node


@pytest.fixture
def log(node):
    """A logger with a handler of the node."""
    logger = logging.getLogger("lens")
    logger.setLevel(logging.INFO)
    logger.addHandler(zyre.logs.Handler(node))
    logger.propagate = False
    yield logger
    logger.propagate = True
    logger.setLevel(logging.NOTSET)
    logger.handlers.clear()


def kept(node):
    return [(line.level_name, line.text) for line in store_of(node).since(0)[1]]


def test_arguments_are_inserted_later_unless_they_can_change(node, log):
    log.info("temperature %d °C of %s", 71, "lens")
    log.info("%(a)s and %(b)r", {"a": 1, "b": "two"})
    things = [1]
    log.info("seen %s", things)
    things.append(2)
    log.warning(things)
    lines = store_of(node).since(0)[1]
    assert lines[0].arguments == (71, "lens")
    assert [line.text for line in lines] == ["temperature 71 °C of lens", "1 and 'two'", "seen [1]", "[1, 2]"]


def test_warnings_are_kept_in_a_program_without_a_last_resort(node, log, monkeypatch):
    monkeypatch.setattr(logging, "lastResort", None)
    log.handlers = [zyre.logs.Handler(node)]
    log.warning("hot")
    assert kept(node) == [("WARNING", "hot")]


def test_a_program_without_other_handlers_still_prints_each_warning_once(node, log, capsys):
    log.handlers = [zyre.logs.Handler(node) for _ in range(3)]
    log.warning("hot")
    log.handlers.append(logging.NullHandler())
    log.warning("handled by the program")
    assert capsys.readouterr().err == "hot\n"


def test_long_texts_keep_their_beginning_and_long_tracebacks_their_end(node, log):
    longest = "x" * 16_384
    for text in (longest, f"{longest}!"):
        log.handle(log.makeRecord("lens", logging.INFO, "", 0, "%s", (text,), None, sinfo=text))
    whole, cut = [(line.text, line.traceback) for line in store_of(node).since(0)[1]]
    assert (whole, cut) == ((longest, longest), (f"{longest}… (16,385 characters)", f"...\n{longest[1:]}!"))


@pytest.mark.parametrize(
    ("error", "texts"),
    [
        (None, []),
        (KeyboardInterrupt(), []),
        (SystemExit(3), []),
        (SystemExit("no lens"), ["the program ends: no lens"]),
    ],
)
def test_an_exit_has_last_words_only_if_it_names_a_reason(error, texts, monkeypatch):
    monkeypatch.setattr("sys.last_value", ValueError("a mistake at the interactive prompt"), raising=False)
    add_last_words(store := LineStore(lambda: 0.0), error)
    assert [line.text for line in store.since(0)[1]] == texts


def test_no_record_raises_an_exception(node, log):
    class Broken:
        def __str__(self):
            raise RuntimeError("no text")

    log.handlers = [one for one in log.handlers if isinstance(one, zyre.logs.Handler)]  # not pytest's, which raises
    log.info("of %s", Broken())
    log.info(Broken())
    log.info("%d", "no number")
    log.info("%s %s", 1)
    log.info("%d", 10**5000)
    log.handle(logging.makeLogRecord({"msg": "%s", "args": 5, "name": None, "levelno": 20}))
    log.handlers[0].addFilter(lambda record: 1 / 0)
    log.info("lost")
    texts = [text for _, text in kept(node)]
    assert texts[:3] == [
        "of %s (its arguments cannot be shown: RuntimeError)",
        "Broken (its arguments cannot be shown: RuntimeError)",
        "%d ('no number',)",
    ]
    assert len(texts) == 6


def test_memory_is_bounded(node, log):
    log.info("x" * 10_000_000)
    log.info("%s", "y" * 10_000_000)
    assert [len(text) for _, text in kept(node)] == [16_409, 16_409]
    for number in range(8000):
        log.info("line %d", number)
    first, lines = store_of(node).since(0)
    assert first + len(lines) == 8002
    assert lines[-1].text == "line 7999"
    assert 4000 < len(lines) < 6000
    assert sum(line.size for line in lines) <= 1 << 20


def test_old_lines_are_dropped():
    now = 0.0
    store = LineStore(lambda: now)
    for _ in range(3000):
        store.add(20, "INFO", "lens", "line", None, "", 4)
        now += 1.0
    assert store._first == 2399  # also while no viewer asks
    first, lines = store.since(0)
    assert (first, len(lines)) == (2400, 600)
    assert store.since(2999)[0] == 2999
    assert store.since(3000) == (3000, [])
    now += 601.0
    assert store.since(5) == (3000, [])
    store.add(20, "INFO", "lens", "as large as the store", None, "", (1 << 20) - 200)
    assert len(store.since(0)[1]) == 1


def test_many_threads_log_at_once(node, log):
    def work():
        for number in range(500):
            log.info("%d", number)

    in_threads(*[work] * 8)
    first, lines = store_of(node).since(0)
    assert (first, len(lines)) == (0, 4000)
    assert all(one.time <= other.time for one, other in itertools.pairwise(lines))


@pytest.mark.not_on_windows("has no interval timers")
def test_signal_handlers_may_log(node, log):
    """They interrupt a thread that is logging, also while it has the lock."""
    seen = 0

    def on_alarm(number, frame):
        nonlocal seen
        seen += 1
        log.info("alarm")

    before = signal.signal(signal.SIGALRM, on_alarm)
    try:
        written = 0
        while seen < 200:
            signal.setitimer(signal.ITIMER_REAL, (written % 100 + 1) * 1e-6)
            log.info("%s", "x" * 500)
            written += 1
    finally:
        signal.setitimer(signal.ITIMER_REAL, 0)
        signal.signal(signal.SIGALRM, before)
    first, lines = store_of(node).since(0)
    assert first + len(lines) == written + seen
    assert sum(line.size for line in lines) <= 1 << 20


def test_lines_that_viewing_causes_are_not_kept(node, log):
    record = logging.getLogger("zyre").makeRecord
    for level in (logging.DEBUG, logging.WARNING):
        log.handle(record("zyre", level, __file__, 1, "about a message", None, None))
    assert kept(node) == [("WARNING", "about a message")]


@pytest.mark.not_on_windows("has no fork")
def test_a_forked_process_has_no_lines(node, log):
    log.info("of the parent")
    reader, writer = os.pipe()
    child = os.fork()
    if not child:
        try:
            log.info("of the child")
            os.write(writer, repr(kept(node)).encode())
        finally:
            os._exit(0)
    os.waitpid(child, 0)
    os.close(writer)
    with os.fdopen(reader) as pipe:
        assert pipe.read() == "[]"
    assert kept(node) == [("INFO", "of the parent")]


def test_a_stopped_node_and_a_private_one_keep_nothing(log):
    with zyre.Node("vault", port=0, interface="lo", private=True) as private:
        log.addHandler(zyre.logs.Handler(private))
        log.info("secret")
        assert kept(private) == []
    with zyre.Node("short", port=0, interface="lo") as short:
        log.addHandler(zyre.logs.Handler(short))
        log.info("line")
        assert kept(short) == [("INFO", "line")]
    until(lambda: kept(short) == [], "the end of the service")
    log.info("later")
    assert kept(short) == []


def test_a_node_that_stops_at_once_keeps_nothing(log, monkeypatch):
    """The handler kept its lines without end if the node had stopped before the service began."""
    serve, has_stopped = handler_module._serve, threading.Event()
    monkeypatch.setattr(handler_module, "_serve", lambda *of: has_stopped.wait(PATIENCE) and serve(*of))
    with zyre.Node("short", port=0, interface="lo") as short:
        log.addHandler(zyre.logs.Handler(short))
        log.info("line")
    has_stopped.set()
    until(lambda: kept(short) == [], "the end of the service")


def test_install_adds_one_handler(node):
    handler = zyre.logs.install(node)
    assert zyre.logs.install(node, "ERROR") is handler
    assert handler.level == logging.ERROR
    assert logging.root.handlers.count(handler) == 1


def test_install_removes_the_handlers_of_stopped_nodes(node):
    handlers = []
    for _ in range(3):
        with zyre.Node("earlier", port=0, interface="lo") as earlier:
            handlers.append(zyre.logs.install(earlier))
        until(lambda: not handlers[-1]._store.is_open, "the end of the store")
    handlers.append(zyre.logs.install(node))
    assert [one for one in logging.root.handlers if one in handlers] == handlers[-1:]


def configure(**handlers):
    root = {"level": "WARNING", "handlers": list(handlers)}
    logging.config.dictConfig({"version": 1, "disable_existing_loggers": False, "handlers": handlers, "root": root})


def test_the_handler_survives_a_new_configuration(node):
    """A configuration of the module logging removes all handlers."""
    handler = zyre.logs.install(node)

    def force():
        logging.basicConfig(force=True, level="INFO", handlers=[logging.NullHandler()])

    # After the first configuration, the module logging does not know the handler.
    for change in (configure, configure, force, configure):
        change()
        until(lambda: handler in logging.root.handlers, "the return of the handler")
    logging.getLogger("lens.after").warning("still here")
    assert kept(node) == [("WARNING", "still here")]
    logging.root.removeHandler(handler)
    handler.close()
    assert handler not in logging.root.handlers


def test_the_handler_survives_configurations_that_follow_each_other(node, monkeypatch):
    """The second one came when the handler was back at its logger, but not yet in the list of all handlers."""
    handler = zyre.logs.install(node)
    add = logging._addHandlerRef
    configured = threading.Event()

    def add_late(one):
        configured.wait(0.2)
        add(one)

    configure()
    until(lambda: handler in logging.root.handlers, "the return of the handler")
    monkeypatch.setattr(logging, "_addHandlerRef", add_late)
    configure()
    until(lambda: handler in logging.root.handlers, "the second return of the handler")
    configure()
    configured.set()
    until(lambda: handler in logging.root.handlers, "the third return of the handler")


def test_a_handler_can_be_created_by_a_configuration(node):
    """The lock of the module logging is taken then, and threads of the node may wait for it."""
    stop = threading.Event()

    def log_as_the_node():
        number = 0
        while not stop.is_set():
            number += 1
            with node._host.calling("test"):  # the node's lock
                logging.getLogger(f"zyre.test{number % 500}").debug("a new logger waits for the lock of logging")

    def configure_often():
        try:
            for _ in range(50):
                configure(zyre={"()": lambda: zyre.logs.Handler(node)})
        finally:
            stop.set()

    in_threads(log_as_the_node, configure_often)
    until(lambda: sum(isinstance(one, zyre.logs.Handler) for one in logging.root.handlers) == 1, "a single handler")
