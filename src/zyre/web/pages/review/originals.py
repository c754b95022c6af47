"""Changes and deletes the photos of a review, and keeps their originals until the changes are confirmed.

    .zyre-originals/edited/NAME             the photo before its first change
    .zyre-originals/deleted/TICKET/NAME     a deleted photo
    .zyre-originals/attached/TICKET/        its "original" and its sidecars, so that its name is free for a new photo:
                                            PHOTO.jpg.xmp as "sidecar", others with "sidecar" in place of their stem
    .zyre-originals/replaced/TICKET/NAME    a photo that may not be the result of its original
    .zyre-originals/checks/HASH             the digest of one of these files, and those of the edits of an original

An original belongs to a content, not to a name. An original that an earlier version has stored has no check, so its
edits are unknown. A check is written before its file, so a crash leaves no file without one.

``PHOTO.xmp`` stays when its photo is deleted, if a raw file has that name, too. A damaged original replaces nothing,
and stays as ``PHOTO.damaged``, also when the originals are deleted.
"""

from __future__ import annotations

import logging
import os
import time
from collections.abc import Callable
from contextlib import suppress
from hashlib import sha256
from pathlib import Path
from typing import Final

from zyre.files.names import free_name
from zyre.support.disk.busy_files import hard_link, remove_file
from zyre.support.disk.checked_text import read_or_give_up, write_checked
from zyre.support.disk.damage import give_up
from zyre.support.disk.file_attributes import copy_attributes, move_file
from zyre.support.disk.syncing import sync_folder, write_file
from zyre.support.disk.user_files import read_user_file
from zyre.support.folders.litter import remove_if_empty
from zyre.support.folders.walk import Walk, files_in
from zyre.web.pages.review.edits import is_readable
from zyre.web.pages.review.other_writers import read_settled, replace_unchanged
from zyre.web.pages.review.stars import sidecar_of, sidecars_only_of
from zyre.web.site.page import Refusal

__all__ = ["Originals"]

_TITLE: Final = "zyre original 1"
_REMEDY: Final = "Take the photo from the camera or a backup"

_log = logging.getLogger("zyre")


