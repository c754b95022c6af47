"""Gives Python on Linux the behaviour of Python on macOS, as docs/contributors/macos.md describes it.

``ZYRE_TEST_SYSTEM=macos pytest ...`` runs tests with it. ``selectors`` keeps epoll, which stands in for kqueue: both
are descriptors that become readable. libzmq, and programs that tests start, are not affected.
"""

import ctypes
import errno
import fcntl
import os
import select
import socket
import stat
import struct
import sys
import sysconfig
import time
import unicodedata
from contextlib import suppress
from dataclasses import dataclass, field
from importlib import import_module
from types import SimpleNamespace

import ifaddr

__all__ = ["MAC", "behave_like_macos"]

#: Names that Python has on Linux, but not on macOS. AF_PACKET stays, because tests record the network with it.
_MISSING = {
    os: ("eventfd", "memfd_create", "posix_fadvise", "posix_fallocate", "sched_getaffinity"),
    select: ("epoll",),
    socket: ("AF_NETLINK", "SO_PEERCRED", "SO_PRIORITY", "TCP_KEEPIDLE", "TCP_USER_TIMEOUT"),
    time: ("CLOCK_BOOTTIME",),
}
#: Modules that choose a part for the system when they are imported.
_CHOOSING = ("asyncio", "multiprocessing.connection", "urllib.request", "uuid", "psutil", "trio")
_F_NOCACHE, _F_FULLFSYNC = 48, 51
#: The audit events that create a name, and its position among their arguments.
_NEW_NAME = {"open": 0, "os.mkdir": 0, "os.rename": 1, "os.link": 1, "os.symlink": 1}


@dataclass
class Mac:
    """The state of the imitated computer, which tests change and read."""

    allows_local_network: bool = True
    listeners: set = field(default_factory=set)
    """IPv4 addresses and TCP ports of other programs."""
    flushed: set = field(default_factory=set)
    """Inodes of the files that got F_FULLFSYNC."""
    uncached: set = field(default_factory=set)
    """Inodes of the files that got F_NOCACHE."""
    boot_session: bytes = b"0B1E5A70-0000-4000-8000-000000000001"


MAC = Mac()


def behave_like_macos():
    """Change the modules of the standard library. Call this before zyre's engine is imported."""
    sysconfig.get_config_vars()
    for name in _CHOOSING:
        with suppress(ImportError):
            import_module(name)
    sys.modules["trio._core._io_epoll"].select = SimpleNamespace(**vars(select))  # keeps epoll
    socket.TCP_KEEPALIVE = socket.TCP_KEEPIDLE
    for module, names in _MISSING.items():
        for name in names:
            if hasattr(module, name):
                delattr(module, name)
    os.process_cpu_count = os.cpu_count  # as without sched_getaffinity
    socket.socket.bind, socket.socket.sendto = _bind, _sendto
    select.poll, os.lseek = _Poll, _lseek
    sys.addaudithook(_refuse_names)
    fcntl.F_NOCACHE, fcntl.F_FULLFSYNC, fcntl.fcntl = _F_NOCACHE, _F_FULLFSYNC, _fcntl
    ctypes.CDLL.sysctlbyname, ctypes.CDLL.gethostuuid, ctypes.CDLL.syncfs = _sysctlbyname, _gethostuuid, None
    ctypes.CDLL.proc_listpids, ctypes.CDLL.proc_pidinfo = _proc_listpids, _proc_pidinfo
    ctypes.CDLL.proc_pidfdinfo = _proc_pidfdinfo
    ifaddr.get_adapters = _get_adapters
    sys.platform = "darwin"


def _fail(number):
    raise OSError(number, os.strerror(number))


def _bind(self, address, bind=socket.socket.bind):
    """Loopback has one address. With SO_REUSEADDR, only a listener at the very same address is in the way."""
    if self.family == socket.AF_INET:
        host, port = address[0] or "0.0.0.0", address[1]
        if host.startswith("127.") and host != "127.0.0.1":
            _fail(errno.EADDRNOTAVAIL)
        others = {other for other, taken in MAC.listeners if taken == port and self.type == socket.SOCK_STREAM}
        overlaps = others and "0.0.0.0" in {host, *others}
        if host in others or (overlaps and not self.getsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR)):
            _fail(errno.EADDRINUSE)
    bind(self, address)


def _sendto(self, data, *rest, sendto=socket.socket.sendto):
    host = rest[-1][0]
    if host == "127.255.255.255":  # no broadcast, and no address of this computer
        return len(data)
    if not MAC.allows_local_network and host != "127.0.0.1":
        _fail(errno.EHOSTUNREACH)
    return sendto(self, data, *rest)


class _Poll:
    """Ignores descriptors without events. Linux reports their errors."""

    def __init__(self, new=select.poll):
        self._real = new()
        self.poll, self.modify, self.unregister = self._real.poll, self._real.modify, self._real.unregister

    def register(self, descriptor, *events):
        if events != (0,):
            self._real.register(descriptor, *events)


