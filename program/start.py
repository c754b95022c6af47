"""The first module of the one-file program. It runs the command ``zyre``, or a module for a process that zyre
starts."""

import os
import sys

import zyre_command

#: Where Linux systems keep the authorities that they trust. The OpenSSL inside knows only the builder's place.
AUTHORITIES = ("/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt", "/etc/ssl/cert.pem")


def prepare_environment() -> None:
    """Let programs that zyre starts, such as ffmpeg, load the system's libraries and not those of this program."""
    if sys.platform != "linux":
        return
    if (original := os.environ.pop("LD_LIBRARY_PATH_ORIG", None)) is None:
        os.environ.pop("LD_LIBRARY_PATH", None)
    else:
        os.environ["LD_LIBRARY_PATH"] = original
    os.environ["PYINSTALLER_RESET_ENVIRONMENT"] = "1"  # so a child that is this program finds its libraries again
    if found := next(filter(os.path.exists, AUTHORITIES), None):
        os.environ.setdefault("SSL_CERT_FILE", found)


def main() -> None:
    zyre_command.end_quietly()
    prepare_environment()
    match sys.argv[1:]:  # zyre and its libraries take this program for Python
        case ["-m", module, *arguments] | ["-P", "-m", module, *arguments] if module.partition(".")[0] == "zyre":
            import runpy
            import signal

            if module != "zyre" and signal.getsignal(signal.SIGINT) is not signal.SIG_IGN:
                signal.signal(signal.SIGINT, signal.default_int_handler)
            sys.argv[1:] = arguments
            runpy.run_module(module, run_name="__main__")
        case _:
            import multiprocessing

            multiprocessing.freeze_support()  # does not return in a process that multiprocessing has started
            zyre_command.main()


main()
