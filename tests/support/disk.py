"""Imitates a full disk, and marks the tests that need features of a disk."""

from contextlib import contextmanager

import pytest

#: Mark for tests that use ``files_up_to``.
needs_file_limit = pytest.mark.not_on_windows("has no limit for the size of a process's files")
needs_links = pytest.mark.not_under_wine("makes no symbolic links")
needs_modes = pytest.mark.not_on_windows("has no permission bits")
needs_pipes = pytest.mark.not_on_windows("has no pipes or devices in folders")
needs_raw_names = pytest.mark.only_on_linux("has no file names of arbitrary bytes")
needs_change_time = pytest.mark.not_on_windows("has no file time that programs cannot set")


@contextmanager
def files_up_to(size):
    """Let no file of this process grow above ``size`` bytes."""
    import resource

    usual = resource.getrlimit(resource.RLIMIT_FSIZE)
    resource.setrlimit(resource.RLIMIT_FSIZE, (size, usual[1]))
    try:
        yield
    finally:
        resource.setrlimit(resource.RLIMIT_FSIZE, usual)
