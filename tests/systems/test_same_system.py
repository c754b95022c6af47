"""The programs for other systems pass with this one at both ends. So a failure elsewhere is due to the other system."""

import sys

import pytest

from tests.damage.test_all_formats import FORMATS
from tests.systems.stores import read_stores, write_stores
from tests.systems.talk import TOPICS, talking

pytestmark = [pytest.mark.full, pytest.mark.lan]


def test_another_process_reads_all_stores(tmp_path):
    written = write_stores([sys.executable], tmp_path)
    assert len(written) == len(FORMATS)
    assert read_stores([sys.executable], tmp_path) == written


def test_another_process_knows_all_topics(tmp_path):
    with talking([sys.executable], tmp_path) as talk:
        for topic in TOPICS:
            topic(talk)
