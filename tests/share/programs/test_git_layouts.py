"""Each layout of git stays a working repository on two computers that both write to it, and loses no commit."""

import random
import time
from concurrent.futures import ThreadPoolExecutor
from unittest.mock import patch

import pytest

from tests.cli.command import Command
from tests.share.hall import content, fill
from tests.share.programs.layouts import LAYOUTS, NEEDS_GIT, NEEDS_NEW_GIT, Layout, commit, git, run_git, subjects
from tests.share.programs.test_repositories import until_equal
from tests.support.nodes import until
from tests.support.patience import PATIENCE
from zyre.share.programs.git_files import RefLocks

pytestmark = [pytest.mark.lan, *NEEDS_GIT]

PLAIN, BARE, WORKTREE = Layout("plain", "shop"), Layout("bare", ""), Layout("worktree", "idea")
FORMATS = pytest.mark.parametrize("refs", ["files", pytest.param("reftable", marks=NEEDS_NEW_GIT)])
#: All combinations would take 40 minutes, so the long test takes each kind of layout in one of the formats.
_LONG_RUNS = (
    "plain-files",
    "plain-reftable",
    "bare-without-suffix-files",
    "bare-at-the-top-reftable",
    "submodule-files",
    "worktree-reftable",
)


def share(hall, tmp_path, layout):
    layout.create(fill(tmp_path / "desk"))
    desk, laptop = hall.share("desk"), hall.share("laptop")
    until_equal(hall, desk, laptop)
    return desk, laptop


def meet_again(hall, desk, laptop):
    hall.share("laptop")
    until_equal(hall, desk, laptop)


def add(layout, shared, *names):
    for name in names:
        done = layout.commit(shared, name)
        assert done.returncode == 0, done.stderr


def branches(folder):
    return git(folder, "for-each-ref", "--format=%(refname:short) %(subject)", "refs/heads").splitlines()


@pytest.mark.parametrize("layout", LAYOUTS)
def test_both_computers_write_and_pack(hall, tmp_path, layout):
    computers, chance = share(hall, tmp_path, layout), random.Random(1)
    names = [f"change{number}" for number in range(8)]
    for name in names:
        add(layout, shared := chance.choice(computers), name)
        if chance.random() < 0.25:
            git(shared / layout.place, "gc", "-q")
        if chance.random() < 0.4:
            hall.until(lambda: True)
    until_equal(hall, *computers)
    for shared in computers:
        assert set(subjects(shared / layout.place)) == {"prices", *names}


def write(layout, shared, seconds):
    """Commit in bursts, with pauses that are sometimes long enough for zyre to merge. Returns the accepted commits."""
    chance, accepted = random.Random(shared.name), set()
    ends_at = time.monotonic() + seconds
    for number in range(10_000):
        if time.monotonic() > ends_at:
            break
        if layout.commit(shared, name := f"{shared.name}{number}").returncode == 0:
            accepted.add(name)
        if chance.random() < 0.03:
            run_git(shared / layout.place, "gc", "-q")
        time.sleep(chance.choice((0, 0, 0.1, 0.1, 0.3, 0.3, 1.5, 4)))
    return accepted


@pytest.mark.full
@pytest.mark.timeout(150 + 6 * PATIENCE)
@pytest.mark.parametrize("layout", [one for one in LAYOUTS if one.id in _LONG_RUNS])
def test_both_computers_write_for_two_minutes(place, tmp_path, layout):
    computers = desk, laptop = fill(tmp_path / "desk"), fill(tmp_path / "laptop")
    layout.create(desk)

    def stays_equal():
        before = content(desk)
        time.sleep(3)
        return before == content(desk) == content(laptop)

    with (
        Command("share", desk, "work", "--name", "desk", *place),
        Command("share", laptop, "work", "--name", "laptop", *place),
        ThreadPoolExecutor() as writers,
    ):
        until(stays_equal, timeout=2 * PATIENCE)
        accepted = list(writers.map(lambda shared: write(layout, shared, 120), computers))
        until(stays_equal, timeout=3 * PATIENCE)
    assert min(map(len, accepted)) > 20
    for shared in computers:
        assert set.union(*accepted).difference(subjects(shared / layout.place)) == set()


