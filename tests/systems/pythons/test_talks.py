"""This Python talks with the other builds. ``python -m tests.systems.pythons`` runs it on each of them."""

import os

import pytest

from tests.systems.pythons.setup import python_for_tests
from tests.systems.talk import TOPICS, shared_memory, talking

PARTNERS = os.environ.get("ZYRE_TEST_PYTHONS", "").split()


@pytest.mark.only_on_linux("has no shared memory")
@pytest.mark.skipif(not PARTNERS, reason="`python -m tests.systems.pythons` installs the builds, and runs this test")
@pytest.mark.parametrize("version", PARTNERS)
def test_another_build_knows_all_topics(version, tmp_path, capfd):
    with talking([python_for_tests(version)], tmp_path, interface="lo", secret="of all Pythons") as talk:
        for topic in (*TOPICS, shared_memory):
            topic(talk)
    assert not capfd.readouterr().err
