import typing

import pytest

from zyre.core import effects
from zyre.core.circuits.effects import CircuitEffect, CircuitReport
from zyre.core.effects import Effect, Report

OF_CIRCUITS = typing.get_args(CircuitEffect | CircuitReport)
KINDS = tuple(kind for kind in typing.get_args(Effect | Report) if kind not in OF_CIRCUITS)


@pytest.mark.parametrize("kind", KINDS + OF_CIRCUITS)
def test_an_effect_is_a_small_immutable_tuple(kind):
    made = kind(*range(len(kind._fields)))
    assert made == tuple(range(len(kind._fields)))
    with pytest.raises(AttributeError):
        setattr(made, kind._fields[0] if kind._fields else "count", 1)


def test_the_unions_hold_every_kind_and_all_names_them():
    assert {kind.__name__ for kind in KINDS} | {"Effect", "StoredMessage", "Report"} == set(effects.__all__)


def test_the_first_field_of_link_messages_is_the_link():
    about_links = [kind for kind in KINDS if "link" in kind._fields]
    assert all(kind._fields[0] == "link" for kind in about_links)
    assert {kind.__name__ for kind in KINDS if kind not in about_links} == {
        "Broadcast",
        "DeliverEvents",
        "SendNewest",
        "SkipUnread",
        "Discard",
        "Dropped",
        "FewDescriptors",
        "HelloFrom",
        "SubscriptionsFull",
        "ItemOpened",
        "Keep",
        "KeysChanged",
        "KeysComing",
        "Rebind",
        "ReportRefusal",
        "Warn",
        "LinkLost",
        "ListProven",
        "LocalityChanged",
        "Mark",
        "NameResolved",
        "NotPersisted",
        "PairingsChanged",
        "PeerJudged",
        "PeerRefused",
        "Persisted",
        "Pressure",
        "Restored",
        "RouteFound",
        "Taken",
    }
