"""Stores that are written on Windows open on Linux, and the other way round."""

import json

import pytest

from tests.damage.test_all_formats import FORMATS
from tests.support.patience import patience
from tests.systems.stores import PROJECT

from .file_commands import Program, start_python

pytestmark = [pytest.mark.full, pytest.mark.lan]

#: Prints what earlier runs have stored, adds a word to each store, and waits to be killed.
ADD_WORD = """
import json, os, sys, zyre
os.chdir(sys.argv[1])
with zyre.Node("desk", port=0, identity="identity", store="desk.db") as node:
    state, log = node.state("SHOW", store="show.state"), node.eventlog("BILLS")
    text = node.document("notes", initial="", store="notes.document")["text"]
    records = [record.text for record in log.read(since="beginning").at_hand()]
    found = [str(node.uuid), sorted(state), records, str(text).split()]
    text += sys.argv[2] + "\\n"
    state[sys.argv[2]] = "\\r\\n\\x1a"
    log.append(sys.argv[2])
    print(json.dumps(found), "stored", sep="\\n", flush=True)
    input()
"""


def records(computer, action, folder):
    with start_python(computer, "-m", "tests.systems.stores", action, folder) as process:
        try:
            output, _ = process.communicate(timeout=patience(120))
        finally:
            process.kill()
    assert process.returncode == 0, output[-4000:]
    return json.loads(output.splitlines()[-1])


@pytest.mark.timeout(patience(300))
@pytest.mark.parametrize("system", ["Windows", "Linux"])
def test_the_other_system_reads_each_format(system, windows, linux, tmp_path, monkeypatch):
    """The formats include durable messages and jobs as a killed process leaves them."""
    monkeypatch.chdir(PROJECT)
    writer, reader = (windows, linux) if system == "Windows" else (linux, windows)
    written = records(writer, "write", tmp_path)
    assert len(written) == len(FORMATS)
    assert records(reader, "read", tmp_path) == written


def test_a_killed_node_continues_on_the_other_system(windows, linux, tmp_path):
    words, identities = ["eins", "fünf", "三", "四"], set()
    for count, computer in enumerate((windows, windows, linux, windows)):
        with Program(computer, "-c", ADD_WORD, tmp_path, words[count]) as program:
            program.says("stored\n")
        assert "damaged" not in program.output
        identity, *stores = json.loads(program.output.splitlines()[-2])
        assert stores == [words[:count]] * 3
        identities.add(identity)
    assert len(identities) == 1


def test_windows_answers_the_question_for_the_disks_of_a_drive(computer):
    """Wine accepts the calls, but knows no real disks."""
    code = "from zyre.support.disk.devices import Path, _extents_of; print(len(_extents_of(Path('C:/'))) > 32)"
    answer = computer.run("-c", code)
    assert answer.stdout.split() == ["True"], answer
