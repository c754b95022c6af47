"""Bridges between three real networks; see ``sites``."""

import pytest

from tests.lan import sites

pytestmark = [pytest.mark.slow, pytest.mark.lan, pytest.mark.usefixtures("laboratory")]


@pytest.mark.full
@pytest.mark.parametrize("kills", [0, 1], ids=["all live", "a bridge is killed"])
def test_each_message_reaches_each_other_site_once_and_in_order(kills):
    reports = sites.run(1000, kills=kills)
    assert not any(report["errors"] for report in reports), reports
    assert all(set(report["seen"].values()) == {1000} for report in reports), reports
