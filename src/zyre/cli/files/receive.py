"""``zyre receive``: receive files from other nodes."""

from __future__ import annotations

import io
import sys
import threading
import time
from collections.abc import Iterable, Iterator
from functools import partial
from typing import Final

import click

import zyre
from zyre.cli.common.errors_and_exit_codes import NoResult
from zyre.cli.common.options import DrivePath, NodeSettings, ending_options, node_options
from zyre.cli.common.output import Output, counted, make_output
from zyre.cli.common.progress import asking, follow, readable
from zyre.cli.common.refused_nodes import refusals_reported
from zyre.cli.common.sending import EVENT_DISCARD_INTERVAL, forget_events
from zyre.cli.common.terminal import confirm, warn
from zyre.cli.common.waiting import deadline_after
from zyre.files.incoming import Incoming
from zyre.files.values import Offer, Progress
from zyre.support.closing import Closing
from zyre.support.deadline import wait_in_pieces

__all__ = ["ask", "receive", "while_it_runs"]

#: With --count, the command checks at this interval in seconds whether enough transfers have arrived.
_COUNT_POLL_INTERVAL: Final = 0.1
#: Longest time in seconds to wait for the last lines of output at the end.
_FINAL_OUTPUT_TIMEOUT: Final = 3.0


@click.command()
@click.option(
    "--into",
    "folder",
    type=DrivePath(readable=False),
    default=".",
    show_default=True,
    metavar="DIR",
    help="Folder for the files.",
)
@click.option("--group", "groups", multiple=True, metavar="GROUP", help="Join this group; may be given several times.")
@click.option("--yes", is_flag=True, help="Accept all offers without a question.")
@ending_options("transfers")
@node_options
def receive(
    settings: NodeSettings,
    folder: str,
    groups: tuple[str, ...],
    yes: bool,
    count: int | None,
    seconds: float | None,
    as_json: bool,
) -> None:
    """Receive files that others send with 'zyre send', until Ctrl-C. Asks before each transfer, unless --yes is given.

    Nothing is overwritten: a file whose name is taken gets a number. An interrupted transfer continues when it is
    repeated. Only paired computers can offer files, unless --open is given.
    """
    if as_json and not yes:
        raise click.UsageError("--json cannot ask questions: add --yes")
    # Import the file service before the node starts. On a slow computer, the import takes so long that a sender which
    # already sees the node would give up.
    from zyre.share import node_files  # noqa: F401

    output = make_output(as_json)
    deadline = deadline_after(seconds)
    reports = _Reports(output, deadline, as_json=as_json)
    with reports, settings.node("receive", groups) as node, refusals_reported(node):
        inbox = node.files.receive(folder, "always" if yes else partial(_ask, node))
        output.hint(f"{node.name} receives files into {inbox.folder}; Ctrl-C ends it")
        while reports.received < (count or float("inf")):
            forget_events(node)
            left = (
                EVENT_DISCARD_INTERVAL if deadline is None else min(EVENT_DISCARD_INTERVAL, deadline - time.monotonic())
            )
            if left <= 0:
                reports.wait()
                break
            transfer = inbox.next(left if count is None else min(left, _COUNT_POLL_INTERVAL))
            if transfer is not None:
                reports.begin(transfer)
    if count is not None and reports.received < count:
        raise NoResult(f"{reports.received} of {count} transfers arrived in time")


class _Reports(Closing):
    """Shows the progress of each incoming transfer in its own thread, and prints its result.

    One transfer can wait an hour for its sender to return, and must not hold up the reports of the others.
    """

    def __init__(self, output: Output, deadline: float | None, *, as_json: bool) -> None:
        self._output, self._deadline, self._as_json = output, deadline, as_json
        self._threads: list[threading.Thread] = []
        self._states: list[str] = []
        self._error: BaseException | None = None

    @property
    def received(self) -> int:
        """Number of completed transfers. If a reporting thread has failed, for example on a closed pipe, this raises
        its exception."""
        if self._error is not None:
            raise self._error
        return self._states.count("done")

    def begin(self, transfer: Incoming) -> None:
        self._threads = [thread for thread in self._threads if thread.is_alive()]
        self._threads.append(threading.Thread(target=self._follow, args=(transfer,), daemon=True))
        self._threads[-1].start()

    def _follow(self, transfer: Incoming) -> None:
        offer = transfer.offer
        try:
            last = follow(while_it_runs(transfer, self._deadline), ", ".join(offer.names), self._as_json)
            self._output.result(
                "received",
                f"{last.state}: {', '.join(offer.names)} from {offer.name}" + (f" ({last.why})" if last.why else ""),
                state=last.state,
                why=last.why,
                name=offer.name,
                bytes=last.bytes,
                paths=[str(path) for path in transfer.paths],
            )
            self._states.append(last.state)
        except BaseException as error:  # raised again by ``received``, in the main thread
            self._error = error

    def wait(self, timeout: float | None = None) -> None:
        for thread in self._threads:
            wait_in_pieces(partial(_has_ended, thread), timeout)

    def close(self) -> None:
        """Wait for the threads to print their results. The node has already stopped, which has ended all transfers."""
        self.wait(_FINAL_OUTPUT_TIMEOUT)


def while_it_runs(transfer: Iterable[Progress], deadline: float | None) -> Iterator[Progress]:
    """Yield the progress of a transfer until it ends.

    After ``deadline``, a transfer that is making progress may finish. But stop if it is waiting for its sender or for
    free disk space, because that can take an hour.
    """
    for progress in transfer:
        yield progress
        if deadline is not None and time.monotonic() > deadline and progress.state in ("waiting", "paused"):
            return


def _ask(node: zyre.Node, offer: Offer) -> bool:
    names, sender = ", ".join(offer.names), node.peers.get(offer.peer)
    who = offer.name
    if sender is not None and not (sender.paired or sender.paired_for):
        who += f" (at {sender.address}, not paired)"
    return ask(f"{who} sends {names}: {counted(offer.files, 'file')}, {readable(offer.size)}.")


def ask(offer: str) -> bool:
    with asking:
        _unbuffer_input()
        try:
            return confirm(f"{offer} Accept?")
        except click.Abort:
            # Standard input has ended, for example because the command runs as a system service.
            warn("")
            warn("refused: there is no terminal for an answer; to accept all files, add --yes")
            return False


def _has_ended(thread: threading.Thread, timeout: float | None) -> bool:
    thread.join(timeout)
    return not thread.is_alive()


def _unbuffer_input() -> None:
    """Replace standard input by an unbuffered stream.

    A thread that waits at a prompt holds the lock of the input buffer. If the user presses Ctrl-C, Python needs that
    lock during shutdown, and aborts. If both input and output are a terminal, prompts bypass the buffer anyway.
    """
    buffer = getattr(sys.stdin, "buffer", None)
    if isinstance(buffer, io.BufferedReader) and not (sys.stdin.isatty() and sys.stdout.isatty()):
        sys.stdin = io.TextIOWrapper(buffer.raw, sys.stdin.encoding)
