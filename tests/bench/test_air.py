"""The model of a radio channel."""

import os
import subprocess
import sys
from dataclasses import replace
from pathlib import Path

import pytest
from bench.air.channel import Channel, Profile

#: A frame of 100 bytes takes one second, or ten as a broadcast.
SLOW = Profile(800, 80, overhead=0, delay=0.5, queue=3)


def frame(receiver, mark=0):
    return bytes([2, 0, 0, 0, 0, receiver]) + bytes([mark]) * 94


def test_stations_share_the_rate_in_turns_and_drop_at_a_full_queue():
    channel = Channel(3, SLOW, seed=1)
    for station in (0, 0, 0, 0, 0, 0, 1, 1):
        channel.offer(station, frame(2, station), 0)
    senders = [[data[-1] for _, data in channel.arrivals(second + 0.5)] for second in range(8)]
    assert senders == [[], [0], [0], [1], [0], [1], [0], []]
    assert (channel.frames, channel.bytes) == (6, 600)


def test_a_broadcast_is_slow_and_each_station_may_miss_it():
    channel = Channel(200, replace(SLOW, broadcast_loss=0.2), seed=1)
    channel.offer(0, b"\xff" * 100, 0)
    assert not list(channel.arrivals(10))
    assert 140 < len(list(channel.arrivals(11))) < 180


@pytest.mark.full
@pytest.mark.lan
@pytest.mark.skipif(not os.access("/dev/net/tun", os.W_OK), reason="needs tap devices")
def test_real_nodes_send_a_large_shout_through_the_channel_once():
    command = [sys.executable, "-m", "bench.air", "--quick", "--only", "large", "--profile", "far"]
    *_, in_bytes = subprocess.check_output(command, cwd=Path(__file__).parents[2], text=True).splitlines()
    assert 0.8 < float(in_bytes.partition("ratio")[2]) < 1.2
