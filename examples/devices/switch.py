"""A timer switch with asyncio, for MicroPython. It toggles the bulb every five seconds."""

import asyncio

import zyre

switch = zyre.Device("switch", groups=["HOME"])


async def toggle_forever():
    while True:
        try:
            print("light:", (await switch.request_async("bulb", "toggle")).json())
        except zyre.Error as error:
            print(error)
        await asyncio.sleep(5)


asyncio.run(asyncio.gather(switch.serve(), toggle_forever()))
