"""One program of the test of memory: ``python -m tests.eventlog.large_log ROLE FOLDER PORT KIND RECORDS SIZE BATCH``.

It prints the peak of its resident memory in bytes. With a BATCH of 1, each record is written and sent on its own.
"""

import sys
from pathlib import Path

import zyre
import zyre.eventlog.log

PATIENCE = 600


def main(role, folder, port, kind, *numbers):
    records, size, batch = map(int, numbers)
    if batch == 1:
        zyre.eventlog.log._INITIAL_BATCH_RECORDS = zyre.eventlog.log._MAX_BATCH_RECORDS = 1
    name = "copy" if role == "fetch" else "shop"
    options = {"order": "agreed", "size": int(name == "shop")} if kind == "agreed" else {}
    with zyre.Node(name, store=Path(folder, f"{name}.db"), interface="lo", port=int(port)) as node:
        log = node.eventlog("SALES", **options)
        if role == "append":
            for number in range(records):
                receipt = log.append((b"%d" % number).ljust(size))
                if not number:
                    assert receipt.wait_stored(PATIENCE)
            assert receipt.wait_stored(PATIENCE)
        elif role == "serve":
            sys.stdin.read()
        else:
            reading = log.reader("invoices") if role == "resume" else log.read()
            for number in range(records):
                assert int(reading.get(PATIENCE).content[0][:10]) == number
            assert int(log.read(1).get(PATIENCE).content[0][:10]) == records - 1
    (peak,) = (line for line in Path("/proc/self/status").read_text().splitlines() if line.startswith("VmHWM"))
    print(int(peak.split()[1]) * 1024)


if __name__ == "__main__":
    main(*sys.argv[1:])
