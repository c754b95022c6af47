"""The membership of a private computer: one that ``zyre private`` has made a member of a cluster with an authority.

Only a computer that has such a membership hands out new ones. All others become private by pairing; see
``engine.pairing.pairings``. The directory of a membership is put in place and taken away by one atomic rename, so a
failure leaves the computer as it was.
"""

from __future__ import annotations

import os
import shutil
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from itertools import count
from pathlib import Path
from typing import Final

from zyre.engine.security.arguments_and_environment import private_directory
from zyre.engine.security.authority import AUTHORITY
from zyre.security.certificate import SECRET_SUFFIX
from zyre.support.disk.busy_files import rename_file
from zyre.support.disk.syncing import sync_folder
from zyre.support.system.users import give_to_owner_of

__all__ = ["LIFETIME_DAYS", "PrivateComputer"]

#: Days for which certificates are valid: a hundred years. They aren't meant to expire; if a computer is lost, the user
#: revokes its key.
LIFETIME_DAYS: Final = 36500


class PrivateComputer:
    """The directories in which ``zyre private`` keeps this user's membership. All methods may raise OSError."""

    def __init__(self) -> None:
        self.directory = Path(private_directory())
        self.off = self.directory.with_name(f"{self.directory.name}-off")
        """The directory that holds the keys while ``zyre private`` is off. They aren't deleted, because the authority's
        key is the only means to remove a computer from the cluster.
        """

    @property
    def has_membership(self) -> bool:
        """Whether the nodes of this user are secured by the membership."""
        return os.path.lexists(self.directory)

    @staticmethod
    def is_first(directory: Path) -> bool:
        """Whether a membership directory has the authority's secret key, as on the computer that founded the
        cluster.
        """
        return (directory / (AUTHORITY + SECRET_SUFFIX)).exists()

    @contextmanager
    def draft(self) -> Iterator[Path]:
        """Yield an empty temporary directory. It is deleted afterwards, unless ``switch_on`` has moved it into
        place.
        """
        draft = Path(tempfile.mkdtemp(prefix=f"{self.directory.name}-new-", dir=self.directory.parent))
        try:
            yield draft
        finally:
            shutil.rmtree(draft, ignore_errors=True)

    def switch_on(self, membership: Path) -> None:
        """Let all later nodes of this user use a membership."""
        for path in (*membership.iterdir(), membership):
            give_to_owner_of(self.directory.parent, path)
        self._rename(membership, self.directory)

    def switch_off(self) -> None:
        """Let nodes that start from now on ignore the membership. No key is deleted."""
        if os.path.lexists(self.off):
            names = (f"{self.off}-{number}" for number in count(2))
            rename_file(self.off, next(name for name in names if not os.path.lexists(name)))
        self._rename(self.directory, self.off)

    def _rename(self, source: Path, target: Path) -> None:
        rename_file(source, target)
        with suppress(OSError):  # some network drives cannot sync folders
            sync_folder(target.parent)
