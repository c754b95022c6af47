"""The plugin of pytest in a copy of a release. It runs the tests in ``plan.json``, which `running.py` has written."""

import builtins
import json
import threading
from pathlib import Path
from unittest.mock import MagicMock

import pytest

PLAN = json.loads(Path(__file__).with_name("plan.json").read_text("utf-8"))
plain_import = builtins.__import__


def lenient_import(name, globals=None, locals=None, fromlist=(), level=0):
    """Inner modules may be gone. The chosen tests do not use them, but other tests in their files import them."""
    if not name.startswith("zyre.") or not (globals or {}).get("__name__", "").startswith(("tests.", "test_")):
        return plain_import(name, globals, locals, fromlist, level)
    try:
        module = plain_import(name, globals, locals, fromlist, level)
    except ImportError:
        if name in PLAN["public"]:
            raise
        return MagicMock() if fromlist else plain_import("zyre")
    gone = {each for each in fromlist or () if not hasattr(module, each)}
    if not gone or any(f"{name}.{each}" in PLAN["public"] for each in gone):
        return module
    return MagicMock(**{each: getattr(module, each) for each in {*fromlist} - gone})


builtins.__import__ = lenient_import

# The release would wait for these threads after each test of a site; see POOLED in today's conftest.py.
all_threads = threading.enumerate
threading.enumerate = lambda: [thread for thread in all_threads() if thread.name != "AnyIO worker thread"]


def names_of(item):
    """The name of a test with its parameters, and without them."""
    return {item.nodeid, item.nodeid.partition("[")[0]}


@pytest.hookimpl(tryfirst=True)
def pytest_collection_modifyitems(items):
    wanted = set(PLAN["tests"])
    files = {item.nodeid.partition("::")[0] for item in items}  # the others have skipped themselves, or failed
    items[:] = [item for item in items if names_of(item) & wanted]
    missing = wanted.difference(*map(names_of, items))
    if unknown := sorted(name for name in missing if name.partition("::")[0] in files):
        raise pytest.UsageError(f"the release has no such tests: {unknown}")
