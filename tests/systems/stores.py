"""Writes each stored format on one system, and opens it on another. The formats are those of ``tests/damage``.

A system is given as ``python``, the words of a command that starts its Python in the project's folder. It runs
``python -m tests.systems.stores write|read FOLDER``, which prints the records of each format as JSON.
"""

import importlib
import importlib.util
import json
import logging.handlers
import shutil
import subprocess
import sys
import traceback
from collections.abc import Mapping
from pathlib import Path

from tests.support.patience import patience

PROJECT = Path(__file__).resolve().parents[2]


def write_stores(python, folder, **options):
    """Fill ``folder``, and return the records by format, as their writer reads them. Options go to ``subprocess``."""
    return _run(python, "write", folder, options)


def read_stores(python, folder, **options):
    """Return the records by format. The files stay as they were written, so several systems can read them in turn."""
    return _run(python, "read", folder, options)


def _run(python, action, folder, options):
    command = [*python, "-m", "tests.systems.stores", action, str(folder)]
    result = subprocess.run(
        command, cwd=PROJECT, input=b"", capture_output=True, timeout=patience(120), check=False, **options
    )
    assert result.returncode == 0, result.stderr.decode(errors="replace")
    return json.loads(result.stdout)


def formats():
    """The formats by name, without those that need an extra which this Python lacks."""
    found = []
    for path in sorted((PROJECT / "tests/damage").glob("*_formats.py")):
        lacks_pillow = path.stem == "review_formats" and not importlib.util.find_spec("PIL")
        if not path.stem.startswith("test_") and not lacks_pillow:
            found += importlib.import_module(f"tests.damage.{path.stem}").FORMATS
    return {str(stored): stored for stored in found if importlib.util.find_spec(stored.needs)}


def _plain(value):
    """A form for JSON that does not depend on the version of Python, or on the order in a set."""
    if isinstance(value, Mapping):
        return {repr(key): _plain(item) for key, item in value.items()}
    if isinstance(value, set | frozenset):
        return sorted(map(repr, value))
    return list(map(_plain, value)) if isinstance(value, list | tuple) else repr(value)


def _write(stored, folder):
    (folder / "used").mkdir(parents=True)
    stored.write(folder / "used")
    shutil.copytree(folder / "used", folder / "written")
    return _read(stored, folder)


def _read(stored, folder):
    """Open a new copy, because opening changes some stores. It is at the same path, which some stores contain."""
    shutil.rmtree(folder / "used")
    shutil.copytree(folder / "written", folder / "used")
    log = logging.handlers.BufferingHandler(sys.maxsize)
    logging.root.handlers = [log]
    records = _plain(stored.read(folder / "used"))
    reports = [record.getMessage() for record in log.buffer if "damaged" in record.getMessage()]
    assert not reports, reports
    assert records, "the store is empty"
    return records


def main(action, folder):
    records, failures = {}, []
    for name, stored in formats().items():
        try:
            if action == "write":
                records[name] = _write(stored, folder / name)
            elif (folder / name).exists():
                records[name] = _read(stored, folder / name)
        except Exception:
            failures.append(f"{name}: {traceback.format_exc()}")
    print(json.dumps(records))
    sys.exit("\n".join(failures) or 0)


if __name__ == "__main__":
    main(sys.argv[1], Path(sys.argv[2]).absolute())
