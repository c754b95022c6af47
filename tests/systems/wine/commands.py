"""The command ``zyre`` on a Windows computer in the test's own network, with the helpers of the tests for Linux."""

from contextlib import ExitStack
from pathlib import Path

from tests.cli.command import Command
from tests.pages.host import Host

from .computer import windows_path


class Laptop(ExitStack):
    """Starts commands, and kills them at its end. A `Path` among their arguments gets its name of Windows."""

    def __init__(self, computer, home, port):
        super().__init__()
        self.computer, self.port = computer, port
        self._first = f"import os; os.environ['USERPROFILE'] = {windows_path(home)!r}\n"  # Wine sets it at each start

    def zyre(self, *arguments, **options):
        """Start a `Command`."""
        return self._start(Command, arguments, options)

    def join(self, command, *arguments, **options):
        """Start a `Command` that meets the nodes of the test."""
        return self.zyre(*command.split(), "--interface", "va", "--port", self.port, *arguments, **options)

    def web(self, *arguments):
        """Start a `Host`."""
        return self._start(Host, arguments, {"port": self.port, "interface": "va"})

    def _start(self, kind, arguments, options):
        computer, first, at_end = self.computer, self._first, self.callback

        class OnWindows(kind):
            line_end = "\r\n"

            def _start(self, command, **options):
                _, option, code, *words = command
                process = computer.start(option, first + code, *words, text=False)
                at_end(process.kill)  # also if a host fails before its first line
                return process

        words = [windows_path(one) if isinstance(one, Path) else one for one in arguments]
        return self.enter_context(OnWindows(*words, **options))
