"""Isolation for every test: its own network, and a check that no thread or descriptor is left behind."""

import gc
import inspect
import os
import shutil
import signal
import sys
import tempfile
import threading
import time
from contextlib import suppress
from functools import partial
from pathlib import Path

import pytest
from hypothesis import HealthCheck, settings
from hypothesis.internal.conjecture import providers
from zmq.utils.garbage import gc as frame_collector

from tests.support.network import enter_private_network, is_disposable, sees_only_private_network
from tests.support.patience import PATIENCE
from tests.systems import left_out

# Hundreds of tests start a Python process. Keep compiled modules, also where containers disable that: compiling zyre
# takes longer than most of these tests.
sys.dont_write_bytecode = False
os.environ.pop("PYTHONDONTWRITEBYTECODE", None)

# If the suite was started in the background, Ctrl-C may be ignored, and child processes would inherit that. Some tests
# interrupt them.
if signal.getsignal(signal.SIGINT) is signal.SIG_IGN:
    signal.signal(signal.SIGINT, signal.default_int_handler)
# nohup ignores SIGHUP. Child processes do not inherit a function, so they end by this signal, and the run does not.
if hasattr(signal, "SIGHUP") and signal.getsignal(signal.SIGHUP) is signal.SIG_IGN:
    signal.signal(signal.SIGHUP, lambda number, frame: None)

# Hypothesis tries a few examples of each property in `make test` and many in `make full`, in every run the same ones.
# `make fuzz` and `make swarm` search for new ones. A busy machine is no reason to fail.
ALWAYS = settings(deadline=None, derandomize=True, suppress_health_check=[HealthCheck.too_slow])
settings.register_profile("quick", ALWAYS, max_examples=20)
settings.register_profile("thorough", ALWAYS, max_examples=100)
settings.load_profile("quick")
# It would also try the constants of all loaded modules of zyre, and has no setting against that. Its examples would
# then depend on the tests that ran before, and change with any edit of the source.
providers.is_local_module_file = lambda path: False

# With the default of 700 new objects, the garbage collector takes much of the time of collection and simulations.
gc.set_threshold(50_000)

# The computer of a developer may be private, but other implementations meet only open nodes.
os.environ["ZYRE_PRIVATE"] = "off"
# The nodes of a test process and of its children are paired with each other, and not with the developer's computers.
PAIRINGS = os.environ["ZYRE_PAIRINGS"] = tempfile.mkdtemp(prefix="zyre-pairings-")
os.environ.pop("ZYRE_OPEN", None)

# For pytest-timeout: a hanging test is a failure, but one test may contain several long waits.
os.environ.setdefault("PYTEST_TIMEOUT", str(6 * PATIENCE))

# The usual temporary folder of a Mac leaves too few of the 103 bytes that the path of an ipc endpoint may have.
if sys.platform == "darwin":
    os.environ.setdefault("PYTEST_DEBUG_TEMPROOT", "/tmp")

# Before any thread exists and before anything can send: from here on, the machine's real interfaces are out of reach.
NETWORK = enter_private_network()
HAS_VETH = bool(NETWORK) or (left_out.UNDER_WINE and sees_only_private_network())
# On Linux, tests would also change the machine's interfaces.
MAY_BROADCAST = HAS_VETH or (is_disposable() and sys.platform != "linux")
if not MAY_BROADCAST:  # tests with the mark "lan" are skipped, and all other nodes stay on this computer
    os.environ["ZYRE_INTERFACE"] = "lo"

if os.environ.get("ZYRE_TEST_SYSTEM") == "windows":
    from tests.support.windows import behave_like_windows

    behave_like_windows()
elif os.environ.get("ZYRE_TEST_SYSTEM") == "macos":
    from tests.support.macos import behave_like_macos

    behave_like_macos()

import zyre  # noqa: E402  # after the move: its sockets are to be opened there
from tests.peers.harness import unused_port  # noqa: E402
from tests.support.loops import Asyncio  # noqa: E402

DESCRIPTORS = Path("/proc/self/fd")
#: AnyIO 4.17 keeps idle daemon threads for ten seconds, also after their event loop has ended. Starlette uses them.
POOLED = "AnyIO worker thread"
HAS_FAILED = pytest.StashKey[bool]()


@pytest.fixture(scope="session", autouse=True)
def what_libzmq_keeps_for_good():
    """The first node creates libzmq's context, and pyzmq starts a thread with the first large frame. Neither belongs to
    a test."""
    with zyre.Node(interface="lo", port=0):
        pass
    if not frame_collector.is_alive():
        frame_collector.start()


