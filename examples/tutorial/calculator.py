"""Offers a function to the network: python examples/tutorial/calculator.py"""

import zyre

with zyre.Node() as node:

    @node.function
    def add(x: int, y: int) -> int:
        return x + y

    node.run()
