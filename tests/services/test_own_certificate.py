"""Self-signed certificates."""

from datetime import UTC, datetime, timedelta

import pytest

from zyre.services.own_certificate import self_signed

x509 = pytest.importorskip("cryptography.x509", reason="the extra security is not installed")
ec = pytest.importorskip("cryptography.hazmat.primitives.asymmetric.ec")


def test_a_certificate_is_valid_for_its_lifetime_and_for_clocks_that_are_a_day_slow():
    text = self_signed(ec.generate_private_key(ec.SECP256R1()), "desk", timedelta(days=30))
    certificate, now = x509.load_pem_x509_certificate(text.encode()), datetime.now(UTC)
    assert "BEGIN PRIVATE KEY" in text
    assert certificate.not_valid_before_utc < now - timedelta(days=1)
    assert (certificate.not_valid_after_utc - now).days in (29, 30)