@pytest.mark.parametrize("layout", [one for one in LAYOUTS if one.values[0].kind in ("plain", "submodule", "worktree")])
def test_a_look_at_an_old_copy_undoes_no_commit(hall, tmp_path, layout):
    desk, laptop = share(hall, tmp_path, layout)
    hall.folders[1].close()
    add(layout, desk, "tea")
    git(laptop / layout.place, "status")
    meet_again(hall, desk, laptop)
    assert git(desk / layout.place, "status", "--short") == ""


@FORMATS
@pytest.mark.parametrize("earlier", [1, 20])
def test_the_later_commit_keeps_the_branch_and_other_branches_are_merged(hall, tmp_path, refs, earlier, caplog):
    desk, laptop = share(hall, tmp_path, layout := PLAIN._replace(refs=refs))
    hall.folders[1].close()
    add(layout, desk, *(f"tea{number}" for number in reversed(range(earlier))))
    tea = git(desk / "shop", "rev-parse", "HEAD")[:8]
    git(desk / "shop", "branch", "old", f"HEAD~{earlier}")
    add(layout, laptop, "cake")
    git(laptop / "shop", "tag", "-am", "first", "v1")
    meet_again(hall, desk, laptop)
    for shop in (desk / "shop", laptop / "shop"):
        assert branches(shop) == ["main cake", f"main-conflict-{tea} tea0", "old prices"]
        assert git(shop, "describe") == "v1\n"
        assert git(shop, "diff", "--cached") == ""
    assert "merge or delete it" in caplog.text


@FORMATS
@pytest.mark.parametrize("layout", [PLAIN, WORKTREE], ids=["main", "linked"])
def test_commits_on_a_detached_head_are_saved(hall, tmp_path, layout, refs):
    desk, laptop = share(hall, tmp_path, layout := layout._replace(refs=refs))
    git(desk / layout.place, "switch", "-q", "--detach")
    until_equal(hall, desk, laptop)
    hall.folders[1].close()
    add(layout, desk, "tea")
    add(layout, laptop, "cake")
    meet_again(hall, desk, laptop)
    assert subjects(desk / "shop") == subjects(laptop / "shop") == ["cake", "prices", "tea"]


@FORMATS
def test_all_stashes_of_both_sides_are_saved(hall, tmp_path, refs):
    computers = share(hall, tmp_path, PLAIN._replace(refs=refs))
    hall.folders[1].close()
    stashes = set()
    for shared in computers:
        for number in range(2):
            fill(shared / "shop", {"prices": f"{shared.name}{number}".encode()})
            git(shared / "shop", "stash", "-q")
            stashes.add(git(shared / "shop", "rev-parse", "stash").strip())
    meet_again(hall, *computers)
    shop = computers[0] / "shop"
    assert stashes <= {*git(shop, "rev-list", "--all").split(), *git(shop, "stash", "list", "--format=%H").split()}


@FORMATS
def test_a_commit_that_is_pruned_before_its_branch_has_arrived_comes_back(hall, tmp_path, refs):
    desk, laptop = share(hall, tmp_path, layout := BARE._replace(refs=refs))
    add(layout, laptop, "cake")
    git(laptop, "gc", "-q")
    until_equal(hall, desk, laptop)
    add(layout, desk, "tea")
    tea = git(desk, "rev-parse", "main").strip()
    with patch.object(hall.folders[1]._keeper._staging, "apply", return_value=False):
        hall.until(lambda: content(desk / "objects") == content(laptop / "objects"))
        git(laptop, "prune")
        hall.until((laptop / "objects" / tea[:2] / tea[2:]).exists)
    hall.folders[1]._work.set()
    until_equal(hall, desk, laptop)
    assert subjects(desk) == subjects(laptop) == ["cake", "prices", "tea"]


