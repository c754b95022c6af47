import pytest

from tests.devices.keys.house import House


@pytest.fixture
def house(tmp_path, port, monkeypatch):
    pytest.importorskip("cryptography", reason="keys of devices need the extra security")
    with House(tmp_path, port, monkeypatch) as made:
        yield made
