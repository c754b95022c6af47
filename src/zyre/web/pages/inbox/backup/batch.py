"""Backs up one batch of files: chooses a name for each at the target, sends the file, and reads it back to verify it.

the name at the target     step
is free                    send the file
has the same content       record it as checked
has our own failed copy    send the file again
had our checked copy       set the changed file aside, and send the file again
has anything else          try the next name, such as "IMG_1 (3fa2c1d0).jpg"
is reserved by another     try the next name

Only our own failed copy is ever replaced, or removed by rclone. A checked copy that has changed is kept, because we
cannot tell damage from a user's edit or from another program's file.

If an original has other content than its checked copy had, but still the same size and times, the original itself is
damaged. It is not sent, and it counts as safe only while that copy is whole.

If the target cannot store a character of a name, the copy has a code such as ``%3F`` in its place.
"""

from __future__ import annotations

import logging
import operator
import os
import posixpath
import secrets
from collections.abc import Mapping
from typing import Final

from zyre.support.disk.busy_files import is_busy
from zyre.support.folders.changes import State, file_state
from zyre.support.folders.left_out import reason_of
from zyre.support.folders.names import OWN
from zyre.support.folders.other_names import folded
from zyre.support.folders.writers import OpenFiles
from zyre.web.pages.inbox.backup.ledger import Copy, Ledger
from zyre.web.pages.inbox.backup.target import UNREADABLE, Problem, Proceed, Stamp, Target, Upload, digest_of, part_of
from zyre.web.pages.inbox.contents import Contents

__all__ = ["Batch", "has_other_name"]

#: Maximum number of names that we try for one file. Without a limit, a server that damages every copy would fill up
#: with our attempts.
_MAX_NAME_ATTEMPTS: Final = 5
#: Longest name in bytes that common file systems allow.
_MAX_NAME_BYTES: Final = 255
#: Number of bytes that we compare to tell our own damaged copy from another file of the same size. They span many disk
#: sectors, so one bad sector does not decide.
_SAMPLE_BYTES: Final = 1 << 16
#: The folder at the target that keeps the copies that have changed.
_ASIDE: Final = f"{OWN}replaced"

_log = logging.getLogger("zyre")


def _variant(name: str, digest: str, attempt: int) -> str:
    """Return the name to try at this attempt: first ``name`` itself, then ``name`` with a part of the digest. The
    result is not random, so we find an existing copy again even if the ledger is lost."""
    folder, last = posixpath.split(name)
    stem, suffix = posixpath.splitext(last)
    mark = f" ({digest[: 7 + attempt]})" if attempt else ""
    while stem and len(os.fsencode(stem + mark + suffix)) > _MAX_NAME_BYTES:
        stem = stem[:-1]
    return posixpath.join(folder, stem + mark + suffix)


def _aside(name: str, digest: str) -> str:
    """Return the name under which a file with this content is set aside."""
    return _variant(f"{_ASIDE}/{name}", digest, _MAX_NAME_ATTEMPTS)


def _unreadable(reason: str, remedy: str = "") -> Problem:
    return Problem(f"The computer cannot read the file: {reason}.", remedy)


def has_other_name(name: str, copy: Copy) -> bool:
    """Whether the copy of the file ``name`` has a part of its digest in its name, because its own name was taken."""
    mark = f" ({copy.digest[:8]}"
    return copy.name.count(mark) > name.count(mark)


