"""The entry point of the command ``zyre``. Ctrl-C ends the command without a traceback, even while Python still loads
modules. As the first process of a container, the command also does the work of an init process.

This module is outside of the package ``zyre``, because importing a module from a package loads the package first.
"""

import os
import signal
import sys

__all__ = ["end_quietly", "main"]

_INTERRUPTED = 130  # equal to ExitCode.INTERRUPTED, which may not be loaded yet
#: Linux's ``si_code`` for a signal that the kernel has sent, such as that of Ctrl-C in a terminal.
_SI_KERNEL = 0x80


def end_quietly() -> None:
    """Let Ctrl-C end the process at once, until the command has been loaded and handles it."""
    if signal.getsignal(signal.SIGINT) is signal.default_int_handler:  # a command in the background may ignore it
        signal.signal(signal.SIGINT, lambda number, frame: os._exit(_INTERRUPTED))


def _leave_init_behind() -> None:
    """Fork, and return only in the child, which runs the command. The parent stays the container's first process.

    Linux makes that process the parent of all orphans, such as the programs that a job leaves running. Each stays a
    zombie until its parent collects its exit code. A separate process can collect all codes without taking one that
    the command waits for. And the command can be ended by any signal, while Linux drops the signals for which the
    first process has no handler.
    """
    # The terminal's signals for job control keep their usual effect.
    awaited = signal.valid_signals() - {signal.SIGTSTP, signal.SIGTTIN, signal.SIGTTOU}
    mask = signal.pthread_sigmask(signal.SIG_BLOCK, awaited)
    on_child = signal.signal(signal.SIGCHLD, signal.SIG_DFL)  # if it is ignored, Linux discards exit codes
    try:
        command = os.fork()
    except OSError:  # the container allows no further process, so the command runs without an init process
        pass
    else:
        if command:
            os._exit(_serve_as_init(command, awaited))
        if not _has_terminal():  # a signal to the whole process group would arrive twice, and cut the cleanup short
            os.setpgid(0, 0)
    signal.signal(signal.SIGCHLD, on_child)
    signal.pthread_sigmask(signal.SIG_SETMASK, mask)


def _serve_as_init(command: int, awaited: set[signal.Signals]) -> int:
    """Pass signals on to the process ``command`` and collect exit codes, until it has ended. Returns its exit code."""
    while True:
        received = signal.sigwaitinfo(awaited)
        if received.si_signo == signal.SIGCHLD:
            while (ended := os.waitpid(-1, os.WNOHANG))[0]:
                if ended[0] == command:
                    code = os.waitstatus_to_exitcode(ended[1])
                    return code if code >= 0 else 128 - code  # as shells report a signal
        # A terminal sends Ctrl-C to both processes, but its hangup only to the first.
        elif received.si_code != _SI_KERNEL or received.si_signo == signal.SIGHUP:
            os.kill(command, received.si_signo)


def _has_terminal() -> bool:
    try:
        os.close(os.open("/dev/tty", os.O_RDONLY | os.O_NONBLOCK))
    except OSError:
        return False
    return True


def main() -> None:
    """Load the command, and run it."""
    if os.getpid() == 1 and sys.platform == "linux":
        _leave_init_behind()
    end_quietly()
    try:
        from zyre.cli import main as run

        run()
    except KeyboardInterrupt:
        sys.exit(_INTERRUPTED)
