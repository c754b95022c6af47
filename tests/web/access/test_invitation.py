"""The end of a link does not depend on clocks that are wrong, or are set."""

import time

from zyre.web.access import invitation
from zyre.web.access.invitation import Invitation, steady_time


def test_a_link_survives_a_clock_that_is_set(monkeypatch):
    expires = steady_time() + 60
    monkeypatch.setattr(time, "time", lambda: 1e12)
    links = {"key": Invitation("key", expires=expires)}
    invitation.drop_expired(links)
    assert list(links) == ["key"]


def test_a_link_ends_at_the_same_moment_on_a_computer_with_another_date(monkeypatch):
    record = Invitation("key", expires=steady_time() + 60).record()
    monkeypatch.setattr(invitation, "_BEGAN", invitation._BEGAN + 40 * 86400)
    left = Invitation.from_record(record).expires - steady_time()
    assert 0 < left <= 60
