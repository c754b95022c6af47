"""A part that a Python may lack costs only the feature that needs it.

Each name of the system in zyre's source counts as optional, unless ``REQUIRED`` has it.
"""

import ast
import re
import subprocess
import sys
from functools import cache
from importlib import import_module

import pytest

from tests.support.patience import PATIENCE
from tests.systems.pythons.setup import ROOT, gate_python
from tests.systems.talk import TOPICS, arrays, direct_connection, talking
from zyre.cli import COMMANDS

pytestmark = [pytest.mark.slow, pytest.mark.only_on_linux("lacks other names")]

#: Patterns of the names that each Python for Linux has, also if it was built for glibc 2.17 or for musl.
REQUIRED = {
    "fcntl": "fcntl flock ioctl LOCK_.. F_(WR|UN)LCK",
    "mmap": "",
    "os": """O_(APPEND|CREAT|EXCL|RDONLY|RDWR|TRUNC|WRONLY|NONBLOCK|NOFOLLOW|CLOEXEC) [RWX]_OK SEEK_(SET|CUR|END|DATA)
        PRIO_PROCESS P_PID W(EXITED|NOHANG|NOWAIT|STOPPED) PathLike DirEntry _exit access f?chmod f?chown close
        cpu_count curdir devnull dup2? environ fdopen fs(decode|encode|path) [fl]?stat stat_result fsync ftruncate
        get_terminal_size getcwd gete?uid getpid [gs]etpriority kill(pg)? linesep (sym|un|read)link listdir lseek
        makedirs mkdir name open path (path)?sep read register_at_fork rename replace scandir strerror supports_fd
        sysconf statvfs urandom utime write abort fork waitpid WIFSIGNALED pipe set_blocking pread major minor""",
    "resource": "RLIMIT_(CORE|DATA|NOFILE) RLIM_INFINITY [gs]etrlimit",
    "select": "select poll POLL(IN|OUT|ERR|HUP)",
    "signal": """SIG(CHLD|CONT|INT|KILL|TERM|TSTP|TTIN|TTOU|_DFL|_IGN) Signals default_int_handler (get)?signal
        strsignal valid_signals set_wakeup_fd NSIG""",
    "socket": """AF_(INET6?|UNIX|PACKET) AddressFamily EAI_NONAME IPPROTO_(IP|IPV6|TCP) IPV6_(MULTICAST_IF|V6ONLY)
        IP_((ADD|DROP)_MEMBERSHIP|MULTICAST_IF|TTL) MSG_(PEEK|WAITALL|DONTWAIT) SHUT_(RD|WR|RDWR) SOL_SOCKET
        SOCK_(DGRAM|RAW|STREAM|NONBLOCK) SO_(BINDTODEVICE|BROADCAST|ERROR|KEEPALIVE|PEERCRED|RCVBUF|...TIMEO|TYPE)
        TCP_KEEP(CNT|IDLE|INTVL) create_server gaierror getaddrinfo gethostname has_(dualstack_)?ipv6 htons
        if_(indextoname|nameindex|nametoindex) inet_(aton|ntoa|ntop) socket(pair)? CMSG_SPACE""",
    "time": "CLOCK_MONOTONIC clock_gettime monotonic perf_counter (process|thread)_time sleep strftime time(_ns)?",
}
#: Names that come and go with another one, by their beginning.
COMPANIONS = {
    "os.EFD_": "os.eventfd",
    "os.eventfd_": "os.eventfd",
    "os.POSIX_FADV_": "os.posix_fadvise",
    "select.EPOLL": "select.epoll",
    "socket.NETLINK_": "socket.AF_NETLINK",
}
#: Python is built without most of these if the headers of a library are missing.
MODULES = ("_sqlite3", "_ssl", "_hashlib", "_bz2", "_lzma", "_uuid", "_curses", "readline", "mmap")
NEEDED = {"jobs": "_sqlite3"} | dict.fromkeys(("bridge", "dask", "devices", "localsend"), "_ssl")


@cache
def uses():
    """For each source file: the names of the system that it reads unprotected, and those that it asks for."""
    found = {}
    for path in (ROOT / "src/zyre").rglob("*.py"):
        source = path.read_text("utf-8")
        if modules := set(re.findall(rf"(?m)^ *(?:import|from) ({'|'.join(REQUIRED)})\b", source)):
            asked = set(map(".".join, re.findall(rf'(?:has|get)attr\(({"|".join(modules)}), "(\w+)"', source)))
            found[path] = set(), asked
            _collect(ast.parse(source), modules, *found[path])
    return found