class Batch:
    """One attempt to copy a set of files. The keys of all dicts are the files' names in the inbox."""

    def __init__(self, contents: Contents, target: Target, ledger: Ledger, proceed: Proceed) -> None:
        self._contents, self._target, self._ledger, self._proceed = contents, target, ledger, proceed
        self._problems: dict[str, Problem] = {}
        self._unsent: dict[str, Copy] = {}
        self._chosen: set[str] = set()
        self._damaged: dict[str, Copy] = {}
        """The damaged originals, with the records of their copies."""

    def copy(self, files: Mapping[str, State]) -> dict[str, Problem]:
        """Copy ``files``, and return the problem of each file that failed. Errors of the whole target are raised."""
        wanted = self._read(files)
        self._check_copies_of_damaged()
        self._find_names(wanted, first_attempt=0)
        if self._unsent:
            self._find_names({name: wanted[name] for name in self._give_way()}, first_attempt=1)
        if self._unsent:
            self._send()
        else:
            self._target.release()  # an earlier run may have crashed while it had names reserved
        return self._problems

    def _find_names(self, unplaced: Mapping[str, Copy], first_attempt: int) -> None:
        for attempt in range(first_attempt, _MAX_NAME_ATTEMPTS):
            if unplaced:
                unplaced = self._place(unplaced, attempt)
        self._problems |= dict.fromkeys(unplaced, Problem("Other files have all the names for its copy."))

    def _give_way(self) -> set[str]:
        """Reserve the chosen names at the target. Returns the files that need another name, because another computer
        has taken theirs."""
        taken = self._target.reserve({copy.name: copy.digest for copy in self._unsent.values()})
        # We may have taken another computer's upload, while it was still empty, for our own truncated copy. If that
        # upload has finished since, a repair would overwrite it. So give up each name at which the size or date has
        # changed.
        repairs = {copy.name: copy.stamp for copy in self._unsent.values() if copy.stamp is not None}
        taken |= {name for name, stamp in self._target.stamps(repairs).items() if stamp != repairs[name]}
        losers = {name for name, copy in self._unsent.items() if copy.name in taken}
        self._unsent = {name: copy for name, copy in self._unsent.items() if name not in losers}
        return losers

    def _read(self, files: Mapping[str, State]) -> dict[str, Copy]:
        wanted, open_files = {}, OpenFiles()
        for name, state in files.items():
            try:
                if open_files.has_writer(path := str(self._contents.folder / name)) or is_busy(path):
                    self._problems[name] = Problem("A program on the computer still writes the file.")
                elif self._is_unchanged(name, state):
                    digest = digest_of(self._contents.folder / name, self._proceed)
                    wanted[name] = Copy(state, digest, self._target.usable_name(name))
            except OSError as error:
                self._problems[name] = _unreadable(reason_of(error))
        wanted = {name: copy for name, copy in wanted.items() if self._is_unchanged(name, copy.state)}
        for name, copy in wanted.items():
            known = self._ledger.copies.get(name)
            if known and known.has_changed and known.state == copy.state and known.digest != copy.digest:
                self._damaged[name] = known
        return {name: copy for name, copy in wanted.items() if name not in self._damaged}

    def _check_copies_of_damaged(self) -> None:
        if not self._damaged:
            return
        stamps = self._target.stamps({copy.name for copy in self._damaged.values()})
        digests = self._target.digests(stamps)
        for name, copy in self._damaged.items():
            if digests.get(copy.name) == copy.digest:
                self._ledger.update({name: copy._replace(stamp=stamps[copy.name], is_checked=True, has_changed=False)})
                _log.warning(
                    "%s is damaged in the inbox; restore it from %s in %s", name, copy.name, self._target.label
                )
            else:
                remedy = "Its copy is damaged or missing, too. Send the file again, or change its date to accept it."
                self._problems[name] = _unreadable("it is damaged", remedy)

    def _is_unchanged(self, name: str, state: State) -> bool:
        path = self._contents.folder / name
        if file_state(path)[1:] == state:
            return True
        self._contents.note(path)  # record the new state, so that a later batch copies the file
        return False

    def _place(self, files: Mapping[str, Copy], attempt: int) -> dict[str, Copy]:
        """Try one name at the target for each file. Returns the files for which that name is taken by other content."""
        wanted = {name: copy._replace(name=_variant(copy.name, copy.digest, attempt)) for name, copy in files.items()}
        stamps = self._target.stamps({copy.name for copy in wanted.values()})
        unknown = {
            copy.name
            for copy in wanted.values()
            if copy.name in stamps and stamps[copy.name][0] <= copy.state[0]  # a larger file cannot be our copy
        }
        digests = self._target.digests(unknown)
        checked, unplaced = {}, {}
        for name, copy in wanted.items():
            stamp, digest = stamps.get(copy.name), digests.get(copy.name)
            if digest == copy.digest:
                checked[name] = copy._replace(stamp=stamp, is_checked=True)
            elif stamp is not None and self._is_to_repair(name, copy):
                self._set_aside(copy.name, digest)
                self._enqueue(name, copy)
            elif stamp is None or self._is_own_failure(name, copy, stamp, digest):
                self._enqueue(name, copy._replace(stamp=stamp))
            else:
                unplaced[name] = files[name]
        self._ledger.update(checked)
        return unplaced

    def _is_to_repair(self, name: str, copy: Copy) -> bool:
        """Whether this name at the target has held a checked copy of the same content, which we should put back."""
        known = self._ledger.copies.get(name)
        if known is None or (known.name, known.digest) != (copy.name, copy.digest):
            return False
        # If another inbox has set our copy aside, both have had this name. We give way, because otherwise each
        # repair by one inbox would cause a repair by the other.
        return (known.is_checked or known.has_changed) and not self._target.stamps([_aside(copy.name, copy.digest)])

    def _set_aside(self, name: str, digest: str | None) -> None:
        """Free a name at the target. ``digest`` describes the file that has it, if we have read that file."""
        aside = _aside(name, digest or secrets.token_hex(32))
        self._target.move(name, aside)
        _log.warning(
            "the copy %s in %s has changed, so it is sent again. The changed file is now %s",
            name,
            self._target.label,
            aside,
        )

    def _is_own_failure(self, name: str, copy: Copy, stamp: Stamp, digest: str | None) -> bool:
        """Whether the file at the target is our own failed copy, which we may overwrite. The ledger must show that we
        began the copy, and the file must be a damaged or truncated version of the original."""
        begun = self._ledger.copies.get(name)
        if begun is None or (begun.name, begun.digest) != (copy.name, copy.digest):
            return False
        if begun.is_checked or begun.has_changed:
            return False
        if digest == UNREADABLE:
            # An encrypted file that we cannot read may be intact, and just have another password. So we overwrite it
            # only if it is empty.
            return stamp[0] == 0
        if stamp[0] < 0:
            # If the server reports no size, we cannot tell our failed copy from another program's file.
            return False
        if stamp == begun.stamp and stamp[0] == copy.state[0]:
            return self._resembles(name, copy)
        return digest == digest_of(self._contents.folder / name, self._proceed, stamp[0])

    def _resembles(self, name: str, copy: Copy) -> bool:
        """Whether more than half of the bytes in the middle of a copy match the original. We compare the middle,
        because all photos of one camera begin alike."""
        offset = max(0, copy.state[0] - _SAMPLE_BYTES) // 2
        ours = part_of(self._contents.folder / name, offset, _SAMPLE_BYTES)
        equal: int = sum(map(operator.eq, ours, self._target.part(copy.name, offset, len(ours))))
        return 2 * equal > len(ours)

    def _enqueue(self, name: str, copy: Copy) -> None:
        """Queue a file for sending. Some targets ignore case and Unicode form in names, so if the batch already has
        such a similar name, this file waits for the next batch."""
        if folded(copy.name) not in self._chosen:
            self._chosen.add(folded(copy.name))
            self._unsent[name] = copy

    def _send(self) -> None:
        self._ledger.update(self._unsent)
        inbox = self._contents.folder
        uploads = [Upload(inbox / name, copy.name, copy.stamp is not None) for name, copy in self._unsent.items()]
        failed = self._target.send(uploads)
        # If ``send`` is interrupted, the names stay reserved on purpose: the server may still complete an upload.
        self._target.release()
        stamps = self._target.stamps({upload.name for upload in uploads} - failed.keys())
        digests = self._target.digests(stamps)
        written = {}
        for name, copy in self._unsent.items():
            if copy.name not in stamps:
                self._problems[name] = failed.get(copy.name) or Problem("The copy was accepted, but is not there.")
                continue
            written[name] = copy._replace(stamp=stamps[copy.name], is_checked=digests[copy.name] == copy.digest)
            if self._is_unchanged(name, copy.state) and not written[name].is_checked:
                self._problems[name] = Problem("The copy differs from the original.")
        self._ledger.update(written)
