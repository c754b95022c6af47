"""Prints the values of all sensors: python examples/tutorial/display.py"""

import zyre

with zyre.Node() as node:
    for message in node.subscribe("climate/*"):
        print(message.topic, message.value)
