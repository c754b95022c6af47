"""The parts of ``make full``. Each is a list of commands, and takes at most 20 minutes on two slow cores."""

import os
import sys

from tests.share.other_programs import PROGRAMS

#: Folders and files below ``tests``. The part "others" has all that are not named in this module.
_LONG_TESTS = {
    "core": "core sim",
    "logs": "eventlog",
    "stores": "state services damage fuzz",
    "costs": "costs",
    "engine": "engine lifecycle conformance interop",
    "networks": "lan",
    "guarantees": "guarantees shortest",
    "bridges": "bridge devices",
    "web": "web",
    "pages-media": "pages/camera pages/engines pages/films pages/music pages/photos",
    "commands": "cli examples compute docs",
    "compatibility": "compatibility",
    "expectations": "expectations",
    "folders": "share folders",
}
#: Its 96 real nodes need all processors to close their connections in time.
ALONE = "tests/lan/test_large_cluster.py"
_ON_ARM = "tests/systems/arm/test_machines.py"
_WITH_WINE = "tests/systems/wine"
_ON_EVERY_SYSTEM = "tests/test_node.py", "tests/engine/direct", "tests/files/test_data_connection.py"
_WITH_BROWSERS = "tests/pages", "tests/web"
_WINDOWS_PARTS = 4
_WITH_OTHER_PROGRAMS = f"{PROGRAMS}{os.pathsep}{os.environ['PATH']}"
_PARALLEL = "-n", os.environ.get("WORKERS", "5"), "--dist", "worksteal", "--durations=5"


def _run(module, *arguments, **variables):
    return ["env", *(f"{name}={value}" for name, value in variables.items()), sys.executable, "-m", module, *arguments]


def _pytest(*arguments, **variables):
    return _run("pytest", *_PARALLEL, *arguments, **variables)


def _emulated(*arguments):
    """Under Wine and qemu, each start of Python computes for seconds. More processes than cores would not help."""
    return _pytest("-n", "auto", *arguments, ZYRE_TEST_SLOWNESS=12)


def _paths(*parts):
    return [f"tests/{name}" for part in parts for name in _LONG_TESTS[part].split()]


def _long_tests(paths, without=(), **variables):
    ignored = (f"--ignore={path}" for path in (ALONE, _ON_ARM, _WITH_WINE, *without))
    return _pytest("-m", "full or hypothesis", "--hypothesis-profile=thorough", *paths, *ignored, **variables)


PARTS = {
    "lab-browsers": [_pytest("-m", "slow and not full", *_WITH_BROWSERS)],
    "lab-others": [_pytest("-m", "slow and not full", *(f"--ignore={path}" for path in _WITH_BROWSERS))],
    **{name: [_long_tests(_paths(name))] for name in _LONG_TESTS},
    "bridges": [_run("tests.bridge.mqtt.home_assistant_setup"), _long_tests(_paths("bridges"))],
    # Qt is too large for the extra ``test``.
    "expectations": [_run("pip", "install", "-q", "PySide6-Essentials"), _long_tests(_paths("expectations"))],
    "folders": [_run("tests.share.other_programs"), _long_tests(_paths("folders"), PATH=_WITH_OTHER_PROGRAMS)],
    "pages-others": [_long_tests(["tests/pages"], without=_paths("pages-media"))],
    "others": [_long_tests(["tests"], without=["tests/pages", *_paths(*_LONG_TESTS)])],
    "large-cluster": [_run("pytest", ALONE)],
    "program": [["make", "--no-print-directory", "program-check"]],
    "newest-python": [_run("tests.installation.newest_python")],
    "wheels": [_run("tests.installation.wheels")],
    "pythons": [_run("tests.systems.pythons")],
    "user": [
        _run("tests.systems.ordinary_user", "--ubuntu", *_PARALLEL, "-m", "not slow"),
        _run("tests.systems.ordinary_user", *_PARALLEL, "-m", "lan and not slow"),  # Ubuntu's rule skips these
    ],
    "imitations": [
        _pytest(
            *_ON_EVERY_SYSTEM,
            "tests/engine/storage",
            "tests/engine/transport/test_probing.py",
            *("-k", "not every_byte"),  # the system does not change how SQLite reads a damaged byte
            ZYRE_TEST_SYSTEM="windows",
        ),
        _pytest(*_ON_EVERY_SYSTEM, "tests/folders/test_files_in_use.py", ZYRE_TEST_SYSTEM="macos"),
    ],
    "windows-talks": [_run("tests.systems.wine.setup"), _emulated("-m", "full", _WITH_WINE)],
    **{
        f"windows-{number}": [_run("tests.systems.wine", "--part", f"{number}/{_WINDOWS_PARTS}")]
        for number in range(1, _WINDOWS_PARTS + 1)
    },
    "arm-install": [_run("tests.systems.arm.install")],
    "arm-tests": [_run("tests.systems.arm.install"), _emulated(_ON_ARM)],
}
