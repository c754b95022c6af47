"""Runs the quick tests with CPython for Windows: ``python -m tests.systems.wine [--shards N] [arguments of pytest]``.

Without paths, or with ``--shards``, each folder of tests gets its own pytest, Wine prefix and private network, and
several run at once. So a test that hangs or crashes ends only the run of its folder.
"""

import argparse
import os
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

from pytest import ExitCode  # noqa: PT013

from tests.support.conda import NotInstalled
from tests.support.network import enter_new_network

from . import outcomes
from .computer import WindowsComputer, windows_path
from .setup import ROOT, install

#: Folders that run at once. Tests mostly wait, but each shard has a wineserver beside its Python.
SHARDS = 4


def main():
    parser = argparse.ArgumentParser("python -m tests.systems.wine", description=__doc__, allow_abbrev=False)
    parser.add_argument("--shards", type=int, help=f"paths that run at once (default without paths: {SHARDS})")
    options, arguments = parser.parse_known_args()
    os.chdir(ROOT)
    try:
        install()
    except NotInstalled as error:
        sys.exit(str(error))
    paths = named_paths(arguments)
    if paths and not options.shards:
        results = run_pytest(arguments, partial(print, end="", flush=True))
    else:
        rest = [argument for index, argument in enumerate(arguments) if index not in paths]
        with ThreadPoolExecutor(options.shards or SHARDS) as pool:
            shards = pool.map(partial(run_shard, rest), [[path] for path in paths.values()] or all_shards())
            results = [result for shard in shards for result in shard]
    print("", *outcomes.summary(results), sep="\n")
    return not results or any(outcome == "failed" for outcome, _ in results)


def named_paths(arguments):
    """The arguments that select tests, by their position."""
    return {
        index: argument
        for index, (before, argument) in enumerate(zip(["", *arguments], arguments, strict=False))
        if before not in ("-k", "-m", "--ignore", "--deselect") and Path(argument.partition("::")[0]).exists()
    }


def all_shards():
    """The paths of each shard: the files at the top, then the folders, the largest first."""
    sizes = {folder: len(list(folder.rglob("test_*.py"))) for folder in sorted(Path("tests").glob("*/"))}
    folders = sorted(filter(sizes.get, sizes), key=sizes.get, reverse=True)
    return [sorted(map(str, Path("tests").glob("test_*.py"))), *([str(folder)] for folder in folders)]


def run_shard(arguments, paths):
    """Run some paths, and print one line, or after a failure all that pytest wrote."""
    enter_new_network()
    began, output = time.monotonic(), []
    results = run_pytest([*arguments, *paths], output.append)
    details = "".join(output) if any(outcome == "failed" for outcome, _ in results) else ""
    seconds = time.monotonic() - began
    print(f"{details}{os.path.commonpath(paths)}: {outcomes.totals(results)} in {seconds:.0f} s", flush=True)
    return results


def run_pytest(arguments, write):
    """Run pytest on a new Windows computer, pass its output to ``write``, and return the outcomes."""
    command = ["-u", "-m", "pytest", "-p", outcomes.__name__, "-o", "cache_dir=.cache/wine-pytest", "-m", "not slow"]
    with ThreadPoolExecutor(1) as reader, WindowsComputer() as windows:
        file = windows.prefix / "outcomes"
        variables = {outcomes.VARIABLE: windows_path(file)}
        process = windows.start(*command, *arguments, env=variables, stderr=subprocess.STDOUT)
        # Children of a crashed pytest keep the pipe open until the computer ends them.
        reader.submit(_copy, os.dup(process.stdout.fileno()), write)
        status, results = process.wait(), outcomes.read_outcomes(file)
    if status not in (ExitCode.OK, ExitCode.NO_TESTS_COLLECTED) and "failed" not in dict(results):
        results.append(("failed", f"pytest {' '.join(arguments)}, which ended with status {status}"))
    return results


def _copy(descriptor, write):
    with open(descriptor, "rb") as stream:
        while data := stream.read1():
            write(data.decode("cp1252", "replace").replace("\r", ""))


if __name__ == "__main__":
    sys.exit(main())
