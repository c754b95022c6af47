"""Checks the browser code below the current folder: ``python -m tests.house.browser_code lint|types``.

All checks leave out the files that biome.json lists with a "!"; see docs/contributors/browser-code.md.
"""

import json
import os
import re
import subprocess
import sys
import tempfile
from collections import defaultdict
from html.parser import HTMLParser
from pathlib import Path

from tests.house.checks import ROOT

TOOLS = ROOT / "node_modules" / ".bin"
SHARED = Path("src/zyre/web/client")
SCRIPTS = (".js", ".mjs", ".cjs", ".jsx", ".ts", ".mts", ".cts", ".tsx")
#: Folders with installed or built files, besides virtual environments.
GENERATED = {".git", ".cache", ".hypothesis", ".mypy_cache", "__pycache__", "build", "dist", "node_modules"}
#: Types of script elements that contain data, not code.
DATA_TYPES = ("importmap", "application/json", "application/ld+json")
#: Seconds after which a tool counts as hanging.
TIMEOUT = 300


def exempt_files(root):
    patterns = json.loads((root / "biome.json").read_text("utf-8"))["files"]["includes"]
    return [pattern.removeprefix("!") for pattern in patterns if pattern.startswith("!")]


def checked_files(root, endings):
    """All files with these endings that are not exempt, relative to the root."""
    found = set()
    for folder, inner, names in os.walk(root):
        inner[:] = [name for name in inner if name not in GENERATED and not Path(folder, name, "pyvenv.cfg").exists()]
        found.update(Path(folder, name).relative_to(root) for name in names if name.lower().endswith(endings))
    return sorted(found - set(map(Path, exempt_files(root))))


def lint(root):
    """Complaints of Biome's linter and formatter."""
    return _run(root, "biome", "ci", "--error-on-warnings", "--colors=off")


def types(root):
    """Complaints of tsc about the scripts in src."""
    programs = defaultdict(list)
    for path in checked_files(root, SCRIPTS):
        if path.is_relative_to("src"):
            library = "webworker" if path.stem.endswith("worker") else "dom"
            programs[path.parent, library].append(path)
    reports = [_run_tsc(root, folder, library, files) for (folder, library), files in programs.items()]
    # tsc has no option to use the types of an imported script without checking it. Indented lines continue an error.
    errors = [error for report in reports for error in re.split(r"(?m)^(?=\S)", report)]
    exempt = tuple(f"{name}(" for name in exempt_files(root))
    return "".join(dict.fromkeys(error for error in errors if not error.startswith(exempt)))


def _run_tsc(root, folder, library, files):
    settings = {
        "extends": str(root / "tsconfig.base.json"),
        "files": [str(root / path) for path in files],
        "compilerOptions": {
            "lib": ["es2023", library],
            "rootDirs": [str(root / folder), str(root / SHARED)],  # the server puts the shared files beside each page
        },
    }
    with tempfile.TemporaryDirectory() as project:
        Path(project, "tsconfig.json").write_text(json.dumps(settings))
        return _run(root, "tsc", "--project", project, "--pretty", "false")


def _run(root, tool, *arguments):
    """The output of a tool that fails, or an empty text."""
    done = subprocess.run([TOOLS / tool, *arguments], cwd=root, capture_output=True, text=True, timeout=TIMEOUT)
    if done.returncode == 0:
        return ""
    return done.stdout + done.stderr or f"{tool} has ended with exit code {done.returncode}\n"


def inline_code(root):
    """Complaints about code in HTML files, which neither Biome nor tsc would see."""
    complaints = []
    for path in checked_files(root, (".html", ".htm")):
        finder = _CodeFinder()
        finder.feed((root / path).read_text("utf-8"))
        has_own_scripts = any((root / path.parent / source).is_file() for source in finder.sources)
        if has_own_scripts or not path.is_relative_to("examples"):
            complaints += [f'{path}:{finding}: use <script type="module" src="...">' for finding in finder.findings]
    return complaints


class _CodeFinder(HTMLParser):
    def __init__(self):
        super().__init__()
        self.findings = []
        self.sources = []

    def handle_starttag(self, tag, attrs):
        attributes = {name: value or "" for name, value in attrs}
        if tag == "script":
            self._check_script(attributes.get("type"), attributes.get("src"))
        for name, value in attributes.items():
            if name.startswith("on") or value.strip().lower().startswith("javascript:"):
                self._report(f"code in the attribute {name}")

    def _check_script(self, kind, source):
        if source:
            self.sources.append(source)
            if kind != "module":
                self._report("a script that is no module")
        elif kind not in DATA_TYPES:
            self._report("an inline script")

    def _report(self, finding):
        self.findings.append(f"{self.getpos()[0]}: {finding}")


if __name__ == "__main__":
    check = {"lint": lint, "types": types}[sys.argv[1]]
    sys.exit(check(Path.cwd()) or None)
