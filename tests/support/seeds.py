"""Parameters such as seeds: `make test` uses the first few, `make full` some more, and ZYRE_TEST_SEEDS=all all."""

import os

import pytest

_ALL = os.environ.get("ZYRE_TEST_SEEDS") == "all"


def seeds(values, quick=1, lab=12):
    """The first ``lab`` values as parameters of a test. All but the first ``quick`` ones are left to `make full`.

    Each of them plays random histories. The later ones hardly ever fail if the first dozen passes, and would take most
    of the time.
    """
    chosen = list(values) if _ALL else list(values)[:lab]
    return [
        value if number < quick else pytest.param(value, marks=pytest.mark.full) for number, value in enumerate(chosen)
    ]
