"""Runs rclone, and translates its error messages into short causes for users, with credentials removed."""

from __future__ import annotations

import json
import re
import subprocess
from contextlib import suppress
from typing import Final, NamedTuple
from urllib.parse import urlsplit

from zyre.support.system.processes import WITHOUT_CTRL_C
from zyre.web.pages.inbox.backup.disk import Disk
from zyre.web.pages.inbox.backup.layers import REMOTE, Layer, layers_of, variables
from zyre.web.pages.inbox.backup.target import Problem, Proceed, Throttled

__all__ = ["Outcome", "Rclone"]

_FLAGS: Final = (
    *("--use-json-log", "--log-level=INFO", "--ask-password=false"),
    # Override these options, which the user's environment variables may set.
    *("--log-file=", "--progress=false", "--verbose=0", "--quiet=false"),
    # Few retries suffice, because the caller retries with its own backoff.
    *("--retries=1", "--low-level-retries=3", "--contimeout=15s", "--timeout=2m"),
    # Make rclone print a line each second. If this program is killed, the next line ends rclone with SIGPIPE.
    *("--stats=1s", "--stats-one-line"),
)
#: While rclone runs, we check at this interval, in seconds, whether it must be interrupted.
_POLL_INTERVAL: Final = 0.1
#: Maximum length of an rclone message in the terminal. The message may quote a server's whole error page.
_MAX_DETAIL_CHARS: Final = 300
#: Secret options are masked in messages only if their value has at least this many characters. A shorter value is no
#: real credential, and masking it would garble every message.
_MIN_SECRET_CHARS: Final = 4
_SECRET_OPTION: Final = re.compile("pass|key|token|secret|sas_url|credentials|headers", re.IGNORECASE)
_SECRET_IN_URL: Final = re.compile(r"(?<=://)[^/\s]*(?=@)|(?<=\?)[^\s\"]*=[^\s\"]*")
#: Matches errors that report a rate limit, per second or per day. It is tried before ``_CAUSES``, because Google
#: Drive's rate limit errors also contain "403" and "quota".
_THROTTLED: Final = re.compile(
    r"too.?many.?(requests|write|connections)|(error|status|code)\W+429\b|throttl|SlowDown|ServerBusy|request rate"
    r"|(rate|daily|activity|bandwidth).?limit|quota metric|(download|transaction).?(quota|cap)",
    re.IGNORECASE,
)
_CAUSES: Final = {
    r"dial tcp|no such host|timeout|connection re|unreachable|broken pipe|\bEOF": "The cloud cannot be reached.",
    r"\b401\b|unauthori|InvalidAccessKey|SignatureDoesNot|invalid_grant|authenticate": "The cloud refuses the login.",
    r"\b507\b|quota|insufficient.s|no space|storage.(cap|limit)": "The cloud is full.",
    r"\b403\b|forbidden|denied|read.only": "The cloud refuses access.",
    r"\b413\b|too large": "The file is too large for the cloud.",
    r"corrupted|BadDigest": "The copy differs from the original.",
    r"x509|certificate": "The certificate of the cloud is not valid.",
}


class Outcome(NamedTuple):
    """The result of one run."""

    code: int
    output: bytes
    copied: set[str]
    errors: dict[str, str]
    """The first error of each file, by its name."""
    last_words: str


