"""The journals of earlier releases: today's version lists their inputs, and names the version that can replay them."""

import json
import lzma
from pathlib import Path

import pytest
from click.testing import CliRunner

from tests.support.releases import RELEASES
from zyre.cli import cli
from zyre.errors import DecodeError
from zyre.sim.replay import Journal, Replay

SAMPLES = Path(__file__).with_name("samples")
JOURNALS = sorted(path.relative_to(SAMPLES).as_posix() for path in SAMPLES.rglob("*.journal*"))
#: The samples of all other commits are from before 1.0.
VERSIONS = {"480f5721": "1.0.0", "b217c3594": "1.1.0"}


def unpacked(sample, folder):
    data = (SAMPLES / sample).read_bytes()
    (folder / "journal").write_bytes(lzma.decompress(data) if sample.endswith(".xz") else data)
    return folder / "journal"


def test_each_release_has_a_sample():
    assert {sample.partition("/")[0] for sample in JOURNALS} >= set(RELEASES)


@pytest.mark.parametrize("sample", JOURNALS)
def test_the_inputs_are_listed_and_the_version_is_named(sample, tmp_path):
    path, version = unpacked(sample, tmp_path), VERSIONS.get(sample.partition("/")[0], "0.1 to 0.4")
    inputs = list(Journal(path).list_inputs())
    assert {"receive_frames", "handle_timeout"} <= {each.kind for each in inputs}
    with pytest.raises(DecodeError, match=f"recorded by zyre {version},"):
        Replay(path)
    result = CliRunner().invoke(cli, ["replay", "--json", str(path)])
    *listed, summary = map(json.loads, result.stdout.splitlines())
    assert [each["input"] for each in listed] == [each.kind for each in inputs]
    assert (result.exit_code, summary["version"]) == (3, version)
    assert version in result.stderr


def test_people_see_the_calls_of_the_program_and_the_received_messages(tmp_path):
    result = CliRunner().invoke(cli, ["replay", "--inputs", str(unpacked("b47053c/journals/birth.journal", tmp_path))])
    assert result.exit_code == 0
    assert {"start", "receive_frames", "post", "stop"} <= {line.split()[1] for line in result.stdout.splitlines()}
    assert result.stderr.endswith("inputs, recorded by zyre 0.1 to 0.4\n")
