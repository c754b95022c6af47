"""``python -m bench.air``: zyre on a model of Wi-Fi, beside TCP, zenoh, rsync and Syncthing. Needs Linux."""

from __future__ import annotations

import argparse
import importlib.util
import os
import shutil

from bench.air.cases import CASES, Setting
from bench.air.channel import PROFILES
from bench.harness.network import enter


def _obstacle(rival: str, is_root: bool) -> str:
    if rival == "rsync" and not is_root:  # it sets its groups, which a user's namespace forbids
        return "its daemon needs root"
    is_here = importlib.util.find_spec(rival) if rival == "zenoh" else rival in ("", "TCP") or shutil.which(rival)
    return "" if is_here else "it is not installed"


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m bench.air", description=__doc__)
    parser.add_argument("--only", action="append", choices=CASES, help="run only this case; may be repeated")
    parser.add_argument("--profile", choices=PROFILES, help="default: the one of each case")
    parser.add_argument("--seed", type=int, default=1, help="for losses and contents")
    parser.add_argument("--quick", action="store_true", help="a fifth of the members, bytes and seconds")
    options, is_root = parser.parse_args(), os.geteuid() == 0
    if obstacle := enter() or "/dev/net/tun cannot be opened" * (not os.access("/dev/net/tun", os.W_OK)):
        print(f"without the model of Wi-Fi: {obstacle}")
        return
    for name in options.only or CASES:
        measure, usual, rival = CASES[name]
        setting = Setting(PROFILES[options.profile or usual], options.seed, 0.2 if options.quick else 1.0)
        print(f"{name}, {options.profile or usual}{', a fifth' * options.quick}: {measure.__doc__}", flush=True)
        if obstacle := _obstacle(rival, is_root):
            print(f"  without {rival}: {obstacle}")
        theirs = measure(setting, rival) if rival and not obstacle else {}
        for unit, ours in measure(setting, "zyre").items():
            beside = f"{rival} {theirs[unit]:.1f}, ratio {ours / theirs[unit]:.2f}" if theirs.get(unit) else ""
            print(f"{ours:10.1f} {unit:<16}{beside}".rstrip(), flush=True)


if __name__ == "__main__":
    main()