class Originals:
    """The originals of the photos in ``folder``. One thread at a time may use it. The methods raise OSError and
    Refusal."""

    def __init__(self, folder: Path) -> None:
        self._folder, self.root = folder, folder / ".zyre-originals"
        self._edited, self._deleted = self.root / "edited", self.root / "deleted"
        with suppress(OSError):  # a write-protected memory card can still be viewed
            self._adopt()

    def _adopt(self) -> None:
        """Upgrade the files that earlier versions have stored: write their missing checksums, and move the original of
        each deleted photo out of ``edited``, where those versions left it."""
        for kept in self.edited + self.deleted:
            if not self._check_of(kept).exists():
                self._write_check(kept, [_digest(read_user_file(kept))])
        for kept in reversed(self.deleted):
            ticket, name = self._ticket_and_name(kept)
            if not (self._folder / name).exists():
                self._move(self._edited / name, self._attached(ticket, "original"))

    @property
    def edited(self) -> list[Path]:
        """The originals of changed photos."""
        return _files_in(self._edited)

    @property
    def deleted(self) -> list[Path]:
        """The deleted photos."""
        return _files_in(self._deleted)

    def has(self, name: str) -> bool:
        """Whether a photo has an original."""
        return (self._edited / name).is_file()

    # -- changes ------------------------------------------------------------------------------------------------------

    def edit(self, name: str, change: Callable[[bytes], bytes]) -> None:
        """Replace a photo by the result of ``change``."""
        path, original = self._folder / name, self._edited / name
        new = change(old := read_settled(path))
        try:
            digest, *edits = self._require_original(name, old)
        except Refusal:
            self._write_check(original, [_digest(old), _digest(old), _digest(new)])
            _duplicate(path, original)
        else:
            if edits:
                # Record the digests of both the old and the new photo. If we crash before the replacement below, the
                # photo is still the old one, and must still match its original.
                self._write_check(original, [digest, _digest(old), _digest(new)])
            else:
                self._keep_replaced(name)
        try:
            replace_unchanged(path, old, new)
        finally:
            if original.samefile(path):
                remove_file(original)

    def revert(self, name: str) -> None:
        """Put the original in the place of a changed photo."""
        path, original = self._folder / name, self._edited / name
        _, *edits = self._require_original(name, current := read_settled(path))
        if not edits:
            text = f"the original of {name} was kept without a checksum; for now, the replaced photo is"
            _log.warning("%s", f"{text} {self._keep_replaced(name)}")
        replace_unchanged(path, current, read_user_file(original))
        remove_file(original)
        remove_file(self._check_of(original))

    def delete(self, name: str) -> str:
        """Move a photo and its sidecar files out of the folder. Returns a ticket with which ``restore`` brings them
        back."""
        path, ticket = self._folder / name, _new_ticket()
        current, sidecars = read_settled(path), sidecars_only_of(path)
        with suppress(Refusal):
            self._require_original(name, current)
        self._write_check(self._deleted / ticket / name, [_digest(current)])
        _rename(path, self._deleted / ticket / name)
        self._move(self._edited / name, self._attached(ticket, "original"))
        for sidecar in sidecars:
            if not sidecar.is_symlink():
                ending = "" if sidecar == sidecar_of(path) else sidecar.name.removeprefix(path.stem)
                self._write_check(
                    kept := self._attached(ticket, f"sidecar{ending}"), [_digest(read_user_file(sidecar))]
                )
                _rename(sidecar, kept)
        return ticket

    def restore(self, wanted: str = "") -> tuple[list[str], list[str]]:
        """Restore the deleted photo with the ticket ``wanted``, or all deleted photos if it is empty. Returns two lists
        of names: the restored photos, and those of which the kept file was damaged."""
        names, damaged = [], []
        for kept in self.deleted:
            ticket, name = self._ticket_and_name(kept)
            if wanted not in ("", ticket):
                continue
            original = self._attached(ticket, "original")
            self._verified(original, f"the changes of {name} cannot be reverted")
            if not self._verified(kept, f"{name} is not brought back"):
                damaged.append(name)
                kept = original  # restore the unedited original instead, if there is one
                if not original.exists():
                    continue
            names.append(name := self._bring_back(kept, self._folder / name))
            if original.exists() and self.has(name):
                # Another photo has used this name since the deletion, and has left its own original. Move that one out
                # of the way.
                self._release(name)
            self._move(original, self._edited / name)
            self._restore_sidecars(ticket, name)
        return names, damaged

    def _restore_sidecars(self, ticket: str, name: str) -> None:
        path, loss = self._folder / name, f"{name} is back without its stars and notes"
        for kept in _files_in(self._attached(ticket, "")):
            if kept.name.startswith("sidecar") and self._verified(kept, loss):
                ending = kept.name.removeprefix("sidecar")
                self._bring_back(kept, path.with_name(path.stem + ending) if ending else sidecar_of(path))

    def confirm(self) -> None:
        """Make all changes final by deleting the kept files. Damaged files are not deleted. If another program has
        changed a photo, its original is moved back into the folder under a free name."""
        for original in self.edited:
            name = original.relative_to(self._edited).as_posix()
            with suppress(Refusal, FileNotFoundError, NotADirectoryError):
                self._require_original(name, read_user_file(self._folder / name))
        for path in _files_in(self.root):
            remove_file(path)
        with suppress(OSError):
            for name in reversed(["", *dict(Walk(self.root))]):
                remove_if_empty(self.root / name)

    # -- kept files ---------------------------------------------------------------------------------------------------

    def _require_original(self, name: str, current: bytes) -> list[str]:
        """Check that the photo ``name``, with the content ``current``, has a usable original. Returns the recorded
        digests: first the original's, then those of its edits.

        If the original is missing, raise Refusal. If it is damaged or belongs to another content, move it away first.
        """
        original, loss = self._edited / name, f"the changes of {name} cannot be reverted"
        if not self.has(name):
            raise Refusal("This photo has no earlier version.", code="no-original")
        check = self._verified(original, loss)
        if len(check) == 1 and not is_readable(read_user_file(original)):
            give_up(original, "it is no whole picture", loss=loss, remedy=_REMEDY)
            check = []
        if not check:
            raise Refusal(
                f"The original of {name} is damaged, so the photo stays as it is. {_REMEDY}.",
                code="original-damaged",
                name=name,
            )
        if check[1:] and _digest(current) not in check:
            released = self._release(name)
            sentence = f"Another program has changed this photo. The earlier original is now {released}."
            raise Refusal(sentence, code="changed-outside", name=released)
        return check

    def _release(self, name: str) -> str:
        """Move an original back into the photo folder, under a free name. The photo with its name was replaced by
        another program, so the original may be the only copy of the earlier picture."""
        new = self._bring_back(self._edited / name, self._folder / name)
        _log.warning("%s", f"{name} was changed or replaced outside the review; its earlier original is now {new}")
        return new

    def _verified(self, kept: Path, loss: str) -> list[str]:
        """Verify a kept file against its recorded checksum, and return the recorded digests. Returns [] if the file is
        missing or damaged; a damaged file is set aside."""
        if not kept.is_file():
            return []
        digest = _digest(read_user_file(kept))
        check = self._read_check(kept) or [digest]
        if check[0] != digest:
            give_up(kept, "its checksum is wrong", loss=loss, remedy=_REMEDY)
            return []
        return check

    def _keep_replaced(self, name: str) -> Path:
        _duplicate(self._folder / name, kept := self.root / "replaced" / _new_ticket() / name)
        return kept

    def _bring_back(self, kept: Path, wanted: Path) -> str:
        _rename(kept, target := free_name(wanted))
        remove_file(self._check_of(kept))
        return target.relative_to(self._folder).as_posix()

    def _move(self, kept: Path, target: Path) -> None:
        if kept.is_file() and not target.exists():
            self._write_check(target, self._read_check(kept))
            _rename(kept, target)
            remove_file(self._check_of(kept))

    def _attached(self, ticket: str, kind: str) -> Path:
        return self.root / "attached" / ticket / kind

    def _ticket_and_name(self, kept: Path) -> tuple[str, str]:
        ticket, _, name = kept.relative_to(self._deleted).as_posix().partition("/")
        return ticket, name or ticket

    def _check_of(self, kept: Path) -> Path:
        return self.root / "checks" / _digest(os.fsencode(kept.relative_to(self.root).as_posix()))[:32]

    def _read_check(self, kept: Path) -> list[str]:
        loss, remedy = f"{kept} cannot be checked", "Look at this photo before you delete the originals"
        return (read_or_give_up(self._check_of(kept), _TITLE, loss=loss, remedy=remedy) or "").split()

    def _write_check(self, kept: Path, digests: list[str]) -> None:
        self.root.mkdir(0o700, parents=True, exist_ok=True)  # the photos may come from private folders
        (self.root / "checks").mkdir(parents=True, exist_ok=True)
        write_checked(self._check_of(kept), _TITLE, " ".join(digests))


def _digest(data: bytes) -> str:
    return sha256(data).hexdigest()


def _new_ticket() -> str:
    # The random part keeps tickets unique on Windows, where the clock often returns the same value twice.
    return f"{time.time_ns():x}{os.urandom(2).hex()}"


def _files_in(folder: Path) -> list[Path]:
    return [path for path in files_in(folder, is_deep=True) if not path.suffix.startswith(".damaged")]


def _rename(path: Path, target: Path) -> None:
    target.parent.mkdir(parents=True, exist_ok=True)
    move_file(path, target)


def _duplicate(path: Path, target: Path) -> None:
    """Keep a file under a second name. We prefer a hard link, because it also receives any bytes that an undetected
    writer appends later."""
    target.parent.mkdir(parents=True, exist_ok=True)
    try:
        hard_link(path, target)
    except OSError:  # no hard links on a memory card, or across disks
        write_file(target, read_user_file(path), replace=False)
        with suppress(OSError):
            copy_attributes(path, target)
    with suppress(OSError):  # some network drives cannot sync folders
        sync_folder(target.parent)
