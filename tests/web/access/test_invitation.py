"""The end of a link does not depend on clocks that are wrong, and its key does not depend on how it was pasted."""

import time
from urllib.parse import quote

import pytest

from zyre.cli.start.web.data_folder import open_site_store
from zyre.web.access import invitation
from zyre.web.access.invitation import Invitation, steady_time
from zyre.web.access.link_history import links_in_use
from zyre.web.access.link_validity import Access, Holder, NotAdmitted


def test_a_link_survives_a_clock_that_is_set(monkeypatch):
    expires = steady_time() + 60
    monkeypatch.setattr(time, "time", lambda: 1e12)
    links = {"key": Invitation("key", expires=expires)}
    invitation.drop_expired(links)
    assert list(links) == ["key"]


def test_a_link_ends_at_the_same_moment_on_a_computer_with_another_date(monkeypatch):
    record = Invitation("key", expires=steady_time() + 60).record()
    monkeypatch.setattr(invitation, "_BEGAN", invitation._BEGAN + 40 * 86400)
    left = Invitation.from_record(record).expires - steady_time()
    assert 0 < left <= 60


TYPED, PASTED = "Ann's party", "\u200eAnn\u2019s\u00a0party "


@pytest.mark.parametrize("own", [TYPED, PASTED])
@pytest.mark.parametrize("presented", [TYPED, PASTED])
def test_keys_that_look_the_same_open_the_same_link(own, presented):
    first, later = Access([Invitation(own)]), Access([])
    later.add(Invitation(own))
    for access in (first, later):
        assert access.admit(quote(presented), Holder()).name == own
    assert invitation.link_id(own) == invitation.link_id(presented)


@pytest.mark.parametrize(("own", "presented"), [("\u200b", ""), (" ", ""), (PASTED, "Anns party")])
def test_other_keys_are_refused(own, presented):
    with pytest.raises(NotAdmitted):
        Access([Invitation(own)]).admit(presented, Holder())


def test_a_restart_with_a_key_that_looks_the_same_replaces_no_link(tmp_path):
    def start(key):
        with open_site_store("site", "", str(tmp_path), key=key) as store:
            keys = store.links.guest_key, store.links.host_key
            return *keys, links_in_use(store.history, keys)

    assert start(PASTED) == start(TYPED)
    assert TYPED in start("other")[2].ended_keys
