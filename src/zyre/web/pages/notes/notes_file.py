"""Reads and replaces the file of the notes, which other programs may be writing at the same time."""

from __future__ import annotations

import codecs
import stat
from contextlib import suppress
from pathlib import Path
from typing import Final

from zyre.errors import InvalidConfig
from zyre.support.disk.busy_files import link_file, remove_file, replace_file
from zyre.support.disk.syncing import create_private, set_owner, sync, sync_folder, write_file
from zyre.support.disk.textfiles import decode_text, not_utf8, read_bytes
from zyre.support.folders.in_use import UseWatch, is_in_use, must_wait
from zyre.support.folders.names import OWN

__all__ = ["MAX_TEXT_CHARS", "NotesFile"]

#: Maximum length of the notes: about 200 printed pages. The limit is needed because a page sends its whole text with
#: each change.
MAX_TEXT_CHARS: Final = 500_000
_BYTE_ORDER_MARKS: Final = {codecs.BOM_UTF8: "utf-8-sig", codecs.BOM_UTF16_LE: "utf-16", codecs.BOM_UTF16_BE: "utf-16"}


class NotesFile:
    """The file at ``path``. It keeps its encoding, line ends and permissions.

    ``tag`` is part of the names of temporary files. It is the same in each run, so that crashes do not pile them up.
    """

    def __init__(self, path: Path, tag: str) -> None:
        self._path, self._tag = path, tag
        self._encoding, self._line_end = "utf-8", "\n"

    @property
    def target(self) -> Path:
        """The file itself, if the path is a symbolic link."""
        return self._path.resolve()

    def temporary(self, ending: str) -> Path:
        """Return a hidden path beside the file."""
        return self.target.with_name(f"{OWN}{self._tag}.{ending}")

    def read(self) -> str:
        """Return the text, which is empty if the file is missing. Raises InvalidConfig."""
        try:
            data = read_bytes(self._path)
            text = decode_text(data)
        except FileNotFoundError:
            return ""
        except OSError as error:
            raise InvalidConfig(f"{self._path} cannot be read: {error.strerror}") from None
        except UnicodeDecodeError as error:
            raise InvalidConfig("{}, line {} {}".format(self._path, *not_utf8(error))) from None
        self._encoding = next((name for mark, name in _BYTE_ORDER_MARKS.items() if data.startswith(mark)), "utf-8")
        self._line_end = "\r\n" if "\r\n" in text else "\n"
        text = text.replace("\r\n", "\n").replace("\r", "\n")
        if len(text) > MAX_TEXT_CHARS or "\0" in text:
            raise InvalidConfig(f"{self._path} is no plain text of at most {MAX_TEXT_CHARS:,} characters")
        return text

    def _encoded(self, text: str) -> bytes:
        return text.replace("\n", self._line_end).encode(self._encoding)

    def write_copy(self, copy: Path, text: str) -> None:
        """Write a text to another file, with the form, the permissions and the owner of this one. Raises OSError."""
        remove_file(copy)
        with open(create_private(copy), "wb") as file:
            file.write(self._encoded(text))
            file.flush()
            with suppress(OSError):  # the file is missing, or its drive has no permissions
                about = self.target.stat()
                copy.chmod(stat.S_IMODE(about.st_mode))
                # In a shared folder such as /tmp, any user could have created the file, so its owner is not trusted.
                if about.st_uid == self.target.parent.stat().st_uid:
                    set_owner(file.fileno(), about.st_uid, about.st_gid)
            sync(file.fileno())

    def require_unused(self) -> None:
        """Raise FileBusy if another program has the file open for writing."""
        if is_in_use(self.target):
            raise must_wait(self._path)

    def replace(self, old: str, new: str) -> bool:
        """Replace the text ``old`` by ``new`` in one step. Returns False, and writes nothing, if another program has
        changed the text. Raises FileBusy if one has the file open for writing, InvalidConfig, and OSError."""
        path, draft, kept = self.target, self.temporary("part"), self.temporary("old")
        if not path.exists():
            path.parent.mkdir(parents=True, exist_ok=True)
            with suppress(FileExistsError):
                write_file(path, self._encoded(new), private=False, replace=False, draft=draft)
                return True
            return False
        self.require_unused()
        try:
            self.write_copy(draft, new)  # before the final checks, because it takes long
            remove_file(kept)
            with UseWatch(path, path.stat()) as watch:
                with suppress(OSError):  # the drive may have no hard links
                    link_file(path, kept)
                if self.read() != old:
                    return False
                replace_file(draft, path)
                # If a program has opened the old file since the check, put that file back.
                if kept.exists() and watch.was_used(str(kept)) and not is_in_use(path):
                    replace_file(kept, path)
                    raise must_wait(self._path)
        finally:
            for temporary in (draft, kept):
                with suppress(OSError):
                    remove_file(temporary)
        with suppress(OSError):  # some network drives cannot sync folders
            sync_folder(path.parent)
        return True
