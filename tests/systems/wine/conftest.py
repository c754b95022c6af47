"""Fixtures for tests on Linux that talk to a Windows computer. Mark those tests with ``full``."""

import pytest

from tests.lan.conftest import laboratory, made  # noqa: F401, fixtures
from tests.web.conftest import browser  # noqa: F401, fixture

from . import setup
from .commands import Laptop
from .computer import WindowsComputer


@pytest.fixture(scope="session")
def wine():
    """Skips the test if Windows programs cannot run."""
    if reason := setup.missing():
        pytest.skip(reason)


@pytest.fixture
def linux(wine, made):  # noqa: F811
    """A host of the lab, in the same LAN as ``windows``."""
    return made.host("linux", "lan")


@pytest.fixture
def windows(wine, made):  # noqa: F811
    """A Windows computer on a host of its own."""
    with WindowsComputer(made.host("windows", "lan")) as computer:
        yield computer


@pytest.fixture
def computer(wine):
    """A Windows computer in the network of this process. Each test has its own, because the server of Wine 8 keeps some
    sockets of killed programs, and then polls them with a whole core."""
    with WindowsComputer() as computer:
        yield computer


@pytest.fixture
def laptop(computer, tmp_path_factory, port):
    """Runs commands on ``computer``, with a new home folder."""
    with Laptop(computer, tmp_path_factory.mktemp("home"), port) as laptop:
        yield laptop
