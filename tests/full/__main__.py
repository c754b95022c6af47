"""Runs the parts of ``make full``: ``python -m tests.full [PART ...]``. A failure does not stop the other parts.

A first word such as ``windows`` stands for all parts that begin with it. The output is also kept in ``build/full``.
With ``PAIRED=1``, a part that mostly waits runs beside one that mostly computes.
"""

import os
import re
import shlex
import subprocess
import sys
import threading
import time
from collections import Counter, deque
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from tests.full.parts import ALONE, BUSIEST_FIRST, PARTS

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


def say(text):
    """Print a line in one piece, because two threads may print."""
    print(f"{text}\n", end="", flush=True)


def passes(command, log, is_shown):
    """Run a command. Its output goes through a file, because a leftover child would keep a pipe open."""
    say(f"$ {shlex.join(command)}")
    with log.open("ab") as written, log.open("rb") as shown:
        shown.seek(written.tell())
        with subprocess.Popen(command, cwd=ROOT, stdout=written, stderr=subprocess.STDOUT) as process:
            while process.returncode is None:
                time.sleep(0.1)
                process.poll()
                if is_shown:
                    sys.stdout.buffer.write(shown.read())
                    sys.stdout.flush()
    return process.returncode == 0


def run(name, commands, log, is_shown):
    began = time.monotonic()
    log.unlink(missing_ok=True)
    verdicts = [passes(command, log, is_shown) for command in commands]
    return Result(name, all(verdicts), (time.monotonic() - began) / 60, log.read_text("utf-8", "replace"))


def run_paired(names, run_part):
    """Take parts from both ends of ``BUSIEST_FIRST``, until they meet."""
    for name in ALONE & set(names):
        run_part(name)
    waiting = deque(name for name in BUSIEST_FIRST if name in names)

    def work(take):
        with suppress(IndexError):
            while True:
                run_part(take())

    other = threading.Thread(target=work, args=[waiting.pop], daemon=True)
    other.start()
    try:
        work(waiting.popleft)
    finally:
        waiting.clear()  # after Ctrl+C
        other.join()


def summary(results, minutes_in_all, is_paired):
    yield f"\n{'part':<16}{'result':<8}{'minutes':>7}  tests"
    for name, has_passed, minutes, output in results:
        counts = Counter()
        closing = _CLOSING_LINE.findall(output)
        under_wine = [line for line in closing if line.startswith("Under Wine")]  # includes the lines of failed shards
        for count, outcome in _COUNT.findall(" ".join(under_wine or closing)):
            counts[outcome] += int(count)
        tests = ", ".join(f"{count} {outcome}" for outcome, count in counts.items() if count)
        yield f"{name:<16}{'passed' if has_passed else 'FAILED':<8}{minutes:7.1f}  {tests}".rstrip()
        if minutes > LONGEST_MINUTES and not is_paired:
            yield f"  over {LONGEST_MINUTES} minutes: divide it in tests/full/parts.py"
        yield from (f"  {test}" for test in dict.fromkeys(_FAILURE.findall(output)))
    failed = [one.name for one in results if not one.has_passed]
    yield f"\n{len(results) - len(failed)} of {len(results)} parts have passed, in {minutes_in_all:.0f} minutes."
    if failed:
        yield f"Run the others again with: make full PARTS={shlex.quote(' '.join(failed))}"


def main(words, parts=PARTS, logs=ROOT / "build/full", is_paired=False):
    names, results, began = chosen(words, parts), [], time.monotonic()
    logs.mkdir(parents=True, exist_ok=True)

    def run_part(name):
        say(f"\n== {name}; {len(results)} of {len(names)} parts are done")
        results.append(result := run(name, parts[name], logs / f"{name}.log", is_shown=not is_paired))
        say(f"== {name} has {'passed' if result.has_passed else 'FAILED'}")

    try:
        if is_paired:
            run_paired(names, run_part)
        else:
            for name in names:
                run_part(name)
    except KeyboardInterrupt:
        done = {result.name for result in results}
        print(f"\nInterrupted. Not run to their end: {' '.join(name for name in names if name not in done)}")
    print(*summary(results, (time.monotonic() - began) / 60, is_paired), sep="\n")
    return sum(result.has_passed for result in results) < len(names)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:], is_paired=os.environ.get("PAIRED") == "1"))
