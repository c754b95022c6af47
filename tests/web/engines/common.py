"""The parts that the drivers of WebKit and Firefox share."""

import json
import os
import signal
import subprocess
import tempfile
from contextlib import ExitStack, suppress
from pathlib import Path

from tests.web.browser import Page


class ScriptPage(Page):
    """A page of an engine without DevTools. A subclass has `_evaluate`, and the methods for input and pictures."""

    def _evaluate(self, expression):
        """Return the text to which a promise resolves, or None if the page was left in the meantime."""
        raise NotImplementedError

    def _outcome(self, script):
        expression = f"""(async () => (0, eval)({json.dumps(script)}))().then(
            (value) => {{ try {{ return JSON.stringify({{ value }}); }} catch {{ return '{{"value":{{}}}}'; }} }},
            (error) => JSON.stringify({{ error: `${{error}}` }}))"""
        return json.loads(self._evaluate(expression) or "{}")

    def run(self, script):
        outcome = self._outcome(script)
        assert "error" not in outcome, (script, outcome["error"])
        return outcome.get("value")

    def _holds(self, condition):
        return self._outcome(f"!!({condition})").get("value", False)

    def call(self, method, **_):
        raise NotImplementedError(f"only Chromium has the DevTools method {method}")


class Engine(ExitStack):
    """The processes of a browser, with a home folder of their own. A subclass has `_start` and `open`."""

    def __init__(self, authority=None):
        super().__init__()
        folder = tempfile.TemporaryDirectory(prefix="zyre-browser-", ignore_cleanup_errors=True)
        self.folder = Path(self.enter_context(folder))
        try:
            self._start(authority)
        except BaseException:
            self.close()
            raise

    def _start(self, authority):
        raise NotImplementedError

    def _spawn(self, *command, variables=(), end=None, **options):
        """Start a process that knows nothing of the user's desktop. It ends with all its children."""
        variables = {"PATH": os.environ["PATH"], "HOME": str(self.folder), "LANG": "C.UTF-8", **dict(variables)}
        process = self.enter_context(subprocess.Popen(command, env=variables, process_group=0, **options))

        @self.callback
        def stop():
            with suppress(ProcessLookupError):
                os.killpg(process.pid, end or signal.SIGKILL)

        return process
