"""Fixtures for tests of the protocol."""

import pytest

from tests.core.rig import Foreign, Rig


@pytest.fixture
def rig() -> Rig:
    """A started node."""
    return Rig()


@pytest.fixture
def peer(rig: Rig) -> Foreign:
    """A connected peer of the node."""
    return rig.ready()
