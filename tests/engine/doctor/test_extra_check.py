"""The doctor notices a missing extra ``security``."""

import sys

import pytest

import zyre
from zyre.engine.direct.ciphers import ciphers
from zyre.engine.doctor.extra_check import check_extra


@pytest.fixture
def without_cryptography(monkeypatch):
    monkeypatch.setitem(sys.modules, "cryptography.exceptions", None)
    ciphers.cache_clear()
    yield
    ciphers.cache_clear()


@pytest.mark.usefixtures("without_cryptography")
@pytest.mark.parametrize("secret", ["", "correct horse battery staple"])
def test_the_cost_and_the_extra_are_named(port, secret):
    with zyre.Node(interface="lo", port=port, secret=secret) as node:
        (finding,) = (one for one in node.diagnose(0.1) if one.code == "no-security-extra")
    assert finding.severity == "note"
    assert "twice as long" in finding.sentence
    assert "install" in finding.remedy
    assert "extra 'security'" in finding.remedy


def test_with_the_ciphers_alone_only_enrolment_is_missing(monkeypatch):
    assert not list(check_extra())
    monkeypatch.setitem(sys.modules, "spake2", None)
    (finding,) = check_extra()
    assert (finding.severity, "twice as long" in finding.sentence) == ("note", False)
