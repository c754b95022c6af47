"""Large messages between real nodes. ``python -m bench.messages.large`` tests two gibibytes."""

import pytest

import zyre
from tests.support.nodes import expect, until

MEBI = 1 << 20


@pytest.mark.slow
@pytest.mark.parametrize("mode", ["best_effort", "reliable"])
def test_sixty_four_mebibytes_arrive_and_small_ones_do_not_wait(alice, bob, mode):
    content = b"0123456789abcdef" * (4 * MEBI)
    assert alice.whisper(bob, content, mode=mode)
    assert alice.whisper(bob, b"small", mode="best_effort")
    first, second = (expect(bob, zyre.Whisper) for _ in range(2))
    assert (first.content, second.content == (content,)) == ((b"small",), True)
    until(lambda: alice.statistics().fates.delivered == 2)


def test_a_thousand_frames_and_none(alice, bob):
    frames = [bytes([number % 251]) * (number * 3) for number in range(1000)]
    large = [bytes([number % 251]) * 5000 for number in range(1000)]
    for mode in ("best_effort", "reliable"):
        for content in ((), (b"",), frames, large, [b""] * 1000):
            assert alice.whisper(bob, *content, mode=mode)
            assert expect(bob, zyre.Whisper).content == tuple(content)
