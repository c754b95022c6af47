"""The engine's clock."""

import os
import shutil
import subprocess
import sys
import time

import pytest

from tests.support.patience import PATIENCE
from zyre.engine.clock import MonotonicClock, unadjusted_clock

pytestmark = pytest.mark.lan


def test_the_clock_is_monotonic_and_not_wall_time():
    readings = [MonotonicClock().now() for _ in range(1000)]
    assert readings == sorted(readings)
    assert abs(readings[0] - time.time()) > 86400


@pytest.mark.only_on_linux("has no CLOCK_BOOTTIME")
def test_the_clock_runs_while_the_computer_sleeps():
    before = time.clock_gettime(time.CLOCK_BOOTTIME)
    assert before <= MonotonicClock().now() <= time.clock_gettime(time.CLOCK_BOOTTIME)


class Computer:
    """Stands in for the module ``time`` on another system, as the manuals of that system describe its clocks: Linux
    (clock_gettime(2)), macOS (clock_gettime(3), and mach_absolute_time for Python's counter), Windows
    (QueryPerformanceCounter)."""

    def __init__(self, system):
        self.awake = self.asleep = 0.0
        self.adjusted = 1.0005  # the speed that NTP gives to the clocks that it adjusts
        self.system = system
        if system != "Windows":
            self.CLOCK_MONOTONIC, self.CLOCK_MONOTONIC_RAW = 1, 4
        if system == "Linux":
            self.CLOCK_BOOTTIME = 7

    def clock_gettime(self, clock):
        if self.system == "macOS":
            return (self.awake + self.asleep) * (self.adjusted if clock == 1 else 1.0)
        return {1: self.awake * self.adjusted, 4: self.awake, 7: self.awake * self.adjusted + self.asleep}[clock]

    def perf_counter(self):
        return {
            "Linux": self.awake * self.adjusted,
            "macOS": self.awake,
            "Windows": self.awake + self.asleep,
        }[self.system]


@pytest.mark.parametrize("system", ["Linux", "macOS", "Windows"])
def test_the_unadjusted_clock_counts_sleep_on_each_system(system):
    computer = Computer(system)
    computer.awake, computer.asleep = 1000.0, 300.0
    read = unadjusted_clock(computer)
    before = read()
    computer.awake += 100
    assert read() - before == pytest.approx(100), "not adjusted"
    computer.asleep += 3600
    assert read() - before == pytest.approx(3700), "counts the time asleep"


AFTER_A_SLEEP = """
import os, time, zyre
here = {"interface": "lo", "port": 0}
secret = zyre.Node("secret", secret="correct horse battery", gossip_bind="tcp://127.0.0.1:*", **here)
shown = zyre.Node("shown", certificate=zyre.new_certificate(), access="*", **here)
plain = zyre.Node("plain", interface="lo", remember=os.environ["FILE"])
with secret, shown, plain, zyre.Gossip("hub", verbose=True) as hub:
    hub.bind("tcp://127.0.0.1:*")
    hub.publish("key", "value")
    time.sleep(1.5)
    before = time.process_time()
    time.sleep(2)
    print(time.process_time() - before)
"""


@pytest.mark.full
def test_on_a_computer_that_has_slept_alarms_ring_when_they_should(tmp_path):
    """A regression: after a sleep the clocks differ forever. An alarm that was set by one clock and checked by the
    other was always late, and kept the engine busy."""
    apart = ("unshare", "--time", "--boottime", "100000")
    if shutil.which("unshare") is None or subprocess.run((*apart, "true"), capture_output=True, check=False).returncode:
        pytest.skip("needs a time namespace")
    environment = {**os.environ, "FILE": str(tmp_path / "peers")}
    program = (*apart, sys.executable, "-c", AFTER_A_SLEEP)
    busy = subprocess.run(program, env=environment, capture_output=True, text=True, check=True, timeout=PATIENCE).stdout
    assert float(busy) < 1.0, "seconds of computing in two seconds of nothing to do"
