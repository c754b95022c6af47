"""``zyre share --dry-run``: show what a folder would send, and what it leaves out."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Final

from zyre.cli.common.output import Output, counted
from zyre.cli.common.progress import readable
from zyre.errors import InvalidConfig
from zyre.share.ignoring.preview import Preview, preview
from zyre.support.disk.textfiles import user_path
from zyre.support.plain_text import safe

__all__ = ["show_preview"]

#: Without ``--json``, the maximum number of lines in a list, and of example files for each reason to leave files out.
_MAX_LIST_LINES: Final = 30
_MAX_EXAMPLES: Final = 5


def show_preview(folder: str, name: str, output: Output, *, as_json: bool, sends: bool) -> None:
    """Print which files the folder would send: a summary, or with ``as_json`` one object per file. Raises
    InvalidConfig."""
    root = Path(user_path(folder)).absolute()
    if not folder:
        raise InvalidConfig("the folder to share has an empty path: write '.' to share the current folder")
    try:
        found = preview(root, name)
    except OSError as error:
        raise InvalidConfig(f"the folder {root} cannot be read: {error.strerror}") from None
    if not sends:
        found.left_out |= dict.fromkeys(found.sent, "--direction receive sends nothing")
        found.sent = {}
    if not as_json:
        for line in _summary(found):
            output.result("line", line)
        return
    for path, size in found.sent.items():
        output.result("send", "", path=path, size=size)
    for path, why in found.left_out.items():
        output.result("left out", "", path=path, why=why)
    totals = {"files": len(found.sent), "size": sum(found.sent.values()), "left_out": len(found.left_out)}
    output.result(
        "dry run", "", folder=str(root), share=name, **totals, unmatched=found.unmatched, problem=found.problem
    )


def _summary(found: Preview) -> Iterator[str]:
    yield f"Would send {_amount(list(found.sent.values()))}{':' if found.sent else '.'}"
    yield from _shortened(_sent_lines(found.sent), _MAX_LIST_LINES, "  ")
    by_reason: defaultdict[str, list[str]] = defaultdict(list)
    for path, why in found.left_out.items():
        by_reason[why].append(path)
    yield "Would leave out:" if by_reason else "Would leave out nothing."
    for why, paths in by_reason.items():
        yield f"  {why}"
        yield from _shortened(paths, _MAX_EXAMPLES, "   - ")
    if found.unmatched:
        yield "These lines match nothing here:"
        yield from _shortened(found.unmatched, _MAX_LIST_LINES, "  ")
    if found.problem:
        yield found.problem
    yield "Nothing was sent or changed. With --json, each file is listed."


def _sent_lines(sent: dict[str, int]) -> list[str]:
    """Return one line for each file. If that would be too many lines, return one line per folder instead, going as deep
    into the tree as the limit on lines allows."""
    groups: dict[str, list[int]] = {}
    for depth in range(1, max((path.count("/") for path in sent), default=0) + 2):
        deeper: defaultdict[str, list[int]] = defaultdict(list)
        for path, size in sent.items():
            parts = path.split("/", depth)
            deeper["/".join(parts[:depth]) + "/" * (len(parts) > depth)].append(size)
        if groups and len(deeper) > _MAX_LIST_LINES:
            break
        groups = deeper
    folders = [f"{path}  ({_amount(sizes)})" for path, sizes in groups.items() if path.endswith("/")]
    return folders + [path for path in groups if not path.endswith("/")]


def _amount(sizes: Sequence[int]) -> str:
    return f"{counted(len(sizes), 'file')}, {readable(sum(sizes))}"


def _shortened(lines: Sequence[str], most: int, indent: str) -> Iterator[str]:
    for line in lines[:most]:
        yield indent + safe(line)
    if len(lines) > most:
        yield f"{indent}… and {len(lines) - most:,} more"
