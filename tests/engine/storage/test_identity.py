"""New identities."""

import uuid
from types import SimpleNamespace

from zyre.engine.storage import identity
from zyre.engine.storage.identity import new_identity


def test_identities_are_unique_and_not_rfc_4122_version_4():
    """The version in the UUID tells nodes with this library which peers use another implementation."""
    fresh = {new_identity() for _ in range(2000)}
    assert len(fresh) == 2000
    assert not any(uuid.UUID(identity).version == 4 for identity in fresh)


def test_a_start_has_a_higher_number_even_if_clock_and_chance_repeat_themselves(monkeypatch):
    monkeypatch.setattr(identity, "time", SimpleNamespace(time_ns=lambda: 1 << 60))
    monkeypatch.setattr(identity, "os", SimpleNamespace(urandom=bytes))
    last = identity.new_incarnation()
    assert identity.new_incarnation(last) > last
