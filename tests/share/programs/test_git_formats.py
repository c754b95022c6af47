"""zyre reads git's tables and commits as git does, and git reads the tables that zyre writes."""

import random
import subprocess
from contextlib import suppress

import pytest

from tests.share.programs.layouts import NEEDS_GIT, NEEDS_NEW_GIT, commit, git
from zyre.share.programs.git_history import History
from zyre.share.programs.git_reftable import decode_stack, table_names
from zyre.share.programs.git_stacks import add_refs, read_stack

pytestmark = NEEDS_GIT

HASHES = pytest.mark.parametrize("hash_name", ["sha1", "sha256"])


def refs_of(folder):
    return dict(line.split() for line in git(folder, "for-each-ref", "--format=%(refname) %(objectname)").splitlines())


@NEEDS_NEW_GIT
@HASHES
@pytest.mark.parametrize("count", [3, 9000])
def test_git_finds_all_refs_and_reflogs_in_a_rewritten_stack(tmp_path, hash_name, count):
    git(tmp_path, "init", "-q", "--ref-format=reftable", f"--object-format={hash_name}")
    commit(tmp_path, "prices")
    orders = "".join(f"create refs/heads/größe{number} HEAD\n" for number in range(count))
    subprocess.run(["git", "update-ref", "--stdin"], cwd=tmp_path, input=orders.encode(), check=True)
    commit(tmp_path, "tea")
    git(tmp_path, "tag", "-am", "first", "v1")
    git(tmp_path, "branch", "-qD", "größe1")
    table_list, refs = tmp_path / ".git/reftable/tables.list", refs_of(tmp_path)
    logs = [git(tmp_path, "reflog", "--date=raw", name) for name in ("HEAD", "größe2", "main")]
    assert {name: ref.commit for name, ref in read_stack(table_list).refs.items() if name != "HEAD"} == refs
    add_refs(table_list, new := {"refs/heads/new": refs["refs/heads/main"]})
    assert refs_of(tmp_path) == refs | new
    assert [git(tmp_path, "reflog", "--date=raw", name) for name in ("HEAD", "größe2", "main")] == logs
    commit(tmp_path, "cake")
    git(tmp_path, "pack-refs")
    git(tmp_path, "refs", "verify")
    assert refs_of(tmp_path).keys() == (refs | new).keys()


@NEEDS_NEW_GIT
def test_a_damaged_table_raises_only_value_error(tmp_path):
    git(tmp_path, "init", "-q", "--ref-format=reftable")
    commit(tmp_path, "prices")
    table, chance = max(tmp_path.glob(".git/reftable/*.ref")).read_bytes(), random.Random(1)
    for position in range(len(table)):
        with pytest.raises(ValueError, match="damaged"):
            decode_stack([table[:position]])
        with suppress(ValueError):
            decode_stack([table[:position] + chance.randbytes(1) + table[position + 1 :]])


def test_a_list_of_tables_cannot_name_a_file_elsewhere():
    with pytest.raises(ValueError, match="damaged"):
        table_names(b"../config\n")


@HASHES
@pytest.mark.parametrize("offsets", [None, "true", "false"], ids=["loose", "deltas-by-offset", "deltas-by-name"])
def test_ancestors_are_found(tmp_path, hash_name, offsets):
    git(tmp_path, "init", "-q", f"--object-format={hash_name}")
    for number in range(8):  # similar messages, so that git stores the commits as deltas
        git(tmp_path, "commit", "-q", "--allow-empty", "-m", f"{list(range(200))} {number}")
    if offsets:
        git(tmp_path, "-c", f"repack.useDeltaBaseOffset={offsets}", "repack", "-qad")
    last, *older = git(tmp_path, "rev-list", "HEAD").split()
    history = History(tmp_path / ".git/objects")
    assert all(history.leads_to(last, one) and not history.leads_to(one, last) for one in older)
