import pytest

from tests.objects.supplies import OverVoltage, Supply


@pytest.fixture
def bench(lan):
    return lan.node("bench")


@pytest.fixture
def supply(lan, bench):
    return bench.object(Supply(lan.sleep), name="psu")


@pytest.fixture
def desk(lan, supply):
    return lan.node("desk")


@pytest.fixture
def psu(desk):
    return desk.remote(Supply, name="psu", raises=OverVoltage)
