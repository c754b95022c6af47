"""A deletion removes only the version that its node has had, also if a later version has the same content."""

import pytest

from tests.share.hall import SteppedHall, content
from zyre.files import Trash
from zyre.share.wire import PAGE, Page

FILES = {"plan": b"plan", "list": b"list"}


@pytest.fixture
def hall(tmp_path, monkeypatch):
    with SteppedHall(tmp_path, monkeypatch) as made:
        yield made


@pytest.fixture
def folders(hall):
    """While Carl was away, Ann has deleted the plan, and Bob has restored it."""
    ann, bob, carl = hall.share("ann", FILES), hall.share("bob"), hall.share("carl")
    hall.until(lambda: content(bob) == content(carl) == FILES)
    hall.folders[2].close()
    (ann / "plan").unlink()
    hall.until(lambda: "plan" not in content(bob))
    Trash(bob).restore("plan")
    hall.until(lambda: content(ann) == FILES)
    return ann, bob, carl


def let_carl_hear_before_his_first_scan(hall):
    hall.share("carl")
    bob = hall.folders[1]._keeper
    hall.folders[-1]._keeper.learn(Page(bob.epoch, *bob.replica.changes(0, PAGE)))


def agreed(hall, folders):
    hall.until(lambda: all(content(folder) == content(folders[0]) for folder in folders))
    return content(folders[0])


@pytest.mark.parametrize("is_interrupted", [False, True])
def test_a_deletion_by_a_node_that_was_away_leaves_the_restored_file(hall, folders, is_interrupted):
    (folders[2] / "plan").unlink()
    let_carl_hear_before_his_first_scan(hall)
    if is_interrupted:
        hall.folders[-1].close()
        let_carl_hear_before_his_first_scan(hall)
    assert agreed(hall, folders) == FILES


def test_a_deletion_after_its_return_counts(hall, folders):
    let_carl_hear_before_his_first_scan(hall)
    (folders[2] / "plan").unlink()
    assert agreed(hall, folders) == {"list": b"list"}


def test_a_file_that_was_missing_for_a_moment_can_be_deleted_later(hall, folders, tmp_path):
    (folders[2] / "plan").rename(tmp_path / "plan")
    let_carl_hear_before_his_first_scan(hall)
    (tmp_path / "plan").rename(folders[2] / "plan")
    hall.folders[-1]._keeper.scan()
    (folders[2] / "plan").unlink()
    assert agreed(hall, folders) == {"list": b"list"}
