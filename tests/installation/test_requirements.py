"""The markers in pyproject.toml. `make wheels` compares them with the package index."""

import re

from packaging.requirements import Requirement

from tests.installation.computers import OTHERS, USUAL
from tests.installation.environments import ROOT
from tests.installation.requirements import PROJECT, PYTHONS, README_EXTRAS, requirements_of
from zyre.support.system.wheels import Interpreter

REQUIREMENTS = [Requirement(line) for lines in PROJECT["optional-dependencies"].values() for line in lines]


def names(extras, interpreter):
    return {requirement.name for requirement in requirements_of(extras, interpreter)}


def test_zyre_evaluates_its_markers_as_pip_does():
    for computer in (computer for computer in (*USUAL, *OTHERS) if not computer.interpreter.is_free_threaded):
        for one in (one for one in REQUIREMENTS if one.marker):
            assert computer.interpreter.gets(one.name, str(one.marker)) == one.marker.evaluate(computer.markers), one


def test_usual_computers_get_every_feature_of_the_guides_for_hosts():
    listed = (line for extra in ("web", "share", "compression") for line in PROJECT["optional-dependencies"][extra])
    wanted = {Requirement(line).name for line in listed} - {"zyre", "backports.zstd"}
    for computer in USUAL:
        installed = names(README_EXTRAS, computer.interpreter)
        assert installed >= wanted | names(["security", "documents"], computer.interpreter), computer


def test_an_unknown_computer_does_without_the_compiled_packages_of_the_extras():
    unknown, usual = Interpreter(PYTHONS[0], "freebsd15", "amd64"), USUAL[0].interpreter
    assert names(README_EXTRAS, usual) - names(README_EXTRAS, unknown) == {
        *("backports.zstd", "cryptography", "pillow", "pillow-heif", "pycrdt", "pyfastcdc", "pypdfium2", "spake2"),
        "watchfiles",
    }


def test_the_manual_and_the_workflow_name_the_same_pythons_and_extras():
    for page in ("README.md", "docs/guides/install.md", "docs/reference/installation.md"):
        text = (ROOT / page).read_text("utf-8")
        assert set(re.findall(r"Python (3\.\d+) to (3\.\d+)", text)) == {(PYTHONS[0], PYTHONS[-1])}, page
        assert f"[{','.join(README_EXTRAS)}]" in text
    assert f'"{PYTHONS[-1]}"' in (ROOT / ".github/workflows/tests.yml").read_text()
