"""A git repository in a shared folder works on all computers. The tests run git itself."""

import os
import shutil
import subprocess

import pytest

from tests.share.hall import content, fill
from tests.share.programs.layouts import NEEDS_GIT, NEEDS_NEW_GIT, commit, git, run_git, subjects
from zyre.share.programs.git_paths import Repositories
from zyre.share.together import sending

pytestmark = [pytest.mark.lan, *NEEDS_GIT]


@pytest.fixture(params=[(), pytest.param(("--ref-format=reftable",), marks=NEEDS_NEW_GIT)], ids=["files", "reftable"])
def shops(request, hall, tmp_path):
    """The same repository on two computers."""
    git(shop := fill(fill(tmp_path / "desk") / "shop"), "init", "-q", *request.param)
    commit(shop, "prices")
    desk, laptop = hall.share("desk"), hall.share("laptop")
    until_equal(hall, desk, laptop)
    return desk / "shop", laptop / "shop"


def has_conflict_branch(shop):
    return "-conflict-" in run_git(shop, "branch").stdout


def until_equal(hall, desk, laptop):
    """Wait until git can be run. After the last file of a repository has arrived, zyre may still add a branch."""

    def is_done():
        if content(desk) != content(laptop):
            return False
        hall.finish_changes()
        return content(desk) == content(laptop)

    hall.until(is_done)


def test_a_cleanup_is_no_mass_deletion_and_leaves_the_empty_folders(hall, shops):
    desk, laptop = shops
    for round in range(3):
        commit(desk, f"round{round}", *(f"{round}/{number}" for number in range(30)))
        git(desk, "rm", "-rq", str(round))
    until_equal(hall, desk, laptop)
    git(desk, "gc", "-q")
    until_equal(hall, desk, laptop)
    assert subjects(laptop) == subjects(desk)
    assert not list(desk.glob(".git/objects/??/*"))


@pytest.mark.parametrize("packed", [(), ("desk",), ("laptop",), ("desk", "laptop")], ids="+".join)
def test_commits_on_both_sides_leave_two_working_repositories_with_all_commits(hall, shops, tmp_path, packed, caplog):
    desk, laptop = shops
    hall.folders[1].close()
    commit(desk, "tea")
    git(desk, "switch", "-qc", "only-desk")
    commit(desk, "coffee")
    git(desk, "switch", "-q", "main")
    commit(laptop, "cake")
    for name in packed:
        git(tmp_path / name / "shop", "gc", "-q")
    hall.share("laptop")
    hall.until(lambda: content(desk) == content(laptop) and "merge or delete it" in caplog.text)
    until_equal(hall, desk, laptop)
    for shop in shops:
        assert subjects(shop) == ["cake", "coffee", "prices", "tea"]
    git(tmp_path, "clone", "-q", str(laptop), "clone")
    git(desk, "gc", "-q")


@pytest.mark.parametrize("is_renamed", [False, True])
def test_a_repository_stays_if_it_is_deleted_while_the_other_side_commits(hall, shops, tmp_path, is_renamed, caplog):
    desk, laptop = shops
    fill(desk.parent, {f"note{number}": b"%d" % number for number in range(60)})  # so that it is no mass deletion
    until_equal(hall, desk.parent, laptop.parent)
    hall.folders[1].close()
    desk.rename(desk.with_name("store") if is_renamed else tmp_path / "away")
    hall.until(lambda: "shop/.git/HEAD" not in hall.folders[0]._keeper.replica.present)
    commit(laptop, "cake")
    hall.share("laptop")
    hall.until(lambda: "so it stays" in caplog.text)
    until_equal(hall, desk.parent, laptop.parent)
    assert subjects(desk) == subjects(laptop) == ["cake", "prices"]
    if is_renamed:
        assert subjects(laptop.with_name("store")) == ["prices"]
    desk.rename(tmp_path / "deleted")  # all at once, because the laptop would repair a half-deleted repository
    hall.until(lambda: not laptop.exists())


def test_a_pruned_commit_stays_if_the_other_side_has_built_on_it(hall, shops):
    desk, laptop = shops
    hall.folders[1].close()
    git(desk, "commit", "-q", "--amend", "-m", "costs")
    git(desk, "reflog", "expire", "--expire=now", "--all")
    git(desk, "gc", "-q", "--prune=now")
    commit(laptop, "cake")
    hall.share("laptop")
    hall.until(lambda: has_conflict_branch(desk) and content(desk) == content(laptop))
    assert subjects(desk) == subjects(laptop) == ["cake", "costs", "prices"]


def test_the_later_commit_keeps_its_branch_although_it_was_packed(hall, shops):
    desk, laptop = shops
    hall.folders[1].close()
    commit(desk, "tea")
    hall.until(lambda: "shop/tea" in hall.folders[0]._keeper.replica.present)
    commit(laptop, "cake")
    git(laptop, "gc", "-q")
    hall.share("laptop")
    hall.until(lambda: has_conflict_branch(desk) and content(desk) == content(laptop))
    assert git(desk, "log", "--format=%s").split() == ["cake", "prices"]
    assert git(desk, "status", "--short") == "?? tea\n"


def test_a_cleanup_on_both_sides_does_not_move_a_branch_back(hall, shops):
    desk, laptop = shops
    hall.folders[1].close()
    commit(desk, "tea")
    git(desk, "gc", "-q")
    git(laptop, "tag", "first")
    git(laptop, "gc", "-q")
    hall.share("laptop")
    hall.until(lambda: all("first" in run_git(shop, "tag").stdout for shop in shops))
    hall.until(lambda: all(run_git(shop, "log", "--format=%s").stdout.split() == ["tea", "prices"] for shop in shops))
    assert not has_conflict_branch(desk)


