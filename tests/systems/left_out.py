"""Leaves tests out on other systems, each with its reason. This is a plugin of pytest, loaded by tests/conftest.py.

    @pytest.mark.not_on_windows("has no fork")               # Windows: has no fork
    @pytest.mark.not_under_wine("makes no symbolic links")   # Wine: makes no symbolic links; real Windows runs it
    @pytest.mark.only_on_linux("has no /proc")               # Windows: has no /proc, or macOS: has no /proc
    @pytest.mark.not_on_macos("has only 127.0.0.1")          # macOS: has only 127.0.0.1

For the first three, fixtures and helpers call functions with the same names.
Under Wine, any other skip is a failure.
"""

import ctypes
import os
import sys

import pytest


def _system():
    if os.name == "nt" and hasattr(ctypes.WinDLL("ntdll"), "wine_get_version"):
        return "Wine"
    name = os.environ.get("ZYRE_TEST_SYSTEM") or sys.platform  # an imitated system leaves out the same tests
    names = {"linux": "Linux", "win32": "Windows", "windows": "Windows", "darwin": "macOS", "macos": "macOS"}
    return names.get(name, name)


SYSTEM = _system()
UNDER_WINE = SYSTEM == "Wine"
ON_WINDOWS = SYSTEM in ("Windows", "Wine")

#: The marks. If several apply, the first gives the reason: a better Wine would not make up for a limit of Windows.
MARKS = ("not_on_windows", "only_on_linux", "not_under_wine", "not_on_macos")


def blamed_system(mark, system):
    """The first word of the reason if ``mark`` leaves a test out on ``system``, or None if the test runs."""
    real = "Windows" if system == "Wine" else system
    if mark == "not_under_wine":
        return system if system == "Wine" else None
    if mark == "not_on_macos":
        return system if system == "macOS" else None
    applies = real == "Windows" if mark == "not_on_windows" else real != "Linux"
    return real if applies else None


def not_on_windows(reason):
    """Skip the running test on Windows, and so under Wine."""
    _leave_out("not_on_windows", reason)


def only_on_linux(reason):
    """Skip the running test on all systems but Linux."""
    _leave_out("only_on_linux", reason)


def not_under_wine(reason):
    """Skip the running test under Wine, but not on real Windows."""
    _leave_out("not_under_wine", reason)


def _leave_out(mark, reason):
    __tracebackhide__ = True
    if system := blamed_system(mark, SYSTEM):
        pytest.skip(f"{system}: {reason}", allow_module_level=True)


def skip_reason(report):
    """The reason of a skipped test or module, or None."""
    if report.skipped and not hasattr(report, "wasxfail"):
        return report.longrepr[2].removeprefix("Skipped: ")
    return None


def pytest_configure(config):
    for mark in MARKS:
        config.addinivalue_line("markers", f"{mark}(reason): see {__name__}")


@pytest.hookimpl(tryfirst=True)  # before `skipif`
def pytest_runtest_setup(item):
    for name in MARKS:
        for mark in item.iter_markers(name):
            _leave_out(name, *mark.args, **mark.kwargs)


@pytest.hookimpl(wrapper=True, tryfirst=True)
def pytest_runtest_makereport():
    return _explained((yield))


@pytest.hookimpl(wrapper=True, tryfirst=True)
def pytest_make_collect_report():
    return _explained((yield))


def _explained(report):
    reason = skip_reason(report)
    if UNDER_WINE and reason is not None and not reason.startswith(("Windows: ", "Wine: ")):
        report.outcome = "failed"
        report.longrepr = f"The skip {reason!r} blames neither Windows nor Wine. Use a mark of {__name__}."
    return report