@FORMATS
def test_a_bare_repository_gets_a_conflict_branch_only_for_a_conflict(hall, tmp_path, refs):
    desk, laptop = share(hall, tmp_path, layout := BARE._replace(refs=refs))
    git(desk, "gc", "-q")
    until_equal(hall, desk, laptop)
    hall.folders[1].close()
    git(desk, "branch", "old")
    add(layout, laptop, "cake", "tart")
    meet_again(hall, desk, laptop)
    assert branches(desk) == ["main tart", "old prices"]
    hall.folders[2].close()
    add(layout, desk, "tea")
    git(desk, "gc", "-q")
    add(layout, laptop, "coffee")
    meet_again(hall, desk, laptop)
    assert subjects(desk) == subjects(laptop) == ["cake", "coffee", "prices", "tart", "tea"]


@NEEDS_NEW_GIT
@pytest.mark.parametrize(("old", "new"), [("files", "reftable"), ("reftable", "files")])
def test_a_commit_survives_a_change_of_the_format_on_the_other_side(hall, tmp_path, old, new):
    desk, laptop = share(hall, tmp_path, layout := PLAIN._replace(refs=old))
    hall.folders[1].close()
    git(desk / "shop", "refs", "migrate", f"--ref-format={new}")
    add(layout, laptop, "cake")
    meet_again(hall, desk, laptop)
    assert subjects(desk / "shop") == subjects(laptop / "shop") == ["cake", "prices"]


def test_only_gits_own_locks_stay_at_home_in_a_bare_repository(hall, tmp_path):
    desk, laptop = share(hall, tmp_path, Layout("bare with worktree", "shop/idea"))
    locks = {"shop/HEAD.lock": b"", "shop/refs/heads/main.lock": b"", "shop/worktrees/idea/index.lock": b""}
    fill(desk, locks | {"shop/idea/Cargo.lock": b"1"})
    hall.until((laptop / "shop/idea/Cargo.lock").exists)
    assert content(desk).keys() - content(laptop).keys() == locks.keys()


@FORMATS
def test_a_branch_waits_while_git_has_locked_it(hall, tmp_path, refs):
    desk, laptop = share(hall, tmp_path, layout := PLAIN._replace(refs=refs))
    lock = laptop / "shop/.git" / ("refs/heads/main.lock" if refs == "files" else "reftable/tables.list.lock")
    lock.touch()
    add(layout, desk, "tea")
    hall.until(lambda: str(lock) in hall.folders[1].status.problems.get("shop/.git", ""))
    assert branches(laptop / "shop") == ["main prices"]
    lock.unlink()
    until_equal(hall, desk, laptop)
    assert not hall.folders[1].status.problems


def test_locks_that_a_crash_has_left_are_removed(tmp_path):
    holding = RefLocks(tmp_path / "journal").holding([str(tmp_path / "main"), str(tmp_path / "idea")])
    with holding:
        fill(tmp_path, {"idea.lock": b"git has taken this one since"})
        RefLocks(tmp_path / "journal").release()
        assert content(tmp_path).keys() == {"idea.lock"}


def test_a_worktree_uses_the_repository_of_its_own_computer(hall, tmp_path):
    _, laptop = share(hall, tmp_path, WORKTREE)
    assert git(laptop / "idea", "rev-parse", "--absolute-git-dir") == f"{laptop}/shop/.git/worktrees/idea\n"


@pytest.mark.parametrize("place", ["idea", "../outside"])
def test_a_worktree_is_removed_only_by_the_computer_that_has_added_it(hall, tmp_path, place):
    desk, laptop = share(hall, tmp_path, Layout("worktree", place))
    hall.folders[0].close()
    away = (desk if place == "idea" else tmp_path / "outside").rename(tmp_path / "away")  # as on another computer
    git(laptop / "shop", "worktree", "prune")
    assert not (laptop / "shop/.git/worktrees").exists()
    away.rename(desk if place == "idea" else tmp_path / "outside")
    hall.share("desk")
    until_equal(hall, desk, laptop)
    commit(desk / place, "tea")
    until_equal(hall, desk, laptop)
    assert subjects(laptop / "shop") == ["prices", "tea"]
    git(desk / "shop", "worktree", "remove", desk / place)
    until_equal(hall, desk, laptop)
    assert not list(laptop.glob("shop/.git/worktrees/*/*"))


