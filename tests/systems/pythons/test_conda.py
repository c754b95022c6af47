"""The real Python of conda-forge talks with the one that runs the tests."""

import os
import sys

import pytest

from tests.support.releases import released
from tests.systems.pythons.setup import ROOT, gate_python
from tests.systems.talk import large_frames, messages, shared_memory, talking

pytestmark = [pytest.mark.slow, pytest.mark.only_on_linux("has no shared memory")]


def talk_with(python, project, folder):
    return talking([python], folder, {**os.environ, "PYTHONPATH": str(project / "src")}, interface="lo")


def test_conda_gets_all_messages_and_shares_memory(tmp_path, capfd):
    with talk_with(gate_python(), ROOT, tmp_path) as talk:
        messages(talk)
        shared_memory(talk)
    assert not capfd.readouterr().err


def test_the_release_that_cannot_read_a_direct_connection_on_conda_gets_all_messages(tmp_path):
    with talk_with(gate_python(), released("8a5a45de"), tmp_path) as talk:
        messages(talk)
        large_frames(talk)


@pytest.mark.skipif(not hasattr(os, "memfd_create"), reason="that release shares no memory on this Python")
def test_that_release_still_shares_memory_on_other_pythons(tmp_path):
    with talk_with(sys.executable, released("8a5a45de"), tmp_path) as talk:
        shared_memory(talk)
