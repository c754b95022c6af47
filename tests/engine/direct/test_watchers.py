"""The limit of connections on systems that have only ``select``."""

from types import SimpleNamespace

from zyre.engine.direct import watchers


def test_connections_that_are_still_being_opened_count_for_the_whole_process(monkeypatch):
    """Regression test: a first shout to 500 peers passed the limit of Windows, which ended the background thread."""
    monkeypatch.setattr(watchers, "_MOST_SELECTED", watchers._EngineWatcher._places.total() + 3)
    one, other = (watchers._EngineWatcher(SimpleNamespace(watched=0), print) for _ in range(2))
    assert [one.reserve(), one.reserve(), other.reserve(), other.reserve()] == [True, True, True, False]
    one.release()
    assert [other.reserve(), other.reserve()] == [True, False]
    one.close()
    one.release()
    assert [other.reserve(), other.reserve()] == [True, False]
    other.close()