def test_a_link_to_a_repository_elsewhere_stays_and_says_so(hall, tmp_path):
    git(shop := fill(fill(tmp_path / "desk") / "shop"), "init", "-q", "--separate-git-dir", tmp_path / "elsewhere")
    commit(shop, "prices")
    hall.share("desk")
    laptop = hall.share("laptop")
    hall.until((laptop / "shop/prices").exists)
    hall.until(lambda: "is not in the shared folder" in hall.folders[0].status.problems.get("shop/.git", ""))
    assert not (laptop / "shop/.git").exists()


@pytest.mark.parametrize(
    ("name", "text", "reason"),
    [
        ("config", b"[extensions]\n\trefStorage = ledger\n", "'ledger', a format that zyre does not know"),
        ("objects/info/alternates", b"../../../../missing\n", "it borrows objects from"),
    ],
)
def test_a_repository_that_cannot_work_here_waits_and_says_so(hall, tmp_path, name, text, reason):
    desk, laptop = share(hall, tmp_path, PLAIN)
    fill(desk / "shop/.git", {name: text, "refs/heads/main": b"1" * 40})
    hall.until(lambda: reason in hall.folders[1].status.problems.get("shop/.git", ""))
    assert subjects(laptop / "shop") == ["prices"]


def until_received(hall, desk, laptop, layout, subject):
    def has_arrived():
        return run_git(laptop / layout.place, "log", "-1", "--format=%s").stdout.strip() == subject

    hall.until(lambda: content(desk / "shop/.git/objects").keys() <= content(laptop / "shop/.git/objects").keys())
    hall.until(has_arrived)
    hall.finish_changes()


@FORMATS
@pytest.mark.parametrize("layout", [PLAIN, WORKTREE], ids=["main", "linked"])
def test_a_folder_that_only_receives_keeps_its_own_commits(hall, tmp_path, layout, refs):
    (layout := layout._replace(refs=refs)).create(fill(tmp_path / "desk"))
    git(tmp_path / "desk" / layout.place, "branch", "old")
    desk, laptop = hall.share("desk"), hall.share("laptop", direction="receive")
    until_equal(hall, desk, laptop)
    hall.folders[1].close()
    add(layout, laptop, "cake")
    git(laptop / layout.place, "branch", "mine")
    add(layout, laptop, "tart")
    git(laptop / layout.place, "switch", "-q", "--detach")
    add(layout, laptop, "pie")
    hall.share("laptop", direction="receive")
    until_received(hall, desk, laptop, layout, "prices")
    assert subjects(laptop / "shop") == ["cake", "pie", "prices", "tart"]

    git(desk / "shop", "branch", "-qD", "old")
    add(layout, desk, "tea")
    until_received(hall, desk, laptop, layout, "tea")
    hall.folders[2].close()
    add(layout, desk, "coffee")
    git(desk / "shop", "gc", "-q")
    hall.share("laptop", direction="receive")
    until_received(hall, desk, laptop, layout, "coffee")
    assert subjects(laptop / "shop") == ["cake", "coffee", "pie", "prices", "tart", "tea"]
    assert subjects(desk / "shop") == ["coffee", "prices", "tea"]
    assert "mine cake" in branches(laptop / "shop")
    assert "old prices" not in branches(laptop / "shop")

    with patch.object(hall.folders[3]._keeper.disk, "perform") as perform:
        for _ in range(5):
            hall.until(lambda: True)
            hall.finish_changes()
    perform.assert_not_called()
    assert not hall.folders[3].status.problems
