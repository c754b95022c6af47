"""``zyre jobs``: put jobs for the workers of a group, list and cancel them, and do them with any program."""

from __future__ import annotations

import os
import re
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Any

import click

import zyre
from zyre.cli.common.errors_and_exit_codes import NoResult
from zyre.cli.common.event_lines import shown
from zyre.cli.common.input_lines import input_lines_and_pauses
from zyre.cli.common.options import (
    NodeSettings,
    ProgramCommand,
    node_options,
    seconds_option,
    store_option,
    timeout_option,
)
from zyre.cli.common.output import Output, make_output
from zyre.cli.common.refused_nodes import refusals_reported, with_refusal
from zyre.cli.common.sending import EVENT_DISCARD_INTERVAL, forget_events
from zyre.cli.common.terminal import warn
from zyre.cli.common.unpaired_nodes import unpaired_advice, unpaired_reported
from zyre.cli.common.waiting import let_others_answer
from zyre.cli.data_and_work.job_results import MAX_BYTES, ResultFiles
from zyre.jobs import JobFailed, JobInfo, Jobs
from zyre.jobs.values import STATES, parse_id
from zyre.peer_versions import upgrade_advice
from zyre.services.runtime import runtime_of
from zyre.services.trust import pairing_advice
from zyre.support.event_json import content_record, timestamp
from zyre.support.folders.left_out import LeftOut, reason_of
from zyre.support.system.command_lines import quote
from zyre.support.system.dates import utc_time

__all__ = ["jobs"]

#: Seconds to wait for more members of the group, after the first one was found.
_SETTLE_DELAY = 0.5
#: Seconds after which ``put`` reports that no worker is in the group.
_NO_WORKER_WARNING_DELAY = 5.0
#: If a stranger has jobs, and no paired worker has appeared after this many seconds, ``put`` ends.
_PAIRING_TIMEOUT = 1.5
#: Matches the suffixes of the additional files that a node keeps beside its store.
_BESIDE_STORE = r"(\.(identity|jobs|eventlogs|secured)\b.*|-wal|-shm|-commits)?"
_FINAL = ("done", "failed", "cancelled")

_group_argument = click.argument("group")
_store_option = store_option("File of this node, beside which it keeps the jobs on disk.")


@click.group()
def jobs() -> None:
    """Jobs for the workers of a group. Each job goes to one free worker, and to another one if the first fails.

    \b
    zyre jobs work RENDER -- ./render.sh    on each machine that works: run a program for each job
    zyre jobs put RENDER scene-1 scene-2    on any machine: put two jobs, and wait for their results
    zyre jobs list RENDER                   all jobs, with states and workers
    zyre jobs cancel RENDER ID              take a job back

    Only paired computers take part; see `zyre pair`.
    """


# -- put ---------------------------------------------------------------------------------------------------------------