def pytest_configure(config):
    config.pluginmanager.register(left_out)
    # Tests fork beside running nodes on purpose. Python warns of that, and since 3.15 the warning can raise.
    config.addinivalue_line("filterwarnings", r"ignore:.*multi-threaded, use of fork:DeprecationWarning")


def pytest_unconfigure():
    shutil.rmtree(PAIRINGS, ignore_errors=True)


def pytest_report_header():
    return "private network: " + ("yes" if HAS_VETH else f"no, {NETWORK.reason}")


@pytest.hookimpl(tryfirst=True)
def pytest_collection_modifyitems(items):
    for item in items:
        if item.get_closest_marker("full"):
            item.add_marker(pytest.mark.slow)
    if not MAY_BROADCAST:
        _skip(items, {"lan", "interop"}, f"needs a private network: {NETWORK.reason}")
    if not HAS_VETH:
        _skip(items, {"veth", "interop"}, f"{left_out.SYSTEM}: lacks the interfaces va and vb of a private network")


def _skip(items, marks, reason):
    for item in items:
        if any(mark.name in marks for mark in item.iter_markers()):
            item.add_marker(pytest.mark.skip(reason=reason))


def pytest_make_parametrize_id(val, argname):
    """Name a long value by its length. pytest puts the name of a test into an environment variable, and on Windows
    that has 32,767 characters at most."""
    return f"{argname} of {len(val)}" if isinstance(val, str | bytes) and len(val) > 1000 else None


def pytest_collection_finish():
    gc.freeze()  # thousands of test objects live until the end of the run
    if httpx := sys.modules.get("httpx"):  # its usual timeout of 5 s must scale with the machine, like any other wait
        usual = inspect.signature(httpx.Client).parameters["timeout"].default
        usual.connect = usual.read = usual.write = usual.pool = PATIENCE


@pytest.hookimpl(tryfirst=True)
def pytest_pyfunc_call(pyfuncitem):
    """Run tests that are coroutine functions in the event loop of their argument ``loop``, or else in asyncio."""
    if not inspect.iscoroutinefunction(pyfuncitem.obj):
        return None
    arguments = {name: pyfuncitem.funcargs[name] for name in pyfuncitem._fixtureinfo.argnames}
    arguments.get("loop", Asyncio()).run(partial(pyfuncitem.obj, **arguments))
    return True


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item):
    """Note a failure for `nothing_left_behind`."""
    report = yield
    if report.failed or hasattr(report, "wasxfail"):
        item.stash[HAS_FAILED] = True
    return report


@pytest.fixture
def port():
    """A port of the test's own, for UDP and TCP."""
    return unused_port()


def _descriptors():
    return len(os.listdir(DESCRIPTORS)) if DESCRIPTORS.exists() and not left_out.UNDER_WINE else 0


def _open_files():
    """What the open descriptors refer to, for the message of a failure."""
    found = []
    for descriptor in DESCRIPTORS.iterdir():
        with suppress(OSError):
            found.append(f"{descriptor.name}: {os.readlink(descriptor)}")
    return found


@pytest.fixture(autouse=True)
def nothing_left_behind(request):
    """Fail a test that leaves a thread running or descriptors open. Where nodes outlive the test, check only threads,
    because their connections open at any time.
    libzmq and the engine close their resources in their own threads, so both get a moment to do so."""
    threads = set(threading.enumerate())
    descriptors = 1 << 30 if "talk" in request.fixturenames else _descriptors()
    yield
    if reading := sys.modules.get("zyre.web.files.media.reading"):
        reading.close_readers()  # they wait for the next file
    if HAS_FAILED in request.node.stash:
        return  # its traceback keeps nodes and files alive
    deadline = time.monotonic() + PATIENCE
    collect_at = time.monotonic() + 0.2
    while time.monotonic() < deadline:
        left = [one for one in threading.enumerate() if one not in threads and one.is_alive() and one.name != POOLED]
        if not left and _descriptors() <= descriptors:
            return
        if time.monotonic() > collect_at:
            gc.collect()  # an unreferenced node closes its descriptors now
            collect_at += 1.0
        time.sleep(0.005)
    assert not left, f"threads left behind: {left}"
    assert _descriptors() <= descriptors, f"descriptors left behind, of these: {_open_files()}"
