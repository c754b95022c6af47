"""Runs all scenarios in the network lab and in the simulator, with the same expectations."""

import pytest

from .model import ModelStage
from .real import RealStage
from .scenarios import SCENARIOS

pytestmark = pytest.mark.slow

each = pytest.mark.parametrize("name", SCENARIOS)


@pytest.fixture
def stage():
    with RealStage() as stage:
        yield stage


@each
def test_in_the_simulator(name):
    with ModelStage() as stage:
        SCENARIOS[name](stage)


@pytest.mark.full
@pytest.mark.lan
@pytest.mark.usefixtures("laboratory")
@each
def test_in_the_lab(name, stage):
    SCENARIOS[name](stage)
