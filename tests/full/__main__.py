"""Runs the parts of ``make full``: ``python -m tests.full [PART ...]``. A failure does not stop the other parts.

A first word such as ``windows`` stands for all parts that begin with it. The output is also kept in ``build/full``.
"""

import re
import shlex
import subprocess
import sys
import time
from collections import Counter
from pathlib import Path
from typing import NamedTuple

from tests.full.parts import PARTS

ROOT = Path(__file__).resolve().parents[2]
LONGEST_MINUTES = 20
_CLOSING_LINE = re.compile(r"^(?:Under Wine: )?(?:\d+ \w+(?:, )?)+(?: in [\d.]+s.*)?$", re.MULTILINE)
_COUNT = re.compile(r"(\d+) (passed|failed|error|skipped|xfailed)")
_FAILURE = re.compile(r"^(?:FAILED|ERROR) (tests.+?)(?: - .*)?$", re.MULTILINE)


class Result(NamedTuple):
    name: str
    has_passed: bool
    minutes: float
    output: str


def chosen(words, parts):
    """The names of the parts that the words stand for; without words, all."""
    found = {word: [name for name in parts if f"{name}-".startswith(f"{word}-")] for word in words}
    if unknown := [word for word in words if not found[word]]:
        sys.exit(f"make full has no part {unknown[0]!r}. Its parts are:\n  " + "\n  ".join(parts))
    return list(dict.fromkeys(name for word in words for name in found[word])) or list(parts)


def passes(command, log):
    """Run a command, and show its output. That goes through a file, because a leftover child would keep a pipe open."""
    print(f"$ {shlex.join(command)}", flush=True)
    with log.open("ab") as written, log.open("rb") as shown:
        shown.seek(written.tell())
        with subprocess.Popen(command, cwd=ROOT, stdout=written, stderr=subprocess.STDOUT) as process:
            while process.returncode is None:
                time.sleep(0.1)
                process.poll()
                sys.stdout.buffer.write(shown.read())
                sys.stdout.flush()
    return process.returncode == 0


def run(name, commands, log):
    began = time.monotonic()
    log.unlink(missing_ok=True)
    verdicts = [passes(command, log) for command in commands]
    return Result(name, all(verdicts), (time.monotonic() - began) / 60, log.read_text("utf-8", "replace"))


def summary(results):
    yield f"\n{'part':<16}{'result':<8}{'minutes':>7}  tests"
    for name, has_passed, minutes, output in results:
        counts = Counter()
        closing = _CLOSING_LINE.findall(output)
        under_wine = [line for line in closing if line.startswith("Under Wine")]  # includes the lines of failed shards
        for count, outcome in _COUNT.findall(" ".join(under_wine or closing)):
            counts[outcome] += int(count)
        tests = ", ".join(f"{count} {outcome}" for outcome, count in counts.items() if count)
        yield f"{name:<16}{'passed' if has_passed else 'FAILED':<8}{minutes:7.1f}  {tests}".rstrip()
        if minutes > LONGEST_MINUTES:
            yield f"  over {LONGEST_MINUTES} minutes: divide it in tests/full/parts.py"
        yield from (f"  {test}" for test in dict.fromkeys(_FAILURE.findall(output)))
    failed, minutes = [one.name for one in results if not one.has_passed], sum(one.minutes for one in results)
    yield f"\n{len(results) - len(failed)} of {len(results)} parts have passed, in {minutes:.0f} minutes."
    if failed:
        yield f"Run the others again with: make full PARTS={shlex.quote(' '.join(failed))}"


def main(words, parts=PARTS, logs=ROOT / "build/full"):
    names, results = chosen(words, parts), []
    logs.mkdir(parents=True, exist_ok=True)
    try:
        for number, name in enumerate(names, 1):
            print(f"\n== {name}, part {number} of {len(names)}", flush=True)
            results.append(run(name, parts[name], logs / f"{name}.log"))
    except KeyboardInterrupt:
        print(f"\nInterrupted. Not run to their end: {' '.join(names[len(results) :])}")
    print(*summary(results), sep="\n")
    return sum(result.has_passed for result in results) < len(names)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
