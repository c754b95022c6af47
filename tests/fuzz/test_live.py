"""Send twenty thousand random messages to a running node. For more, run:

python -m tests.fuzz.live --count 1000000
"""

import pytest

from tests.fuzz.live import SPARE, attack
from tests.fuzz.random_messages import ATTACKERS, RandomMessages

MIB = 1 << 20


@pytest.mark.full
@pytest.mark.lan
def test_a_node_withstands_random_messages():
    report = attack(20_000)
    print(report)
    assert report.complaints == []
    assert report.echoes > 0
    assert report.log_lines <= 1, "the only line is the warning of a Gap"
    assert report.after["violations"], "otherwise nothing arrived"
    assert report.after["events"]["Enter"] > ATTACKERS, "otherwise all messages were refused"
    assert report.after["descriptors"] <= report.before["descriptors"] + SPARE
    assert report.after["threads"] == report.before["threads"]
    assert report.after["rss"] < report.before["rss"] + 32 * MIB


def test_the_same_seed_gives_the_same_messages():
    assert list(RandomMessages(7).messages(500)) == list(RandomMessages(7).messages(500))
    assert list(RandomMessages(7).messages(500)) != list(RandomMessages(8).messages(500))
