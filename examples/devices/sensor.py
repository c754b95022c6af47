"""A thermometer on a battery, for MicroPython. Watch it with: zyre listen HOME"""

import random

import zyre

sensor = zyre.Device("cellar")
sensor.on_message(lambda message: print(message.name, "said", message.text))
while True:
    sensor.shout("HOME", {"celsius": random.randint(8, 12)})  # on a board: read the thermometer
    sensor.sleep(10)
