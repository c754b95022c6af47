"""Tests a device with the supplies psu1 and psu2: python examples/lab/controller.py SERIAL [set]"""

import sys
from datetime import datetime

import api

import zyre

with zyre.Node("controller", store="controller.db") as node:
    one, two = (node.remote(api.Supply, name=name, raises=api.OverVoltage) for name in ("psu1", "psu2"))
    if "set" in sys.argv:
        settings = node.state("SETTINGS", api.Settings)
        settings["psu2"] = api.Settings(limit=5)
        settings.sync()  # otherwise the calls below could overtake the new limit
    one.set(3.3)
    try:
        two.set(9)
    except api.OverVoltage as error:
        print("refused:", error.asked, error.limit)
    for volts in one.ramp(11):
        print("ramp", volts)
        if volts > 5:
            break
    node.eventlog("RESULTS", api.Result).append(api.Result(sys.argv[1], [one.volts, two.volts], True, datetime.now()))
    one.off()
