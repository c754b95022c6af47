"""Each public call refuses a duration that is text, as from a command line, with one of the five exceptions."""

import asyncio
import importlib
import inspect
from contextlib import ExitStack
from types import MethodType

import pytest

import zyre
from tests.costs.situations import Cues
from tests.docs.test_api_reference import MODULES
from tests.support.patience import PATIENCE
from zyre import compute, filemq, localsend, logs, recording, services, sockets, streams, testing, triggers, web

DURATIONS = {"timeout", "seconds", "interval", "ttl", "lease", "within", "keep_seconds"}
#: Arguments without which a duration is not used.
NEEDED = {"ttl": {"mode": "durable"}, "lease": {"size": 3}}
#: pyre's ``set_interval`` takes a text, and programs for pyre must run unchanged.
FOREIGN = {"zyre.pyre"}


def never(*_):
    return False


def durations_of(function):
    return sorted(DURATIONS.intersection(inspect.signature(function).parameters))


def methods_of(kind):
    found = inspect.getmembers(kind, inspect.isfunction)
    return {name: one for name, one in found if not name.startswith("_") and one.__module__.startswith("zyre")}


def public_functions():
    for module in map(importlib.import_module, set(MODULES) - FOREIGN):
        for item in (getattr(module, name) for name in getattr(module, "__all__", ())):
            if inspect.isclass(item):
                yield from methods_of(item).values()
            elif inspect.isfunction(item):
                yield item


def objects_of(node, other, keep, folder):
    """An object of each public class that has a method with a duration."""
    for one in (node, other):
        yield from (one, group := one.group("G"), group.lock("door"), group.changes())
    yield from (node.clock, node.state("S"), node.jobs("empty"), node.jobs("J").put("x"))
    yield node.jobs(never).put()
    yield from (log := node.eventlog("L", order="agreed", size=3), log.append("x"), log.read())
    yield from (node.whisper(other.uuid, "x", mode="reliable"), node.shout("G", "x", mode="reliable"))
    yield from (node.files.receive(folder / "in"), node.files.send(other.uuid, __file__))
    yield keep(node.files.share(folder / "shared", "F"))
    yield keep(filemq.subscribe("tcp://127.0.0.1:9", folder / "copy"))
    yield keep(localsend.Device("desk", interface="lo", port=0, encrypted=False))
    yield keep(web.serve(node, port=0, address="127.0.0.1"))
    yield keep(logs.watch(node))
    yield from (cues := Cues(), services.start(node, cues, "G"))
    yield from (keep(zyre.Gossip()), keep(sockets.Socket("pair")), streams.Stream.every(1), testing.Lan())


async def error_of(function, duration, examples):
    parameters = inspect.signature(function).parameters
    required = [
        one
        for one in parameters.values()
        if one.kind in (one.POSITIONAL_ONLY, one.POSITIONAL_OR_KEYWORD) and one.default in (one.empty, ...)
    ]
    arguments = {one.name: "1" if one.name == duration else examples.get(one.name, "G") for one in required}
    named = {name: value for name, value in NEEDED.get(duration, {}).items() if name in parameters.keys() - arguments}
    try:
        for _ in range(100):  # a call may return what is there already without a look at its timeout
            result = function(*arguments.values(), **named, **({} if duration in arguments else {duration: "1"}))
            if inspect.isawaitable(result):
                await result
    except Exception as error:
        return error
    return None


@pytest.mark.slow
def test_each_duration_as_text_is_a_usage_error(port, tmp_path):
    async def errors(keep, at_end):
        node = keep(zyre.Node("a", port=port, interface="lo", store=tmp_path / "store"))
        async with zyre.AsyncNode("b", port=port, interface="lo", groups=["G"]) as other, zyre.AsyncGossip() as gossip:
            node.wait_for("b", timeout=PATIENCE)
            examples = {"node": node, "peer": other.uuid, "size": 2, "members": 2, "timeout": 0, "condition": never}
            examples |= {
                "folder": tmp_path,
                "path": tmp_path / "file",
                "rule": triggers.Rule("exit"),
                "mode": "durable",
            }
            functions = [sockets.select, filemq.publish, web.serve, compute.client, recording.collect, triggers.Trigger]
            for one in (gossip, *objects_of(node, other, keep, tmp_path)):
                functions += [getattr(one, name) for name in methods_of(type(one))]
            functions += [MethodType(web.Page.every, object()), zyre.config.require_ttl]
            at_end(node.stop, timeout=0)  # its transfer is never accepted
            return {
                (function.__qualname__, duration): await error_of(function, duration, examples)
                for function in functions
                for duration in durations_of(function)
            }

    (tmp_path / "shared").mkdir()
    with ExitStack() as stack:
        raised = asyncio.run(errors(stack.enter_context, stack.callback))
    assert {one.__qualname__ for one in public_functions() if durations_of(one)} - {name for name, _ in raised} == set()
    assert {call: e for call, e in raised.items() if not isinstance(e, zyre.UsageError) or "'1'" not in str(e)} == {}
