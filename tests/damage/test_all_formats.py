"""Every stored format notices damage, and loses only the damaged records. Files with secrets are private."""

import importlib
import os
from pathlib import Path

import pytest

from tests.damage.frame import KINDS, faults_of
from tests.support.disk import needs_modes

HERE = Path(__file__).parent
MODULES = sorted(path.stem for path in HERE.glob("*_formats.py") if not path.stem.startswith("test_"))
FORMATS = [stored for name in MODULES for stored in importlib.import_module(f"tests.damage.{name}").FORMATS]
MANY = pytest.param(500, marks=[pytest.mark.slow, pytest.mark.full, pytest.mark.timeout(3600)])
#: zyre only reads these files, or writes them as drafts for a person.
TYPED_BY_PEOPLE = {"scenario"}


def test_each_format_of_the_manual_is_damaged_here():
    page = (HERE.parents[1] / "docs/reference/compatibility.md").read_text("utf-8")
    section = page.partition("## Stored formats")[2].partition("\n## ")[0]
    _, *rows = (line.split("|")[1].strip() for line in section.splitlines() if line.startswith("| "))
    assert set(rows) == {stored.row for stored in FORMATS} | TYPED_BY_PEOPLE


@pytest.mark.parametrize("count", [len(KINDS), MANY])
@pytest.mark.parametrize("stored", FORMATS, ids=str)
def test_damage_is_reported_and_changes_nothing(stored, count, tmp_path, caplog):
    pytest.importorskip(stored.needs)
    faults = faults_of(stored, count, tmp_path, caplog)
    assert not faults, f"{len(faults)} of {count}:\n" + "\n".join(faults[:12])


@pytest.mark.slow
@pytest.mark.parametrize("stored", [stored for stored in FORMATS if stored.is_secret], ids=str)
@needs_modes
def test_secrets_are_private_in_any_folder(stored, tmp_path):
    pytest.importorskip(stored.needs)
    tmp_path.chmod(0o777)
    umask = os.umask(0)
    try:
        stored.write(tmp_path)
    finally:
        os.umask(umask)
    assert {path.stat().st_mode & 0o777 for path in stored.paths(tmp_path)} == {0o600}