def _collect(node, modules, read, asked):
    match node:
        case ast.Try(handlers=guards) | ast.With(items=guards) if "AttributeError" in "".join(map(ast.dump, guards)):
            read = asked
        case ast.Attribute(value=ast.Name(id=module), attr=name) if module in modules:
            read.add(f"{module}.{name}")
        case ast.ImportFrom(module=module, names=names) if module in modules:
            read.update(f"{module}.{alias.name}" for alias in names)
    for child in ast.iter_child_nodes(node):
        _collect(child, modules, read, asked)


def is_here(name):
    module, attribute = name.split(".")
    return hasattr(import_module(module), attribute)


def is_optional(name):
    module, attribute = name.split(".")
    return is_here(name) and not re.fullmatch("|".join(REQUIRED[module].split()), attribute)


def all_names():
    return sorted({name for read, asked in uses().values() for name in read | asked if is_here(name)})


def python_without(*names):
    return [sys.executable, "-m", "tests.systems.pythons.lacking", ",".join(names)]


def test_the_source_asks_for_each_optional_name_before_it_uses_it():
    unprotected = [
        f"{path.relative_to(ROOT)}: {name}"
        for path, (read, asked) in uses().items()
        if not path.match("engine/memory/*")  # any failure of shared memory is caught
        for name in filter(is_optional, read)
        if next((other for start, other in COMPANIONS.items() if name.startswith(start)), name) not in asked
    ]
    assert not unprotected


def test_conda_has_all_required_names():
    required = [name for name in all_names() if not is_optional(name)]
    subprocess.run([gate_python(), "-c", "\n".join([f"import {', '.join(REQUIRED)}", *required])], check=True)


@pytest.mark.parametrize("kept", ["select", pytest.param("nothing", marks=pytest.mark.full)])
def test_a_python_without_the_optional_parts_talks(tmp_path, capfd, kept):
    """Without epoll there are no direct connections, which would hide their faults."""
    names = [name for name in filter(is_optional, all_names()) if not name.startswith(kept)]
    with talking(python_without(*names, *MODULES), tmp_path, interface="lo") as talk:
        for topic in TOPICS:
            if topic is not arrays and (topic is not direct_connection or kept == "select"):
                topic(talk)
    assert "Traceback" not in capfd.readouterr().err


@pytest.mark.full
@pytest.mark.parametrize("name", COMMANDS)
def test_a_command_loads_or_names_the_module_that_it_needs(name):
    command = [*python_without(*filter(is_optional, all_names()), *MODULES), "-m", "zyre", name, "--help"]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, timeout=PATIENCE)
    if needed := NEEDED.get(name):
        assert (done.returncode, f"needs the module {needed}" in done.stderr) == (2, True)
    else:
        assert (done.returncode, done.stderr) == (0, "")


@pytest.mark.full
@pytest.mark.parametrize("line", ["peers", "web chat", "bridge mqtt://127.0.0.1", "bridge nats://127.0.0.1"])
def test_work_that_needs_openssl_ends_with_a_sentence(line, tmp_path):
    variables = ["env", f"HOME={tmp_path}", "ZYRE_SECRET=correct horse battery staple"]
    command = [*variables, *python_without(*MODULES), "-m", "zyre", *line.split()]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, timeout=PATIENCE)
    assert (done.returncode, "this Python was built without" in " ".join(done.stderr.split())) == (2, True), done.stderr


@pytest.mark.full
def test_the_plugin_works_without_the_names_of_pytest_7(tmp_path):
    (tmp_path / "test_it.py").write_text("def test_it(lan):\n    assert not lan\n")
    python = python_without("pytest.StashKey", "pytest.Parser", "pytest.CallInfo")
    command = ["env", "PYTEST_DISABLE_PLUGIN_AUTOLOAD=1", *python, "-m", "pytest", "-p", "zyre_pytest", tmp_path]
    assert "--zyre-seed" in subprocess.run(command, cwd=ROOT, capture_output=True, text=True, timeout=PATIENCE).stdout