@jobs.command()
@_group_argument
@click.argument("texts", nargs=-1, metavar="[TEXT]...")
@click.option("--file", "as_files", is_flag=True, help="Each TEXT is a file: the job has its name and its content.")
@click.option(
    "--results",
    metavar="PATH",
    help="Save each result in a file. {} in PATH stands for the job, or for its file without the suffix.",
)
@click.option("--priority", type=int, default=0, show_default=True, help="Jobs with a higher number come first.")
@click.option(
    "--tries",
    type=click.IntRange(1, 10_000),
    default=3,
    show_default=True,
    help="Tries of each job.",
)
@click.option("--retry", is_flag=True, help="Also try the jobs again that have failed before. Needs --store.")
@seconds_option("--for", "seconds", help="Longest time to wait for the results.")
@_store_option
@node_options
def put(
    settings: NodeSettings,
    group: str,
    texts: tuple[str, ...],
    as_files: bool,
    results: str | None,
    priority: int,
    tries: int,
    retry: bool,
    seconds: float | None,
    store: str | None,
    as_json: bool,
) -> None:
    """Put a job for each TEXT, and wait until all are done. With `-`, each line of standard input is a job.

    With --store, the jobs survive the end of this command: run it again with the same file, and without a TEXT, to
    continue. With --results, this also saves results that have no file yet. Exit code 1 if a job has failed.
    """
    files = None if results is None else ResultFiles(results)
    if retry and store is None:
        raise click.UsageError("--retry needs --store: without it, no earlier jobs are here")
    if not texts and store is None:
        raise click.UsageError("give at least one TEXT, or '-' for the lines of standard input")
    left_out = LeftOut("not put")
    contents = _files(_inputs(texts, files, store), left_out) if as_files else _contents(texts)
    if as_files and files is not None:
        files.derive_from(texts)
    output = make_output(as_json)
    with settings.node("jobs", store=store) as node, refusals_reported(node):
        queue = node.jobs(group)
        for info in queue.list("failed") if retry else ():
            ticket = queue.ticket(info.id)
            if ticket is not None:
                ticket.retry()
        waiting = _Waiting(node, queue, output, files, seconds, store is not None)
        if not texts:
            waiting.save_missing()
        if texts or waiting.open:
            output.hint(f"waiting for the results of workers in {group}; press Ctrl-C to stop")
        else:
            output.hint(f"no open jobs in {store}; failed jobs, which --retry tries again: {queue.count('failed'):,}")
        try:
            for frames in contents:
                if frames is None:
                    waiting.pause()
                else:
                    waiting.put(frames, priority, tries)
            waiting.finish(group, store)
        except KeyboardInterrupt:
            if waiting.open and store is None:
                output.hint("")
                output.hint("the other jobs are gone; with --store, they wait for the next run of this command")
            raise
        finally:
            if store is None:
                waiting.cancel()
    if left_out.reasons:
        raise NoResult(f"not put: {len(left_out.reasons):,} of {len(texts):,} files")


def _contents(texts: tuple[str, ...]) -> Iterator[tuple[bytes | str, ...] | None]:
    """Yield the frames of each job, and None while standard input has no further line."""
    if texts == ("-",):
        for line in input_lines_and_pauses():
            if line != b"":
                yield None if line is None else (line,)
    else:
        yield from ((text,) for text in texts)


def _inputs(paths: tuple[str, ...], files: ResultFiles | None, store: str | None) -> list[str]:
    """Return ``paths`` without this command's own files. Raises UsageError.

    If the user runs the command again with ``*``, the shell also passes the store and the results of the earlier run,
    which must not become jobs.
    """
    real, own = os.path.realpath, {}
    results = {result for path in paths if files and (result := real(files.usual_path(path))) != real(path)}
    for path in paths:
        if not os.path.lexists(path):
            raise click.UsageError(f"there is no file {path}")
        if real(path) in results:
            own[path] = "the result of another file"
        elif store and re.fullmatch(re.escape(real(store)) + _BESIDE_STORE, real(path)):
            own[path] = "a part of the store"
    if paths and all(map(_obstacle, paths)):
        raise click.UsageError(f"{paths[0]} is {_obstacle(paths[0])}")
    LeftOut("not put").update(own)
    return [path for path in paths if path not in own]


def _obstacle(path: str) -> str:
    """Return the reason why a path cannot be a job, or an empty text."""
    if os.path.isdir(path):
        return f"a folder: name its files, as in {os.path.join(path, '*')}"
    if not os.path.isfile(path):
        return "not a regular file"
    if os.path.getsize(path) > MAX_BYTES:
        return (
            f"larger than {MAX_BYTES >> 20} MiB: share its folder with the workers, for instance "
            "with 'zyre share', and put its name without --file"
        )
    return ""


