"""An old file never replaces a newer one without a conflict copy."""

import time

import pytest

from tests.share.hall import content, fill
from tests.support.disk import needs_change_time

LAST_YEAR = time.time() - 365 * 86400


def put_back(folder, name, data):
    fill(folder.with_name("backup"), {name: data}, time=LAST_YEAR)
    (folder.with_name("backup") / name).replace(folder / name)


@pytest.mark.parametrize("restorer", ["author", "reader"])
def test_the_newer_file_stays_as_a_conflict_copy(hall, restorer):
    folders = {"author": hall.share("desk", {"plan.txt": b"a week of work"}), "reader": hall.share("laptop")}
    hall.until(lambda: content(folders["reader"]))
    hall.finish_changes()
    put_back(folders[restorer], "plan.txt", b"draft")
    hall.until(
        lambda: content(folders["author"]) == content(folders["reader"]) and len(content(folders["author"])) == 2
    )
    files = content(folders["author"])
    assert files.pop("plan.txt") == b"draft"
    assert list(files.values()) == [b"a week of work"]
    hall.finish_changes()
    (folders[restorer] / "plan.txt").unlink()
    hall.until(lambda: all(content(folder) == files for folder in folders.values()))


@needs_change_time
def test_an_edit_of_a_file_from_a_clock_that_is_ahead_is_no_conflict(hall):
    desk = hall.share("desk")
    fill(desk.with_name("new"), {"plan.txt": b"first"}, time=time.time() + 3600)
    (desk.with_name("new") / "plan.txt").replace(desk / "plan.txt")
    laptop = hall.share("laptop")
    hall.until(lambda: content(laptop))
    hall.finish_changes()
    with (laptop / "plan.txt").open("ab") as file:
        file.write(b" and second")
    hall.until(lambda: content(desk) == {"plan.txt": b"first and second"})
    assert [len(folder._keeper.replica.records) for folder in hall.folders] == [1, 1]


def test_a_newer_file_that_was_moved_aside_needs_no_copy(hall):
    desk, laptop = hall.share("desk", {"plan.txt": b"newer"}), hall.share("laptop")
    hall.until(lambda: content(laptop))
    hall.folders[0].close()
    (desk / "plan.txt").rename(desk / "plan.new")
    put_back(desk, "plan.txt", b"draft")
    hall.share("desk")
    hall.until(lambda: content(laptop) == {"plan.txt": b"draft", "plan.new": b"newer"})


def test_equal_newer_files_stay_if_all_are_replaced(hall):
    desk, laptop = hall.share("desk", {"a": b"newer", "b": b"newer"}), hall.share("laptop")
    hall.until(lambda: len(content(laptop)) == 2)
    hall.finish_changes()
    put_back(desk, "a", b"first")
    put_back(desk, "b", b"second")
    hall.until(lambda: sorted(content(desk).values()) == [b"first", b"newer", b"newer", b"second"])


def test_a_newer_file_that_no_peer_has_got_is_not_missed_after_a_deletion(hall):
    desk = hall.share("desk", {"plan.txt": b"newer"})
    hall.until(lambda: hall.folders[0]._keeper.replica.records)
    put_back(desk, "plan.txt", b"draft")
    hall.until(lambda: hall.folders[0]._keeper.replica.disputed)
    laptop = hall.share("laptop")
    hall.until(lambda: content(laptop) == {"plan.txt": b"draft"})
    (desk / "plan.txt").unlink()
    hall.until(lambda: not content(laptop) and not any(folder._keeper.lacking for folder in hall.folders))
