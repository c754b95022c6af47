"""Runs the quick tests with CPython for Windows: ``python -m tests.systems.wine [--part K/N] [arguments of pytest]``.

Without paths, the folders are divided into shards; with ``--shards``, each path is one. A shard has its own pytest,
Wine prefix and private network. On Windows, a test that hangs ends its pytest, and so the rest of its shard.
"""

import argparse
import os
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

from tests.support.conda import NotInstalled
from tests.support.network import enter_new_network
from tests.support.patience import PATIENCE

from . import outcomes
from .computer import WindowsComputer, windows_path
from .setup import ROOT, install
from .shards import shards_of

#: Shards that run at once. Tests mostly wait, but each shard has a wineserver beside its Python.
SHARDS = 4


def main():
    parser = argparse.ArgumentParser("python -m tests.systems.wine", description=__doc__, allow_abbrev=False)
    parser.add_argument("--shards", type=int, help=f"paths that run at once (default without paths: {SHARDS})")
    parser.add_argument("--part", type=fraction, metavar="K/N", help="run only part K of N, such as 1/3")
    options, arguments = parser.parse_known_args()
    os.chdir(ROOT)
    paths = named_paths(arguments)
    if paths and options.part:
        parser.error("--part divides all tests, so it takes no paths")
    try:
        install()
    except NotInstalled as error:
        sys.exit(str(error))
    if paths and not options.shards:
        results = run_pytest(arguments, partial(print, end="", flush=True))
    else:
        rest = [argument for index, argument in enumerate(arguments) if index not in paths]
        count = options.shards or SHARDS
        shards = [[path] for path in paths.values()] or shards_of(*options.part or (1, 1), count)
        with ThreadPoolExecutor(count) as pool:
            results = [result for shard in pool.map(partial(run_shard, rest), shards) for result in shard]
    print("", *outcomes.summary(results), sep="\n")
    return not results or any(outcome == "failed" for outcome, _ in results)


def named_paths(arguments):
    """The arguments that select tests, by their position."""
    return {
        index: argument
        for index, (before, argument) in enumerate(zip(["", *arguments], arguments, strict=False))
        if before not in ("-k", "-m", "--ignore", "--deselect") and Path(argument.partition("::")[0]).exists()
    }


def fraction(text):
    part, parts = map(int, text.split("/"))
    if not 1 <= part <= parts:
        raise ValueError(text)
    return part, parts


def _shown(arguments):
    return " ".join(argument for argument in arguments if not argument.startswith("--ignore="))


def run_shard(arguments, paths):
    """Run some paths, and print one line, or after a failure all that pytest wrote."""
    enter_new_network()
    began, output = time.monotonic(), []
    results = run_pytest([*arguments, *paths], output.append)
    details = "".join(output) if any(outcome == "failed" for outcome, _ in results) else ""
    seconds = time.monotonic() - began
    print(f"{details}{_shown(paths)}: {outcomes.totals(results)} in {seconds:.0f} s", flush=True)
    return results


def run_pytest(arguments, write):
    """Run pytest on a new Windows computer, pass its output to ``write``, and return the outcomes."""
    command = ["-u", "-m", "pytest", "-p", outcomes.__name__, "-o", "cache_dir=.cache/wine-pytest", "-m", "not slow"]
    command.append("--continue-on-collection-errors")
    with ThreadPoolExecutor(1) as reader, WindowsComputer() as windows:
        file = windows.prefix / "outcomes"
        variables = {outcomes.VARIABLE: windows_path(file)}
        process = windows.start(*command, *arguments, env=variables, stderr=subprocess.STDOUT)
        # Children of a crashed pytest keep the pipe open until the computer ends them.
        reader.submit(_copy, os.dup(process.stdout.fileno()), write)
        status = _wait(process, file)
        return outcomes.read_outcomes(file, status, f"pytest {_shown(arguments)}")


def _wait(process, file):
    """Return the exit status. A thread or socket that a failed test has left can keep Python from ending."""
    while True:
        had_ended = outcomes.has_ended(file)
        try:
            return process.wait(PATIENCE)
        except subprocess.TimeoutExpired:
            if had_ended:
                process.kill()


def _copy(descriptor, write):
    with open(descriptor, "rb") as stream:
        while data := stream.read1():
            write(data.decode("cp1252", "replace").replace("\r", ""))


if __name__ == "__main__":
    sys.exit(main())
