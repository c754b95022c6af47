"""Reads the settings file of a gossip service, which a person or ``Gossip.save`` has written."""

from __future__ import annotations

import os
from typing import Final

from zyre.engine.storage.zplfile import load_zpl
from zyre.support.disk.damage import report_damage
from zyre.support.disk.textfiles import read_bytes, user_path
from zyre.wire.zpl import Setting

__all__ = ["load_settings"]

_LOSS: Final = "none of its settings is used"
_REMEDY: Final = "Write it again, or restore it from a backup"


def load_settings(path: str | os.PathLike[str]) -> Setting:
    """Read the settings. An empty file is valid, because entries can be added later. Raises OSError, InvalidConfig."""
    if os.path.isfile(user_path(path)) and not read_bytes(path):
        report_damage(path, "it is empty", loss="there are no settings", remedy=_REMEDY)
        return Setting()
    return load_zpl(path, loss=_LOSS, remedy=_REMEDY)
