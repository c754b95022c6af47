"""Names the files in which services keep their data beside the node's store."""

from __future__ import annotations

from hashlib import blake2b
from urllib.parse import quote

__all__ = ["file_name"]


def file_name(name: str) -> str:
    """Return a file name for a group or a reader. Names that differ only in case get different file names, because some
    disks ignore case."""
    return f"{quote(name, safe='')[:40]}-{blake2b(name.encode(), digest_size=4).hexdigest()}"
