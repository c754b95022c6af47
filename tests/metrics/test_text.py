"""The sums of several nodes and their text: pure functions."""

import json
import shutil
import subprocess

import pytest
from hypothesis import given
from hypothesis import strategies as st

from zyre.errors import DecodeError
from zyre.metrics.collector import address_of
from zyre.metrics.families import FAMILIES, Report, Row, Sample
from zyre.metrics.text import encode
from zyre.metrics.totals import Source, Totals
from zyre.metrics.wire import decode_report, encode_report

SENT = "zyre_messages_sent_total"
TRAFFIC = "zyre_peer_messages_total"


def source(*samples):
    made = Source()
    made.report = report(*samples)
    return made


def report(*samples):
    return Report(tuple(Sample(origin, Row(family, labels), value) for origin, family, labels, value in samples))


def test_sums_of_nodes_with_one_name_never_decrease():
    totals, row = Totals(), Row(SENT, ("worker",))
    one, two = source(("A", SENT, ("worker",), 1000)), source(("B", SENT, ("worker",), 500))
    assert totals.add([one, two])[row] == 1500
    assert totals.add([two])[row] == 1500, "a smaller sum would count as 500 new messages"
    two.report = report(("B", SENT, ("worker",), 510), ("C", SENT, ("worker",), 7))
    assert totals.add([two])[row] == 1517
    two.report = report(("C", SENT, ("worker",), 3))
    assert totals.add([two])[row] == 1520, "this counter has begun again"
    two.report = Report()
    assert row not in totals.add([two]), "no node has this name any more"


def test_gauges_are_added_or_the_largest_one_counts():
    one = source(("A", "zyre_nodes", ("cam",), 1), ("A", "zyre_peers", ("cam",), 5))
    other = source(("B", "zyre_nodes", ("cam",), 1), ("B", "zyre_peers", ("cam",), 3))
    sums = Totals().add([one, other])
    assert sums == {Row("zyre_nodes", ("cam",)): 2, Row("zyre_peers", ("cam",)): 5}


def test_only_the_busiest_peers_have_series_of_their_own():
    totals = Totals()
    peers = {f"peer{number:03}": 1000 - number for number in range(100)}
    lan = source(*((name, TRAFFIC, (name, "sent"), count) for name, count in peers.items()))
    totals.add([lan])
    peers["peer099"] += 5000
    peers["peer050"] += 7
    lan.report = report(*((name, TRAFFIC, (name, "sent"), count) for name, count in peers.items()))
    values = {row.labels[0]: value for row, value in totals.add([lan]).items()}
    assert len(values) == 21
    assert values["peer099"] == 5901
    assert values["other"] == 7


@given(st.text())
def test_names_of_strangers_cannot_leave_their_quotes(name):
    _, _, line, end = encode({Row(TRAFFIC, (name, "sent")): 2.0}).decode().split("\n")
    quoted = line.removeprefix(f"{TRAFFIC}{{peer=").removesuffix(',kind="sent"} 2')
    assert (json.loads(quoted, strict=False), end) == (name, ""), "JSON has the same escapes"


def test_a_report_survives_its_way_and_a_defective_one_is_refused():
    sent = Report(report(("A", SENT, ('$(reboot)"',), 3)).samples, (("10.0.0.7:5669", "cam"),))
    assert decode_report(encode_report(sent)) == sent
    for body in (
        b"",
        b"[]",
        b'{"samples": [], "targets": [1]}',
        b'{"samples": [["A", "zyre_peers", "x", "a"]], "targets": []}',
        b'{"samples": [["A", "zyre_peers", 1, "a", "b"]], "targets": []}',
        b'{"samples": [["A", "zyre_peers", 1e999, "a"]], "targets": []}',
        b'{"samples": [["A", "zyre_peers", 1, "a\\n"]], "targets": []}',
    ):
        with pytest.raises(DecodeError):
            decode_report(body)
    later = b'{"samples": [["A", "zyre_later_total", 1, "a", "b"]], "targets": []}'
    assert decode_report(later) == Report(), "metrics of later versions are skipped"


def test_a_peer_names_a_port_and_no_other_computer():
    assert address_of("tcp://10.0.0.7:49152", "5669") == "10.0.0.7:5669"
    assert address_of("tcp://[fe80::1]:49152", "5669") == "[fe80::1]:5669"
    for port in ("", "0", "-1", "65536", "005669", "80/admin", "evil.example:80", "٣", "1" * 5000):
        assert address_of("tcp://10.0.0.7:49152", port) is None
    assert address_of("ipc:///tmp/x", "5669") is None


@pytest.mark.slow
def test_promtool_has_no_complaint_about_50_nodes_in_their_worst_state():
    """Every node has dropped messages for each reason, every kind of fault has occurred, and names are hostile."""
    if shutil.which("promtool") is None:
        pytest.skip("needs promtool (Debian: prometheus)")
    from zyre.core.states import Violation
    from zyre.events import ExitReason

    reasons = ("mailbox_full", "peer_slow", "absent")
    outcomes = ("delivered", "expired", "refused", "lost", "unknown")
    calls = ("asked", "answered", "unanswered", "late", "served", "failed", "refused", "cancelled", "expired")
    samples = []
    for number in range(50):
        name = f'$(reboot) "{number}" \\ é\U0001f40d'
        for family, kind in FAMILIES.items():
            if kind.labels == ("node",):
                samples.append((str(number), family, (name,), 10**18 + number))
        samples += [(str(number), "zyre_messages_dropped_total", (name, reason), 1) for reason in reasons]
        samples += [(str(number), "zyre_deliveries_total", (name, kind), 1) for kind in outcomes]
        samples += [(str(number), "zyre_violations_total", (str(kind),), 1) for kind in Violation]
        samples += [(str(number), "zyre_exits_total", (kind,), 1) for kind in ExitReason.__args__]
        samples += [(str(number), "zyre_requests_total", (kind,), 1) for kind in calls]
        samples += [(str(number), "zyre_failures_total", (kind,), 1) for kind in ("beacon", "link", "datagram")]
        samples += [(str(number), "zyre_group_members", (f"G{number}-{group}",), 1) for group in range(40)]
        samples += [
            (f"{number}{peer}", TRAFFIC, (f"{peer}", kind), 9) for peer in range(99) for kind in ("sent", "received")
        ]
    samples += [("", "zyre_processes", (kind,), 1) for kind in ("answering", "silent")]
    assert {sample[1] for sample in samples} == set(FAMILIES)
    text = encode(Totals().add([source(*samples)]))
    done = subprocess.run(("promtool", "check", "metrics"), input=text, capture_output=True, timeout=120)
    assert (done.returncode, done.stdout, done.stderr) == (0, b"", b"")
    series = [line for line in text.decode().splitlines() if not line.startswith("#")]
    assert len(series) <= 1000


def test_each_metric_has_its_help_and_its_type():
    lines = encode({Row(SENT, ("cam",)): 3, Row("zyre_peers", ("cam",)): 2}).decode().splitlines()
    assert [line.split()[1] for line in lines[::3]] == ["HELP", "HELP"]
    assert lines[1::3] == ["# TYPE zyre_peers gauge", f"# TYPE {SENT} counter"]
    assert lines[2::3] == ['zyre_peers{node="cam"} 2', f'{SENT}{{node="cam"}} 3']
