"""Deep copies of a replica's object."""

from __future__ import annotations

import copy
import pickle

__all__ = ["clone"]


def clone[T](value: T) -> T:
    """Return a deep copy. pickle is many times faster than ``deepcopy``. Its bytes never leave this function."""
    try:
        copied: T = pickle.loads(pickle.dumps(value, pickle.HIGHEST_PROTOCOL))
    except pickle.PicklingError, AttributeError:  # the class was defined within a function
        return copy.deepcopy(value)
    return copied