def _files(paths: list[str], left_out: LeftOut) -> Iterator[tuple[bytes | str, ...]]:
    """Yield name and content of each file that can be a job."""
    for path in paths:
        try:
            if why := _obstacle(path):
                raise OSError(why)
            yield os.path.basename(path), Path(path).read_bytes()
        except OSError as error:
            left_out.add(path, reason_of(error))


class _Waiting:
    """Puts jobs, waits for them, and prints each one that has ended."""

    def __init__(
        self,
        node: zyre.Node,
        queue: Jobs,
        output: Output,
        files: ResultFiles | None,
        seconds: float | None,
        has_store: bool,
    ) -> None:
        self._node, self._queue, self._output, self._files = node, queue, output, files
        self._changes = queue.changes()
        self._deadline = None if seconds is None else runtime_of(node).host.now() + seconds
        self.open = {info.id for state in ("waiting", "retrying", "running") for info in queue.list(state)}
        self._failed = 0
        self._gives_up = seconds is None and not has_store
        """Whether to end if only computers that are not paired have jobs."""
        self._missed_at: float | None = runtime_of(node).host.now() + _NO_WORKER_WARNING_DELAY
        """The time at which to warn if the group has no worker; None once this check has been made."""

    def put(self, frames: tuple[bytes | str, ...], priority: int, tries: int) -> None:
        """Put a job, and print the jobs that have ended so far. If the queue is full, first wait until it accepts the
        job."""
        while True:
            try:
                self.open.add(self._queue.put(*frames, priority=priority, tries=tries).id)
                break
            except zyre.WouldBlock:
                self._next()
        with suppress(zyre.WouldBlock):
            while True:
                self._take(self._changes.get_nowait())

    def save_missing(self) -> None:
        """Save the results that an earlier run has received but not written to files.

        If two jobs would get the same file name, the one that ends later gets its ID added. So go through the jobs in
        the order in which they ended, to choose the same names as the earlier run.
        """
        if self._files is None:
            return
        for info in sorted(self._queue.list("done"), key=lambda info: info.changed_at):
            path = self._files.path(info)
            if not os.path.exists(path):
                self._print(info, path)

    def finish(self, group: str, store: str | None) -> None:
        """Wait until all jobs have ended. Raises NoResult if one has failed."""
        while self.open:
            self._next()
        if self._failed:
            what = "1 job has" if self._failed == 1 else f"{self._failed:,} jobs have"
            again = (
                "" if store is None else f"; to try again: zyre jobs put {quote(group)} --store {quote(store)} --retry"
            )
            raise NoResult(f"{what} failed{again}")

    def cancel(self) -> None:
        """Take back the open jobs that no worker has begun, because nothing will read their results."""
        with suppress(zyre.NodeStopped):
            for number in self.open.difference(info.id for info in self._queue.list("running")):
                self._queue.cancel(number)

    def _next(self) -> None:
        """Wait a moment for a change, and print a job that has ended. Raises NoResult after the time of ``--for``."""
        if self._deadline is not None and runtime_of(self._node).host.now() > self._deadline:
            what = "1 job has" if len(self.open) == 1 else f"{len(self.open):,} jobs have"
            group = self._queue.group
            raise NoResult(
                f"{what} not ended in time; workers of {group} run: zyre jobs work {quote(group)} -- PROGRAM"
                + ("" if self._queue._group.has_workers else unpaired_advice(self._node, "jobs", group))
            )
        self.pause()

    def pause(self) -> None:
        """Wait a moment for a change, and print a job that has ended."""
        try:
            self._take(self._changes.get(EVENT_DISCARD_INTERVAL))
        except zyre.RecvTimeout:
            forget_events(self._node)
            self._report_no_worker()
            self._take_lost()

    def _take_lost(self) -> None:
        """Stop waiting for jobs that were lost because the store is damaged, and count them as failed. A warning about
        the damage has already been logged."""
        if not self.open or any(self._queue.count(state) for state in ("waiting", "retrying", "running")):
            return
        tickets = filter(None, map(self._queue.ticket, self.open))
        infos = [info for ticket in tickets if (info := ticket.info) is not None]
        self._failed += len(self.open) - len(infos)
        self.open = {info.id for info in infos}
        for info in sorted(infos, key=lambda info: info.changed_at):  # the order decides the names of their files
            self._take(info)

    def _take(self, info: JobInfo) -> None:
        """Print a job if it has ended."""
        if info.state in _FINAL and info.id in self.open:
            self.open.discard(info.id)
            self._failed += info.state != "done"
            self._print(info)

    def _report_no_worker(self) -> None:
        """Warn once if the group has no worker. Unlike a hint, this warning is also printed without a terminal. Raises
        NoResult if the workers may be on a computer that is not paired."""
        if self._missed_at is None:
            return
        if self._queue._group.has_workers:
            self._missed_at = None
            return
        group, left = self._queue.group, self._missed_at - runtime_of(self._node).host.now()
        start = f"to start one: zyre jobs work {quote(group)} -- PROGRAM"
        refusing = self._queue._group.service.left_out.knock(group)
        if refusing and self._gives_up and _NO_WORKER_WARNING_DELAY - left >= _PAIRING_TIMEOUT:
            raise NoResult(f"no paired computer has a worker in {group}. {pairing_advice(refusing, group)}")
        if left <= 0:
            self._missed_at = None
            warn(f"no worker is in {group} yet; {start}{unpaired_advice(self._node, 'jobs', group)}")

    def _print(self, info: JobInfo, path: str | None = None) -> None:
        """Print a job that has ended. Save its result at ``path``, by default in a new file."""
        ticket = self._queue.ticket(info.id)
        try:
            result = None if ticket is None else ticket.result(0)
        except JobFailed:
            result = None
        if result is not None and self._files is not None:
            path = path or self._files.path(info)
            self._files.save(path, result, info.text)
            self._output.result("job", _sentence(info, path), **_record(info), path=path)
        elif result is not None:
            what = shown(result.content) if result.content else ""
            self._output.result("job", _sentence(info, what), **_record(info), **content_record(result.content))
        else:
            self._output.result("job", _sentence(info, info.reason), **_record(info))


