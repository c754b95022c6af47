from zyre.core.peers.counters import Counters
from zyre.core.states import Violation


def test_all_counters_start_at_zero():
    counters = Counters()
    assert [counters.sent, counters.received, counters.missed, counters.beacons_received] == [0, 0, 0, 0]
    assert (counters.violations, counters.dropped, counters.failures) == ({}, {}, {})


def test_a_violation_is_counted_under_its_public_name():
    counters = Counters()
    counters.violations[Violation.STRANGER] += 1
    assert {str(kind): count for kind, count in counters.violations.items()} == {"stranger": 1}
