"""New browser code is linted, formatted and typed, and lies in modules."""

import json
import os
import shutil
import subprocess
import sys

import pytest

from tests.house.browser_code import SHARED, TIMEOUT, TOOLS, exempt_files, inline_code, lint, types
from tests.house.checks import ROOT

#: Only files of this release may be exempt.
RELEASE = "0dfd30be"
PAGE = "src/zyre/web/pages/camera"
GOOD = """import { make } from "./page.js";
import { withoutPlace } from "./zyre-photos.js";

/** @param {File} photo */
export async function caption(photo) {
  const { name } = await withoutPlace(photo);
  return make("p", {}, name, ...document.querySelectorAll("time"));
}
"""


def write(root, name, text):
    (root / name).parent.mkdir(parents=True, exist_ok=True)
    (root / name).write_text(text)


@pytest.fixture
def project(tmp_path):
    """A copy of the settings and the ready pages."""
    if not TOOLS.exists() and not os.environ.get("CI"):
        pytest.skip("Biome and tsc are not installed: make test-peers")
    shutil.copytree(ROOT / SHARED.parent, tmp_path / SHARED.parent, ignore=shutil.ignore_patterns("*.py", "*.pyc"))
    for name in ("biome.json", "tsconfig.base.json", ".gitignore"):
        shutil.copy(ROOT / name, tmp_path)
    (tmp_path / "node_modules").mkdir()
    (tmp_path / "node_modules" / "@types").symlink_to(TOOLS.parent / "@types")
    return tmp_path


def test_the_list_names_only_existing_files():
    assert [name for name in exempt_files(ROOT) if not (ROOT / name).is_file()] == []


@pytest.mark.not_under_wine("has no git")
def test_the_list_gets_no_new_files():
    command = ["git", "ls-tree", "-r", "--name-only", RELEASE]
    try:
        released = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=True).stdout.splitlines()
    except OSError, subprocess.CalledProcessError:
        pytest.skip("needs the history of the repository")
    moved = {name.replace("src/zyre/web/pages/shared/", f"{SHARED.as_posix()}/") for name in released}
    assert set(exempt_files(ROOT)) - moved == set()


def test_the_tools_are_pinned_without_a_registry():
    packages = json.loads((ROOT / "package-lock.json").read_text("utf-8"))["packages"]
    for name, version in json.loads((ROOT / "package.json").read_text("utf-8"))["devDependencies"].items():
        assert packages[f"node_modules/{name}"]["version"] == version
    assert [name for name, package in packages.items() if "resolved" in package] == []


def test_new_html_has_no_code():
    assert inline_code(ROOT) == []


@pytest.mark.parametrize(
    ("name", "html", "complaints"),
    [
        ("src/a.html", '<script type="module" src="a.js"></script><script type="importmap">{}</script>', 0),
        ("src/a.html", '<script type="module">start()</script>', 1),
        ("src/a.html", '<script src="a.js"></script>', 1),
        ("tests/a.htm", "<button onClick=start()><a href=' JavaScript:start()'>", 2),
        ("src/zyre/web/pages/household/index.html", "<script>start()</script>", 0),
        ("node_modules/a.html", "<script>start()</script>", 0),
        ("examples/a.html", "<script>start()</script>", 0),
        ("examples/a.html", '<script type="module" src="a.js"></script><script>start()</script>', 1),
    ],
)
def test_code_in_html_is_reported(tmp_path, name, html, complaints):
    shutil.copy(ROOT / "biome.json", tmp_path)
    write(tmp_path, "examples/a.js", "")
    write(tmp_path, name, html)
    assert len(inline_code(tmp_path)) == complaints


@pytest.mark.full
def test_good_files_pass_although_they_import_exempt_ones(project):
    write(project, f"{PAGE}/caption.js", GOOD)
    write(project, f"{PAGE}/caption-worker.js", "export const reader = new FileReaderSync();\n")
    write(project, "tests/untyped.js", "export const same = (value) => value;\n")
    write(project, ".venv/installed.js", "debugger")
    assert (lint(project), types(project)) == ("", "")


@pytest.mark.full
def test_errors_and_layout_are_reported_in_every_folder(project):
    names = ["root.js", "tests/web/javascript/new.mjs", "examples/new.cjs", f"{SHARED}/zyre-new.js"]
    for name in names:
        write(project, name, "debugger;\n")
    write(project, "bench/squeezed.js", "export const a=1,b=2\n")
    report = lint(project)
    assert [name for name in names if f"{name}:1:1 lint/suspicious/noDebugger" not in report] == []
    assert "bench/squeezed.js format" in report


@pytest.mark.full
def test_a_warning_fails_the_command(project):
    write(project, "tests/new.js", 'import { unused } from "./other.js";\n')
    command = [sys.executable, "-m", "tests.house.browser_code", "lint"]
    environment = os.environ | {"PYTHONPATH": str(ROOT)}
    done = subprocess.run(command, cwd=project, env=environment, capture_output=True, text=True, timeout=TIMEOUT)
    assert done.returncode == 1
    assert "Found 1 warning" in done.stderr


@pytest.mark.full
def test_wrong_and_missing_types_are_reported_only_in_new_files(project):
    bad = {
        "no-jsdoc.js": GOOD.replace("/** @param {File} photo */", ""),
        "wrong-argument.js": GOOD.replace('make("p"', "make(5"),
        "wrong-import.js": GOOD.replace("withoutPlace", "withoutPlaces"),
        "of-another-page.js": 'export * from "./keep.js";',
        "maybe-null.mjs": 'document.querySelector("p").remove();',
    }
    for name, text in bad.items():
        write(project, f"{PAGE}/{name}", text)
    # A syntax error in an exempt file would keep tsc from checking any types.
    exempt = [name for name in exempt_files(project) if name.startswith("src/") and name.endswith(".js")]
    write(project, f"{PAGE}/all.js", "".join(f'import "../../../../../{name}";\n' for name in exempt))
    reported = {line.partition("(")[0] for line in types(project).splitlines() if not line.startswith(" ")}
    assert reported == {f"{PAGE}/{name}" for name in bad}
