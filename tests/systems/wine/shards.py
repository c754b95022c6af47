"""Chooses the test files that run under Wine, and divides them into parts and shards."""

import re
from collections import defaultdict
from pathlib import Path

from .setup import ROOT

#: Tests of state machines in virtual time, and of the source text. They do not depend on the system.
_PURE = re.compile(
    r"tests/(core/|sim/|share/test_simulation|house/test_(folders|layers|outlets|patterns|prose|shape|types))"
)
#: Words by which such a test file uses the system after all.
_SYSTEM = re.compile(r"tmp_path|subprocess|threading")


def files_below(path):
    """The test files at or below a path, all relative to the repository."""
    found = (ROOT / path).rglob("test_*.py") if (ROOT / path).is_dir() else [ROOT / path]
    return sorted(file.relative_to(ROOT).as_posix() for file in found)


def is_pure(file):
    return bool(_PURE.match(file)) and not _SYSTEM.search((ROOT / file).read_text("utf-8"))


def shards_of(part, parts, count):
    """Return up to ``count`` lists of arguments for pytest, which together select part number ``part`` of ``parts``.

    Each part gets its share of each folder, so that all take about equally long. Within a part, a folder stays in one
    shard, because imports are slow under Wine.
    """
    files = [file for file in files_below("tests") if not is_pure(file)][part - 1 :: parts]
    folders = defaultdict(list)
    for file in files:
        folders["/".join(Path(file).parts[:2])].append(file)
    shards = [[] for _ in range(count)]
    for folder in sorted(folders, key=lambda folder: -len(folders[folder])):
        min(shards, key=lambda shard: sum(len(folders[one]) for one in shard)).append(folder)
    # For each file that is named as an argument, pytest would list its folder again.
    return [
        [*shard, *(f"--ignore={file}" for folder in shard for file in files_below(folder) if file not in files)]
        for shard in filter(None, shards)
    ]
