"""Changes and deletes the photos of a review, and keeps the originals of changed photos until they are confirmed.

    .zyre-originals/edited/NAME             the photo before its first change
    .zyre-originals/checks/HASH             the digest of an original, and those of its edits
    .zyre-originals/replaced/TICKET/NAME    a changed photo, on its way to the trash

An original belongs to a content, not to a name. If it has no check, its edits are unknown: an earlier version has
stored it, or ``zyre trash`` has restored it. A damaged original replaces nothing, and stays as ``PHOTO.damaged``.

Up to version 1.1, deleted photos were kept here, too. We move them to the trash:

    .zyre-originals/deleted/TICKET/NAME     a deleted photo
    .zyre-originals/attached/TICKET/        its "original" and its sidecars: PHOTO.jpg.xmp as "sidecar", and others with
                                            "sidecar" in place of their stem
"""

from __future__ import annotations

import logging
import os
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
from zyre.web.files.twins import files_of
from zyre.web.pages.review.edits import is_readable
from zyre.web.pages.review.other_writers import read_settled, replace_unchanged
from zyre.web.site.page import Refusal
from zyre.web.site.page_trash import PageTrash, new_ticket

__all__ = ["OWNER", "Originals"]

#: The owner of a review's removals in the trash. All of its guests may restore them.
OWNER: Final = "review"
_TITLE: Final = "zyre original 1"
_REMEDY: Final = "Take the photo from the camera or a backup"

_log = logging.getLogger("zyre")


class Originals:
    """The originals of the photos in the folder of ``trash``. One thread at a time may use it. The methods raise
    OSError and Refusal."""

    def __init__(self, trash: PageTrash) -> None:
        self._trash, self._folder, self.root = trash, trash.folder, trash.folder / ".zyre-originals"
        self._edited = self.root / "edited"
        with suppress(OSError):  # a write-protected memory card can still be viewed
            self._upgrade()

    def _upgrade(self) -> None:
        """Move the photos that earlier versions have deleted to the trash, and write the missing checks."""
        for kept in reversed(_files_in(self.root / "deleted")):
            self._trash_deleted(kept)
        for kept in _files_in(self.root / "replaced"):
            self._trash_version(kept, kept.relative_to(self.root / "replaced").as_posix().partition("/")[2], "")
        for kept in self.edited:
            if not self._check_of(kept).exists():
                self._write_check(kept, [_digest(read_user_file(kept))])
        self._remove_empty_folders()

    def _trash_deleted(self, kept: Path) -> None:
        number, _, name = kept.relative_to(self.root / "deleted").as_posix().partition("/")
        name, attached = name or number, self.root / "attached" / number
        original = attached / "original"
        if not original.exists() and not (self._folder / name).exists():
            original = self._edited / name  # version 0.3 left it there
        sidecars = [path for path in _files_in(attached) if path.name.startswith("sidecar")]
        names = {path: _name_of_sidecar(path.name.removeprefix("sidecar"), name) for path in sidecars}
        if self._verified(kept, f"{name} cannot be restored"):
            names |= {original: (self._edited / name).relative_to(self._folder).as_posix(), kept: name}
        else:
            names[original] = name
        # The photo goes last, so that the next start finds the rest if we are interrupted.
        for path, former in names.items():
            if self._verified(path, f"{name} is in the trash without its stars or its original"):
                self._trash.adopt(path, former, ticket=f"{OWNER} {number}")
                remove_file(self._check_of(path))

    @property
    def edited(self) -> list[Path]:
        """The originals of changed photos."""
        return _files_in(self._edited)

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
                self._trash_copy(name, "")
        try:
            replace_unchanged(path, old, new)
        finally:
            if original.samefile(path):
                remove_file(original)

    def revert(self, name: str, by: str = "") -> None:
        """Put the original in the place of a changed photo, which goes to the trash."""
        path, original = self._folder / name, self._edited / name
        self._require_original(name, current := read_settled(path))
        self._trash_copy(name, by)
        replace_unchanged(path, current, read_user_file(original))
        remove_file(original)
        remove_file(self._check_of(original))

    def delete(self, name: str, by: str = "") -> str:
        """Move a photo to the trash, with its raw file, its sidecars and its original. Returns the removal's ticket."""
        path, original, ticket = self._folder / name, self._edited / name, new_ticket(OWNER)
        current, files = read_settled(path), files_of(path)
        for twin in files[1:]:
            read_settled(twin)  # a camera often writes the raw file last
        with suppress(Refusal):
            self._require_original(name, current)
        self._trash.remove_together([*files, original], by=by, ticket=ticket)
        remove_file(self._check_of(original))
        return ticket

    def on_restored(self, name: str) -> None:
        """Tie the original that has come back from the trash with a photo to the content of that photo."""
        if self.has(name) and not self._check_of(original := self._edited / name).exists():
            self._write_check(original, [_digest(read_user_file(one)) for one in (original, self._folder / name)])

    def confirm(self, by: str = "") -> None:
        """Move all originals to the trash, except for damaged ones. If another program has changed a photo, its
        original is moved back into the folder under a free name."""
        for original in self.edited:
            name = original.relative_to(self._edited).as_posix()
            with suppress(Refusal, FileNotFoundError, NotADirectoryError):
                self._require_original(name, read_user_file(self._folder / name))
            if original.exists():
                self._trash_version(original, name, by)
        for check in _files_in(self.root / "checks"):
            remove_file(check)
        self._remove_empty_folders()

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

    def _trash_copy(self, name: str, by: str) -> None:
        """Put the present version of a photo into the trash. The photo stays in its place."""
        self.root.mkdir(0o700, exist_ok=True)
        _duplicate(self._folder / name, kept := self.root / "replaced" / os.urandom(8).hex() / name)
        self._trash_version(kept, name, by)
        self._remove_empty_folders()

    def _trash_version(self, kept: Path, name: str, by: str) -> None:
        self._trash.adopt(kept, name, kind="replaced", by=by, ticket=new_ticket(OWNER))

    def _remove_empty_folders(self) -> None:
        with suppress(OSError):
            for name in reversed(["", *dict(Walk(self.root))]):
                remove_if_empty(self.root / name)

    def _bring_back(self, kept: Path, wanted: Path) -> str:
        _rename(kept, target := free_name(wanted))
        remove_file(self._check_of(kept))
        return target.relative_to(self._folder).as_posix()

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


def _name_of_sidecar(ending: str, photo: str) -> str:
    return os.path.splitext(photo)[0] + ending if ending else f"{photo}.xmp"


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
