"""``zyre npm``: write the JavaScript modules of this installation as a package for npm."""

from __future__ import annotations

import gzip
import hashlib
import io
import tarfile
from collections.abc import Iterator
from importlib.metadata import distributions
from pathlib import Path
from typing import Final

import click

import zyre
from zyre.cli.common.options import json_option
from zyre.cli.common.output import make_output
from zyre.support.disk.syncing import write_file
from zyre.support.folders.walk import files_in

__all__ = ["npm"]

#: The folder of the JavaScript modules. The path is built here, not imported from ``zyre.web``, so that the command
#: works without the optional web packages.
_MODULES: Final = Path(zyre.__file__).parent / "web" / "client"


def _contents() -> Iterator[tuple[str, bytes]]:
    for path in sorted(files_in(_MODULES, ".js", ".ts", ".css", ".json", ".txt", is_deep=True)):
        yield path.relative_to(_MODULES).as_posix(), path.read_bytes()
    installed = next(iter(distributions(name="zyre")), None)  # None if the code runs from PYTHONPATH
    if installed is not None and (licence := installed.read_text("licenses/LICENSE")):
        yield "LICENSE", licence.encode()


def _archive() -> bytes:
    """Return the npm package as a tar file. It has no timestamps or owners, so that the same modules always give the
    same bytes."""
    buffer = io.BytesIO()
    with tarfile.open(fileobj=buffer, mode="w") as archive:
        for name, content in _contents():
            entry = tarfile.TarInfo(f"package/{name}")
            entry.size = len(content)
            archive.addfile(entry, io.BytesIO(content))
    return buffer.getvalue()


@click.command()
@json_option
def npm(as_json: bool) -> None:
    """Write the JavaScript package into this folder, and print the path of its file.

    It is for pages with Vite, React, Vue or Svelte, and for Node.js, Deno and Bun. It is in no registry, so keep the
    file with your project. Install it with:

    npm install "$(zyre npm)"
    """
    package = gzip.compress(_archive(), mtime=0)
    # npm's lock files and caches identify a package file by its name, so put a hash of the content into the name.
    name = f"zyre-{zyre.__version__}-{hashlib.sha256(package).hexdigest()[:8]}.tgz"
    try:
        write_file(Path(name), package, private=False)
    except OSError as error:
        raise zyre.UsageError(f"cannot write {name}: {error.strerror}. Run this in your project's folder") from None
    make_output(as_json).result("package", f"./{name}", path=f"./{name}")
