"""Runs rclone, and turns its messages into causes without credentials."""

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
    *("--log-file=", "--progress=false", "--verbose=0", "--quiet=false"),  # variables of the user may set them
    *("--retries=1", "--low-level-retries=3", "--contimeout=15s", "--timeout=2m"),  # the caller has its own backoff
    *("--stats=1s", "--stats-one-line"),  # if this program is killed, the next line ends rclone with SIGPIPE
)
#: Seconds between two questions whether rclone may go on.
_POLL: Final = 0.1
#: Characters of rclone's message that the terminal gets. A server may answer with a whole page.
_LONGEST_DETAIL: Final = 300
#: Shorter values, in characters, are no credentials, and hiding them would garble each message.
_SHORTEST_SECRET: Final = 4
_SECRET_OPTION: Final = re.compile("pass|key|token|secret|sas_url|credentials|headers", re.IGNORECASE)
_SECRET_IN_URL: Final = re.compile(r"(?<=://)[^/\s]*(?=@)|(?<=\?)[^\s\"]*=[^\s\"]*")
#: Limits per second or per day. They are tested first, because Google Drive sends them with "403" and "quota".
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
    """The program, for one ``remote`` that matches ``REMOTE``."""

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
        """Run only while a disk is connected. rclone itself would make the missing folders."""
        self.disks.append(disk)

    @property
    def is_local(self) -> bool:
        """Whether all copies go to disks of this computer."""
        return {layer.type for layer in self.layers if not layer.is_wrapper} == {"local"}

    @property
    def host(self) -> str:
        """The server that the settings name. Empty for a provider whose address rclone knows by itself."""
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
        """Run a command, which ``watch`` may interrupt. Raises OSError, Interrupted, and Problem without a disk."""

        def proceed() -> None:
            self._proceed()
            self._check_disks()
            watch()

        proceed()
        outcome = _run(arguments, proceed)
        self._check_disks()  # the result may be that of an empty mount point
        return outcome

    def _check_disks(self) -> None:
        for disk in self.disks:
            disk.check()

    def problem(self, message: str) -> Problem:
        """Return the problem that a message of rclone describes."""
        message = message.replace(self._remote, self.label)
        for options in (*(layer.options for layer in self.layers), variables("RCLONE_"), variables("AWS_")):
            for key, value in options.items():
                if _SECRET_OPTION.search(key) and len(value) >= _SHORTEST_SECRET:
                    message = message.replace(value, "***")
        message = " ".join(_SECRET_IN_URL.sub("***", message).split())
        words = re.sub(r'"[^"]*"', "", message)  # the name of a file may have any of the words
        detail = f"rclone: {message[:_LONGEST_DETAIL]}"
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
        start_new_session=True,  # Ctrl-C would look like a failure of the cloud
        creationflags=WITHOUT_CTRL_C,
    ) as process:
        try:
            while True:
                with suppress(subprocess.TimeoutExpired):
                    output, log = process.communicate(timeout=_POLL)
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
        except (ValueError, TypeError):  # version 1.60 writes its last lines as text, behind the time
            text += " " + line.lstrip("0123456789/: ")
            entry = {"level": "critical", "msg": text}
        message, name = entry.get("msg", ""), entry.get("object", "")
        if entry.get("level") in ("error", "critical", "fatal") or message.startswith("Failed to"):
            errors.setdefault(name, message)
            last_words = message
        elif "Copied (" in message:
            copied.add(name)
    return Outcome(code, output, copied, errors, last_words)
