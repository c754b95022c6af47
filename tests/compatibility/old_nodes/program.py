"""The program of the other node's process. It runs each line of its input, and prints the value of the last expression.

Arguments: the seconds of patience, and a number with which to replace that of zyre's protocol, or 0.
"""

import ast
import importlib.util
import json
import sys
import time
import traceback
from pathlib import Path

PATIENCE, PROTOCOL = float(sys.argv[1]), int(sys.argv[2])
#: The frames of all messages from peers, before the core of the node has looked at them.
received = []


def replace_protocol(number):
    """Load ``zyre.version`` before the modules that copy its number."""
    path = Path(importlib.util.find_spec("zyre").origin).with_name("version.py")
    spec = importlib.util.spec_from_file_location("zyre.version", path)
    module = sys.modules["zyre.version"] = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(module)
    module.PROTOCOL = number


def tap(owner, name):
    method = getattr(owner, name)

    def tapped(self, frames, now):
        received.append([bytes(frame) for frame in frames])
        return method(self, frames, now)

    setattr(owner, name, tapped)


def until(condition):
    deadline = time.monotonic() + PATIENCE
    while not condition():
        assert time.monotonic() < deadline, "the condition did not come true"
        time.sleep(0.005)


def run(code):
    body = ast.parse(code).body
    last = body.pop().value if isinstance(body[-1], ast.Expr) else None
    exec(compile(ast.Module(body, []), "test", "exec"), globals())
    return last and eval(compile(ast.Expression(last), "test", "eval"), globals())


def main():
    if PROTOCOL:
        replace_protocol(PROTOCOL)
    run("import uses, zyre, zyre.core.node")
    for name in ("receive_frames", "receive_whisper"):
        tap(sys.modules["zyre.core.node"].NodeMachine, name)
    for line in sys.stdin:
        try:
            answer = repr(run(json.loads(line))), ""
        except Exception:
            answer = "None", traceback.format_exc()
        print(json.dumps(answer), flush=True)


if __name__ == "__main__":
    main()
