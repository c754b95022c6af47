"""A backup target that is an rclone remote. Each method handles all its files in one run of rclone where it can.

We try not to overwrite the files of other programs, but cannot rule it out. An upload still replaces such a file if
that file arrives in the upload's last seconds, or if both begin with the same 4 KiB.
"""

from __future__ import annotations

import json
import re
import shutil
import time
from collections.abc import Callable, Collection, Mapping, Sequence
from contextlib import suppress
from datetime import datetime
from pathlib import Path
from typing import Final

from zyre.support.disk.file_attributes import copy_file
from zyre.web.pages.inbox.backup.claims import Claims
from zyre.web.pages.inbox.backup.rclone import Rclone
from zyre.web.pages.inbox.backup.target import (
    UNREADABLE,
    Interrupted,
    Problem,
    Proceed,
    Stamp,
    Upload,
    escaped,
    part_of,
)

__all__ = ["RemoteTarget"]

#: Characters that we escape in names: control characters, bytes that are not UTF-8, and the characters that rclone uses
#: for its own escaping.
_UNUSABLE: Final = re.compile("[\0-\x1f\x7f\ud800-\udfff\ufffe\uffff\u201b\u2400-\u2421]")
#: The errors with which rclone's crypt backend refuses a truncated file, such as an upload that ended on a full disk. A
#: broken download can cause the same errors; then we needlessly make a second copy.
_CUT_OFF: Final = re.compile("too short to be encrypted|truncated block|authenticate decrypted block|unexpected EOF")
#: The exit code of rclone for a folder that does not exist.
_NO_FOLDER: Final = 3
#: The command for listings. It takes the server's modification times, because S3 would otherwise need one request for
#: each file.
_LIST: Final = ("lsjson", "--recursive", "--files-only", "--no-mimetype", "--use-server-modtime")
#: During an upload, we check at this interval, in seconds, whether another program has taken one of its names. Most
#: uploads of single photos end before the first check.
_MIN_WATCH_INTERVAL: Final = 3.0
#: The interval between these checks is at least this many times the duration of the last one, because listing a large
#: folder is slow.
_WATCH_FACTOR: Final = 5
#: Number of bytes at the start of a file that we compare to tell our own unfinished copy from another file. In a photo,
#: they include the time at which it was taken.
_HEAD_BYTES: Final = 4096


