"""A user's project with Vite, made from the manual."""

import os
import re
import shutil
import subprocess
import tarfile
from contextlib import chdir, contextmanager

import pytest
from click.testing import CliRunner

from tests.support.nodes import until
from tests.support.patience import PATIENCE
from tests.web.npm_setup import BUNDLERS, ROOT
from zyre.cli.start.npm import npm

EXAMPLE = ROOT / "examples" / "web" / "react"
VITE = ("node", BUNDLERS / "node_modules" / "vite" / "bin" / "vite.js")


def recipe(heading):
    """The files in a section of the manual, by name."""
    guides = "".join((ROOT / "docs/guides/web" / name).read_text() for name in ("react.md", "vue-and-svelte.md"))
    section = guides.split(f"\n## {heading}\n")[1].split("\n## ")[0]
    return dict(re.findall(r"(?ms)^`\./(\S+)`\n\n```\w+\n(.*?)^```", section))


def install_package(folder):
    """Unpack the file of ``zyre npm`` as npm would, which has no network here."""
    with chdir(folder), tarfile.open(CliRunner().invoke(npm, catch_exceptions=False).stdout.strip()) as archive:
        for member in archive:
            path = folder / "node_modules" / "zyre" / member.name.removeprefix("package/")
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_bytes(archive.extractfile(member).read())


class Project:
    """A copy of the example with its packages."""

    def __init__(self, parent):
        if not BUNDLERS.exists():
            pytest.skip("Vite is not installed: python -m tests.web.npm_setup")
        self.folder = shutil.copytree(EXAMPLE, parent / "lunch", ignore=shutil.ignore_patterns("node_modules", "dist"))
        self.dist, self.log = self.folder / "dist", parent / "vite.log"
        (parent / "node_modules").symlink_to(BUNDLERS / "node_modules")
        install_package(self.folder)

    def write(self, files):
        for name, text in files.items():
            (self.folder / name).write_text(text)

    def edit(self, name, old, new):
        text = (self.folder / name).read_text()
        assert old in text
        self.write({name: text.replace(old, new)})

    def run(self, *command):
        done = subprocess.run(command, cwd=self.folder, capture_output=True, text=True, timeout=3 * PATIENCE)
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout

    def build(self, *options):
        self.run(*VITE, "build", *options)

    @contextmanager
    def developing(self, url, host="127.0.0.1"):
        """Run the development server against a site, and yield the link that it prints."""
        self.edit("vite.config.ts", "zyre({", f"zyre({{ url: {url!r},")
        options = {"cwd": self.folder, "env": os.environ | {"NO_COLOR": "1"}, "stdin": subprocess.PIPE}
        with (
            self.log.open("w") as log,
            subprocess.Popen([*VITE, "--host", host], stdout=log, stderr=log, **options) as server,
        ):
            try:
                until(lambda: "zyre: " in self.log.read_text() or server.poll() is not None)
                yield re.search(r"zyre: +(\S+)", self.log.read_text())[1]
            finally:
                server.kill()
                print(self.log.read_text())
