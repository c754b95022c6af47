"""The real Python of conda-forge talks with the one that runs the tests."""

import os

import pytest

from tests.systems.pythons.setup import ROOT, gate_python
from tests.systems.talk import messages, shared_memory, talking

pytestmark = [pytest.mark.slow, pytest.mark.only_on_linux("has no shared memory")]


def test_conda_gets_all_messages_and_shares_memory(tmp_path, capfd):
    with talking([gate_python()], tmp_path, {**os.environ, "PYTHONPATH": str(ROOT / "src")}, interface="lo") as talk:
        messages(talk)
        shared_memory(talk)
    assert not capfd.readouterr().err
