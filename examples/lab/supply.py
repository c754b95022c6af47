"""A power supply as a remote object: python examples/lab/supply.py psu1"""

import sys
import time
from collections.abc import Iterator
from datetime import datetime

import api

import zyre


class Supply(api.Supply):
    def __init__(self, name, settings):
        self.name, self.settings, self._volts = name, settings, 0.0

    @property
    def volts(self) -> float:
        return self._volts

    def set(self, volts: float) -> None:
        if volts > (limit := self.settings.get(self.name, api.Settings()).limit):
            raise api.OverVoltage(volts, limit)
        self._volts = volts

    def off(self) -> None:
        self._volts = 0.0

    def ramp(self, to: float) -> Iterator[float]:
        while self._volts < to:
            time.sleep(0.2)
            self.set(self._volts + self.settings.get(self.name, api.Settings()).step)
            yield self._volts


name = sys.argv[1]
with zyre.Node(name, store=f"{name}.db") as node:
    supply = node.object(Supply(name, node.state("SETTINGS", api.Settings)), name=name)
    node.eventlog("RESULTS", api.Result)
    while True:
        node.publish(f"volts/{name}", api.Sample(supply.volts, datetime.now()), retain=True)
        node.run(timeout=0.5)