def test_shallow_fetches_on_both_sides_leave_working_repositories(hall, shops, tmp_path):
    desk, laptop = shops
    hall.folders[1].close()
    for name, shop in (("tea", desk), ("cake", laptop)):
        git(upstream := fill(tmp_path / name), "init", "-q")
        commit(upstream, f"old-{name}")
        commit(upstream, name)
        git(shop, "fetch", "-q", "--depth=1", upstream.as_uri(), f"HEAD:refs/heads/{name}")
    hall.share("laptop")
    hall.until(lambda: all(len((shop / ".git/shallow").read_text().split()) == 2 for shop in shops))
    until_equal(hall, desk, laptop)
    assert subjects(desk) == subjects(laptop) == ["cake", "prices", "tea"]


def test_a_restored_index_does_not_undo_a_later_commit(hall, shops, tmp_path):
    desk, laptop = shops
    shutil.copy2(desk / ".git/index", tmp_path / "index")
    os.utime(tmp_path / "index", (1_700_000_000,) * 2)
    commit(laptop, "cake")
    until_equal(hall, desk, laptop)
    newer = (laptop / ".git/index").read_bytes()
    (tmp_path / "index").replace(desk / ".git/index")
    hall.until(lambda: (desk / ".git/index").read_bytes() == (laptop / ".git/index").read_bytes() == newer)


def test_an_aborted_rebase_drops_no_commit_of_the_other_side(hall, shops, caplog):
    desk, laptop = shops
    hall.folders[1].close()
    stopping = ["git", "-c", "user.name=Ann", "-c", "user.email=ann@example.org", "rebase", "--root", "--exec", "false"]
    assert subprocess.run(stopping, cwd=desk, capture_output=True, check=False).returncode
    commit(laptop, "cake")
    hall.share("laptop")
    hall.until(lambda: "First abort the unfinished rebase" in caplog.text)
    until_equal(hall, desk, laptop)
    git(desk, "rebase", "--abort")
    assert "cake" in subjects(desk)


def test_work_on_one_side_after_the_other_makes_no_further_branch(hall, shops):
    desk, laptop = shops
    steps = [
        lambda: git(desk, "gc", "-q"),
        lambda: commit(laptop, "cake"),
        lambda: git(desk, "commit", "-q", "--amend", "-m", "tart"),
        lambda: (git(laptop, "switch", "-qc", "idea"), commit(laptop, "idea"), git(laptop, "switch", "-q", "main")),
        lambda: git(desk, "branch", "-qD", "idea"),
    ]
    for step in steps:
        step()
        until_equal(hall, desk, laptop)
    assert git(laptop, "branch", "--format=%(refname)").split() == ["refs/heads/main"]


def test_a_look_at_an_old_copy_does_not_replace_the_index_of_a_newer_commit(hall, shops):
    desk, laptop = shops
    hall.folders[1].close()
    commit(desk, "tea")
    git(laptop, "status")
    hall.share("laptop")
    until_equal(hall, desk, laptop)
    assert git(desk, "status", "--short") == ""


def test_locks_of_git_stay_at_home(hall, shops):
    desk, laptop = shops
    fill(desk, {".git/index.lock": b"", ".git/objects/pack/tmp_pack_a": b"1", "Cargo.lock": b"2"})
    hall.until(lambda: (laptop / "Cargo.lock").exists())
    assert content(desk).keys() - content(laptop).keys() == {".git/index.lock", ".git/objects/pack/tmp_pack_a"}


def test_a_branch_waits_for_an_object_that_does_not_arrive(hall, shops, monkeypatch):
    desk, laptop = shops
    keeper = hall.folders[0]._keeper
    with monkeypatch.context() as patch:
        read = keeper.disk.read
        patch.setattr(keeper.disk, "read", lambda path, *rest: b"" if "/objects/" in path else read(path, *rest))
        commit(desk, "tea")
        hall.until(lambda: hall.folders[1].status.lacking and (laptop / "tea").exists())
        assert subjects(laptop) == ["prices"]
    commit(desk, "cake")
    until_equal(hall, desk, laptop)
    assert subjects(laptop) == ["cake", "prices", "tea"]


@pytest.mark.slow
def test_a_repository_that_never_rests_arrives_whole_in_steps(hall, shops, monkeypatch):
    monkeypatch.setattr(sending, "_SNAPSHOT_INTERVAL", 1.0)
    desk, laptop = shops
    names = (f"change{number}" for number in range(10_000))
    hall.until(lambda: commit(desk, next(names)) or "change" in run_git(laptop, "log").stdout)
    hall.folders[1].close()
    assert set(subjects(laptop)) <= set(subjects(desk))


@pytest.mark.parametrize(
    ("path", "repository"),
    [
        (".git/HEAD", ".git"),
        ("a/.git/modules/b/.git/HEAD", "a/.git"),
        ("a/shop.git/refs/heads/main", "a/shop.git"),
        ("about.git/chapter.md", ""),
        ("a/.gitignore", ""),
        ("a/.git", ""),
    ],
)
def test_repositories_are_recognized_by_their_paths(path, repository):
    assert Repositories().of(path) == repository


@pytest.mark.parametrize("prefix", ["", "a/shop/"])
def test_a_folder_of_any_name_is_a_repository_if_it_has_head_objects_and_refs(prefix):
    repositories = Repositories()
    for name in ("HEAD", "objects/info/packs", "refs/heads/main"):
        assert repositories.of(f"{prefix}config") == ""
        repositories.notice([prefix + name])
    assert repositories.of(f"{prefix}config") == (prefix[:-1] or ".")
    assert repositories.of(f"{prefix}notes.txt") == ""
