"""On a Python that these tests do not know, zyre uses the standard library in place of ``support.light``."""

import json
import runpy
import subprocess
import sys
import tomllib

import pytest

from tests.support.patience import PATIENCE
from tests.systems.pythons.setup import BUILDS, ROOT
from tests.systems.talk import TOPICS, talking
from zyre.support.light import known_pythons

#: Code that makes a process look like another implementation. A false version would mislead other packages, too.
DISGUISE = "import sys; sys.implementation.name = 'otherpython'\n"
#: Prints the stand-ins that are in use.
STAND_INS = """
import dataclasses, hashlib, hmac, importlib, json, pkgutil, typing
import zyre.support.light as light
standard = {**vars(dataclasses), **vars(hashlib), **vars(hmac), **vars(typing)}
modules = [importlib.import_module(f"{light.__name__}.{one.name}") for one in pkgutil.iter_modules(light.__path__)]
exported = {name: getattr(module, name) for module in modules for name in module.__all__ if name in standard}
print(json.dumps([name for name, value in exported.items() if value is not standard[name]]))
"""
#: Stores a journal and a message for an absent peer, or else reads that message.
STORES = """
import sys, zyre
folder, step = sys.argv[1:3]
def node(name, **options):
    files = {"identity": f"{folder}/{name}.id", "store": f"{folder}/{name}.db"}
    return zyre.Node(name, interface="lo", port=int(sys.argv[3]), **files, **options)
if step == "write":
    with node("till", journal=f"{folder}/till.journal") as till:
        with node("printer") as printer:
            till.wait_for("printer", timeout=60)
        till.whisper(printer.uuid, "a bill", mode="durable")
else:
    with node("till"), node("printer") as printer:
        print(next(event.text for event in printer if isinstance(event, zyre.DurableWhisper)))
"""


def run(code, *arguments):
    done = subprocess.run(
        [sys.executable, "-c", code, *map(str, arguments)], capture_output=True, text=True, timeout=3 * PATIENCE
    )
    assert done.returncode == 0, done.stderr
    return done.stdout


def test_the_known_versions_are_the_tested_and_the_announced_ones():
    project = tomllib.loads((ROOT / "pyproject.toml").read_text("utf-8"))["project"]
    known = {f"{major}.{minor}" for major, minor in known_pythons.KNOWN_VERSIONS}
    oldest = project["requires-python"].removeprefix(">=")  # runs the gate
    assert known == {oldest, *(build.removesuffix("t") for build in BUILDS)}
    assert known == {line.split()[-1] for line in project["classifiers"] if "Python :: 3." in line}


def test_the_next_version_is_unknown(monkeypatch):
    def is_known(major, minor):
        with monkeypatch.context() as patch:
            patch.setattr(sys, "version_info", (major, minor, 0, "final", 0))
            return runpy.run_path(known_pythons.__file__)["IS_KNOWN_PYTHON"]

    major, minor = max(known_pythons.KNOWN_VERSIONS)
    assert [is_known(major, minor), is_known(major, minor + 1)] == [True, False]


@pytest.mark.slow
def test_no_stand_in_is_left():
    assert json.loads(run(DISGUISE + STAND_INS)) == []
    assert not known_pythons.IS_KNOWN_PYTHON or {"dataclass", "NamedTuple"} <= set(json.loads(run(STAND_INS)))


@pytest.mark.slow
def test_such_a_node_talks_with_a_usual_one(tmp_path, capfd):
    as_module = "import runpy; del sys.argv[:2]; runpy.run_module(sys.argv[0], run_name='__main__')"
    with talking([sys.executable, "-c", DISGUISE + as_module], tmp_path, interface="lo") as talk:
        for topic in TOPICS:
            topic(talk)
    assert not capfd.readouterr().err


@pytest.mark.slow
@pytest.mark.parametrize(("writer", "reader"), [(DISGUISE, ""), ("", DISGUISE)], ids=["from", "to"])
def test_stores_and_journals_can_move_between_both_kinds(writer, reader, tmp_path, port):
    run(writer + STORES, tmp_path, "write", port)
    assert run(reader + STORES, tmp_path, "read", port) == "a bill\n"
    command = "from zyre_command import main; main()"
    assert "printer" in run(reader + command, "replay", tmp_path / "till.journal")
    checkpoint = ROOT / "tests/compatibility/samples/8a5a45de/node/journals/middle.journal"
    assert run(reader + command, "replay", checkpoint).count("\n") == run(writer + command, "replay", checkpoint).count(
        "\n"
    )
