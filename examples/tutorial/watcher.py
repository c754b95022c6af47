"""Prints the place of robot.py, now and after each drive: python examples/tutorial/watcher.py"""

from robot_api import Pose

import zyre

with zyre.Node() as node:

    @node.subscribe("robot/pose")
    def show(pose: Pose) -> None:
        print("the robot is at", pose.x, pose.y)

    node.run()
