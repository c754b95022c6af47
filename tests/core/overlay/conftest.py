"""Fixtures for tests of one member of a large cluster."""

import pytest

from tests.core.overlay.rig import MemberRig


@pytest.fixture
def rig():
    return MemberRig()


@pytest.fixture
def peer(rig):
    return rig.neighbour()
