"""Lets robot.py drive: python examples/tutorial/pilot.py"""

import robot_api

import zyre

with zyre.Node() as node:
    drive = node.remote(robot_api.drive)
    for pose in drive(robot_api.Pose(4, 2)):
        print("at", pose.x, pose.y)
