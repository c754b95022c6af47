"""``zyre filemq``: publish a folder, or keep a copy of a published one, with any program that speaks 35/FILEMQ."""

from __future__ import annotations

import time

import click

import zyre.filemq
from zyre.cli.common.errors_and_exit_codes import NoResult
from zyre.cli.common.options import DrivePath, ending_options, for_option, json_option
from zyre.cli.common.output import counted, make_output
from zyre.cli.common.waiting import deadline_after, sleep_until
from zyre.cli.files.paths import reports_itself

__all__ = ["filemq"]

#: Seconds after which the command prints a hint if the server has not answered yet.
_NO_SERVER_HINT_DELAY = 3.0


@click.group()
def filemq() -> None:
    """Publish a folder, or keep a copy of a published one.

    Works with every program that speaks 35/FILEMQ, such as the C library filemq.
    """


@filemq.command()
@click.argument("folder", type=DrivePath(exists=True, file_okay=False))
@click.argument("endpoint", default="tcp://*:5670")
@for_option
@click.option("--path", default="/", show_default=True, metavar="PATH", help="Path under which clients see the folder.")
@json_option
def publish(folder: str, endpoint: str, path: str, seconds: float | None, as_json: bool) -> None:
    """Publish FOLDER at ENDPOINT until Ctrl-C. The default endpoint is tcp://*:5670."""
    output = make_output(as_json)
    with zyre.filemq.publish(folder, endpoint, path) as publisher:
        output.result("published", f"{folder} is published at {publisher.endpoint}", endpoint=publisher.endpoint)
        sleep_until(deadline_after(seconds))


@filemq.command()
@click.argument("endpoint")
@click.argument("folder", type=DrivePath(file_okay=False), default=".")
@click.option("--path", default="/", show_default=True, metavar="PATH", help="Only the files below this path.")
@click.option("--keep-deleted", is_flag=True, help="Keep files that the server deletes.")
@ending_options("changes")
@json_option
def subscribe(
    endpoint: str, folder: str, path: str, keep_deleted: bool, count: int | None, seconds: float | None, as_json: bool
) -> None:
    """Copy the files published at ENDPOINT into FOLDER, and all later changes, until Ctrl-C.

    Other files of the same name get a number. Exit code 1 if no server answers, or if a file has not arrived intact.
    """
    output = make_output(as_json)
    deadline = deadline_after(seconds)
    seen = 0
    damaged: dict[str, str] = {}
    with zyre.filemq.subscribe(endpoint, folder, path, keep_deleted=keep_deleted) as subscriber:
        output.hint(f"changes at {endpoint} go to {subscriber.folder}; Ctrl-C ends it")
        change = subscriber.next(_NO_SERVER_HINT_DELAY if seconds is None else min(_NO_SERVER_HINT_DELAY, seconds))
        if change is None and not subscriber.is_subscribed:
            output.hint(f"no server has answered at {endpoint} yet; it may also start later")
        while count is None or seen < count:
            if change is None:
                change = subscriber.next(None if deadline is None else max(0.0, deadline - time.monotonic()))
            if change is None:
                break
            seen += 1
            damaged.pop(change.name, None)
            if change.kind == "damaged":
                damaged[change.name] = change.why
            sentence = f"{change.kind}: {change.name}" + (f" ({change.why})" if change.why else "")
            if change.why or not reports_itself(change.path, change.name):
                output.result(change.kind, sentence, name=change.name, path=str(change.path), why=change.why)
            change = None
        problem = subscriber.problem
    if count is not None and seen < count:
        raise NoResult(f"{seen} of {count} changes arrived within {seconds:g} s" + (problem and f": {problem}"))
    if not seen and problem:
        raise NoResult(problem)
    if damaged:
        name, why = damaged.popitem()
        raise NoResult(f"{counted(len(damaged) + 1, 'file')} not received, such as {name}: {why}")
