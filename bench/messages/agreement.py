"""Seconds until two nodes agree again, after the kernel has reset their ZeroMQ connections with messages on them.

    python -m bench.messages.agreement [--rounds 20]

Needs ``nft`` and ``ss``. Both nodes run in a network namespace of their own. In each round, the packets of the present
connections are dropped, one node writes to a state and to an event log, and ``ss -K`` destroys the connections.
"""

from __future__ import annotations

import argparse
import statistics
import subprocess
import time
from typing import Any

from bench.harness.network import enter, unused_port


def _run(*command: str) -> str:
    return subprocess.run(command, capture_output=True, text=True, check=True).stdout


def measure(rounds: int, **options: Any) -> list[float]:
    """Return the seconds that each round took."""
    import zyre

    options |= {"interface": "lo", "port": unused_port(), "groups": ["SHOW"]}
    with zyre.Node("writer", **options) as writer, zyre.Node("reader", **options) as reader:
        state, log = writer.state("SHOW"), writer.eventlog("SHOW")
        changes, records = reader.state("SHOW").changes(), reader.eventlog("SHOW").read()
        ends = [f"dport {node.endpoint.rpartition(':')[2]}" for node in (writer, reader)]
        connections = ["-tnH", "state", "established", " or ".join(ends)]
        seconds = []
        for number in range(rounds):
            time.sleep(2 + number / rounds)  # so that the rounds meet all phases of the nodes' timers
            ports = ",".join(line.split()[2].rpartition(":")[2] for line in _run("ss", *connections).splitlines())
            rule = f"tcp flags & rst == 0 tcp sport {{ {ports} }} drop"
            _run("nft", f"table inet held {{ chain input {{ type filter hook input priority 0; {rule}; }}; }}")
            state["round"] = number
            log.append(str(number))
            time.sleep(0.03)
            began = time.monotonic()
            _run("ss", "-K", *connections)
            assert (changes.get(30).value, records.get(30).text) == (number, str(number))
            seconds.append(time.monotonic() - began)
            _run("nft", "delete table inet held")
        return seconds


def main() -> None:
    """Enter a private network, so that no other connections break."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rounds", type=int, default=20)
    rounds = parser.parse_args().rounds
    if obstacle := enter():
        raise SystemExit(f"this needs a network namespace of its own: {obstacle}")
    from zyre.config import chosen_extensions

    plain = {"extensions": [name for name in chosen_extensions() if name != "direct"]}
    for name, options in [("open", plain), ("secured", {"secret": "4fjx-k2wq-ngt7-uzqa"})]:
        seconds = measure(rounds, **options)
        print(f"{name:8} median {statistics.median(seconds):.3f} s, longest {max(seconds):.3f} s")


if __name__ == "__main__":
    main()
