"""Calls the function of calculator.py: python examples/tutorial/caller.py"""

import zyre

with zyre.Node() as node:
    print(node.call("add", 1, y=2))
