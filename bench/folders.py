"""How much CPU time each service needs to list a large folder: ``python -m bench.folders``."""

from __future__ import annotations

import argparse
import tempfile
import time
import timeit
from collections.abc import Callable
from pathlib import Path

from zyre.filemq.folder import Scan
from zyre.files.source import FixedSource, Source
from zyre.share.disk import Disk
from zyre.share.ignoring.ignored_files import Rules
from zyre.share.local_names import Places
from zyre.web.files.shared_listing import Listing, Sharing


def readers(folder: Path) -> dict[str, Callable[[], object]]:
    """Return a function for each service that lists the folder once."""
    (folder / ".zyre-share").mkdir()
    return {
        "send": lambda: Source([folder / "files"]),
        "LocalSend": lambda: FixedSource([folder / "files"]),
        "share": lambda: Disk(folder, Places(folder), Rules(folder), "bench").scan({}),
        "FILEMQ": lambda: list(iter(Scan(folder, "/").step, True)),
        "pages": lambda: Listing(folder, Sharing(is_deep=True)),
    }


def main() -> None:
    """Print the best time of each service."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--files", type=int, default=100_000)
    parser.add_argument("--per-folder", type=int, default=100)
    parser.add_argument("--rounds", type=int, default=5)
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as place:
        for number in range(options.files):
            path = Path(place, "files", str(number // options.per_folder), f"{number}.jpg")
            path.parent.mkdir(parents=True, exist_ok=True)
            path.touch()
        for name, read in readers(Path(place)).items():
            seconds = timeit.repeat(read, "gc.enable()", time.process_time, options.rounds, 1)
            print(f"{name:10} {min(seconds):.2f} s")


if __name__ == "__main__":
    main()
