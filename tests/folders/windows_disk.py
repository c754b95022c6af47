"""Gives a disk two properties of Windows, unless it has them: it ignores case, and open files cannot be changed."""

import builtins
import errno
import os
from contextlib import contextmanager
from types import SimpleNamespace

import pytest

from zyre.support.disk import busy_files


def ignore_case(root, monkeypatch):
    """Let all calls find the files below ``root`` in any case."""
    if root.with_name(root.name.swapcase()).exists():
        return
    listdir = os.listdir

    def found(path):
        if not str(path).startswith(f"{root}/"):
            return path
        folder, name = os.path.split(path)
        folder = found(folder)
        try:
            name = next((one for one in listdir(folder) if one.lower() == name.lower()), name)
        except OSError:
            pass
        return os.path.join(folder, name)

    def with_one(call):
        return lambda path, *more, **options: call(found(path), *more, **options)

    def with_two(call):
        def moved(source, target):
            source, existing = found(source), found(target)
            call(source, existing)
            rename(existing, os.path.join(os.path.dirname(existing), os.path.basename(target)))

        return moved

    rename = os.rename
    monkeypatch.setattr(builtins, "open", with_one(open))
    for name in ("stat", "lstat", "open", "listdir", "scandir", "mkdir", "rmdir", "unlink"):
        monkeypatch.setattr(os, name, with_one(getattr(os, name)))
    for name in ("rename", "replace", "link"):
        monkeypatch.setattr(os, name, with_two(getattr(os, name)))


@contextmanager
def held_open(path, *, attempts=None):
    """A program has the file open: to the end of the block, or for a number of attempts to change it."""
    pauses = []

    def pause(seconds):
        pauses.append(seconds)
        if len(pauses) == attempts:
            file.close()

    def refusing(call):
        def change(*paths):
            if file.closed or str(path) not in map(str, paths):
                return call(*paths)
            error = PermissionError(errno.EACCES, "Access is denied")
            error.winerror = 32 if str(paths[0]) == str(path) else 5
            raise error

        return change

    with open(path, "rb") as file, pytest.MonkeyPatch.context() as patch:
        patch.setattr(busy_files, "time", SimpleNamespace(sleep=pause))
        if os.name != "nt":
            patch.setattr(busy_files, "sys", SimpleNamespace(platform="win32"))
            for name in ("rename", "replace", "unlink"):
                patch.setattr(os, name, refusing(getattr(os, name)))
        yield
