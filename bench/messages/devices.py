"""Seconds until a device works at a second host: ``python -m bench.messages.devices``, as root on Linux.

Needs MicroPython: ``python -m tests.devices.boards``.
"""

import random
import secrets
import statistics
import sys
import tempfile
import time
from contextlib import ExitStack
from pathlib import Path

from tests.devices.boards import compile_module, start_board, start_host
from tests.lan.lab import new_lab

RUNS = 5
#: The device prints a line when a new host has confirmed a shout, and has sent the state.
DEVICE = """
    import zyre
    bulb, known = zyre.Device("bulb", groups=["HOME"], key={key!r}), None
    bulb.state("HOME", keys=["light"])["light"] = True
    while True:
        bulb.run(0.01)
        if bulb.host not in (None, known) and bulb.shout("HOME", "here") and bulb.sync():
            known = bulb.host
            print("works at", known)
"""


def take_over(folder: Path, failure: str, is_secured: bool) -> float:
    """Let the host of a device fail, and return the seconds until the device works again."""
    security = f"ZYRE_SECRET={secrets.token_hex()}" if is_secured else "ZYRE_OPEN=1"
    settings = ("env", f"ZYRE_DEVICE_STORE={folder}", security)
    with new_lab() as lab, ExitStack() as running:
        first, second, board = (lab.host(name, "lan") for name in ("first", "second", "board"))
        board.run("ip", "route", "add", "default", "dev", "eth0")
        issue = (*settings, sys.executable, "-m", "zyre", "keys", "device", "bulb", "--group", "HOME")
        key = first.run(*issue).strip() if is_secured else ""
        host = running.enter_context(start_host(prefix=first.prefix + settings))
        device = running.enter_context(start_board(folder, DEVICE.format(key=key), prefix=board.prefix))
        device.expect(f"works at {first.address}")
        running.enter_context(start_host(prefix=second.prefix + settings)).expect("can join")
        time.sleep(random.uniform(2, 4))  # any moment between two pings
        began = time.monotonic()
        if failure == "killed":
            host.kill()
        else:
            first.cables[0].pull()
        device.expect(f"works at {second.address}")
        return time.monotonic() - began


def main() -> None:
    with tempfile.TemporaryDirectory() as name:
        folder = compile_module(Path(name))
        for failure in ("killed", "unplugged"):
            for cluster in ("open", "secured"):
                seconds = [take_over(folder, failure, cluster == "secured") for _ in range(RUNS)]
                print(f"{failure:10} {cluster:8} median {statistics.median(seconds):.2f} s, worst {max(seconds):.2f} s")


if __name__ == "__main__":
    main()
