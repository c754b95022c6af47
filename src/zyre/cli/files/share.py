"""``zyre share``: synchronize a folder between all nodes that share it."""

from __future__ import annotations

import sys
import time
from collections.abc import Callable, Iterator, Sequence
from typing import Any, Final

import click

import zyre
from zyre.cli.common.errors_and_exit_codes import NoResult
from zyre.cli.common.options import NodeSettings, for_option, node_options, require_drive
from zyre.cli.common.output import Output, counted, make_output
from zyre.cli.common.progress import readable
from zyre.cli.common.refused_nodes import refusals_reported
from zyre.cli.common.terminal import say
from zyre.cli.common.waiting import deadline_after
from zyre.cli.files.paths import reports_itself
from zyre.cli.files.share_preview import show_preview
from zyre.services.runtime import runtime_of
from zyre.share.folder import SharedFolder
from zyre.share.own_node import GROUP
from zyre.share.values import Change, Status
from zyre.support.closing import Closing
from zyre.support.disk.descriptors import without_own_locks
from zyre.support.disk.textfiles import user_path
from zyre.support.folders.left_out import LeftOut
from zyre.support.plain_text import safe_join

__all__ = ["share"]

#: Maximum number of changes to list at once without ``--json``. The rest is summed up in one line.
_MAX_CHANGE_LINES: Final = 20
#: Seconds for which changes are collected before they are printed together with the status.
_PRINT_INTERVAL: Final = 0.3
#: If no other node shares this folder after so many seconds, the command lists the names that other nodes share.
_NO_PEER_HINT_DELAY: Final = 3.0

_SIGNS: Final = {"added": "+", "changed": "~", "deleted": "-", "conflict": "!"}


@click.command()
@click.argument("folder", metavar="DIR")
@click.argument("share_name", metavar="NAME")
@click.option(
    "--direction",
    type=click.Choice(["both", "send", "receive"]),
    default="both",
    show_default=True,
    help="'send' changes nothing in DIR; 'receive' sends nothing, and undoes changes made here.",
)
@click.option("--keep-deleted", is_flag=True, help="Keep the files that others delete.")
@click.option(
    "--confirm-deletions",
    is_flag=True,
    help="Delete files everywhere although most of DIR has vanished at once, or a disk in it is not mounted.",
)
@click.option(
    "--play", metavar="FILE", help="Print an address at which a video player can watch FILE while it arrives."
)
@click.option("--dry-run", is_flag=True, help="Only show what would be sent, and what is left out and why.")
@for_option
@node_options
def share(
    settings: NodeSettings,
    folder: str,
    share_name: str,
    direction: str,
    keep_deleted: bool,
    confirm_deletions: bool,
    play: str | None,
    dry_run: bool,
    seconds: float | None,
    as_json: bool,
) -> None:
    """Keep DIR in step with the folders that other nodes share under the same NAME, until Ctrl-C.

    Run the same command on each machine. A file that two nodes change at the same time is kept in both versions. Files
    that match a pattern in DIR/.zyreignore are not shared. 'zyre trash' brings back what others delete.

    Only paired computers take part: see 'zyre pair'. 'zyre pair --only NAME' admits a friend to this folder alone.
    """
    output = make_output(as_json)
    require_drive(user_path(folder))
    if dry_run:
        show_preview(folder, share_name, output, as_json=as_json, sends=direction != "receive")
        return
    with (
        without_own_locks(),
        settings.node("share") as node,
        refusals_reported(node),
        _Bar(as_json) as bar,
        SharedFolder(node, folder, share_name, direction=direction, keep_deleted=keep_deleted) as shared,
    ):
        if confirm_deletions:
            shared.confirm()
        trust = runtime_of(node).host.machine.trust
        output.result(
            "sharing",
            f"{node.name} shares {shared.path} as {share_name!r}",
            name=node.name,
            folder=str(shared.path),
            share=share_name,
            private=not trust.is_open,
        )
        # The user's own key is one of the grants.
        computers = sum(everything or share_name in names for everything, names in trust.grants.values())
        if computers > 1 or trust.admits_all:
            output.hint("run the same command on other machines; Ctrl-C ends it")
        elif not as_json:
            say("Only this computer takes part. To add one, run `zyre pair` on both.")
        _follow(
            shared, output, deadline_after(seconds), play, as_json, (_Partners(node, shared, output).check, bar.show)
        )


