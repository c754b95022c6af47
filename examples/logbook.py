"""The logbook of a radio club on a contest weekend: python examples/logbook.py TENT

Each tent has a computer, and each computer has the whole log, also after a power failure. Type the band and the call
sign of a contact, such as `20m W1AW`. `use 20m` waits until no other tent transmits on this band, and `log` prints all
contacts.
"""

import sys
import threading
from datetime import UTC, datetime

import zyre

tent, first = sys.argv[1], {}
with zyre.Node(tent, store=f"{tent}.db") as node:
    log = node.eventlog("LOGBOOK", keep_seconds=30 * 86400)
    transmitter = None

    def follow():
        for record in log.read(since="beginning"):
            contact, again = record.text, " again" if record.text in first else ""
            first.setdefault(contact, record.name)
            print(f"{record.name}: {contact}{again}", flush=True)

    threading.Thread(target=follow, daemon=True).start()
    for line in sys.stdin:
        match line.upper().split():
            case ["USE", band]:
                if transmitter:
                    transmitter.release()
                transmitter = node.group("LOGBOOK").lock(band, lease=2)
                transmitter.acquire()
                print(f"* {tent} transmits on {band}", flush=True)
            case ["LOG"]:
                for record in log.read(since="beginning", order="time").at_hand():
                    print(datetime.fromtimestamp(record.time, UTC).strftime("%H:%M"), record.text, flush=True)
            case [_, _] as words if (contact := " ".join(words)) in first:
                print(f"* {first[contact]} has this contact already", flush=True)
            case [_, _] as words:
                if not log.append(" ".join(words)).wait_stored(timeout=10):
                    print("* not on the disk yet", flush=True)
            case _:
                print("* type a band and a call sign, 'use BAND' or 'log'", flush=True)
