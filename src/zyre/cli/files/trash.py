"""``zyre trash``: list and restore the files that other nodes have deleted or replaced."""

from __future__ import annotations

import os
import re
import time
from collections import Counter
from datetime import datetime
from pathlib import Path
from typing import Final

import click

from zyre.cli.common.errors_and_exit_codes import NoResult, SystemFailure
from zyre.cli.common.options import UserPath, json_option
from zyre.cli.common.output import Output, counted, make_output
from zyre.cli.common.progress import readable
from zyre.cli.common.terminal import warn
from zyre.files import Trash, TrashedFile
from zyre.files.trash.nesting import own_batches
from zyre.support.system.dates import local_time

__all__ = ["trash"]

_UNITS: Final = {"s": 1, "m": 60, "min": 60, "h": 3600, "d": 86400}


def _moment(context: click.Context, parameter: click.Parameter, text: str | None) -> float | None:
    if text is None:
        return None
    ago = re.fullmatch(r"(\d{1,9}(?:\.\d+)?) ?(s|min|m|h|d)", "1d" if text.lower() == "yesterday" else text.lower())
    try:
        return time.time() - float(ago[1]) * _UNITS[ago[2]] if ago else datetime.fromisoformat(text).timestamp()
    except ValueError, OverflowError, OSError:
        raise click.BadParameter(f"{text!r} is no time, such as yesterday, 2h, 3d or '2026-05-01 14:30'") from None


@click.command()
@click.argument("path", type=UserPath(), default=".")
@click.option("--restore", is_flag=True, help="Bring back this file, or the deleted files of this folder.")
@click.option(
    "--as-of", callback=_moment, metavar="TIME", help="Restore the versions of yesterday, 2h, 3d or '2026-05-01 14:30'."
)
@click.option("--version", type=click.IntRange(1), metavar="N", help="Restore this version of a file; 1 is the latest.")
@click.option("--to", type=UserPath(file_okay=False), metavar="DIR", help="Restore copies into this other folder.")
@click.option("--empty", is_flag=True, help="Delete all files in the trash for good.")
@json_option
def trash(
    path: str, restore: bool, as_of: float | None, version: int | None, to: str | None, empty: bool, as_json: bool
) -> None:
    """List the files that other nodes have deleted or replaced at PATH in the last 30 days, or restore them.

    PATH is a folder of 'zyre share', 'receive' or 'filemq subscribe', or a file or folder in it. A restore loses
    nothing: a file that is in the way goes into the trash.
    """
    place, output = Path(os.path.abspath(path)), make_output(as_json)
    restore = restore or (as_of, version, to) != (None, None, None)
    if (empty and restore) or None not in (as_of, version):
        raise click.UsageError("--empty, --as-of and --version exclude each other, and --empty restores nothing")
    found = Trash.around(place)
    if found is None and place.is_dir() and (inner := Trash(place)).files():  # only subfolders have a trash
        found = inner
    if found is None:
        raise NoResult(f"{place} has no trash: no other node has deleted or replaced a file there")
    if empty:
        if place != found.folder:
            raise click.UsageError(f"--empty deletes the whole trash, so name its folder: {found.folder}")
        _empty(found, output)
    elif restore:
        _restore(found, place if version is None else _version(found, place, version), as_of, to, output)
    else:
        _list(found.files(place), output)


def _empty(found: Trash, output: Output) -> None:
    count = found.empty()
    output.result("emptied", f"deleted {counted(count, 'file')} for good", files=count)
    if left := sum(len(batch.names()) for batch in own_batches(found.folder)):
        raise SystemFailure(
            f"{counted(left, 'file')} not deleted: close the programs that use the trash, or make it writable"
        )
    if others := found.files():
        place = others[0].content.parents[1]
        warn(f"zyre: the trashes of other folders still have {counted(len(others), 'file')} from here, as in {place}")


def _version(found: Trash, place: Path, number: int) -> TrashedFile:
    files = found.files(place)
    if len({file.path for file in files}) > 1:
        raise click.UsageError("--version is for one file: name it, or use --as-of for a folder")
    if number > len(files):
        raise NoResult(f"the trash has {counted(len(files), 'version')} of {place}")
    return files[number - 1]


def _list(files: list[TrashedFile], output: Output) -> None:
    """Print the files in the trash, with the newest last, so that it stays visible when the terminal scrolls."""
    versions = Counter(file.path for file in files)
    several = {path for path, count in versions.items() if count > 1}
    for file in reversed(files):
        when, version = local_time(file.time), versions[file.path]
        versions[file.path] -= 1
        sentence = f"{when:%Y-%m-%d %H:%M:%S}  {file.kind:<8}  {readable(file.size):>8}  {file.path}"
        remarks = ", ".join([f"version {version}"] * (file.path in several) + [f"by {file.by}"] * bool(file.by))
        about = {"path": file.path, "when": when.isoformat(), "by": file.by, "size": file.size, "version": version}
        output.result(file.kind, sentence + (remarks and f"  ({remarks})"), **about)
    output.hint(
        "--restore brings deleted files back, --as-of yesterday also replaced ones" if files else "It is empty."
    )


def _restore(found: Trash, what: Path | TrashedFile, as_of: float | None, to: str | None, output: Output) -> None:
    restored = found.restore(what, as_of=as_of, to=to)
    for file in restored.files:
        output.result("restored", f"restored {file}", path=str(file))
    for path, why in restored.problems.items():
        warn(f"zyre: {path} is not restored: {why}")
    if restored.files and as_of is None and isinstance(what, Path):
        renamed = {file.path for file in found.files(what) if file.kind == "renamed"}
        if count := sum(not (found.folder / path).exists() for path in renamed):
            warn(f"zyre: {counted(count, 'file')} had been renamed; --as-of TIME also brings back former names")
    if restored.problems:
        advice = "if this folder cannot be written, --to DIR tries another one"
        raise SystemFailure(f"{counted(len(restored.problems), 'file')} not restored; {advice}")
    if not restored.files:
        advice = ". For a replaced file, name it, or add --as-of TIME" * (as_of is None)
        raise NoResult(f"there is nothing to restore here{advice}")
