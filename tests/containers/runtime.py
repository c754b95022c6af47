"""Prepares a container from inside its new namespaces, and then becomes its program. Run as a script, with the
settings in JSON and then the program."""

import ctypes
import json
import os
import socket
import subprocess
import sys

# From Linux's headers. The call mount_setattr, of Linux 5.12, has the same number on all processors.
MOUNT_SETATTR, AT_FDCWD, AT_RECURSIVE, MOUNT_ATTR_RDONLY = 442, -100, 0x8000, 1


def change_mount(path, flags, added, removed):
    attributes = (ctypes.c_uint64 * 4)(added, removed, 0, 0)
    libc = ctypes.CDLL(None, use_errno=True)
    size = ctypes.c_size_t(ctypes.sizeof(attributes))
    if libc.syscall(MOUNT_SETATTR, AT_FDCWD, os.fsencode(path), flags, attributes, size):
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()), path)


def main():
    settings, program = json.loads(sys.argv[1]), sys.argv[2:]
    socket.sethostname(settings["name"])
    for source, target in settings["mounts"]:
        subprocess.run(["mount", "--no-mtab", "--bind", source, target], check=True)
    if settings["is_read_only"]:
        change_mount("/", AT_RECURSIVE, MOUNT_ATTR_RDONLY, 0)
        for path in ("/proc", *(target for _, target in settings["mounts"])):
            change_mount(path, 0, 0, MOUNT_ATTR_RDONLY)
    os.chdir(settings["directory"])
    os.execvp(program[0], program)


main()
