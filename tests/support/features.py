"""Marks for tests that need features of sockets and processes. `tests.support.disk` has those of disks."""

import os
import stat

import pytest

needs_fork = pytest.mark.not_on_windows("has no fork")
needs_ipc = pytest.mark.not_on_windows("its wheel of pyzmq has no ipc:// transport")
needs_link_local = pytest.mark.not_on_windows("refuses IPv6 addresses with an interface name, so nodes use none")
needs_proc = pytest.mark.only_on_linux("has no /proc")


def has_mode(path, mode):
    """Whether a file has these permission bits. Windows has none, so there it only has to exist."""
    return stat.S_IMODE(path.stat().st_mode) == mode or os.name == "nt"