class RemoteTarget:
    """Implements ``Target`` with rclone. Its temporary files go into the folder ``data``."""

    def __init__(self, remote: str, rclone: Rclone, data: Path) -> None:
        self.label, self.disks = rclone.label, rclone.disks
        self.folder_name = rclone.disks[0].folder_name if rclone.is_local else ""
        self.host = None if rclone.is_local else rclone.host
        self._remote, self._rclone, self._data = remote, rclone, data
        self._claims = Claims(remote, rclone, data)

    def prepare(self, forget_copies: Callable[[], None]) -> None:
        """Try the disks, the connection and the login."""
        for disk in self.disks:
            disk.prepare(forget_copies)
        self._ask("lsf", "--dirs-only")

    def usable_name(self, name: str) -> str:
        """Escape only the characters that rclone cannot handle. rclone itself applies the naming rules of each
        provider."""
        return escaped(name, _UNUSABLE)

    def survey(self, names: Collection[str]) -> dict[str, Stamp]:
        """Return the stamps of these names by listing their folders, instead of with one request for each name."""
        return _stamps_in(self._ask(*_LIST, self._only(names))) if names else {}

    def stamps(self, names: Collection[str]) -> dict[str, Stamp]:
        """Return the stamps of these names, with one request for each. A listing would not do, because only the server
        knows whether ``a.JPG`` and ``a.jpg`` are the same name."""
        return _stamps_in(self._ask(*_LIST, "--no-traverse", self._only(names))) if names else {}

    def digests(self, names: Collection[str]) -> dict[str, str]:
        """Download the copies, and return the SHA-256 of each. We cannot ask the server for hashes: many servers have
        none, and others only repeat the hash that the uploader gave them."""
        if not names:
            return {}
        outcome = self._rclone.run("hashsum", "sha256", "--download", "--no-traverse", self._only(names), self._remote)
        lines = outcome.output.decode(errors="replace")
        found = {name: digest for digest, name in re.findall(r"(?m)^([0-9a-f]{64})  (.*)$", lines)}
        if any(layer.type == "crypt" for layer in self._rclone.layers):
            found |= {name: UNREADABLE for name in names if _CUT_OFF.search(outcome.errors.get(name, ""))}
        if found.keys() == set(names):
            return found
        if outcome.code in (0, _NO_FOLDER):
            raise Problem("The copy cannot be read back.")
        raise self._rclone.problem(outcome.last_words)

    def part(self, name: str, offset: int, size: int) -> bytes:
        """Download a part of a copy."""
        return self._fetch("cat", f"--offset={offset}", f"--count={size}", "--no-traverse", self._only([name]))

    def reserve(self, digests: Mapping[str, str]) -> set[str]:
        """Reserve names by writing a claim file to the server, and reading the claims of other computers; see
        ``Claims``."""
        return self._claims.reserve(digests)

    def release(self) -> None:
        """Delete the claim."""
        self._claims.release()

    def move(self, name: str, new_name: str) -> None:
        """Rename a file at the server. If the server cannot do that, rclone copies the file before it deletes it."""
        root = self._remote + "/" * (not self._remote.endswith((":", "/")))
        outcome = self._rclone.run("moveto", root + name, root + new_name, "--ignore-times")
        if outcome.code:
            raise self._rclone.problem(outcome.last_words)

    def send(self, uploads: Sequence[Upload]) -> dict[str, Problem]:
        """Write copies."""
        new = self._copy([upload for upload in uploads if not upload.is_repair], "--ignore-existing")
        return new | self._copy([upload for upload in uploads if upload.is_repair], "--ignore-times")

    def _copy(self, uploads: Sequence[Upload], rule: str) -> dict[str, Problem]:
        """Upload files under their chosen names. rclone cannot rename the files of a batch, so we let it copy a
        temporary folder of symbolic links that have these names."""
        if not uploads:
            return {}
        links = self._data / "outgoing"
        with suppress(FileNotFoundError):  # the folder exists only after a crash
            shutil.rmtree(links)
        try:
            for upload in uploads:
                _link(upload.source, links / upload.name)
            command = "copy", str(links), self._remote, "--copy-links", "--no-traverse", rule
            outcome = self._rclone.run(*command, watch=self._name_watch(uploads))
        finally:
            shutil.rmtree(links, ignore_errors=True)
        failed = {upload.name for upload in uploads} - outcome.copied
        if not outcome.code and not outcome.errors:
            return dict.fromkeys(failed, Problem("Another program has just taken the name for its copy."))
        return {name: self._rclone.problem(outcome.errors.get(name, outcome.last_words)) for name in failed}

    def _name_watch(self, uploads: Sequence[Upload]) -> Proceed:
        """Return a function to call during the uploads. It raises Interrupted if another program has taken one of their
        names.

        rclone checks for existing files only before it begins. If a program that ignores our claim files writes the
        same name after that check, our upload would replace its file.
        """
        unseen = {upload.name: upload for upload in uploads if not upload.is_repair}
        due = time.monotonic() + _MIN_WATCH_INTERVAL

        def watch() -> None:
            nonlocal due
            if (began := time.monotonic()) < due:
                return
            # Ignore errors of this check; if the connection is broken, the upload reports that itself.
            with suppress(Problem, OSError):
                names = [name for name, (size, _) in self.survey(unseen).items() if size > 0 and name in unseen]
                if names and self._has_other_file([unseen.pop(name) for name in names]):
                    raise Interrupted
            due = time.monotonic() + max(_MIN_WATCH_INTERVAL, _WATCH_FACTOR * (time.monotonic() - began))

        return watch

    def _has_other_file(self, uploads: Sequence[Upload]) -> bool:
        """Whether the target has a foreign file under the name of any of these uploads.

        Usually, the names hold our own finished copies. So one run of rclone fetches the first bytes of all files, in
        any order, and we examine a file separately only if the first bytes of its original are not among them.
        """
        heads = self._fetch("cat", f"--head={_HEAD_BYTES}", "--no-traverse", self._only([one.name for one in uploads]))
        return any(self._is_other_file(one) for one in uploads if part_of(one.source, 0, _HEAD_BYTES) not in heads)

    def _is_other_file(self, upload: Upload) -> bool:
        # Strip trailing zeros, because some servers preallocate the file before they write it.
        written = self.part(upload.name, 0, _HEAD_BYTES).rstrip(b"\0")
        return not part_of(upload.source, 0, _HEAD_BYTES).startswith(written)

    def _only(self, names: Collection[str]) -> str:
        path = self._data / "names.txt"
        path.write_bytes("".join(f"{name}\n" for name in names).encode())
        return f"--files-from-raw={path}"

    def _ask(self, *arguments: str) -> str:
        return self._fetch(*arguments).decode(errors="replace")

    def _fetch(self, *arguments: str) -> bytes:
        outcome = self._rclone.run(*arguments, self._remote)
        if outcome.code not in (0, _NO_FOLDER):
            raise self._rclone.problem(outcome.last_words)
        return b"" if outcome.code else outcome.output


def _stamps_in(listing: str) -> dict[str, Stamp]:
    return {one["Path"]: (one["Size"], _seconds_of(one["ModTime"])) for one in json.loads(listing or "[]")}


def _seconds_of(date: str) -> str:
    """Convert a date to whole seconds since 1970, so that it stays comparable. The time zone changes when the computer
    travels, and S3 gives fractions of a second only in listings."""
    return date and str(int(datetime.fromisoformat(date).timestamp()))


def _link(source: Path, link: Path) -> None:
    link.parent.mkdir(parents=True, exist_ok=True)
    try:
        link.symlink_to(source)
    except FileExistsError:
        # Don't fall back to copying here: the copy would be written through the existing link, into another original.
        raise
    except OSError:  # Windows allows links only to some users
        copy_file(source, link)
