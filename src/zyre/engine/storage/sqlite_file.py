"""An SQLite file that detects corruption and repairs itself: the base of the stores for durable messages and for jobs.

The file is checked when it is opened, and each row is checked again when it is read. A repair has four steps: copy the
intact rows to ``FILE-repair``, keep a copy of the damaged file, rename ``FILE-repair`` to ``FILE-repaired``, and move
that into place. If the process crashes before the rename, the next start repeats the repair; after the rename, it only
does the last step. A file of an earlier version is converted in one transaction.
"""

from __future__ import annotations

import os
import re
import sqlite3
from collections.abc import Iterator, Mapping, Sequence
from contextlib import closing, suppress
from pathlib import Path
from typing import Any, Final

from zyre.engine.storage.identity_file import REMEDY
from zyre.engine.storage.sqlite_commits import TallyFile
from zyre.engine.storage.sqlite_format import Format
from zyre.engine.storage.sqlite_rows import FILE_ID_BYTES, PAGE, Damaged, is_damage
from zyre.engine.storage.sqlite_salvage import Salvage
from zyre.engine.storage.sqlite_tables import SealedTables
from zyre.errors import StoreError
from zyre.support.disk.busy_files import remove_file, replace_file
from zyre.support.disk.damage import damage_error, keep_copy, report_damage, set_aside
from zyre.support.disk.syncing import create_private, set_owner, sync_folder

__all__ = ["SqliteFile"]

#: Files above this size in bytes are opened without checking their tables of large payloads (``Table.is_bulky``). The
#: check already takes some seconds at this size.
_MAX_FULLY_CHECKED_BYTES: Final = 256 << 20
#: Largest number of repairs in one run. Each repair keeps a copy of the damaged file, so without a limit, a failing
#: disk would fill up with copies.
_MAX_REPAIRS: Final = 10
#: The first bytes of every store: SQLite's name, the size of pages, and the use of a log.
_BEGINNING: Final = b"SQLite format 3\0\x10\0\x02\x02"
#: The schema and the name of the format are within this many bytes from the beginning of a store.
_RECOGNISED_BYTES: Final = 16 * PAGE


