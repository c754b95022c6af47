"""Start times of the one-file program, beside the installed command: ``python -m bench.start dist/zyre``."""

from __future__ import annotations

import os
import shutil
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path

ROUNDS = 9
PLACE = ("--interface", "lo", "--port", "0", "--json")
#: Each command is measured until its first line, or its end.
COMMANDS = {
    "--version": ("--version",),
    "receive, from start to end": ("receive", "--yes", "--for", "0.001", *PLACE),
    "web vote, until the link": ("web", "vote", "Where?", "here", "there", *PLACE),
    "web, until the link": ("web", "--silent", *PLACE),
}


def first_line(command: list[str], home: Path) -> float:
    """Seconds until a command prints."""
    environment = os.environ | {"HOME": str(home), "XDG_CACHE_HOME": str(home / "cache")}
    start = time.perf_counter()
    with subprocess.Popen(command, stdout=subprocess.PIPE, env=environment, cwd=home) as process:
        assert process.stdout.readline() or process.wait() == 0, command
        seconds = time.perf_counter() - start
        process.terminate()
        process.communicate()
    return seconds


def main() -> None:
    program, installed = os.path.abspath(sys.argv[1]), str(Path(sys.executable).with_name("zyre"))
    print("| zyre ... | one file | its first start | installed with pip |\n|---|---|---|---|")
    with tempfile.TemporaryDirectory() as folder:
        for name, words in COMMANDS.items():
            rounds = []
            for _ in range(ROUNDS):
                shutil.rmtree(Path(folder, "cache"), ignore_errors=True)
                first, later, peer = (first_line([one, *words], Path(folder)) for one in (program, program, installed))
                rounds.append((later, first, peer))
            medians = (f"{statistics.median(column):.2f} s" for column in zip(*rounds, strict=True))
            print(f"| {name} | {' | '.join(medians)} |", flush=True)


if __name__ == "__main__":
    main()
