"""Holes stay holes, and a local copy is never more open than its original."""

import os
import random
from io import FileIO

import pytest

from tests.support.disk import needs_modes
from zyre.support.disk import holes
from zyre.support.disk.file_attributes import copy_file
from zyre.support.disk.holes import copy_content, write_sparse

MIB = 1 << 20


@pytest.mark.parametrize("seed", range(20))
def test_skipping_zeros_changes_no_content(tmp_path, seed):
    chance = random.Random(seed)
    lengths = [chance.choice((1, 4095, 4096, 4097, 20_000)) for _ in range(12)]
    data = b"".join(chance.choice((bytes, chance.randbytes))(length) for length in lengths)
    cut = chance.randrange(len(data))
    with FileIO(tmp_path / "file", "w") as file:
        write_sparse(file, cut, data[cut:])
        write_sparse(file, 0, memoryview(data)[:cut])
        file.truncate(len(data))
    copy_content(tmp_path / "file", tmp_path / "copy")
    assert (tmp_path / "file").read_bytes() == (tmp_path / "copy").read_bytes() == data


@needs_modes
def test_a_copy_is_private_until_it_is_complete(tmp_path, monkeypatch):
    modes = []
    monkeypatch.setattr(holes, "write_sparse", lambda file, *_: modes.append(os.fstat(file.fileno()).st_mode & 0o777))
    for name, mode in (("key", 0o640), ("copy", 0o666)):
        (tmp_path / name).write_bytes(b"1")
        (tmp_path / name).chmod(mode)
    copy_file(tmp_path / "key", tmp_path / "copy")
    assert (modes, (tmp_path / "copy").stat().st_mode & 0o777) == ([0o600], 0o640)
