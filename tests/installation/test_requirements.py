"""The markers in pyproject.toml. `make wheels` compares them with the package index."""

import platform
import re
import sys
import sysconfig

import pytest
from packaging.requirements import Requirement

from tests.installation.computers import USUAL
from tests.installation.environments import ROOT
from tests.installation.requirements import BUILD_HOOK, PROJECT, PYTHONS, README_EXTRAS, Interpreter, requirements_of


def names(extras, interpreter):
    return {requirement.name for requirement in requirements_of(extras, interpreter)}


@pytest.mark.only_on_linux("has other machines")
@pytest.mark.parametrize(
    ("bits", "is_free_threaded", "left_out"),
    [
        (64, False, set()),
        (64, True, {"pycrdt"}),
        (32, False, {"cryptography", "pillow", "pillow-heif", "spake2"}),
    ],
)
def test_the_build_leaves_out_what_pip_would_try_to_compile(monkeypatch, bits, is_free_threaded, left_out):
    def installed(lines):
        return {one.name for one in map(Requirement, lines) if one.marker is None or one.marker.evaluate()}

    monkeypatch.setattr(platform, "machine", lambda: "aarch64")
    monkeypatch.setattr(sys, "maxsize", 2 ** (bits - 1) - 1)
    monkeypatch.setattr(sysconfig, "get_config_var", {"Py_GIL_DISABLED": is_free_threaded}.get)
    required, web = [*PROJECT["dependencies"]], [*PROJECT["optional-dependencies"]["web"]]
    written = required + web
    BUILD_HOOK.CorrectMarkers().update({"dependencies": required, "optional-dependencies": {"web": web}})
    assert installed(written) - installed(required + web) == left_out


def test_usual_computers_can_pair_without_an_extra():
    for computer in USUAL:
        assert names([], computer.interpreter) >= {"cryptography", "spake2"}, computer


def test_usual_computers_get_every_feature_of_the_guides_for_hosts():
    listed = (line for extra in ("web", "share", "compression") for line in PROJECT["optional-dependencies"][extra])
    wanted = {Requirement(line).name for line in listed} - {"zyre"}
    for computer in USUAL:
        installed = names(README_EXTRAS, computer.interpreter)
        assert installed >= wanted | names(["security", "documents"], computer.interpreter), computer


def test_an_unknown_computer_does_without_the_compiled_packages_of_the_extras():
    unknown, usual = Interpreter(PYTHONS[0], "freebsd15", "amd64"), USUAL[0].interpreter
    compiled = {"cryptography", "pillow", "pillow-heif", "pycrdt", "pyfastcdc", "pypdfium2", "spake2", "watchfiles"}
    assert names(README_EXTRAS, usual) - names(README_EXTRAS, unknown) == compiled


def test_the_manual_and_the_workflow_name_the_same_pythons_and_extras():
    for page in ("README.md", "docs/guides/install.md", "docs/reference/installation.md"):
        text = (ROOT / page).read_text("utf-8")
        assert set(re.findall(r"Python (3\.\d+) (?:or|to) (3\.\d+)", text)) == {(PYTHONS[0], PYTHONS[-1])}, page
        assert f"[{','.join(README_EXTRAS)}]" in text
    assert f'"{PYTHONS[-1]}"' in (ROOT / ".github/workflows/tests.yml").read_text()