def _lseek(descriptor, offset, whence, real=os.lseek):
    """From within a region with data, SEEK_DATA goes to the next one."""
    if whence == os.SEEK_DATA and offset:
        offset = real(descriptor, offset - 1, os.SEEK_HOLE)
    return real(descriptor, offset, whence)


def _refuse_names(event, arguments):
    """APFS creates no names with invalid UTF-8 or unassigned characters."""
    if event in _NEW_NAME and (event != "open" or arguments[2] & os.O_CREAT):
        name = str(arguments[_NEW_NAME[event]])
        if not name.isascii() and {"Cs", "Cn"} & set(map(unicodedata.category, name)):
            _fail(errno.EILSEQ)


def _fcntl(file, command, argument=0, real=fcntl.fcntl):
    if command not in (_F_FULLFSYNC, _F_NOCACHE):
        return real(file, command, argument)
    if command == _F_FULLFSYNC:
        os.fsync(file)
    inode = os.fstat(file if isinstance(file, int) else file.fileno()).st_ino
    (MAC.flushed if command == _F_FULLFSYNC else MAC.uncached).add(inode)
    return 0


def _sysctlbyname(library, name, value, size, new, new_size):
    assert name == b"kern.bootsessionuuid"
    value.value = MAC.boot_session
    return 0


def _gethostuuid(library, uuid, timeout):
    uuid.raw = bytes(range(16))
    return 0


def _fields(kind, names):
    return [(name, kind) for name in names.split()]


class _VnodeFdInfo(ctypes.Structure):
    """``struct vnode_fdinfo`` of <sys/proc_info.h>, with its nested structures written out."""

    _fields_ = (
        *_fields(ctypes.c_uint32, "fi_openflags fi_status"),
        *_fields(ctypes.c_int64, "fi_offset"),
        *_fields(ctypes.c_uint32, "fi_type fi_guardflags vst_dev"),
        *_fields(ctypes.c_uint16, "vst_mode vst_nlink"),
        *_fields(ctypes.c_uint64, "vst_ino"),
        *_fields(ctypes.c_uint32, "vst_uid vst_gid"),
        *_fields(ctypes.c_int64 * 2, "vst_atime vst_mtime vst_ctime vst_birthtime"),
        *_fields(ctypes.c_int64, "vst_size vst_blocks"),
        *_fields(ctypes.c_uint32, "vst_blksize vst_flags vst_gen vst_rdev"),
        *_fields(ctypes.c_int64 * 2, "vst_qspare"),
        *_fields(ctypes.c_int32, "vi_type vi_pad"),
        *_fields(ctypes.c_int32 * 2, "vi_fsid"),
    )


def _answer(data, buffer, size):
    """Without a buffer, libproc returns the size that it needs."""
    if buffer is None:
        return len(data)
    buffer.raw = data[:size]
    return min(size, len(data))


def _proc_listpids(library, kind, value, buffer, size):
    assert kind == 1
    return _answer(b"".join(struct.pack("i", int(one)) for one in os.listdir("/proc") if one.isdigit()), buffer, size)


def _proc_pidinfo(library, process, flavor, argument, buffer, size):
    assert flavor == 1
    assert isinstance(argument, ctypes.c_uint64)
    found = b""
    with suppress(OSError):
        for number in os.listdir(f"/proc/{process}/fd"):
            with suppress(OSError):
                is_vnode = os.readlink(f"/proc/{process}/fd/{number}").startswith("/")
                found += struct.pack("iI", int(number), 1 if is_vnode else 2)
    return _answer(found, buffer, size)


def _proc_pidfdinfo(library, process, number, flavor, buffer, size):
    assert (flavor, size) == (1, ctypes.sizeof(_VnodeFdInfo))
    try:
        about, mode = os.stat(link := f"/proc/{process}/fd/{number}"), os.lstat(link).st_mode
    except OSError:
        return 0
    flags = bool(mode & stat.S_IRUSR) | bool(mode & stat.S_IWUSR) << 1
    return _answer(bytes(_VnodeFdInfo(fi_openflags=flags, vst_dev=about.st_dev, vst_ino=about.st_ino)), buffer, size)


def _get_adapters(real=ifaddr.get_adapters, **options):
    """Loopback is called lo0, and has a link-local address, as AirDrop's interface has."""
    adapters = list(real(**options))
    for adapter in adapters:
        if adapter.name == "lo":
            adapter.name = adapter.nice_name = "lo0"
            adapter.ips.append(ifaddr.IP(("fe80::1", 0, 1), 64, "lo0"))
    return [*adapters, ifaddr.Adapter("awdl0", "awdl0", [ifaddr.IP(("fe80::a1", 0, 99), 64, "awdl0")], 99)]
