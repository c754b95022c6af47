"""Streams its progress, and publishes its last place: python examples/tutorial/robot.py"""

from collections.abc import Iterator

from robot_api import Pose

import zyre

with zyre.Node("robot") as node:

    @node.function
    def drive(to: Pose, steps: int = 2) -> Iterator[Pose]:
        for step in range(1, steps + 1):
            yield Pose(to.x * step / steps, to.y * step / steps)
        node.publish("robot/pose", to, retain=True)

    node.run()
