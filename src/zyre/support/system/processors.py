"""The processors and the memory that this process may use.

In a container, the system reports all processors and all memory of the computer. The container's limits are those of
its control group (cgroup) and of the groups above that. Their files are described in Linux's
Documentation/admin-guide/cgroup-v2.rst, and for version 1 in scheduler/sched-bwc.rst and cgroup-v1/memory.rst.
"""

from __future__ import annotations

import os
import sys
from collections.abc import Iterator
from typing import Final

__all__ = ["container_memory", "container_processors", "usable_processors"]

_OWN_GROUPS: Final = "/proc/self/cgroup"
_MOUNT: Final = "/sys/fs/cgroup"
#: The folders below ``_MOUNT`` in which distributions mount a controller. Version 2 has all controllers in the first.
_CPU_FOLDERS: Final = ("", "/cpu", "/cpu,cpuacct", "/cpuacct,cpu")
_MEMORY_FOLDERS: Final = ("", "/memory")
_MEMORY_LIMITS: Final = ("memory.max", "memory.high", "memory.limit_in_bytes")
#: The files with the memory reservation of a container (``docker run --memory-reservation``), which we treat as a
#: limit, as Dask does. We read them only for the container's root cgroup, because desktop systems reserve a small
#: amount for each session, which is not meant as a limit.
_RESERVATIONS: Final = ("memory.low", "memory/memory.soft_limit_in_bytes")


def usable_processors() -> int:
    """Return the number of processors that this process can keep busy. A limit of 1.5 CPUs counts as 2, as in Dask."""
    try:
        visible = len(os.sched_getaffinity(0))
    except AttributeError, OSError:
        visible = os.cpu_count() or 1
    return min(visible, container_processors() or visible)


def container_processors() -> int | None:
    """Return the CPU quota of this process's cgroups as a number of processors, rounded up, or None if there is no
    quota.
    """
    counts = []
    for group in _groups("cpu", _CPU_FOLDERS):
        limit = _numbers(f"{group}/cpu.max")
        if not limit and (limit := _numbers(f"{group}/cpu.cfs_quota_us")):
            limit += _numbers(f"{group}/cpu.cfs_period_us")
        if len(limit) == 2:
            quota, period = limit
            counts.append(-(-quota // period))
    return min(counts, default=None)


def container_memory() -> int | None:
    """Return the bytes of memory to which the control groups limit this process, or None if it may use all memory of
    the computer."""
    if not _has_cgroups():
        return None
    files = [f"{group}/{name}" for group in _groups("memory", _MEMORY_FOLDERS) for name in _MEMORY_LIMITS]
    files += [f"{_MOUNT}/{name}" for name in _RESERVATIONS]
    installed = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE")
    # Version 1 writes "no limit" as a huge number.
    return min((limit for file in files for limit in _numbers(file) if limit < installed), default=None)


def _has_cgroups() -> bool:
    return sys.platform == "linux"


def _groups(controller: str, folders: tuple[str, ...]) -> Iterator[str]:
    """Yield the candidate folders of this process's cgroup and of its ancestors, up to the root.

    Some of the folders may not exist. For example, Docker with cgroup v1 reports the path as the host sees it, but
    mounts the container's own cgroup as the root.
    """
    if not _has_cgroups():
        return
    paths = {}
    for line in _read(_OWN_GROUPS).splitlines():  # such as "4:cpu,cpuacct:/docker/3f2a", or "0::/" for version 2
        controllers, _, path = line.partition(":")[2].partition(":")
        paths.update(dict.fromkeys(controllers.split(","), path.rstrip("/")))
    for folder in folders:
        parts = paths.get(controller if folder else "", "").split("/")
        for depth in range(len(parts), 0, -1):
            yield _MOUNT + folder + "/".join(parts[:depth])


def _numbers(path: str) -> list[int]:
    """Return the numbers in a file. The result is empty if the file is missing or says "no limit": max, -1 or 0."""
    words = _read(path).split()
    return [int(word) for word in words] if all(word.isdecimal() and int(word) for word in words) else []


def _read(path: str) -> str:
    try:
        with open(path, "rb") as file:
            return os.fsdecode(file.read())
    except OSError:
        return ""
