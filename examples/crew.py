"""Ask all programs in a group for their status: python examples/crew.py NAME

Start it in several terminals. Each line that you type sends a request.
"""

import os
import sys
import threading
import time

import zyre

began = time.monotonic()

node = zyre.Node(sys.argv[1], groups=["CREW"])


@node.service("status", codec="json")  # before the start, because peers may call it at once
def status(request):
    return {"pid": os.getpid(), "up": round(time.monotonic() - began, 1), "load": os.getloadavg()[0]}


@node.on(zyre.Join, group="CREW")
def presence(event):
    print(f"* {event.name} is here", flush=True)


with node:
    threading.Thread(target=node.run, daemon=True).start()  # calls the function above; requests need no reader
    for _ in sys.stdin:
        with node.ask("CREW", "status", timeout=10) as answers:
            for reply in answers:
                print(f"{reply.name}: {reply.json()}", flush=True)
        for peer in answers.silent:
            print(f"no answer from {peer}", flush=True)
