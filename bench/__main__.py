"""``python -m bench``: measure and print ratios. See --help."""

from __future__ import annotations

import argparse
import dataclasses
import sys
import time
from pathlib import Path

from bench.harness.network import enter

#: Repeated here, because bench.harness.measures must not be imported before the private network is entered.
MEASURES = ("whisper", "two-way", "roundtrip", "shout", "discovery", "present", "memory", "churn")


def main() -> None:
    """Enter the private network first: that is impossible once the process has a second thread."""
    options = _options()
    obstacle = enter()

    from rich.console import Console

    from bench.harness.baseline import BASELINE, keep, regressions
    from bench.harness.measures import MEASURES as measures
    from bench.harness.pictures import draw
    from bench.harness.plan import DEFAULT, QUICK
    from bench.harness.progress import Bar
    from bench.harness.report import show, show_regressions, write
    from bench.harness.run import Run
    from bench.harness.stats import Results
    from bench.peers import CONTESTANTS, missing

    plan = QUICK if options.quick else DEFAULT
    if options.rounds is not None:
        plan = dataclasses.replace(plan, rounds=options.rounds)
    console, results = Console(), Results()
    wanted = [one for one in CONTESTANTS if not options.contestant or one.name in options.contestant]
    absent = {one.name: missing(one) for one in wanted}
    if obstacle:
        results.note(f"on loopback, without libzyre and pyre: {obstacle}")
        absent |= dict.fromkeys(("libzyre", "zyre to libzyre", "pyre"), "it needs a network with broadcasts.")
    for name, reason in absent.items():
        if reason:
            results.note(f"without {name}: {reason}")
    began = time.monotonic()
    chosen = options.only or MEASURES
    with Bar(console, len(chosen)) as bar:
        run = Run(plan, [one for one in wanted if not absent[one.name]], results, bar)
        for name in chosen:
            measures[name](run)
            bar.measured()
    show(results, console, options.against)
    if BASELINE.exists():
        show_regressions(regressions(results), console)
    if options.baseline:
        keep(results)
    file = write(results, options.json)
    files = [file, *draw(results, file)]
    console.print(f"{time.monotonic() - began:.0f} s; {' '.join(map(str, files))}", highlight=False, soft_wrap=True)


def _options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python -m bench", description="Compare zyre with other implementations.")
    parser.add_argument("--rounds", type=int, help="rounds of each measure; more rounds narrow the spread")
    parser.add_argument("--quick", action="store_true", help="a sixth of the time, with a wider spread")
    parser.add_argument("--json", type=Path, metavar="FILE", help="file for the results; default: bench/results/")
    parser.add_argument("--against", metavar="CONTESTANT", help="show ratios to this contestant; default: libzyre")
    parser.add_argument("--baseline", action="store_true", help="keep the ratios of this run in bench/baseline.json")
    parser.add_argument("--contestant", action="append", metavar="NAME", help="run only this one; may be repeated")
    parser.add_argument("--only", action="append", choices=MEASURES, help="run only this measure; may be repeated")
    return parser.parse_args()


if __name__ == "__main__":
    try:
        main()
    except KeyboardInterrupt:
        print("interrupted: no results were saved", file=sys.stderr)
        sys.exit(130)
