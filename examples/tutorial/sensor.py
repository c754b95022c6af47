"""Publishes one value, and ends: python examples/tutorial/sensor.py. Start display.py before it."""

import zyre

with zyre.Node() as node:
    node.publish("climate/kitchen", 21.5)
