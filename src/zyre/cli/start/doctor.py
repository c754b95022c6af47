"""``zyre doctor``: find out why nodes do not see each other, and how to fix it."""

from __future__ import annotations

import sys
import textwrap
from dataclasses import asdict, replace

import click

from zyre.cli.common.errors_and_exit_codes import NoResult
from zyre.cli.common.options import NodeSettings, node_options, seconds_option
from zyre.cli.common.output import JsonOutput, counted
from zyre.cli.common.terminal import say, warn
from zyre.diagnosis import Diagnosis, Finding
from zyre.errors import AddressInUse
from zyre.peer_versions import version_lines
from zyre.support.event_json import timestamp

__all__ = ["doctor"]

_COLOURS = {"error": "red", "warning": "yellow", "note": "dim"}
#: Codes of findings that are only notes, but mean that nodes may be missing. With one of them, the command doesn't
#: print "No problems found."
_NO_ALL_CLEAR = {"loopback-only", "scope-host", "alone", "alone-in-vpn", "inside-nat", "peer-beyond"}


@click.command()
@click.argument("peer", required=False)
@seconds_option("--seconds", default=2.5, help="Duration of the examination.")
@click.option("--bridge", metavar="HOST[:PORT]", help="Also try to connect to the listening bridge there.")
@node_options
def doctor(settings: NodeSettings, peer: str | None, seconds: float, bridge: str | None, as_json: bool) -> None:
    """Examine this computer's network as a node sees it: interfaces, beacons, ports and peers.

    The peers are asked for nodes that this computer has not met.

    With PEER, the name or address of another node, both ends test the path between them, and the first finding names
    the culprit. If the other end does not answer, run 'zyre doctor' there, too, at the same time.

    Each finding has a stable code, a sentence and, where possible, a command that fixes it. Exit code 1 if there are
    errors or warnings.
    """
    if peer is not None and sys.stderr.isatty():
        warn(f"Examining the path to {peer}; this can take half a minute.")
    try:
        with settings.node("doctor") as node:
            diagnosis = node.diagnose(seconds, peer=peer)
    except AddressInUse:  # another program uses the port; the examination below explains this
        from zyre.engine.doctor.examination import survey

        diagnosis = survey(settings.interface, settings.port, seconds)
    if bridge is not None:
        diagnosis = replace(diagnosis, findings=(*diagnosis.findings, *_findings_about(bridge)))
    if as_json:
        _print_json(diagnosis)
    else:
        _print_sentences(diagnosis, peer)
    if not diagnosis.healthy:
        worst = [finding.code for finding in diagnosis if finding.severity != "note"]
        raise NoResult(f"{counted(len(worst), 'problem')} found: {', '.join(worst)}")


def _findings_about(bridge: str) -> tuple[Finding, ...]:
    from zyre.bridge.check import check
    from zyre.bridge.keys import default_keys
    from zyre.cli.messages.bridge import read_place

    host, port = read_place(bridge)
    reason, hello = check(host, port, default_keys())
    if hello is None:
        return (Finding.of("bridge-unreachable", subject=bridge, reason=reason),)
    groups = " ".join(dict.fromkeys(hello.groups + hello.incoming + hello.outgoing))
    return (Finding.of("bridge-answers", subject=hello.name, detail=groups),)


def _print_json(diagnosis: Diagnosis) -> None:
    output = JsonOutput()
    for name, address, why in diagnosis.interfaces:
        output.result("interface", "", name=name, address=address, why=why)
    for finding in diagnosis:
        output.write({"type": "finding", "time": timestamp(), **asdict(finding)})
    versions = [{"name": name, "version": version} for name, version in diagnosis.versions]
    output.result(
        "summary", "", healthy=diagnosis.healthy, heard=diagnosis.heard, peers=diagnosis.peers, versions=versions
    )


def _lines_of(sentence: str, width: int) -> list[str]:
    if not sys.stdout.isatty():  # one line for grep
        return [sentence]
    return textwrap.wrap(sentence, max(width - 4, 1), break_long_words=False, break_on_hyphens=False)


def _print_sentences(diagnosis: Diagnosis, peer: str | None) -> None:

    from zyre.cli.common.tables import make_console, make_table

    console = make_console()
    table = make_table("interface", "address", "")
    for name, address, why in diagnosis.interfaces:
        table.add_row(name, address, why)
    if diagnosis.interfaces:
        console.print(table)
    if peer is None:
        console.print(f"{counted(diagnosis.heard, 'other node')} heard, {diagnosis.peers} connected")
    for line in version_lines(diagnosis.versions):
        say(line)
    for finding in diagnosis:
        console.print()
        console.print(f"{finding.severity}: {finding.code}", style=_COLOURS[finding.severity], soft_wrap=True)
        for line in _lines_of(finding.sentence, console.width):
            say(f"    {line}")
        if finding.remedy:
            say(f"    try:  {finding.remedy}")
    if diagnosis.healthy and not diagnosis.codes & _NO_ALL_CLEAR:
        console.print("", "No problems found.", sep="\n")
