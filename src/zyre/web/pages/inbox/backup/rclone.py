"""Runs rclone, and turns its messages into causes without credentials."""

from __future__ import annotations

import json
import os
import re
import subprocess
from contextlib import suppress
from typing import Final, NamedTuple
from urllib.parse import urlsplit

from zyre.support.system.processes import WITHOUT_CTRL_C
from zyre.web.pages.inbox.backup.target import Problem, Proceed

__all__ = ["REMOTE", "Outcome", "Rclone"]

_OPTION: Final = r""",(\w+)(?:=((?:"[^"]*")+|(?:'[^']*')+|[^,:]*))?"""
#: NAME:PATH or :TYPE:PATH, with options behind the name in a "connection string".
REMOTE: Final = re.compile(rf"(?P<name>:?\w[\w.+@ -]*)(?P<options>(?:{_OPTION})*):(?P<path>.*)", re.DOTALL)
_FLAGS: Final = (
    *("--use-json-log", "--log-level=INFO", "--ask-password=false"),
    *("--log-file=", "--progress=false", "--verbose=0", "--quiet=false"),  # variables of the user may set them
    *("--retries=1", "--low-level-retries=3", "--contimeout=15s", "--timeout=2m"),  # the caller has its own backoff
    *("--stats=1s", "--stats-one-line"),  # if this program is killed, the next line ends rclone with SIGPIPE
)
#: Seconds between two questions whether rclone may go on.
_POLL: Final = 0.1
#: Largest number of remotes that wrap each other, as crypt and alias do. It ends a circle.
_MOST_LAYERS: Final = 8
#: Characters of rclone's message that the terminal gets. A server may answer with a whole page.
_LONGEST_DETAIL: Final = 300
#: Shorter values, in characters, are no credentials, and hiding them would garble each message.
_SHORTEST_SECRET: Final = 4
_SECRET_OPTION: Final = re.compile("pass|key|token|secret|sas_url|credentials|headers", re.IGNORECASE)
_SECRET_IN_URL: Final = re.compile(r"(?<=://)[^/\s]*(?=@)|(?<=\?)[^\s\"]*=[^\s\"]*")
_CAUSES: Final = {
    r"dial tcp|no such host|timeout|connection re|unreachable|broken pipe|\bEOF": "The cloud cannot be reached.",
    r"\b401\b|unauthori|InvalidAccessKey|SignatureDoesNot|invalid_grant|authenticate": "The cloud refuses the login.",
    r"\b507\b|quota|insufficient.s|no space": "The cloud is full.",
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
        self._layers: list[dict[str, str]] = []

    def read_settings(self) -> bool:
        """Read the options of the remote, and of those that it wraps, without a connection. Returns whether rclone
        knows the remote. Raises Problem."""
        outcome = _run(("config", "dump"), lambda: None)
        if outcome.code:
            raise Problem("rclone cannot read its settings.", "If they have a password, set RCLONE_CONFIG_PASS.")
        sections, remote = json.loads(outcome.output), self._remote
        while len(self._layers) < _MOST_LAYERS and (found := REMOTE.fullmatch(remote)):
            name = found["name"]
            stored = {"type": name[1:]} if name.startswith(":") else sections.get(name, {})
            options = stored | _variables(f"RCLONE_CONFIG_{name}_")
            options |= _variables(f"RCLONE_{options.get('type')}_")
            options |= {key: value.strip("\"'") for key, value in re.findall(_OPTION, found["options"])}
            self._layers.append(options)
            remote = options.get("remote", "")
        return "type" in self._layers[0]

    @property
    def host(self) -> str:
        """The server that the settings name. Empty for a provider whose address rclone knows by itself."""
        options = self._layers[-1]
        address = options.get("url") or options.get("endpoint") or options.get("host") or ""
        try:
            return urlsplit(address if "//" in address else f"//{address}").hostname or ""
        except ValueError:
            return ""

    @property
    def folder(self) -> str | None:
        """The path, if the remote is only another name for a folder of this computer."""
        path = self._remote
        for options in self._layers:
            if options.get("type") not in ("alias", "local"):
                return None
            base, rest = options.get("remote", ""), REMOTE.sub(r"\g<path>", path)
            path = f"{base}/{rest}" if base and not base.endswith(":") else base + rest
        return path

    def run(self, *arguments: str, watch: Proceed = lambda: None) -> Outcome:
        """Run a command, which ``watch`` may interrupt. Raises OSError, Interrupted."""

        def proceed() -> None:
            self._proceed()
            watch()

        proceed()
        return _run(arguments, proceed)

    def problem(self, message: str) -> Problem:
        """Return the problem that a message of rclone describes."""
        message = message.replace(self._remote, self.label)
        for options in (*self._layers, _variables("RCLONE_"), _variables("AWS_")):
            for key, value in options.items():
                if _SECRET_OPTION.search(key) and len(value) >= _SHORTEST_SECRET:
                    message = message.replace(value, "***")
        message = " ".join(_SECRET_IN_URL.sub("***", message).split())
        words = re.sub(r'"[^"]*"', "", message)  # the name of a file may have any of the words
        causes = (cause for pattern, cause in _CAUSES.items() if re.search(pattern, words, re.IGNORECASE))
        return Problem(next(causes, "The cloud reports an error."), f"rclone: {message[:_LONGEST_DETAIL]}")


def _variables(prefix: str) -> dict[str, str]:
    return {key[len(prefix) :].lower(): value for key, value in os.environ.items() if key.startswith(prefix.upper())}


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