def _sentence(info: JobInfo, what: str) -> str:
    worker = f"  by {info.worker}" if info.worker else ""
    return f"{info.state:<9}  {info.text}{worker}  {what}".rstrip()


def _record(info: JobInfo) -> dict[str, Any]:
    times = {name: timestamp(utc_time(getattr(info, name))) for name in ("put_at", "changed_at")}
    return {**info._asdict(), **times, "peer": str(info.peer)}


# -- list and cancel ---------------------------------------------------------------------------------------------------


@jobs.command("list")
@_group_argument
@click.option("--state", type=click.Choice(list(STATES)), help="List only jobs in this state.")
@click.option("--limit", type=click.IntRange(1), help="Most jobs of a node.  [default: all]")
@_store_option
@timeout_option
@node_options
def list_jobs(
    settings: NodeSettings,
    group: str,
    state: str | None,
    limit: int | None,
    store: str | None,
    timeout: float,
    as_json: bool,
) -> None:
    """List the jobs of all nodes of GROUP. For the jobs of a function, GROUP is 'NAME()'.

    Exit code 1 if no node with jobs is found.
    """
    output = make_output(as_json)
    with settings.node("jobs", store=store) as node:
        queue = node.jobs(group)
        _find_members(node, queue, timeout, store)
        infos = queue.list_all(state, limit, timeout)
    if as_json:
        for info in infos:
            output.result("job", "", **_record(info))
    elif infos:
        from zyre.cli.common.tables import print_rows

        rows = [
            {
                "id": info.id,
                "state": info.state,
                "job": info.text,
                "worker": info.worker,
                "tries": str(info.tries),
                "reason": info.reason,
            }
            for info in infos
        ]
        print_rows(rows, whole=("id", "state"), least_needed=("tries", "worker", "reason"))
    else:
        what = f"{group} has no jobs" if state is None else f"{group} has no jobs that are {state}"
        # Print this even without a terminal, because empty output would look like a failure.
        warn(f"{what}. Each node lists the jobs that it has put, until it ends; with --store, also later")