class Rclone:
    """Runs the rclone program for one ``remote``, which must match the pattern ``REMOTE``."""

    def __init__(self, remote: str, proceed: Proceed) -> None:
        self._remote, self._proceed = remote, proceed
        self.label = REMOTE.sub(r"\g<name>:\g<path>", remote)
        self.layers: list[Layer] = []
        self.disks: list[Disk] = []

    def read_settings(self) -> bool:
        """Read the options of the remote, and of those that it wraps, without a connection. Returns whether rclone
        knows the remote. Raises Problem."""
        outcome = _run(("config", "dump"), lambda: None)
        if outcome.code:
            raise Problem("rclone cannot read its settings.", "If they have a password, set RCLONE_CONFIG_PASS.")
        self.layers = list(layers_of(self._remote, json.loads(outcome.output)))
        return bool(self.layers[0].type)

    def depend_on(self, disk: Disk) -> None:
        """Run rclone only while ``disk`` is connected. Otherwise, rclone would create the missing folders in the empty
        mount point."""
        self.disks.append(disk)

    @property
    def is_local(self) -> bool:
        """Whether all copies go to disks of this computer."""
        return {layer.type for layer in self.layers if not layer.is_wrapper} == {"local"}

    @property
    def host(self) -> str:
        """The server's host name from the remote's options. It is empty for providers that rclone has a built-in
        address for."""
        options = next((layer.options for layer in self.layers if "remote" not in layer.options), {})
        address = options.get("url") or options.get("endpoint") or options.get("host") or ""
        try:
            return urlsplit(address if "//" in address else f"//{address}").hostname or ""
        except ValueError:
            return ""

    @property
    def folder(self) -> str | None:
        """The path, if the remote is only another name for a folder of this computer."""
        is_plain = self.is_local and all(layer.type in ("alias", "local") for layer in self.layers)
        return self.layers[-1].path if is_plain else None

    def run(self, *arguments: str, watch: Proceed = lambda: None) -> Outcome:
        """Run rclone with these arguments. ``watch`` is called periodically, and may raise Interrupted to stop the run.
        Raises OSError and Interrupted, and Problem if a disk is not connected."""

        def proceed() -> None:
            self._proceed()
            self._check_disks()
            watch()

        proceed()
        outcome = _run(arguments, proceed)
        # If a disk was unplugged during the run, the result may describe its empty mount point.
        self._check_disks()
        return outcome

    def _check_disks(self) -> None:
        for disk in self.disks:
            disk.check()

    def problem(self, message: str) -> Problem:
        """Return the problem that a message of rclone describes."""
        message = message.replace(self._remote, self.label)
        for options in (*(layer.options for layer in self.layers), variables("RCLONE_"), variables("AWS_")):
            for key, value in options.items():
                if _SECRET_OPTION.search(key) and len(value) >= _MIN_SECRET_CHARS:
                    message = message.replace(value, "***")
        message = " ".join(_SECRET_IN_URL.sub("***", message).split())
        # Ignore quoted text, because a file name may contain any of the words that we search for.
        words = re.sub(r'"[^"]*"', "", message)
        detail = f"rclone: {message[:_MAX_DETAIL_CHARS]}"
        if self.is_local:
            is_full = re.search(r"no space|enough space|remaining disk space|disk quota", words)
            return Problem("The disk for the copies is full." if is_full else "Copying fails.", detail)
        if _THROTTLED.search(words):
            return Throttled("The cloud is busy.", detail)
        causes = (cause for pattern, cause in _CAUSES.items() if re.search(pattern, words, re.IGNORECASE))
        return Problem(next(causes, "The cloud reports an error."), detail)


def _run(arguments: tuple[str, ...], proceed: Proceed) -> Outcome:
    with subprocess.Popen(
        ["rclone", *arguments, *_FLAGS],
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        start_new_session=True,  # keep Ctrl-C from rclone, or its exit would look like a cloud failure
        creationflags=WITHOUT_CTRL_C,
    ) as process:
        try:
            while True:
                with suppress(subprocess.TimeoutExpired):
                    output, log = process.communicate(timeout=_POLL_INTERVAL)
                    return _outcome(process.returncode, output, log)
                proceed()
        finally:
            process.kill()


def _outcome(code: int, output: bytes, log: bytes) -> Outcome:
    copied: set[str] = set()
    errors: dict[str, str] = {}
    text, last_words = "", f"it has ended with the code {code}"
    for line in filter(None, log.decode(errors="replace").split("\n")):
        try:
            entry = dict(json.loads(line))
        except ValueError, TypeError:
            # rclone 1.60 writes its last lines as plain text after a timestamp, instead of as JSON.
            text += " " + line.lstrip("0123456789/: ")
            entry = {"level": "critical", "msg": text}
        message, name = entry.get("msg", ""), entry.get("object", "")
        if entry.get("level") in ("error", "critical", "fatal") or message.startswith("Failed to"):
            errors.setdefault(name, message)
            last_words = message
        elif "Copied (" in message:
            copied.add(name)
    return Outcome(code, output, copied, errors, last_words)
