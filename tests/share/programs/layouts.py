"""The ways in which git lays out a repository, for tests."""

import os
import re
import shutil
import subprocess
from typing import NamedTuple

import pytest

from tests.share.hall import fill

_SETTINGS = (
    "user.name=Ann",
    "user.email=ann@example.org",
    "init.defaultBranch=main",
    "gc.auto=0",
    "maintenance.auto=false",
    "protocol.file.allow=always",
)


def run_git(folder, *words):
    variables = os.environ | {"GIT_CEILING_DIRECTORIES": str(folder.parent), "GIT_CONFIG_GLOBAL": os.devnull}
    command = ["git", *(word for setting in _SETTINGS for word in ("-c", setting)), *map(str, words)]
    return subprocess.run(command, cwd=folder, env=variables, capture_output=True, text=True, check=False)


def git(folder, *words):
    """Run git, which must neither fail nor complain."""
    done = run_git(folder, *words)
    assert (done.returncode, done.stderr) == (0, ""), words
    return done.stdout


def commit(folder, *names):
    fill(folder, {name: name.encode() for name in names})
    git(folder, "add", "--", *names)
    git(folder, "commit", "-qm", names[0])


def subjects(folder):
    git(folder, "fsck", "--full")
    return sorted(git(folder, "log", "--all", "--format=%s").split())


def _git_version():
    text = subprocess.run(["git", "version"], capture_output=True, text=True, check=True).stdout
    return tuple(map(int, re.findall(r"\d+", text)[:2]))


_VERSION = _git_version() if shutil.which("git") else (0, 0)
NEEDS_GIT = [
    pytest.mark.not_on_windows("has no git in these tests"),
    pytest.mark.skipif(not shutil.which("git"), reason="needs git"),
]
NEEDS_NEW_GIT = pytest.mark.skipif(_VERSION < (2, 48), reason="needs git 2.48, for reftable and relative worktrees")


class Layout(NamedTuple):
    kind: str
    place: str
    """Where people run git, relative to the shared folder."""
    refs: str = "files"

    def create(self, shared):
        """Create a repository with the commit "prices" in the shared folder."""
        options = [] if self.refs == "files" else [f"--ref-format={self.refs}"]
        source = fill(shared.with_name("source"))
        git(source, "init", "-q")
        commit(source, "prices")
        bare = ["--bare"] if self.kind.startswith("bare") else []
        main = {"bare": self.place, "bare with worktree": "shop"}.get(self.kind, "shop")
        git(source, "clone", "-q", "--no-local", *bare, *options, ".", shared / main)
        if self.kind == "submodule":
            git(shared / main, "submodule", "-q", "add", *options, source, "parts/library")
        elif self.kind.endswith("worktree"):
            relative = ["--relative-paths"] if self.kind == "relative worktree" else []
            git(shared / main, "worktree", "add", "-q", *relative, "-b", "idea", shared / self.place)

    def commit(self, shared, name):
        """Try to add a commit, and return git's result. Git may refuse if zyre moves the branch at that moment."""
        folder = shared / self.place
        if self.kind == "bare":
            clone = shared.with_name(f"clone-{shared.name}")
            if not clone.exists():
                git(fill(clone), "init", "-q")
            if (fetched := run_git(clone, "fetch", "-q", folder, "main")).returncode:
                return fetched
            git(clone, "reset", "-q", "--hard", "FETCH_HEAD")
            commit(clone, name)
            return run_git(clone, "push", "-q", folder, "main")
        fill(folder, {name: name.encode()})
        added = run_git(folder, "add", name)
        return added if added.returncode else run_git(folder, "commit", "-qm", name)


_PLACES = {
    "plain": ("plain", "shop"),
    "bare": ("bare", "shop.git"),
    "bare-without-suffix": ("bare", "repositories/shop"),
    "bare-at-the-top": ("bare", ""),
    "submodule": ("submodule", "shop/parts/library"),
    "worktree": ("worktree", "idea"),
    "relative-worktree": ("relative worktree", "idea"),
    "worktree-in-bare": ("bare with worktree", "shop/idea"),
}
LAYOUTS = [
    pytest.param(
        Layout(kind, place, refs),
        id=f"{name}-{refs}",
        marks=[NEEDS_NEW_GIT] if refs == "reftable" or kind == "relative worktree" else [],
    )
    for name, (kind, place) in _PLACES.items()
    for refs in ("files", "reftable")
]
