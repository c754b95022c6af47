"""The pytest plugin: a fixture ``lan``, and a report about the simulated network of a failing test.

Every pytest run of an environment with zyre loads this module. So it is outside of the package ``zyre``, which is
imported only when a test uses the fixture. See zyre.testing.
"""

from __future__ import annotations

import zlib
from collections.abc import Generator, Iterator
from typing import TYPE_CHECKING, Any

import pytest

if TYPE_CHECKING:
    from zyre.testing import Lan

#: The attribute of a test with its network. ``item.stash`` exists only since pytest 7.
_LAN = "_zyre_lan"
_LAST = 40


def pytest_addoption(parser: pytest.Parser) -> None:
    """Add the option that repeats a run with the seed that a failing test printed."""
    parser.getgroup("zyre").addoption(
        "--zyre-seed", type=int, default=None, help="seed of the simulated networks (default: one for each test)"
    )


@pytest.fixture
def lan(request: pytest.FixtureRequest) -> Iterator[Lan]:
    """A simulated network: zyre.testing.Lan. Its seed is derived from the name of the test, so a test has the same seed
    in every run."""
    from zyre.testing import Lan

    seed = request.config.getoption("--zyre-seed")
    network = Lan(zlib.crc32(request.node.nodeid.encode()) if seed is None else seed)
    setattr(request.node, _LAN, network)
    yield network
    network.close()


@pytest.hookimpl(trylast=True)
def pytest_runtest_call(item: pytest.Item) -> None:
    """After a test has passed, let it fail if no code has handled an exception in its simulated network."""
    if (network := getattr(item, _LAN, None)) is not None:
        network.check()


# Not ``wrapper=True``, which pluggy knows only since 1.2: this plugin is loaded in every pytest run of the environment.
@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item: pytest.Item, call: pytest.CallInfo[None]) -> Generator[None, Any]:
    """Add the seed and the sequence chart to the report of a failing test or fixture."""
    outcome = yield
    report = outcome.get_result()
    network = getattr(item, _LAN, None)
    if network is not None and report.failed:
        again = f"to repeat this run: pytest {item.nodeid!r} --zyre-seed {network.seed}"
        chart = network.chart(last=_LAST)
        report.sections.append(("simulated network", f"{again}\n\n{chart}"))