class SqliteFile(SealedTables):
    """An open and locked database file, which is created if it is missing. Raises StoreError.

    ``owner`` is the identity of the only node that may use the file. ``timeout`` is the time in seconds to wait for the
    lock.
    """

    def __init__(self, format: Format, path: str, *, timeout: float, owner: str | None = None) -> None:
        super().__init__(format)
        self.repairs = 0
        self._needs_repair = False
        self._name = path
        self._path = Path(os.path.realpath(path))
        self._log = self._beside("wal")
        self._tally = TallyFile(self._beside("commits"))
        self._timeout = timeout
        self._about = {} if owner is None else {"owner": owner}
        self.connection = sqlite3.connect(":memory:")  # a placeholder, so that there is always a connection to close
        try:
            self._install_repaired()
            self.is_new = self._create()
            try:
                self._open(may_be_empty=self.is_new)
            except (sqlite3.Error, UnicodeDecodeError) as error:
                if not self.recover(error):
                    raise
        except BaseException as error:
            self._disconnect()
            if isinstance(error, (OSError, sqlite3.Error)) and not isinstance(error, StoreError):
                raise self._obstacle(error) from error
            raise

    def commit(self) -> None:
        if self._stamp:
            super().commit()
            self._tally.write(self.file_id, self.commits, *self._committed)

    def close(self) -> None:
        """Close the file. Changes since the last commit are dropped."""
        self.rollback()
        if self._tallied != self.commits and not self._needs_repair:
            # Store the totals, by which the next start detects missing rows. If the disk is full, that start can only
            # check each row by itself.
            with suppress(sqlite3.Error):
                self.begin()
                self.commit()
        self._disconnect()
        if not self._log.exists():
            self._tally.remove()

    def _disconnect(self) -> None:
        """Close the connection. If the file still needs a repair, preserve its write-ahead log.

        SQLite deletes the log on closing, even if it could read only a part of it, but the damaged log must be kept.
        """
        log = self._keep_log() if self._needs_repair else None
        self.connection.close()
        self._tally.close()
        if log is not None:
            replace_file(log, self._log)
            # If both names are hard links to the same file, the rename does nothing, so delete the extra name.
            log.unlink(missing_ok=True)

    def _keep_log(self) -> Path | None:
        with suppress(OSError):
            return keep_copy(self._log, link=True) if self._has_log() else None
        return None

    def _has_log(self) -> bool:
        return self._log.exists() and self._log.stat().st_size > 0

    def _beside(self, suffix: str) -> Path:
        return Path(f"{self._path}-{suffix}")

    # -- opening -----------------------------------------------------------------------------------------------------

    def _create(self) -> bool:
        """Create the file if it is missing, and return whether it was created.

        An existing file must not be opened here. Closing any descriptor of a file releases all POSIX locks that the
        process has on it, including those of another node.
        """
        try:
            os.close(create_private(self._path))
        except FileExistsError:
            return False
        return True

    def _open(self, *, may_be_empty: bool = False) -> None:
        size = self._path.stat().st_size
        # Don't let SQLite open a file that was truncated to nothing: it would take it for a new database, and delete
        # the write-ahead log. A folder also has the size 0 on Windows, but is a wrong path, and must not be reported as
        # a damaged file.
        if size <= 1 and not may_be_empty and not self._path.is_dir():
            raise Damaged("it is empty")
        self.connection.close()
        self.connect(self._path, self._timeout)
        ask = self.connection.execute
        ask(f"PRAGMA synchronous={self.format.synchronous}")
        ask(f"PRAGMA wal_autocheckpoint={self.format.log_pages}")
        tables = {name for (name,) in ask("SELECT name FROM sqlite_master WHERE type = 'table'")}
        stored_format = self.format
        if "tally" in tables:
            about = dict(ask("SELECT key, value FROM about"))
            self._require_version(about)
            if self.format.previous is not None and about.get("version") == self.format.previous.version_text:
                stored_format = self.format.previous
            self.check(with_bulky=size <= _MAX_FULLY_CHECKED_BYTES, format=stored_format)
            self.compare(self._tally.read(self.file_id))
            self._require_owner(dict(ask("SELECT key, value FROM about")))
        if self._tally.read(self.file_id if "tally" in tables else None).commit > self.commits and not may_be_empty:
            why = f"its last changes are missing from {self._log.name}, or it is an older copy"
            if "tally" in tables or not tables or self._has_log():
                raise Damaged(why)
            # The latest commits are missing, but the file itself is intact and has an earlier format. A repair could
            # only lose more data, so just report the loss.
            report_damage(self._name, why, loss=f"later {self.format.noun} are lost", remedy=self.format.remedy)
        # A crash during creation leaves exactly one page, which is harmless.
        if not tables and not may_be_empty and size != PAGE:
            raise Damaged("it has no tables")
        if tables and "tally" not in tables:
            self._upgrade(tables)
        ask("PRAGMA journal_mode=WAL")
        self.begin()  # tests that the file is writable, without needing free space
        if stored_format is not self.format:
            self._extend(stored_format)
        elif tables:
            self.rollback()
        else:
            self.create(self._about)
            self.commit()

    def _extend(self, previous: Format) -> None:
        """Add the tables and indexes that a file of the previous version lacks."""
        for statement in self.format.schema:
            if statement not in previous.schema:
                self.connection.execute(statement)
        (row,) = self.read(self.format.about, "WHERE key = 'version'")
        self.write(self.format.about, [*row[:-1], self.format.version_text])
        self.commit()

    def _require_version(self, about: Mapping[str, str]) -> None:
        oldest = self.format.previous or self.format  # the first version with checksums
        known = self.format.version_text, oldest.version_text, *map(str, range(1, oldest.version))
        found = re.fullmatch(r"([0-9]+)|v([0-9]+) v\2", str(about.get("version")))
        if found and found[0] not in known:
            raise StoreError(
                f"the store {self._name} was made by another version of zyre ({found[1] or found[2]}): upgrade zyre, "
                "or give this node another store="
            )

    def _require_owner(self, about: Mapping[str, str]) -> None:
        found, own = str(about.get("owner")), self._about.get("owner")
        if own is not None and found != own and re.fullmatch("[0-9A-F]{32}", found):
            raise StoreError(
                f"the store {self._name} belongs to the node {found}, not to {own}: give "
                "this node the identity= or uuid= that it had before, or another store="
            )

    def _take_former_file_id(self, about: Mapping[str, str]) -> bool:
        """Adopt the file id of an earlier format: job stores had it under the key "queue" in the table ``about``.
        Returns False if that value is damaged.
        """
        queue = str(about.get("queue", self.file_id.hex() if self._about else ""))
        if is_whole := bool(re.fullmatch("[0-9a-f]{2}" * FILE_ID_BYTES, queue)):
            self.file_id = bytes.fromhex(queue)
        return is_whole

    def _upgrade(self, tables: set[str]) -> None:
        ask, former = self.connection.execute, tables & self.format.former_tables.keys()

        def rows(name: str) -> Iterator[Sequence[Any]]:
            for row in ask(f"SELECT * FROM former_{name}") if name in former else ():
                if not self.format.fits_former(name, row):
                    raise Damaged("a row has wrong types")
                yield row

        self.check_structure()
        schema = " ".join(str(statement) for (statement,) in ask("SELECT sql FROM sqlite_master"))
        if "about" not in former and self.format.sign.decode() not in schema:
            raise self._foreign()
        about = dict(ask("SELECT key, value FROM about"))
        self._require_version(about)
        if self._path.stat().st_size % PAGE:  # SQLite wouldn't notice: it pads a truncated last page with zeros
            raise Damaged("its end is cut off")
        if self.format.records.name not in former or (about and not self._take_former_file_id(about)):
            raise Damaged("it does not say what it has")
        self._require_owner(about)
        self.begin()
        for name in former:
            ask(f"ALTER TABLE {name} RENAME TO former_{name}")
        ask("DROP INDEX IF EXISTS turns")
        self.create(self._about)
        self.format.upgrade(rows, self)
        if self.ask(self.format.mismatches).fetchall():
            raise Damaged("rows are missing")
        for name in former:
            ask(f"DROP TABLE former_{name}")
        self.commit()

    def _foreign(self) -> StoreError:
        return StoreError(
            f"the store {self._name} cannot be read: it is another kind of file, or nothing of it is left; "
            "rename it, or give this node another store="
        )

    def _obstacle(self, error: Exception) -> StoreError:
        if "locked" in str(error):
            return StoreError(f"the store {self._name} is locked, and in use by another node: each needs its own")
        if getattr(error, "sqlite_errorname", "") in ("SQLITE_IOERR_FSYNC", "SQLITE_IOERR_DIR_FSYNC"):
            return StoreError(
                f"the store {self._name} cannot be opened: its drive cannot sync files, so a crash could lose "
                "messages. Choose a path on a local disk"
            )
        why = "it is a folder" if self._path.is_dir() else error
        return StoreError(f"the store {self._name} cannot be opened: {why}; {REMEDY}")

    # -- repairs -----------------------------------------------------------------------------------------------------

    def recover(self, error: BaseException) -> bool:
        """Drop the changes since the last commit. If the error shows damage, repair the file, and return True. Raises
        StoreError if the repair fails."""
        self.rollback()
        if not is_damage(error) and not self._is_marked_read_only(error):
            return False
        # SQLite's message may quote the file's data.
        why = error if isinstance(error, Damaged) else "SQLite cannot read it"
        loss = f"its {self.format.noun} cannot be used"
        self._needs_repair = True
        if self.repairs >= _MAX_REPAIRS:
            raise damage_error(self._name, why, loss=loss, remedy="Replace the disk, and start the node again")
        try:
            self._repair(why)
            self.repairs, self._needs_repair = self.repairs + 1, False
            self._open()
        except StoreError:
            raise
        except (OSError, sqlite3.Error) as obstacle:
            remedy = f"Make room for a repaired copy in its folder ({obstacle})"
            raise damage_error(self._name, why, loss=loss, remedy=remedy) from obstacle
        finally:
            with suppress(OSError):
                self._beside("repair").unlink()
        return True

    def _is_marked_read_only(self, error: BaseException) -> bool:
        """Whether SQLite reports "read-only" although the files are writable. One damaged byte in the header can cause
        that.
        """
        if getattr(error, "sqlite_errorcode", None) != sqlite3.SQLITE_READONLY:
            return False
        return all(os.access(path, os.W_OK) for path in (self._path, self._log, self._path.parent) if path.exists())

    def _repair(self, why: object) -> None:
        """Replace the damaged file by a new one with its intact rows, and report the damage.

        The connection stays open until the damaged files are copied, because closing it makes SQLite checkpoint the
        write-ahead log into the file.
        """
        loss = self._write_draft(Salvage(self.format, self.connection, is_cut=self._path.stat().st_size % PAGE > 0))
        kept, log = None, self._keep_log()
        # Keep a copy of the damaged file. If that fails, because the disk is full or a sector is unreadable, the file
        # itself is kept under another name below.
        with suppress(OSError):
            kept = keep_copy(self._path)
        replace_file(self._beside("repair"), self._beside("repaired"))
        self._sync_folder()
        self.connection.close()
        kept = kept or set_aside(self._path)
        if log is not None:
            replace_file(log, f"{kept}-wal")
            why = why if self._log.name in str(why) else f"{why}, here or in {self._log.name}"
        remedy = "Check the disk" if loss is None else self.format.remedy
        report_damage(self._name, why, loss=loss or "nothing is lost", remedy=remedy, kept=kept)
        self._install_repaired()

    def _write_draft(self, salvage: Salvage) -> str | None:
        """Copy the intact rows to ``FILE-repair``. Returns the words that describe the loss, or None if nothing is
        lost.
        """
        about = salvage.about()
        is_known = self.format.owns_name or self.commits or salvage.file_id or "owner" in about
        if not is_known and self._looks_foreign():
            raise self._foreign()
        self._require_version(about)
        self._require_owner(about)
        self._take_former_file_id(about)
        path, draft = self._beside("repair"), SealedTables(self.format, is_draft=True)
        draft.file_id = salvage.file_id or self.file_id
        path.unlink(missing_ok=True)
        os.close(create_private(path))
        with suppress(OSError):  # a repair with sudo must not lock the owner out
            set_owner(path, self._path.stat().st_uid)
        draft.connect(path)
        with closing(draft.connection):
            draft.connection.execute("PRAGMA journal_mode=MEMORY")
            draft.create(self._about)
            loss = salvage.copy_to(draft, self._tally.read(draft.file_id))
            draft.commit()
        return loss

    def _looks_foreign(self) -> bool:
        """Whether the file seems to be something other than a store: it has data, but no trace of our format."""
        with self._path.open("rb") as file:
            first = file.read(_RECOGNISED_BYTES)
        if len(first) <= PAGE and first.startswith(_BEGINNING[: len(first)]):
            return False
        is_blank = len(first) < _RECOGNISED_BYTES and not any(first)
        return not is_blank and self.format.sign not in first and self.format.name.encode() not in first

    def _install_repaired(self) -> None:
        if self._beside("repaired").exists():
            self._tally.remove()
            remove_file(self._log)
            self._sync_folder()
            replace_file(self._beside("repaired"), self._path)
            self._sync_folder()

    def _sync_folder(self) -> None:
        with suppress(OSError):  # some network drives cannot sync folders
            sync_folder(self._path.parent)
