"""Filters the lines that a library logs while it works for zyre. The rest of the program shares its loggers."""

from __future__ import annotations

import logging
from collections.abc import Callable
from functools import partial

from zyre.process.switch import hooks_are_on
from zyre.process.users import add_user, undo_after_last_user

__all__ = ["filter_logger_for"]


def filter_logger_for(user: object, name: str, is_kept: Callable[[logging.LogRecord], bool]) -> None:
    """Add a filter to a logger until ``users.remove_user`` was called for ``user``, and for all other users. The filter
    must keep all lines that the program's own use of the library causes."""
    add_user(user)
    logger = logging.getLogger(name)
    if hooks_are_on() and is_kept not in logger.filters:
        logger.addFilter(is_kept)
        undo_after_last_user(partial(logger.removeFilter, is_kept))
