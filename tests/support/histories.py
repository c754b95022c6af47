"""Plays the random histories of one part with the seeds from FIRST up to LAST, and prints those that fail.

    python -m tests.support.histories eventlog 0 10000

`make full` plays only the first of them.
"""

import argparse
import sys
import time
import traceback
from importlib import import_module

#: For each part, the module and its function that plays the history of one seed.
PARTS = {
    "state": ("tests.state.test_machine", "history"),
    "deletions": ("tests.state.test_machine", "history_without_records"),
    "links": ("tests.services.test_random_links", "history"),
    "clock": ("tests.clock.test_machine", "history"),
    "system-clock": ("tests.clock.test_system_time", "history"),
    "barriers": ("tests.clock.test_barriers", "history"),
    "timeline": ("tests.timeline.test_timeline", "test_all_nodes_end_with_the_last_command"),
    "eventlog": ("tests.eventlog.network", "history"),
    "agreed": ("tests.eventlog.network", "agreed_history"),
    "documents": ("tests.documents.test_machine", "test_all_nodes_have_all_edits_at_rest"),
}


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("part", choices=PARTS)
    parser.add_argument("first", type=int)
    parser.add_argument("last", type=int)
    options = parser.parse_args()
    module, name = PARTS[options.part]
    history = getattr(import_module(module), name)
    began, failed = time.process_time(), 0
    for seed in range(options.first, options.last):
        try:
            history(seed)
        except Exception:
            failed += 1
            print(f"{options.part}, seed {seed}:")
            traceback.print_exc(file=sys.stdout)
    seconds = time.process_time() - began
    print(f"{options.part}, seeds {options.first} to {options.last}: {failed} failed, {seconds:.0f} s of CPU time")
    sys.exit(failed > 0)


if __name__ == "__main__":
    main()
