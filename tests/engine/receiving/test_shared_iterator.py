"""Threads that really run at the same time. ``python -m tests.systems.pythons`` has such a build."""

import sysconfig

import pytest

import zyre
from tests.support.nodes import in_threads
from zyre.engine.receiving.event_queue import EventQueue
from zyre.identity import NOBODY


@pytest.mark.skipif(not sysconfig.get_config_var("Py_GIL_DISABLED"), reason="needs a free-threaded Python")
@pytest.mark.only_on_linux("has no free-threaded Python in these tests")
def test_each_event_goes_to_one_of_several_readers():
    queue, count = EventQueue(zyre.Limits(), lambda: None), 500_000
    queue.put([zyre.Whisper(NOBODY, "alice", ())] * count)
    assert sum(in_threads(*[lambda: sum(1 for _ in iter(queue.poll, None))] * 4)) == count
