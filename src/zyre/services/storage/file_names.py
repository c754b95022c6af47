"""Names the files in which services keep their data beside the node's store."""

from __future__ import annotations

from hashlib import blake2b
from pathlib import Path
from urllib.parse import quote

from zyre.core.host import Host

__all__ = ["file_beside_store", "file_name"]


def file_name(name: str) -> str:
    """Return a file name for a group or a reader. Names that differ only in case get different file names, because some
    disks ignore case."""
    return f"{quote(name, safe='')[:40]}-{blake2b(name.encode(), digest_size=4).hexdigest()}"


def file_beside_store(host: Host, ending: str, name: str) -> Path | None:
    """The file for ``name`` in the folder with the store's name and ``ending``. None if the node has no store."""
    folder = host.beside_store(ending)
    return None if folder is None else Path(folder, file_name(name))
