"""The entry point of the command ``zyre``. Ctrl-C ends the command without a traceback, even while Python still loads
modules. As the first process of a container, the command also does the work of an init process. Before all else, it
overwrites passwords and keys in the process list.

This module is outside of the package ``zyre``, because importing a module from a package loads the package first.
"""

import os
import re
import signal
import sys

__all__ = ["end_quietly", "main", "without_secrets"]

_INTERRUPTED = 130  # equal to ExitCode.INTERRUPTED, which may not be loaded yet
#: Linux's ``si_code`` for a signal that the kernel has sent, such as that of Ctrl-C in a terminal.
_SI_KERNEL = 0x80
#: Patterns for the arguments, joined by NUL. The first group is a secret: the value of an option, a setting for libzmq
#: or in a URL's query, the user and password in an address, and all that follows a command which takes a
#: pairing code.
_SECRETS = (
    rb"\0--(?:key|pin|wifi-password)[\0=]([^\0]+)",
    rb"(?:password|_secretkey)=([^\0]+)",
    rb"[a-z]://([^\0]+)@",
    rb"\A\0(?:pair(?!\0list|\0remove)|private\0join)\0(.+)",
)


def end_quietly() -> None:
    """Let Ctrl-C end the process at once, until the command has been loaded and handles it."""
    if signal.getsignal(signal.SIGINT) is signal.default_int_handler:  # a command in the background may ignore it
        signal.signal(signal.SIGINT, lambda number, frame: os._exit(_INTERRUPTED))


def without_secrets(arguments: list[bytes]) -> list[bytes]:
    """Return the command's arguments with a ``*`` for each byte of a secret."""
    line = bytearray(b"".join(b"\0" + word for word in arguments))
    for pattern in _SECRETS:
        for found in re.finditer(pattern, bytes(line), re.DOTALL):
            line[found.start(1) : found.end(1)] = re.sub(rb"[^\0]", b"*", found[1])
    return bytes(line).split(b"\0")[1:]


def _hide_secrets() -> None:
    """Overwrite the secrets among the arguments that the system has passed, which all users of the computer can read.
    ``sys.argv`` is a copy, and keeps them. Windows shows the arguments only to their user and to administrators."""
    if sys.platform == "win32":
        return
    given = [os.fsencode(word) for word in sys.argv[1:]]
    if (shown := without_secrets(given)) == given:
        return
    import ctypes  # only now, because few commands have a secret

    try:
        libc = ctypes.CDLL(None)
        if sys.platform == "darwin":
            libc._NSGetArgv.restype = ctypes.POINTER(ctypes.POINTER(ctypes.c_void_p))
            address = libc._NSGetArgv()[0][0]
        else:
            address = ctypes.c_void_p.in_dll(libc, "program_invocation_name").value
    except AttributeError, OSError, ValueError:  # another C library
        return
    if not address:
        return
    # The arguments lie behind each other, and those of the interpreter come first.
    for _ in range(max(1, len(sys.orig_argv) - len(given))):
        address += len(ctypes.string_at(address)) + 1
    for old, new in zip(given, shown, strict=True):
        if ctypes.string_at(address) != old:  # a program has called ``main`` with other arguments
            return
        ctypes.memmove(address, new, len(new))
        address += len(old) + 1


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
    _hide_secrets()  # before a fork, so that it holds for both processes
    if os.getpid() == 1 and sys.platform == "linux":
        _leave_init_behind()
    end_quietly()
    try:
        from zyre.cli import main as run

        run()
    except KeyboardInterrupt:
        sys.exit(_INTERRUPTED)
