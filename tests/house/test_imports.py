"""Every module can be imported alone, and importing the package brings nothing along that it does not need."""

import os
import subprocess
import sys

import pytest

from tests.house.checks import LAYERS, modules, package

#: Imports each module in a forked child of one interpreter. For layers 0 to 3, that interpreter has loaded third-party
#: packages only, and an empty package replaces zyre/__init__.py, so no module depends on what that imports. For higher
#: layers the children start with zyre loaded.
EACH_ALONE = """
import gc, os, sys, types, traceback
gc.disable()
sys.path[:0] = {path!r}
import zmq, click, ifaddr, logging, threading, dataclasses, json, socket
import rich.console, rich.live, rich.table
root = {root!r}
for name, bare in sorted({modules!r}, key=lambda module: not module[1]):
    if not bare:
        import zyre, zyre.node.async_node  # with the machine and the engine, which each would load otherwise
    sys.stdout.flush()
    child = os.fork()
    if not child:
        try:
            if bare:
                package = sys.modules["zyre"] = types.ModuleType("zyre")
                package.__path__ = [root]
                assert not [loaded for loaded in sys.modules if loaded.startswith("zyre.")]
            __import__("zyre." + name if name else "zyre")
        except BaseException as error:
            print("zyre." + name, type(error).__name__, error)
        sys.stdout.flush()
        os._exit(0)
    os.waitpid(child, 0)
print("all done")
"""

#: Tests that share the modules. All of them together take longer than one test may.
PARTS = 10

BROUGHT_ALONG = """
import sys, time
begin = time.perf_counter()
import zyre
print(round((time.perf_counter() - begin) * 1000))
print(*sorted({name.split(".")[0] for name in sys.modules} & set(sys.argv[1:])))
print(*sorted(name for name in sys.modules if name.startswith("zyre.")))
"""

#: Packages and modules that are loaded on first use.
LATER = [
    "requests.dispatcher", "requests.async_services", "requests.async_requests", "requests.outgoing_requests",
    "requests.values", "cli",
    "conformance", "core.journal.checkpoint", "core.gossip", "core.journal.journal", "diagnosis",
    "engine.security.curve_protection", "engine.security.factory", "engine.security.member_certificates",
    "engine.security.authority", "engine.doctor.doctor", "engine.gossip.host", "engine.store_link",
    "engine.storage.identity_file", "engine.security.certificate_files", "engine.storage.journal_file",
    "engine.security.signing", "engine.security.secret", "engine.storage.durable_messages",
    "gossip", "groups",
    "node.async_node", "node.exactly_once",
    "security.access_rules", "security.beacon_seal", "security.certificate", "security.credential",
    "security.revocation",
    "security.secret", "sim", "sockets", "streams", "testing", "conversion.arrays",
    "engine.discovery.join_addresses", "engine.direct.records", "waiting.waits", "support.installation",
]  # fmt: skip

#: What comes with a program's first node, not with the package.
WITH_A_NODE = [
    "core.driver",
    "core.node",
    "engine.background_thread",
    "engine.node_host",
    "engine.network.interfaces",
    "engine.security.zap_handler",
]

#: The standard library's that we load for few, and late. (Python or pyzmq may have loaded them, as do other versions.)
HEAVY = ["asyncio", "concurrent.futures", "pathlib", "secrets", "sqlite3", "uuid"]

BY_US = """
import sys
import dataclasses, ifaddr, logging, threading, zmq
before = set(sys.modules)
import zyre
print(*sorted((sys.modules.keys() - before) & set(sys.argv[1:])))
"""

IN_A_LOOP = """
import sys
import asyncio, zyre
before = set(sys.modules)
async def main():
    async with zyre.AsyncNode("alice", interface="lo"):
        pass
asyncio.run(main())
print(*sorted(name for name in set(sys.modules) - before if name.startswith("zyre.")))
"""

OPEN_NODE = """
import sys
import zyre
with zyre.Node("alice", groups=["CHAT"], interface="lo") as node:
    node.shout("CHAT", "hello")
    node.statistics()
print(*sorted(name for name in sys.modules if name.startswith("zyre.")))
"""

#: None of these belongs into a program that makes a node. (pyzmq itself does not import asyncio.)
UNNEEDED = ["asyncio", "click", "gevent", "hypothesis", "pytest", "rich", "trio", "unittest", "multiprocessing"]


def run(program, *arguments):
    environment = {**os.environ, "PYTHONPATH": os.pathsep.join(sys.path)}
    result = subprocess.run(
        [sys.executable, "-c", program, *arguments], env=environment, capture_output=True, text=True, check=True
    )
    return result.stdout.splitlines()


@pytest.mark.full
@pytest.mark.not_on_windows("has no fork")
@pytest.mark.parametrize("part", range(PARTS))
def test_each_module_imports_alone(part):
    import zyre

    wanted = [(name, 0 <= LAYERS.get(package(name), 99) < 4) for name in modules() if not name.endswith("__main__")]
    program = EACH_ALONE.format(path=sys.path, root=str(zyre.__path__[0]), modules=wanted[part::PARTS])
    assert run(program) == ["all done"]


@pytest.mark.slow
def test_a_module_that_fails_alone_is_reported(tmp_path):
    (tmp_path / "broken.py").write_text("import zyre.nowhere")
    program = EACH_ALONE.format(path=sys.path, root=str(tmp_path), modules=[("broken", True)])
    assert run(program) == ["zyre.broken ModuleNotFoundError No module named 'zyre.nowhere'", "all done"]


def test_importing_the_package_brings_nothing_unneeded():
    milliseconds, unneeded, own = run(BROUGHT_ALONG, *UNNEEDED)
    print(f"import zyre took {milliseconds} ms here; the budget on a quiet machine is 150 ms")
    assert unneeded == ""
    assert too_early(own) == []
    assert not {f"zyre.{name}" for name in WITH_A_NODE} & set(own.split())


@pytest.mark.slow
def test_a_plain_node_loads_no_unused_modules():
    (own,) = run(OPEN_NODE)
    assert too_early(own) == []
    assert {f"zyre.{name}" for name in WITH_A_NODE} <= set(own.split())


@pytest.mark.slow
def test_a_program_with_a_loop_loads_the_machine_before_the_loop_runs():
    (late,) = run(IN_A_LOOP)
    assert not {f"zyre.{name}" for name in [*WITH_A_NODE, "node.async_node", "engine.discovery.join_addresses"]} & set(
        late.split()
    ), late


@pytest.mark.slow
def test_heavy_modules_are_loaded_on_first_use():
    assert run(BY_US, *HEAVY) == [""]


def too_early(loaded):
    """Which of the modules in a printed list are to be loaded later, if at all."""
    return [name for name in loaded.split() for later in LATER if f"{name}.".startswith(f"zyre.{later}.")]


def test_a_module_loaded_too_early_is_reported():
    assert too_early("zyre.node zyre.core.gossip.tuple_table zyre.gossiping zyre.gossip") == [
        "zyre.core.gossip.tuple_table",
        "zyre.gossip",
    ]


def test_modules_loaded_on_first_use_exist():
    assert set(LATER) <= {*modules(), *(name.rpartition(".")[0] for name in modules())}
