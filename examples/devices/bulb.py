"""A light bulb, for MicroPython. Run "zyre devices --open", and switch it with: zyre state HOME set light true"""

import zyre

bulb = zyre.Device("bulb", groups=["HOME"])
home = bulb.state("HOME", keys=["light"])
home.on_change(lambda key, on: print("light on" if on else "light off"))  # on a board: pin.value(on)


@bulb.service("toggle")
def toggle(request):
    home["light"] = not home.get("light")
    return home["light"]


bulb.run()
