"""A node in a process on a computer of the lab, which runs the Python code that a test sends."""

import json
import select
import sys
import time

from tests.support.patience import PATIENCE

_PROGRAM = """
import json, sys, threading, traceback, zyre

def evaluate(source):
    try:
        code = compile(source, "<test>", "eval")
    except SyntaxError:
        code = compile(source, "<test>", "exec")
    return eval(code, globals())

def keep_events():
    for event in node:
        events.append(event)

events = []
with eval(f"zyre.Node({sys.argv[1]!r}, groups=['ALL'], {sys.argv[2]})") as node:
    threading.Thread(target=keep_events, daemon=True).start()
    for line in sys.stdin:
        try:
            print(json.dumps({"value": evaluate(json.loads(line))}, default=str), flush=True)
        except Exception:
            print(json.dumps({"error": traceback.format_exc()}), flush=True)
"""


def wait_until(condition, what):
    """Return the first true result of ``condition``. ``what`` describes a failure: a text, or a function for one."""
    deadline = time.monotonic() + 2 * PATIENCE
    while not (result := condition()):
        assert time.monotonic() < deadline, f"waited in vain for {what() if callable(what) else what}"
        time.sleep(0.1)
    return result


def meet(*nodes):
    """Wait until each of these nodes sees all others."""
    names = {node.name for node in nodes}
    wait_until(
        lambda: all(node.sees >= names - {node.name} for node in nodes),
        lambda: f"all to meet: { {node.name: node.sees for node in nodes} }",
    )


class RemoteNode:
    """A node in the group ALL. Code that runs there has ``zyre``, ``node``, and the list of all its ``events``."""

    def __init__(self, computer, name, arguments, variables):
        self.computer, self.name = computer, name
        self.process = computer.start(sys.executable, "-c", _PROGRAM, name, arguments, **variables)

    def ask(self, source):
        """Run statements, or return the value of an expression. Values that JSON lacks become text."""
        print(json.dumps(source), file=self.process.stdin, flush=True)
        assert select.select([self.process.stdout], [], [], 2 * PATIENCE)[0], f"{self.name} hangs in {source}"
        answer = json.loads(self.process.stdout.readline() or '{"error": "the process has ended"}')
        assert "value" in answer, f"{self.name}: {answer['error']}"
        return answer["value"]

    def wait(self, expression):
        """Wait until an expression is true there, and return its value."""
        return wait_until(lambda: self.ask(expression), f"{expression} on {self.name}")

    @property
    def sees(self):
        return set(self.ask("[peer.name for peer in node.peers]"))

    @property
    def whispers(self):
        """The texts of all whispers that have arrived."""
        return self.ask("[event.text for event in events if isinstance(event, zyre.Whisper)]")

    def stop(self):
        self.process.communicate(timeout=PATIENCE)

    def kill(self):
        self.process.kill()
        self.process.wait()