class _Partners:
    """Helps if the name of the shared folder is misspelled: prints the names of the folders that other nodes share."""

    def __init__(self, node: zyre.Node, shared: SharedFolder, output: Output) -> None:
        self._node, self._shared, self._output = node, shared, output
        self._due = time.monotonic() + _NO_PEER_HINT_DELAY

    def check(self, status: Status) -> None:
        """Print the other names once, if no other node has shared this folder for some seconds."""
        if status.peers:
            self._due = float("inf")
        names = sorted(group[len(GROUP) :] for group in self._node.peer_groups if group.startswith(GROUP))
        if names and self._shared.name not in names and time.monotonic() > self._due:
            self._due = float("inf")
            others = ", ".join(map(repr, names))
            sentence = f"no other node shares {self._shared.name!r}; they share {others}"
            self._output.result("alone", sentence, others=names)


def _follow(
    shared: SharedFolder,
    output: Output,
    deadline: float | None,
    film: str | None,
    as_json: bool,
    observers: Sequence[Callable[[Status], None]],
) -> None:
    """Print the changes of files, and important changes of the status."""
    said, left_out = _StatusPrinter(output), LeftOut("not shared")
    while deadline is None or time.monotonic() < deadline:
        changes = list(_of_a_moment(shared))
        for number, change in enumerate(changes):
            if as_json or number < _MAX_CHANGE_LINES or change.kind == "conflict":
                output.result(change.kind, _line(change), path=change.path, name=change.name, here=change.here)
        if not as_json and len(changes) > _MAX_CHANGE_LINES:
            output.result("change", f"  … and {len(changes) - _MAX_CHANGE_LINES:,} more files")
        if film is not None and shared.knows(film):
            url = shared.url(film)
            output.result("play", f"play {film} at {url}", path=film, url=url)
            film = None
        status = shared.status
        said.report(status)
        left_out.update(dict.fromkeys(shared.system_files, "named like a file of the system or an editor"))
        for observer in observers:
            observer(status)
    if film is not None:
        raise NoResult(f"no node here has shared a file {film!r}")


def _of_a_moment(shared: SharedFolder) -> Iterator[Change]:
    end = time.monotonic() + _PRINT_INTERVAL
    while (left := end - time.monotonic()) > 0:
        change = shared.next(left)
        if change is not None and not (
            change.kind == "changed" and reports_itself(shared.path / change.path, change.path)
        ):
            yield change


def _line(change: Change) -> str:
    by = f"  ({change.name})" if change.name and not change.here else ""
    if change.kind == "conflict":
        return f"! {change.path}  is the version that lost a conflict: two nodes changed the file"
    return f"{_SIGNS[change.kind]} {change.path}{by}"


class _StatusPrinter:
    """Prints each part of the folder's status (peers, hold, missing files, problems) whenever that part changes."""

    def __init__(self, output: Output) -> None:
        self._output = output
        self._before: dict[str, object] = {"with": (), "held": "", "lacking": (), "problems": {}}
        self._problems: dict[str, str] = {}

    def report(self, status: Status) -> None:
        names = ", ".join(status.peers)
        size = f"{status.files:,} files, {readable(status.size)}"
        self._say("with", status.peers, f"in touch with {names}" if names else "no other node shares this folder now")
        self._say("held", status.held, f"held: {status.held}" if status.held else f"goes on: {size}")
        lacking = "nothing is lacking any more"
        if status.lacking:
            lacking = f"{len(status.lacking)} files are on nodes that are away, such as {status.lacking[0]}"
        self._say("lacking", status.lacking, lacking)
        before, self._problems = self._problems, status.problems
        new = [(path, why) for path, why in status.problems.items() if before.get(path) != why]
        lines = safe_join(why if path == "." else f"{path} {why}" for path, why in new)
        rest = f"{counted(len(status.problems), 'problem')} left" if status.problems else "all problems are solved"
        self._say("problems", status.problems, lines or rest)

    def _say(self, about: str, value: Any, sentence: str) -> None:
        if value != self._before[about]:
            self._before[about] = value
            self._output.result(about, sentence, **{about: value})


class _Bar(Closing):
    """A progress bar for the files that are still to be downloaded. It appears only on a terminal."""

    def __init__(self, as_json: bool) -> None:
        self._bar = None
        if not as_json and sys.stderr.isatty():
            from rich.progress import BarColumn, DownloadColumn, Progress, TextColumn, TransferSpeedColumn

            from zyre.cli.common.tables import make_console

            columns = (TextColumn("{task.description}"), BarColumn(), DownloadColumn(), TransferSpeedColumn())
            self._bar = Progress(*columns, console=make_console(stderr=True), transient=True)
            self._task = self._bar.add_task("", total=None)

    def show(self, status: Status) -> None:
        if self._bar is None:
            return
        self._bar.update(self._task, total=status.received + status.coming_size, completed=status.received)
        self._bar.update(self._task, description=f"{counted(status.coming, 'file')} to come")
        if status.coming:
            self._bar.start()
        else:
            self.close()

    def close(self) -> None:
        if self._bar is not None and self._bar.live.is_started:
            self._bar.stop()
