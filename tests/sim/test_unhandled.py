"""An exception that no code handles fails the test, and so does a thread that races with the simulation."""

import re
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress

import pytest
from pycrdt import Text

import zyre
import zyre_pytest
from tests.house.checks import modules, package
from zyre.services import Service, start
from zyre.testing import simulated


def fail(*arguments):
    raise KeyError("pie")


def order(count: int) -> int:
    raise KeyError("pie")


def items():
    yield 1
    raise KeyError("pie")


def subscription(own, other, lan):
    own.subscribe("orders")(fail)
    lan.settle()
    other.publish("orders", 1)


def state(own, other, lan):
    own.state("STOCK").on_change(fail)
    other.state("STOCK")["pie"] = 1


def log(own, other, lan):
    own.eventlog("ORDERS").on_record(fail)
    other.eventlog("ORDERS").append("pie")


def leader(own, other, lan):
    own.group("TILLS").on_leader(fail)
    own.group("TILLS").contest()


def document(own, other, lan):
    own.document("notes").get("text", type=Text).observe(lambda event: fail())
    other.document("notes").get("text", type=Text).insert(0, "pie")


def custom_service(own, other, lan):
    class Failing(Service):
        def greet(self, peer):
            fail()

    return [start(node, Failing(), "TALK") for node in (own, other)]


def function_of_a_caller_that_gave_up(own, other, lan):
    own.function(lambda: (lan.sleep(3), fail()), name="slow")
    with suppress(zyre.Timeout):
        other.remote("slow", timeout=2)()


def job_of_a_function(own, other, lan):
    own.function(order)
    return other.jobs(order).put(1)


def job_of_a_worker(own, other, lan):
    lan.spawn(lambda: own.jobs("RENDER").work(fail))
    return other.jobs("RENDER").put("kitchen")


def discarded_results(own, other, lan):
    own.function(order)
    lan.node("third").function(lambda count: count, name="order")
    lan.settle()
    other.remote(order, all=True)(1)


PLACES = (subscription, state, log, leader, document, custom_service, function_of_a_caller_that_gave_up)
JOBS = (job_of_a_function, job_of_a_worker)


def run(place, *allowed):
    with simulated(1) as lan:
        lan.allow(*allowed)
        kept = place(lan.node("own"), lan.node("other"), lan)
        lan.run_for(30)
        del kept


@pytest.mark.parametrize("place", [*PLACES, *JOBS, discarded_results])
def test_an_exception_that_no_code_gets_fails_the_test(place):
    with pytest.raises(Exception, match=r"(?s)pie.*No code has handled.*lan\.allow") as caught:
        run(place)
    run(place, caught.type)


#: The packages that need real sockets, files or processes.
REAL = {"bridge", "cli", "devices", "engine", "filemq", "files", "localsend", "pyre", "share", "triggers", "web"}
#: Modules that log an exception, and why they need not note it.
EXEMPT = {
    "functions.offering": "the dispatcher notes it",
    "jobs.job": "its callers note it, or the program has caught it",
    "services.ending": "the end raises Unfinished with it",
    "services.meeting.first_messages": "calls no code of the program",
    "services.on_demand": "calls no code of the program",
    "services.runner": "calls no code of the program",
    "waiting.handlers": "the reader gets the first exception",
    "waiting.watchdog": "calls no code of the program",
}


def test_each_module_that_logs_an_exception_notes_it():
    sources = {module: path.read_text("utf-8") for module, path in modules().items() if package(module) not in REAL}
    logging = {module for module, source in sources.items() if re.search(r"_log\.exception\(|exc_info=", source)}
    assert {module for module in logging if not re.search(r"note_raised\(|on_error\(", sources[module])} == {*EXEMPT}


def test_an_exception_that_its_caller_gets_is_handled(lan):
    own, other = lan.node("own"), lan.node("other")
    own.function(order, traceback=True)
    own.function(items)
    for node in (own, other):
        with pytest.raises(zyre.ServiceError):
            node.remote(order)(1)
        with pytest.raises(zyre.ServiceError):
            list(node.remote(items)())
    with pytest.raises(zyre.JobFailed):
        other.jobs(order, peer="own").put(1).result(60)


@pytest.mark.parametrize("place", JOBS)
def test_a_failed_job_is_handled_when_the_program_looks_at_it(lan, place):
    ticket = place(lan.node("own"), lan.node("other"), lan)
    with pytest.raises(zyre.JobFailed):
        ticket.result(60)
    ticket = place(lan.node("own"), lan.node("other"), lan)
    lan.run_until(lambda: ticket.info.state == "failed")


def test_a_later_try_makes_up_for_a_failed_one(lan):
    node, tries = lan.node("own"), []
    node.function(lambda count: tries.append(count) or len(tries) > 1 or fail(), name="order")
    node.jobs(order, tries=2).put(1)
    lan.run_until(lambda: len(tries) == 2)
    lan.run_for(1)


def test_a_caller_cannot_hide_a_failed_assert(lan):
    own, other = lan.node("own"), lan.node("other")

    @own.function
    def order(count: int):
        assert count == 2

    with pytest.raises(AssertionError, match="1 == 2"), suppress(zyre.ServiceError):
        other.remote("order")(1)


def test_the_fixture_fails_the_test_itself(lan, request):
    job_of_a_function(lan.node("own"), lan.node("other"), lan)
    lan.run_for(30)

    with pytest.raises(KeyError, match="pie"):
        zyre_pytest.pytest_runtest_call(request.node)
    lan.allow(KeyError)


USES = {
    "publish": lambda node, lan: node.publish("orders", 1),
    "shout": lambda node, lan: node.shout("TILLS", "pie"),
    "subscribe": lambda node, lan: node.subscribe("orders"),
    "recv": lambda node, lan: node.recv(1),
    "call": lambda node, lan: node.remote(order)(1),
    "state": lambda node, lan: node.state("STOCK"),
    "sleep": lambda node, lan: lan.sleep(1),
    "run_for": lambda node, lan: lan.run_for(1),
}


@pytest.mark.parametrize("use", USES.values(), ids=USES)
def test_a_plain_thread_is_told_what_to_use(lan, use):
    node = lan.node("till")
    with ThreadPoolExecutor() as pool, pytest.raises(zyre.UsageError, match=r"lan\.spawn\(function, node\)"):
        pool.submit(use, node, lan).result(60)


def test_a_thread_that_a_program_starts_is_refused_too(lan):
    errors = []

    def publish(node):
        try:
            node.publish("orders", 1)
        except zyre.UsageError as error:
            errors.append(error)

    def program(node):
        thread = threading.Thread(target=publish, args=(node,))
        thread.start()
        thread.join(60)

    lan.spawn(program, lan.node("till"))
    lan.run_until(lambda: errors)
