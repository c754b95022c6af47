"""Draw the picture of ``zyre top`` in the documentation: ``python -m tests.cli.top.picture``.

Eight programs talk in a private network, and the command's own code observes them. Rich turns the lines of the screen
into an SVG file.
"""

from __future__ import annotations

import json
import random
import re
import subprocess
import sys
import time
from pathlib import Path

from tests.support.network import enter_private_network

PICTURES = Path(__file__).parents[3] / "docs" / "pictures"
PORT = 5670
WIDTH = 80
#: Name, groups, the group that the node leads, messages per second to each group, and bytes in a message.
PROGRAMS = [
    ("camera-1", ["CAMERAS", "HALL"], "CAMERAS", 25, 1500),
    ("camera-2", ["CAMERAS", "HALL"], "", 25, 1500),
    ("camera-3", ["CAMERAS"], "", 12, 4000),
    ("lights", ["HALL", "STAGE"], "STAGE", 5, 60),
    ("projector", ["HALL", "STAGE"], "", 0, 0),
    ("recorder", ["CAMERAS", "STAGE"], "", 0, 0),
    ("score", ["HALL"], "HALL", 10, 200),
]


def program(name, groups, led, rate, size):
    """Run a node that sends messages. The recorder reads nothing, so it loses some."""
    import zyre

    limits = zyre.Limits(mailbox_messages=300) if name == "recorder" else zyre.Limits()
    config = zyre.NodeConfig(limits=limits, when_full="drop_oldest")
    with zyre.Node(name, port=PORT, interface="lo", groups=groups, headers={"place": "hall"}, config=config) as node:
        if led:
            node.contest(led)
        while True:
            for group in groups if rate else ():
                node.shout(group, b"x" * random.randrange(size))
            deadline = time.monotonic() + (1 / rate if rate else 0.1)
            while name != "recorder" and time.monotonic() < deadline:
                try:
                    node.recv(max(0.0, deadline - time.monotonic()))
                except zyre.RecvTimeout:
                    break
            time.sleep(0.05 if name == "recorder" else 0)


def draw(lines, name):
    from rich.console import Console
    from rich.terminal_theme import MONOKAI
    from rich.text import Text

    with open("/dev/null", "w") as nowhere:
        console = Console(record=True, width=WIDTH, file=nowhere, force_terminal=True, highlight=False, markup=False)
        for line in lines:
            console.print(Text.assemble(*((piece.text, piece.style) for piece in line)))
    picture = console.export_svg(title="zyre top", theme=MONOKAI, unique_id=name)
    picture = re.sub(r"@font-face \{.*?\}", "", picture, flags=re.DOTALL)  # these would load fonts from the Internet
    (PICTURES / f"{name}.svg").write_text(re.sub(r"[ \t]+$", "", picture, flags=re.MULTILINE), "utf-8")


def main():
    if len(sys.argv) > 1:
        program(*json.loads(sys.argv[1]))
    enter_private_network()
    import zyre
    from zyre.cli.top import Overview
    from zyre.cli.top.observer import Observer
    from zyre.vitals import Watch

    command = [sys.executable, "-m", "tests.cli.top.picture"]
    programs = [subprocess.Popen([*command, json.dumps(arguments)]) for arguments in PROGRAMS]
    try:
        with zyre.Node("top", port=PORT, interface="lo") as node, Watch(node) as watch:
            observer, overview = Observer(node, watch), Overview((node.uuid, node.name))
            observer.wait(25)
            overview.update(observer.entries())
            draw(overview.lines(WIDTH, 12), "top")
            for key in [*["down"] * 5, "enter"]:  # the recorder, which loses messages
                overview.press(key)
            watch.open(overview.opened)
            observer.wait(8)
            overview.update(observer.entries())
            draw(overview.lines(WIDTH, 20), "top-node")
    finally:
        for process in programs:
            process.kill()
            process.wait()


if __name__ == "__main__":
    main()
