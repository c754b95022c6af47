"""The link that a site of ``zyre web`` has after a restart, and the default group of a user's page."""

import errno
import time
from contextlib import ExitStack

import pytest
from click.testing import CliRunner

from zyre.cli import cli
from zyre.cli.start.web import site_links
from zyre.cli.start.web.data_folder import open_site_store
from zyre.cli.start.web.default_group import with_default_group
from zyre.cli.start.web.site_links import Purpose, SiteLinks
from zyre.web.access.new_links import new_invitation
from zyre.web.stores.registry import state_file

PURPOSES = [Purpose(), Purpose("A"), Purpose("B"), Purpose("A", "read-only"), Purpose("A", seconds=600)]


@pytest.fixture
def start(tmp_path):
    return lambda purpose, keep_link=None: SiteLinks(tmp_path, purpose, keep_link, None)


def keys(links):
    return links.guest_key, links.host_key


def test_each_purpose_keeps_a_link_of_its_own(start):
    first = [keys(start(purpose)) for purpose in PURPOSES]
    assert len({key for pair in first for key in pair}) == 2 * len(PURPOSES)
    assert [keys(start(purpose)) for purpose in PURPOSES] == first


def test_keep_link_uses_the_last_link_for_every_purpose(start):
    first = keys(start(Purpose("A")))
    start(Purpose("A"), True).end_at(0)
    assert {keys(start(purpose, True)) for purpose in PURPOSES} == {first}


def test_a_new_link_ends_all_links_to_its_subject(start):
    before = {purpose: keys(start(purpose)) for purpose in PURPOSES}
    start(Purpose("A"), False)
    assert [purpose for purpose in PURPOSES if keys(start(purpose)) == before[purpose]] == [Purpose("B")]


@pytest.mark.parametrize("purpose", PURPOSES, ids=str)
def test_a_finished_link_never_returns(start, purpose):
    (first := start(purpose)).end_at(0)
    assert first.guest_key not in start(purpose).valid_keys
    assert keys(start(purpose, True)) != keys(first)


def test_an_expired_link_never_returns(start, monkeypatch):
    (first := start(timed := Purpose(seconds=600))).end_at(None)
    later = time.time() + 601
    monkeypatch.setattr(time, "time", lambda: later)
    assert first.guest_key not in start(timed).valid_keys


def test_a_full_disk_keeps_the_link(start, monkeypatch):
    def fail(*arguments):
        raise OSError(errno.ENOSPC, "No space left on device")

    first = keys(start(Purpose("A")))
    monkeypatch.setattr(site_links, "write_records", fail)
    assert keys(start(Purpose("A"))) == first
    with pytest.raises(OSError, match="No space"):
        start(Purpose("A"), False)


def test_sites_that_ran_side_by_side_restart_in_any_order():
    def run(*groups):
        with ExitStack() as stack:
            stores = {
                one: stack.enter_context(open_site_store("chat", "", None, purpose=Purpose(one))) for one in groups
            }
        return {group: (store.data, keys(store.links)) for group, store in stores.items()}

    assert run("A", "B") == run("B", "A") == run("B") | run("A")


def test_a_fresh_start_can_be_undone(tmp_path):
    (log := tmp_path / "zyre-data/node.db.eventlogs/GAME/1.records").parent.mkdir(parents=True)
    log.write_text("first")
    with open_site_store("game", "", str(tmp_path), is_fresh=True) as store:
        assert not log.exists()
    store.data.rename(tmp_path / "newer")
    assert CliRunner().invoke(cli, ["trash", str(store.data), "--restore"]).exit_code == 0
    assert log.read_text() == "first"


@pytest.mark.parametrize(
    ("own", "starts"),
    [
        (["LIST"], {"": "LIST", "fridge/temp": "LIST", "ALERTS": "LIST", "*": "LIST"}),
        (["LIST"], {"fridge/temp": "LIST", "": "LIST"}),
        (["PHONE"], {"HOME": "HOME", "ALERTS HOME": "HOME", "": "PHONE", "HOME a/b": "HOME"}),
        ([], {"CLASS": "CLASS", "OTHER": "OTHER", "ALERTS CLASS A/b": "CLASS"}),
    ],
)
def test_a_further_group_never_changes_the_default(tmp_path, own, starts):
    (data := tmp_path / "zyre-data").mkdir()
    for given, main in starts.items():
        invitation = with_default_group(new_invitation(given.split()), tmp_path, own, data)
        assert (invitation.main, invitation.groups) == (main, {*own, *given.split()})
        state_file(data, main).touch()


def test_a_topic_stays_the_default_if_an_earlier_version_has_stored_data_in_it(tmp_path):
    (data := tmp_path / "zyre-data").mkdir()
    state_file(data, "fridge/temp").touch()
    for _ in range(2):
        assert with_default_group(new_invitation(["fridge/temp"]), tmp_path, ["LIST"], data).main == "fridge/temp"
