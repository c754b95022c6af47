"""The package that ``zyre npm`` writes, in Node.js, Deno and Bun, and its types."""

import json
import os
import shutil
import subprocess
from pathlib import Path

import pytest

import zyre
from tests.support.patience import PATIENCE
from tests.web.bundlers.project import install_package
from tests.web.npm_setup import TOOLS, TOOLS_SOURCE
from zyre.web import serve
from zyre.web.files.client_folder import CLIENT

pytestmark = pytest.mark.slow

MODULES = TOOLS / "node_modules"
#: Without these, the runtimes look for newer versions of themselves, and use proxies for loopback.
QUIET = {"DENO_NO_UPDATE_CHECK": "1", "DO_NOT_TRACK": "1", "NO_PROXY": "*", "no_proxy": "*"}


def run(*command, cwd):
    options = {"cwd": cwd, "env": os.environ | QUIET, "capture_output": True, "text": True, "timeout": 3 * PATIENCE}
    return subprocess.run(list(map(str, command)), check=False, **options)


@pytest.fixture(scope="module")
def project(tmp_path_factory):
    """A folder in which the package is installed."""
    if installed := os.environ.get("ZYRE_TEST_NPM_PROJECT"):  # by `make release`
        return Path(shutil.copy(TOOLS_SOURCE / "program.js", installed)).parent
    if not MODULES.exists():
        pytest.skip("the packages from npm are not installed: python -m tests.web.npm_setup")
    folder = shutil.copytree(TOOLS_SOURCE, tmp_path_factory.mktemp("npm") / "project")
    (folder / "package.json").write_text('{"type": "module", "dependencies": {"zyre": "*"}}')
    install_package(folder)
    return folder


def runtime(name, project):
    """The command that runs a script."""
    if name == "node":
        return ["node"]
    for program in sorted(MODULES.glob("@deno/*/deno" if name == "deno" else "@oven/*/bin/bun")):
        try:
            if run(program, "--version", cwd=project).returncode == 0:
                return [program, "run", *["--allow-net", "--allow-env"] * (name == "deno")]
        except OSError:  # it was built for another C library
            continue
    return pytest.skip(f"npm has no {name} that runs on this computer")


@pytest.mark.parametrize("name", ["node", "deno", "bun"])
def test_a_program_uses_the_stores_and_ends(node, project, tmp_path, name):
    node.service("echo")(lambda request: request.content[0])
    node.state("CLASS")["scene"] = 1
    with serve(node, groups=["CLASS"], files=tmp_path / "inbox", functions=["echo"]) as site:
        done = run(*runtime(name, project), "program.js", site.url, cwd=project)
        assert done.returncode == 0, done.stderr
        assert json.loads(done.stdout) == [{"scene": 2}, "robot", "note.txt", [255], "value"]
        refused = run(*runtime(name, project), "program.js", site.url + "x", cwd=project)
        assert (refused.returncode, "This link is not valid" in refused.stderr) == (1, True)
    assert node.state("CLASS").counter("runs").value == 1
    assert node.eventlog("CLASS").read().get(PATIENCE).json() == "was here"
    assert (tmp_path / "inbox" / "note.txt").read_text() == "hello"


def test_the_types_accept_programs_and_find_mistakes(project):
    for name in ("zyre.d.ts", "page.d.ts"):  # beside a page
        shutil.copy(CLIENT / name, project)
    options = ("--noEmit", "--strict", "--module", "nodenext", "--target", "es2022")
    done = run("node", MODULES / "typescript" / "bin" / "tsc", *options, "types.ts", "page.d.ts", cwd=project)
    assert done.returncode == 0, done.stdout + done.stderr


def test_the_package_has_the_version_and_the_licence_of_the_project(project):
    package = project / "node_modules" / "zyre"
    assert json.loads((package / "package.json").read_text())["version"] == zyre.__version__
    assert "Mozilla Public License" in (package / "LICENSE").read_text()
    assert "ISC License" in (package / "LICENSE-icons.txt").read_text()
