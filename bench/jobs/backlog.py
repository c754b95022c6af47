"""What a backlog of waiting jobs costs: the size of the issuer's store, and the CPU time to load it after a restart.

    python -m bench.jobs.backlog [--jobs 100000]

One node puts jobs of 100 bytes while there is no worker, and stops. A second node then opens the same store.
"""

from __future__ import annotations

import argparse
import tempfile
from pathlib import Path
from time import process_time

import zyre
from bench.harness.contest import free_port

GROUP = "RENDER"
JOB_BYTES = 100


def create_issuer(folder: Path) -> zyre.Node:
    """Return a node that keeps its store in ``folder``, and meets no other node."""
    return zyre.Node("issuer", interface="lo", port=free_port(), store=folder / "issuer.db")


def main() -> None:
    """Print both figures."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--jobs", type=int, default=100_000)
    count = parser.parse_args().jobs
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        with create_issuer(folder) as node:
            queue = node.jobs(GROUP)
            for number in range(count):
                queue.put(str(number).zfill(JOB_BYTES))
        stored_bytes = sum(file.stat().st_size for file in folder.iterdir())

        began = process_time()
        with create_issuer(folder) as node:
            waiting = node.jobs(GROUP).count("waiting")
            cpu_seconds = process_time() - began
    assert waiting == count, f"only {waiting} of {count} jobs survived the restart"
    print(f"{count:,} waiting jobs: {stored_bytes / 1e6:.0f} MB on disk, {cpu_seconds:.2f} s of CPU to restart")


if __name__ == "__main__":
    main()
