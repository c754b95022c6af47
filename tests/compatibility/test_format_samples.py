"""Each stored format gives the records that it gave in the release that wrote it. See samples/README.md."""

import json
import os
import re
import tarfile

import pytest

from tests.compatibility.make_format_samples import facts
from tests.compatibility.test_samples import SAMPLES, samples_of, set_clock
from tests.damage.test_all_formats import FORMATS
from tests.support.releases import LAST, RELEASES, ROOT, released

pytestmark = [pytest.mark.slow, pytest.mark.only_on_linux("has other modes and mount points than the samples")]

#: The commit of each version, from the table of versions.
COMMITS = dict(
    re.findall(r"(?m)^\| ([\d.]+) \| `(\w+)` \|", (ROOT / "docs/reference/compatibility.md").read_text("utf-8"))
)
#: The samples of the formats that the archive lacks.
ELSEWHERE = {
    "partial files": lambda: SAMPLES.glob(f"{LAST}/services/partial/inbox/.zyre-*.json"),  # test_service_samples.py
    "scenario": lambda: released(LAST).glob("examples/scenarios/*.toml"),  # test_released_manual.py
}
#: Only its own version replays a journal; see test_journal_samples.py. Pairing has replaced the approvals of folders;
#: test_service_samples.py shares a folder that still has them.
NOT_READ = {"journal", "known_computers", "known_computers_secret"}
#: Pairing has also replaced the link of notes, and the secret of a household. The file with that secret still works as
#: ZYRE_SECRET_FILE; see test_page_samples.py.
UNUSED = {
    "data_of_ready_pages_notes": ("/base/link = ",),
    "household": ("/secret = ",),
    "household_earlier": ("/secret = ",),
}


def released_rows(page, heading):
    """The rows in a table of formats, without those whose last cell names a version that is not released yet."""
    section = (
        (ROOT / "docs/reference" / page).read_text("utf-8").partition(f"\n## {heading}\n")[2].partition("\n## ")[0]
    )
    _, *rows = ([cell.strip() for cell in line.split("|")[1:-1]] for line in re.findall(r"(?m)^\| .*", section))
    versions = {*COMMITS, *(version.removesuffix(".0") for version in COMMITS)}
    return [row for row in rows if re.match(r"[\d.]+", row[-1])[0] in versions]


def first_lines(path):
    with tarfile.open(path) as archive:
        return {archive.extractfile(file).readline().strip() for file in archive if file.isfile()}


def test_each_release_has_a_version():
    assert tuple(COMMITS.values()) == RELEASES


def test_each_format_of_the_manual_has_a_sample_of_the_last_release():
    rows = {name for name, _, _ in released_rows("compatibility.md", "Stored formats")}
    with tarfile.open(SAMPLES / LAST / "formats.tar.xz") as archive:
        sampled = {stored.row for stored in FORMATS if str(stored) in archive.getnames()}
    assert rows == sampled | {row for row, find in ELSEWHERE.items() if list(find())}


def test_each_file_of_a_site_has_a_sample_of_the_last_release():
    titles = {title.strip("`") for _, title, _ in released_rows("protocol/file-layouts.md", "Sites")}
    sampled = set().union(*map(first_lines, (SAMPLES / LAST).rglob("*.tar.xz")))
    assert "zyre lineage 1" in titles
    assert {title for title in titles if title.encode() not in sampled} == set()


def samples():
    for sample in samples_of("formats.tar.xz"):
        with tarfile.open(path := SAMPLES / sample) as archive:
            for name, expected in json.load(archive.extractfile("expected.json")).items():
                if name not in NOT_READ:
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
    if name == "data_of_a_site_private":  # without a store, a private page keeps its tag only under one host name
        monkeypatch.setattr("zyre.web.site.group_tag.lasting_host_id", lambda: "sample")
    # The samples name each value by its field in the source of that release. The field "mark" is now "fingerprint",
    # and "ties" is "matches".
    wanted = {fact.replace("/present/mark = ", "/present/fingerprint = ") for fact in expected["facts"]}
    wanted = {fact.replace("/base/ties", "/base/matches") for fact in wanted}
    wanted = {fact for fact in wanted if not fact.startswith(UNUSED.get(name, ()))}
    assert wanted - set(facts(stored.read(tmp_path / name))) == set()
    assert "damaged" not in caplog.text
