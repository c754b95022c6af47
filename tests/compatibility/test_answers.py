"""Commands and HTTP routes answer with the exit codes, statuses and fields of the releases."""

import json
from pathlib import Path

import pytest
from tests.compatibility.answers import SCENES, observe

pytestmark = [pytest.mark.slow, pytest.mark.lan]

RELEASED = [json.loads(path.read_text("utf-8")) for path in Path(__file__).parent.glob("answers-*.json")]
#: Commands such as ``zyre peers`` listen for a fixed time, in which a busy machine may show them nothing.
TRIES = 3


@pytest.mark.parametrize("scene", SCENES)
def test_no_field_is_missing_or_of_another_type(scene, monkeypatch):
    monkeypatch.setenv("ZYRE_INTERFACE", "lo")
    missing = {pair for release in RELEASED for pair in pairs(release.get(scene.__name__, {}))}
    assert missing
    for _ in range(TRIES):
        if not (missing := missing - pairs(observe(scene))):
            break
    assert missing == set()


def pairs(answers):
    return {(question, field) for question, fields in answers.items() for field in fields}
