import pytest

from zyre.support.environment import misspelt_variables, warn_of_misspelt_variables


def test_a_misspelt_setting_is_reported_once(monkeypatch, caplog):
    monkeypatch.setenv("ZYRE_INTERFACES", "lo")
    warn_of_misspelt_variables()
    warn_of_misspelt_variables()
    assert caplog.messages == ["the environment variable ZYRE_INTERFACES has no effect; did you mean ZYRE_INTERFACE?"]


@pytest.mark.parametrize(
    "name", ["ZYRE_SCOPE", "ZYRE_COMPLETE", "ZYRE_JOB_TRIES", "ZYRE_PORT", "ZYRE_STORE", "ZYRE_TEST_SYSTEM", "ZYRE_"]
)
def test_other_variables_are_left_alone(name, monkeypatch):
    """Some are settings; some are passed to the programs of ``zyre on``; others belong to the user's program."""
    monkeypatch.setenv(name, "x")
    assert name not in misspelt_variables()
