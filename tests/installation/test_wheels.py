"""The check of wheels finds what pip would compile. A folder stands in for the package index."""

import os
import sys
import zipfile

import pytest
from packaging.requirements import Requirement

from tests.installation.computers import USUAL
from tests.installation.wheels import Index, compiled_on

pytestmark = pytest.mark.full

INTEL_MAC = next(computer for computer in USUAL if computer.platforms == ("macosx_13_0_x86_64",))
FOR_THAT_MAC = "cp311-abi3-macosx_10_15_x86_64"
FOR_LINUX = "cp311-abi3-manylinux_2_17_x86_64"


def add_release(folder, name, version, tag, *requirements):
    (folder / f"{name}-{version}.tar.gz").touch()
    lines = ["Metadata-Version: 2.1", f"Name: {name}", f"Version: {version}"]
    lines += [f"Requires-Dist: {requirement}" for requirement in requirements]
    with zipfile.ZipFile(folder / f"{name}-{version}-{tag}.whl", "w") as wheel:
        wheel.writestr(f"{name}-{version}.dist-info/METADATA", "\n".join(lines))
        wheel.writestr(f"{name}-{version}.dist-info/WHEEL", f"Wheel-Version: 1.0\nTag: {tag}")


def test_indirect_requirements_and_newer_sources_are_found(tmp_path, monkeypatch):
    monkeypatch.setenv("PIP_CONFIG_FILE", os.devnull)
    monkeypatch.setenv("PIP_NO_INDEX", "yes")
    monkeypatch.setenv("PIP_FIND_LINKS", str(tmp_path))
    below = ("dropped", "formacs; sys_platform == 'darwin'", "forlinux; sys_platform == 'linux'")
    add_release(tmp_path, "plain", "1", "py3-none-any", *below)
    add_release(tmp_path, "dropped", "1", FOR_THAT_MAC)
    add_release(tmp_path, "dropped", "2", FOR_LINUX)
    add_release(tmp_path, "formacs", "1", FOR_LINUX)
    index = Index(sys.executable)
    assert list(compiled_on(INTEL_MAC, [Requirement("plain")], index)) == [
        "dropped 2 has no wheel; the last one is of 1",
        "formacs has no wheel",
    ]
    assert list(compiled_on(INTEL_MAC, [Requirement("dropped<2")], index)) == []
