"""Make one archive with a sample of each format in tests/damage, and with the records that were read from it.

PYTHONPATH=CHECKOUT/src:CHECKOUT unshare -rn sh -c 'ip link set lo up; python make_format_samples.py formats.tar.xz'
"""

import dataclasses
import json
import sys
import tarfile
import tempfile
import time
from collections.abc import Mapping
from hashlib import sha256
from pathlib import Path

from tests.damage.test_all_formats import FORMATS


def facts(value, path=""):
    """One line for each plain value in the records, so that a later version may add fields."""
    if dataclasses.is_dataclass(value):
        value = {field.name: getattr(value, field.name) for field in dataclasses.fields(value)}
    elif hasattr(value, "_asdict"):
        value = value._asdict()
    elif isinstance(value, set | frozenset):
        value = dict.fromkeys(value)
    elif isinstance(value, list | tuple):
        value = dict(enumerate(value))
    if value and isinstance(value, Mapping):
        return [line for key, item in value.items() for line in facts(item, f"{path}/{key}")]
    return [f"{path} = {sha256(value).hexdigest() if isinstance(value, bytes) else value}"]


def without_owner(member):
    return member.replace(uid=0, gid=0, uname="", gname="", deep=False)


def main(target):
    expected = {}
    with tempfile.TemporaryDirectory() as scratch, tarfile.open(target, "x:xz") as archive:
        for stored in FORMATS:
            if stored.row == "partial files":  # megabytes of noise; make_service_samples.py has a small sample
                continue
            (folder := Path(scratch, str(stored))).mkdir()
            stored.write(folder)
            archive.add(folder, folder.name, filter=without_owner)
            # tarfile rounds the times of files, by which FILEMQ recognises them.
            times = {str(path.relative_to(folder)): path.stat().st_mtime_ns for path in folder.rglob("*")}
            expected[folder.name] = {"time": time.time(), "files": times, "facts": facts(stored.read(folder))}
        (path := Path(scratch, "expected.json")).write_text(json.dumps(expected, indent=1))
        archive.add(path, path.name, filter=without_owner)


if __name__ == "__main__":
    main(sys.argv[1])
