"""The time for which an ending process waits, on a virtual clock."""

from types import SimpleNamespace

import pytest

from zyre.engine.sending import overtime


@pytest.mark.parametrize(
    ("rate", "moves_until", "ends_at"),
    [(16_000, 30, 32), (16_000, 999, 120), (1e6, 0.5, 2), (500, 999, 2), (0, 0, 2)],
    ids=["slow", "endless", "frozen", "only heartbeats", "dead"],
)
def test_the_wait_ends_with_the_progress(monkeypatch, rate, moves_until, ends_at):
    now = 0.0
    monkeypatch.setattr(overtime, "time", SimpleNamespace(monotonic=lambda: now))
    wait = overtime.Overtime(
        lambda: overtime.Progress({"awaited": rate * min(now, moves_until), "other": 1e6 * now}), lambda peer: True
    )
    while (wait.is_granted(["awaited"]) or now < 2) and now < 999:
        now += 0.125
    assert now == ends_at


@pytest.mark.parametrize(("lives_until", "ends_at"), [(5, 5), (999, 10)])
def test_a_connection_that_others_push_aside_is_waited_for_while_its_peer_lives(monkeypatch, lives_until, ends_at):
    now = 0.0
    monkeypatch.setattr(overtime, "time", SimpleNamespace(monotonic=lambda: now))
    wait = overtime.Overtime(lambda: overtime.Progress({"awaited": 0}, {"awaited"}), lambda peer: now < lives_until)
    while wait.is_granted(["awaited"]) and now < 999:
        now += 0.125
    assert now == ends_at


@pytest.mark.parametrize(("turn_at", "ends_at"), [(30, 30), (999, 120)])
def test_a_peer_that_is_busy_with_others_is_waited_for(monkeypatch, turn_at, ends_at):
    now = 0.0
    monkeypatch.setattr(overtime, "time", SimpleNamespace(monotonic=lambda: now))
    wait = overtime.Overtime(lambda: overtime.Progress({"awaited": 0}), lambda peer: True)
    while wait.is_granted(["awaited"], awaits_turn=now < turn_at) and now < 999:
        now += 0.125
    assert now == ends_at
