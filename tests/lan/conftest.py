"""Fixtures for tests that build their own network lab."""

import pytest

from tests.systems.left_out import only_on_linux

from . import lab
from .lab import Lab
from .networks.network import Network


@pytest.fixture(scope="session")
def laboratory():
    """Skips the test if no lab can be built."""
    only_on_linux("has no network namespaces, of which the lab is built")
    if reason := lab.missing():
        pytest.skip(reason)


@pytest.fixture
def made(laboratory):
    """An empty lab."""
    with Lab() as made:
        yield made


@pytest.fixture
def network(made, tmp_path):
    """An empty network for routers, NATs and VPNs."""
    with Network(made, tmp_path) as network:
        yield network
