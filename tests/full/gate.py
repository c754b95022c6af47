"""A plugin of pytest that chooses the tests of the gate: all quick ones, and the most valuable slow ones.

The gate has ten minutes on two cores. That leaves about 120 s of processor time for slow tests, which
`tests.support.costs` measures. ``make lab`` runs the others.
"""

import pytest

#: The slow tests below these paths run in the gate, unless they are marked ``full``.
VALUABLE = (
    "tests/compatibility/",  # the two promises
    "tests/damage/",  # users' data
    "tests/share/test_folder.py",
    "tests/shortest/test_last_writes.py",
    "tests/web/stores/test_page_state.py",
    "tests/interop/",  # libzyre, pyre and zyre.js
    "tests/private/",  # what strangers get
    "tests/strangers/",
    "tests/examples/",  # what a new user tries first
    "tests/docs/test_programs.py",
    "tests/cli/test_talking.py",
    "tests/web/test_browser.py",
    "tests/house/",  # layers, outlets and public names
    "tests/costs/test_modules.py",
)


@pytest.hookimpl(trylast=True)
def pytest_collection_modifyitems(config, items):
    config.hook.pytest_deselected(items=[item for item in items if not _is_in_gate(item)])
    items[:] = filter(_is_in_gate, items)


def _is_in_gate(item):
    if item.get_closest_marker("full"):
        return False
    return not item.get_closest_marker("slow") or item.nodeid.startswith(VALUABLE)
