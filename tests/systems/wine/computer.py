"""A Windows computer for a test on Linux: a new Wine prefix, whose programs run in a private network.

    with WindowsComputer(lab.host("laptop", "lan")) as windows:
        windows.run("-m", "zyre", "send", "anna", windows_path(photo))

The sockets of Windows programs belong to the wineserver of their prefix. So a prefix is never used twice, and its
server starts and ends inside one network namespace.
"""

import os
import shutil
import subprocess
import tempfile
from contextlib import ExitStack
from pathlib import Path

from tests.support.conda import CACHE
from tests.support.network import in_private_network
from tests.support.patience import PATIENCE

PYTHON = CACHE / "windows-python"
#: The prefix from which each computer gets its system files and its registry.
TEMPLATE = CACHE / "wine-prefix"

#: Microsoft's C runtime comes with Python, and replaces Wine's. Mono, Gecko and the debugger would open dialogs, and
#: the menu builder would write into the user's home folder.
_LIBRARIES = "ucrtbase=n,b;mscoree=;mshtml=;winedbg.exe=;winemenubuilder.exe="
_INHERITED = ("PATH", "ZYRE_", "PYTEST_ADDOPTS", "PYTEST_TIMEOUT", "COLUMNS")


def windows_path(path):
    """The name of a Linux file for Windows programs."""
    return "Z:" + str(Path(path).absolute()).replace("/", "\\")


def wine_environment(prefix):
    """The environment variables for Wine with this prefix."""
    return {name: value for name, value in os.environ.items() if name.startswith(_INHERITED)} | {
        "HOME": str(prefix),
        "TMPDIR": str(prefix),  # for the socket of the wineserver
        "LC_ALL": "C.UTF-8",  # for file names; the code page of Windows programs is 1252
        "WINEPREFIX": str(prefix),
        "WINEDEBUG": "-all",
        "WINEDLLOVERRIDES": _LIBRARIES,
        "WINEPATH": ";".join(windows_path(PYTHON / folder) for folder in ("", "Library/bin", "Scripts")),
    }


class WindowsComputer:
    """Runs ``python.exe`` on a ``host`` of `tests.lan.lab`, or else in the private network of this process.

    All its programs end with the ``with`` block.
    """

    def __init__(self, host=None):
        self.host = host
        self._wine = [*(host.prefix if host else ()), "wine"]

    def __enter__(self):
        if not in_private_network():
            raise RuntimeError("Windows programs would broadcast on a real network; call enter_private_network() first")
        with ExitStack() as self._stack:
            self.prefix = Path(self._stack.enter_context(tempfile.TemporaryDirectory(prefix="zyre-wine-")))
            self._copy_template()
            self._boot()
            self._stack = self._stack.pop_all()
        return self

    def __exit__(self, kind, error, at):
        with self._stack:
            for option in ("--kill", "--wait"):  # the server of this prefix only
                subprocess.run(["wineserver", option], env=wine_environment(self.prefix), timeout=PATIENCE, check=False)

    @property
    def python(self):
        """The words that start ``python.exe``, for code that takes a command. Its input must be a pipe."""
        variables = [f"{name}={value}" for name, value in wine_environment(self.prefix).items()]
        through_pipes = ["bash", "-c", 'exec "$@" > >(cat) 2> >(cat >&2)', "bash"]
        return ["env", "-i", *variables, *through_pipes, *self._wine, str(PYTHON / "python.exe")]

    def start(self, *arguments, env=None, **options):
        """Start ``python.exe``, and return its `subprocess.Popen`. ``env`` adds variables.

        The three standard streams are pipes with text, because Python does not start under Wine 8 if one is a Linux
        file. SIGINT arrives as Ctrl-C.
        """
        return self._start([PYTHON / "python.exe", *arguments], env or {}, options)

    def run(self, *arguments, input=None, timeout=3 * PATIENCE, **options):
        """Run ``python.exe`` to its end, and return a `subprocess.CompletedProcess`."""
        process = self.start(*arguments, **options)
        output, errors = process.communicate(input, timeout)
        return subprocess.CompletedProcess(arguments, process.returncode, output, errors)

    def _start(self, command, variables, options):
        defaults = dict.fromkeys(("stdin", "stdout", "stderr"), subprocess.PIPE)
        if options.get("text", True):
            defaults |= {"encoding": "utf-8", "errors": "backslashreplace"}
        environment = wine_environment(self.prefix) | variables
        process = subprocess.Popen([*self._wine, *map(str, command)], env=environment, **defaults | options)
        self._stack.enter_context(process)
        self._stack.callback(process.kill)
        return process

    def _copy_template(self):
        ignored = shutil.ignore_patterns("windows", "wineserver", "wine-*")
        shutil.copytree(TEMPLATE, self.prefix, symlinks=True, ignore=ignored, dirs_exist_ok=True)
        (self.prefix / "drive_c/windows").symlink_to(TEMPLATE / "drive_c/windows")  # hundreds of megabytes

    def _boot(self):
        """Start an idle shell, which keeps Wine running. Wine's services inherit its pipes, and not those of a program
        whose output is read to the end. The shell ends with this process, however that ends."""
        shell = self._start(["cmd", "/k", "echo ready"], {}, {"stderr": subprocess.DEVNULL})
        if not shell.stdout.readline():
            raise OSError("Wine did not start")
        # If the services did not come up with the shell, the next program starts them, so it must not have pipes.
        self._start(["cmd", "/c", "exit"], {}, dict.fromkeys(("stdout", "stderr"), subprocess.DEVNULL)).wait()
