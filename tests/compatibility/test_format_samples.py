"""Each stored format gives the records that it gave in the release that wrote it. See samples/README.md."""

import json
import os
import tarfile

import pytest
from tests.compatibility.make_format_samples import facts
from tests.compatibility.test_samples import SAMPLES, set_clock
from tests.damage.test_all_formats import FORMATS

pytestmark = [pytest.mark.slow, pytest.mark.only_on_linux("has other modes and mount points than the samples")]


def samples():
    for path in sorted(SAMPLES.glob("*/formats.tar.xz")):
        with tarfile.open(path) as archive:
            for name, expected in json.load(archive.extractfile("expected.json")).items():
                yield pytest.param(path, name, expected, id=f"{path.parent.name}-{name}")


@pytest.mark.parametrize(("path", "name", "expected"), list(samples()))
def test_a_sample_has_all_its_records(path, name, expected, tmp_path, monkeypatch, caplog):
    (stored,) = (stored for stored in FORMATS if str(stored) == name)
    pytest.importorskip(stored.needs)
    with tarfile.open(path) as archive:
        archive.extraction_filter = getattr(tarfile, "tar_filter", None)  # Debian 12's Python has no filters
        archive.extractall(tmp_path, [file for file in archive if file.name.split("/")[0] == name])
    for file, modified in expected["files"].items():
        os.utime(tmp_path / name / file, ns=(modified, modified))
    set_clock(monkeypatch, expected["time"] + 60)
    # The end of a guest's access is a time of the uptime clock, which the sample states for the boot that wrote it.
    monkeypatch.setattr("zyre.web.pages.door.guests.downtime", lambda then, now: now.uptime - then.uptime)
    assert set(expected["facts"]) - set(facts(stored.read(tmp_path / name))) == set()
    assert "damaged" not in caplog.text
