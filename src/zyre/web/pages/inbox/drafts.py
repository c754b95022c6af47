"""The hidden files to which uploads are written until they are complete."""

from __future__ import annotations

import os
from pathlib import Path
from typing import Final

from zyre.support.folders.names import OWN

__all__ = ["is_draft_of_another_run", "new_draft"]

_PREFIX: Final = f"{OWN}upload-"
_PREFIX_OF_THIS_RUN: Final = f"{_PREFIX}{os.urandom(4).hex()}-"


def new_draft(place: Path) -> Path:
    """Return an unused path beside ``place``."""
    return place.with_name(f"{_PREFIX_OF_THIS_RUN}{os.urandom(8).hex()}.part")


def is_draft_of_another_run(path: Path) -> bool:
    """Whether a file is an upload to another process, which has crashed or serves the same folder."""
    return path.name.startswith(_PREFIX) and not path.name.startswith(_PREFIX_OF_THIS_RUN)
