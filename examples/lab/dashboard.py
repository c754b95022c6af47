"""Shows the voltages and the results of all tests: python examples/lab/dashboard.py"""

import api

import zyre

with zyre.Node("dashboard") as node:

    @node.subscribe("volts/*")
    def show(message: zyre.Message[api.Sample]):
        print(message.topic, message.value.volts)

    for record in node.eventlog("RESULTS", api.Result).read():
        print("history", record.value)
