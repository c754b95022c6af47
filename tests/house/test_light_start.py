"""The packages of a node use ``support.light``, and a running node does not stop to import."""

import ast
import json
import subprocess
import sys

import pytest

from tests.house.checks import SRC, modules, package, statements
from tests.support.patience import PATIENCE

PACKAGES = {"support", "wire", "security", "core", "engine", "node", "calls", "waiting"}
STAND_INS = {
    **{f"dataclasses.{name}": "dataclasses" for name in ("dataclass", "field", "replace")},
    "typing.NamedTuple": "tuples",
}
#: The build loads the second one before zyre is installed. A node loads it only for an error message.
EXEMPT = ("support.light", "support.system.wheels")
#: Each takes several milliseconds, or more than 0.1 MB.
HEAVY = {"_hashlib", "asyncio", "dataclasses", "ifaddr", "inspect", "pathlib", "subprocess", "urllib"}

TALK = """
import json, logging, sys, threading, time, zmq
before, late = set(sys.modules), []
import zyre
alice, bob = (zyre.Node(name, interface="lo", port={port}, groups=["ALL"], secret={secret!r}) for name in "ab")
alice.start()
at_start = list(sys.modules.keys() - before)
try:
    import zyre.engine.memory.shared_memory  # the exception: a few milliseconds, for the first peer on this computer
except Exception:
    pass
sys.addaudithook(lambda event, arguments: event == "import" and late.append(arguments[0]))
bob.start()
next(event for event in alice if isinstance(event, zyre.Join))
alice.shout("ALL", "hello")
while alice.peers["b"].link == "zeromq":
    time.sleep(0.01)
alice.whisper("b", bytes(2_000_000), mode="reliable")
repr(next(event for event in bob if isinstance(event, zyre.Whisper)).peer), repr(alice.statistics())
alice.stop(), bob.stop()
print(json.dumps([at_start, late]))
"""


def complaints(source):
    imports = [node for node in statements(source) if isinstance(node, ast.ImportFrom)]
    names = {f"{node.module}.{alias.name}" for node in imports for alias in node.names}
    found = [f"take {name} from zyre.support.light.{STAND_INS[name]}" for name in sorted(names & STAND_INS.keys())]
    if any(name.startswith("zyre.support.light.") for name in names) and "__future__.annotations" not in names:
        found.append("add: from __future__ import annotations")
    return found


@pytest.mark.slow
def test_the_packages_of_a_node_define_light_classes():
    assert len(complaints("from typing import NamedTuple\nfrom zyre.support.light.dataclasses import field")) == 2
    found = {
        name: complaints(path.read_text("utf-8"))
        for name, path in modules().items()
        if (package(name) in PACKAGES or path.parent == SRC) and not name.startswith(EXEMPT)
    }
    assert {name: texts for name, texts in found.items() if texts} == {}


@pytest.mark.slow
@pytest.mark.only_on_linux("needs ifaddr")
@pytest.mark.parametrize("secret", ["", "correct horse battery staple"], ids=["plain", "secured"])
def test_nodes_meet_and_talk_without_further_imports(port, secret):
    output = subprocess.check_output([sys.executable, "-c", TALK.format(port=port, secret=secret)], timeout=PATIENCE)
    at_start, late = json.loads(output)
    assert late == []
    assert secret or HEAVY.intersection(at_start) == set()
