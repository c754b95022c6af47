import sys
from types import ModuleType

from zyre.engine.gevent_check import require_unpatched
from zyre.engine.receiving.loop_reader import is_loop_running, watch_in_running_loop
from zyre.sockets.thread_wait import hub_here


def test_a_module_that_another_thread_is_importing_counts_as_absent(monkeypatch):
    """A node imports asyncio with its first circuit, and ``recv`` raised AttributeError at that moment."""
    with monkeypatch.context() as patch:
        for name in ("asyncio", "trio", "gevent.monkey", "gevent._hub_local"):
            patch.setitem(sys.modules, name, ModuleType(name))
        require_unpatched()
        assert not is_loop_running()
        assert watch_in_running_loop(0, bool) is None
        assert hub_here() is None
