"""The node on the other system in ``talk.py``. It ends when its standard input is closed.

Arguments: a folder for files, and the options of the node as JSON.
"""

import json
import struct
import sys
import threading
from pathlib import Path

import zyre


def offer_services(node, folder):
    state, log = node.state("SHOW"), node.eventlog("BILLS")
    node.files.receive(folder, accept="always", keep_free=0)

    @node.service("about", codec="json")
    def about(request):
        return {"platform": sys.platform, "bits": 8 * struct.calcsize("P"), "link": node.peers[request.peer].link}

    @node.service("reverse")
    def reverse(request):
        return {name: array[::-1] for name, array in request.unpack().items()}

    @node.service("send")
    def send(request):
        assert node.files.send(request.peer, folder / request.text).wait(request.time_left)

    @node.service("copy state")
    def copy_state(request):
        state.sync(request.time_left)
        state["copy"] = state["original"]
        state.counter("bytes").add(2**40)

    @node.service("copy record")
    def copy_record(request):
        log.append(next(iter(log.read(since="beginning"))).text.upper())


def echo(node):
    for event in node:
        if isinstance(event, zyre.Whisper):
            node.whisper(event.peer, *event.content)
        elif isinstance(event, zyre.Shout):
            node.shout(event.group, *event.content)


def main(folder, options):
    if sys.platform == "win32":  # its libraries would wait for the read of the standard input while they are loaded
        import numpy  # noqa: F401
    node = zyre.Node("partner", headers={"X-PLACE": "Küche"}, **options)
    with node:
        offer_services(node, folder)
        threading.Thread(target=echo, args=[node], daemon=True).start()
        node.join("READY")
        sys.stdin.read()


if __name__ == "__main__":
    main(Path(sys.argv[1]).absolute(), json.loads(sys.argv[2]))