@jobs.command()
@_group_argument
@click.argument("ids", nargs=-1, required=True, metavar="ID...")
@_store_option
@timeout_option
@node_options
def cancel(
    settings: NodeSettings, group: str, ids: tuple[str, ...], store: str | None, timeout: float, as_json: bool
) -> None:
    """Take jobs back; `zyre jobs list GROUP` shows their IDs. Workers are told to stop.

    Exit code 1 if one of them has already ended, or is not found.
    """
    for id in ids:
        parse_id(id)
    output = make_output(as_json)
    left = []
    with settings.node("jobs", store=store) as node:
        queue = node.jobs(group)
        _find_members(node, queue, timeout, store)
        for id in ids:
            if queue.cancel(id, timeout):
                output.result("cancelled", f"cancelled: {id}", group=group, id=id)
            else:
                left.append(id)
    if left:
        raise NoResult(f"not cancelled, because it has ended or is not known: {', '.join(left)}")


def _find_members(node: zyre.Node, queue: Jobs, timeout: float, store: str | None) -> None:
    """Wait for other members of the group. Raises NoResult if there are none, unless ``store`` is given."""
    with unpaired_reported(node, "jobs", queue.group):
        seconds = timeout if store is None else min(timeout, EVENT_DISCARD_INTERVAL)
        has_members = queue.wait_for_members(seconds, settle=_SETTLE_DELAY)
    if not has_members and store is None:
        why = f"no program with jobs is in the group {queue.group!r}; waited {timeout:g} s"
        why += unpaired_advice(node, "jobs", queue.group)
        raise NoResult(with_refusal(node, why + upgrade_advice(node.peers_in(queue.group))))
    known = len(node.peers_in(queue.group))
    let_others_answer(node, queue.group, timeout, settle=0)
    # More members have connected. Their job service announces itself a moment after their node, so wait for it.
    if len(node.peers_in(queue.group)) > known:
        queue.wait_for_members(0, settle=_SETTLE_DELAY)


# -- work --------------------------------------------------------------------------------------------------------------


@jobs.command(cls=ProgramCommand)
@_group_argument
@click.argument("program", nargs=-1, required=True, type=click.UNPROCESSED, metavar="[--] PROGRAM [ARGUMENT]...")
@click.option("--at-once", type=click.IntRange(1, 1024), default=1, show_default=True, help="Jobs at the same time.")
@seconds_option("--limit", help="A job that takes longer has failed.")
@click.option("--count", type=click.IntRange(1), metavar="N", help="End after N jobs.")
@node_options
def work(
    settings: NodeSettings,
    group: str,
    program: tuple[str, ...],
    at_once: int,
    limit: float | None,
    count: int | None,
    as_json: bool,
) -> None:
    """Run PROGRAM for each job of GROUP, until Ctrl-C.

    PROGRAM reads the job from standard input, and prints the result. If its exit code is not 0, the job has failed, and
    is tried again. If this command ends during a job, another worker gets the job.

    The job is also in the variable ZYRE_JOB. If it has several frames, ZYRE_JOB is the first one, and standard input
    the last one. Further variables are ZYRE_JOB_ID, ZYRE_JOB_TRIES, and ZYRE_JOB_FROM, the name of the node that put
    the job.
    """
    from zyre.cli.data_and_work.job_programs import JobPrograms

    output = make_output(as_json)
    with settings.node("worker") as node, refusals_reported(node):
        programs = JobPrograms(program, node.jobs(group), output, limit, count)
        output.hint(f"{node.name} works for {group}; press Ctrl-C to stop")
        programs.run(node, at_once)
