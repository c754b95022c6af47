"""``zyre call``: list the functions and services of the network, or call one."""

from __future__ import annotations

import base64
import json
import math
import re
from collections.abc import Callable, Iterator, Sequence
from contextlib import closing
from dataclasses import dataclass
from functools import partial
from typing import Any, Final

import click

import zyre
from zyre.cli.common.errors_and_exit_codes import ExitCode, NoResult
from zyre.cli.common.event_lines import shown
from zyre.cli.common.find_peer import find_only_peer
from zyre.cli.common.options import NodeSettings, node_options, seconds_option
from zyre.cli.common.output import JsonOutput, counted, make_output
from zyre.cli.common.refused_nodes import refusals_explained
from zyre.cli.common.terminal import say, warn
from zyre.cli.common.waiting import let_others_answer, skip_events, wait_for, wait_for_all_peers
from zyre.cli.messages.call_arguments import read_arguments
from zyre.cli.messages.call_offers import descriptions_of, print_function, print_offers, services_of
from zyre.conversion import to_frames
from zyre.functions.directory import announced_in, offered
from zyre.functions.providers import Providers, Wanted
from zyre.groups.gathering import SETTLE
from zyre.peer_versions import upgrade_advice
from zyre.requests.admission import may_go_by_name
from zyre.services.meeting.pairing_hint import is_unpaired
from zyre.services.runtime import runtime_of
from zyre.services.trust import pairing_advice
from zyre.support.event_json import content_record
from zyre.waiting.parkers import in_thread, run

__all__ = ["call"]

_NEGATIVE_NUMBER: Final = re.compile(r"-\d[\d.eE+-]*")
#: Prefix that keeps click from parsing a negative number as an option. No real argument can contain this character.
_NO_OPTION: Final = "\0"


class _CallCommand(click.Command):
    """A command that accepts negative numbers as arguments. By default, click would parse ``-5`` as an option."""

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        options = [one for one in self.params if isinstance(one, click.Option) and not one.is_flag]
        with_value = {name for option in options for name in option.opts}
        marked = [
            _NO_OPTION + word if _NEGATIVE_NUMBER.fullmatch(word) and before not in with_value else word
            for before, word in zip(["", *args], args, strict=False)
        ]
        return super().parse_args(ctx, marked)


@dataclass(frozen=True, slots=True)
class _Choice:
    """The options that select the providers, which are the nodes that offer the function."""

    peer: str | None
    group: str | None
    to_all: bool
    timeout: float | None

    def allows(self, node: zyre.Node, provider: zyre.Peer) -> bool:
        is_meant = self.peer is None or provider == find_only_peer(node, self.peer)
        return is_meant and (self.group is None or self.group in provider.groups)


@click.command(cls=_CallCommand)
@click.argument("words", nargs=-1, metavar="[FUNCTION [ARGUMENT]... [NAME=ARGUMENT]...]")
@click.option("--peer", metavar="NAME|UUID", help="Only this node may run it. An unpaired NAME needs --open.")
@click.option("--group", metavar="GROUP", help="Only members of this group may run it.")
@click.option("--all", "to_all", is_flag=True, help="Call all providers, and print each result.")
@seconds_option("--timeout", help="How long to wait for a provider, and then for its result.  [default: 5]")
@node_options
def call(
    settings: NodeSettings,
    words: tuple[str, ...],
    peer: str | None,
    group: str | None,
    to_all: bool,
    timeout: float | None,
    as_json: bool,
) -> None:
    """Call a function that a paired node offers, and print its result. Without FUNCTION, list functions and services.

    \b
    zyre call                                    what is there?
    zyre call add 1 2
    zyre call move '{"x": 1, "y": 2}' speed=0.5
    zyre call psu1 set 3.3                       a method of an object
    zyre call tail syslog --peer router          prints a stream as it comes

    An ARGUMENT is JSON, or else a text. Exit code 1 if the function is missing or fails, and 2 if it refuses the
    arguments.
    """
    if to_all and peer is not None:
        raise click.UsageError("--all calls each provider, so leave out --peer")
    choice = _Choice(peer, group, to_all, timeout)
    with settings.node("call") as node, refusals_explained(node):
        if not words:
            _list(node, choice, as_json)
            return
        name, *arguments = (word.removeprefix(_NO_OPTION) for word in words)
        try:
            if providers := _providers_of_service(node, name, choice):
                _request(node, name, arguments, providers, choice, as_json)
            else:
                _call(node, name, arguments, choice, as_json)
        except zyre.CallError as error:
            if isinstance(error, zyre.ServiceError):
                _print_traceback(error)
            raise NoResult(_explain(error)) from None


def _discover_all(node: zyre.Node) -> None:
    let_others_answer(node)
    wait_for_all_peers(node, partial(skip_events, node))


def _list(node: zyre.Node, choice: _Choice, as_json: bool) -> None:
    seconds = choice.timeout or runtime_of(node).config.timing.request
    if wait_for(node, lambda: node.peers or None, seconds) is None:
        raise NoResult(f"no nodes found within {seconds:g} s; `zyre doctor` finds out why")
    _discover_all(node)
    if not print_offers(node, partial(choice.allows, node), as_json):
        which = "the chosen nodes" if choice.peer or choice.group else counted(len(node.peers), "node")
        chosen = list(filter(partial(choice.allows, node), node.peers))
        pairing = pairing_advice(one for one in chosen if is_unpaired(runtime_of(node).host, one))
        advice = upgrade_advice(chosen) + (pairing and f"; {pairing}")
        raise NoResult(f"no function or service at {which}{advice or '; a program offers one with @node.function'}")
    make_output(as_json).hint("call one with: zyre call FUNCTION ARGUMENT NAME=ARGUMENT")


def _providers_of_service(node: zyre.Node, name: str, choice: _Choice) -> list[zyre.Peer]:
    """Return the peers that offer a plain request service called ``name``. The list is empty if a function has this
    name, because functions take precedence."""

    host = runtime_of(node).host

    def find_function() -> bool | None:
        providers = offered(node) if choice.peer is None else announced_in(host.roster, host)
        return any(choice.allows(node, one) for one in providers.get(name, ())) or None

    if choice.to_all or not wait_for(node, find_function, SETTLE):
        _discover_all(node)
    if find_function():
        return []
    chosen = [one for one in node.peers if choice.allows(node, one)]
    # These peers do not tell us their services, so we simply send the request.
    meant = [one for one in chosen if is_unpaired(host, one) and (choice.peer is not None or name in one.paired_for)]
    meant = [one for one in meant if one.name != choice.peer or may_go_by_name(host, one, name)]
    return services_of(node, chosen).get(name, meant)


def _call(node: zyre.Node, name: str, words: Sequence[str], choice: _Choice, as_json: bool) -> None:
    """Call a function, and print its result. A result of None prints nothing, except with ``--json``.

    The signature is fetched first, because it tells whether an argument such as 42 is a number or a text. If the
    function is a generator, ``--timeout`` does not limit its total duration, and Ctrl-C also ends it at the provider.
    """
    host = runtime_of(node).host
    known = None if choice.peer is None else find_only_peer(node, choice.peer)
    peer = choice.peer if known is None or known.name == choice.peer else known.uuid
    options: dict[str, Any] = {"peer": peer, "group": choice.group, "timeout": choice.timeout, "all": choice.to_all}
    remote: Callable[..., Any] = node.remote(name, **options)
    deadline = host.now() + (choice.timeout or runtime_of(node).config.timing.request)
    wanted = Wanted(
        name, peer, choice.group, may_be_misspelt=choice.timeout is None, has_timeout=choice.timeout is not None
    )
    providers = run(Providers(node).wait(wanted, deadline, in_thread(host)))
    parts = descriptions_of(node, name, providers)
    is_object = bool(parts) and "" not in parts
    if is_object and not words:
        for part in parts.values():
            print_function(part, providers, as_json)
        return
    member, words = (words[:1], words[1:]) if is_object else ((), words)
    description = parts.get("".join(member))
    if choice.to_all and description is not None and description.is_stream:
        raise click.UsageError(f"{name} is a stream, which comes from one provider: replace --all by --peer NAME")
    positional, named = read_arguments(words, description.parameters if description else ())
    try:
        result = remote(*member, *positional, **named)
    except zyre.InvalidArguments as error:
        raise _Refused(str(error)) from None
    if choice.to_all:
        for provider, value in result.items():
            _print_value("result", value, as_json, provider)
        if result.errors:  # the log has named each error
            raise NoResult(f"no result from {', '.join(result.errors)}")
    elif isinstance(result, Iterator):
        with closing(result):  # type: ignore[type-var]  # a stream has ``close``, which ends the provider's generator
            for item in result:
                _print_value("item", item, as_json)
    elif result is not None or as_json:
        _print_value("result", result, as_json)


def _request(
    node: zyre.Node, name: str, words: Sequence[str], providers: Sequence[zyre.Peer], choice: _Choice, as_json: bool
) -> None:
    """Send the words to a service as frames, and print the frames of its reply."""
    failures = []
    for provider in providers if choice.to_all else providers[:1]:
        try:
            reply = node.request(provider, name, *words, timeout=choice.timeout)
        except zyre.CallError as error:
            failures.append(_explain(error))
            continue
        if as_json:
            JsonOutput().result("reply", "", provider=provider.name, **content_record(reply.content))
        elif reply.content or choice.to_all:
            say(f"{provider.name}: " * choice.to_all + " | ".join(map(_frame_text, reply.content)))
    if failures:
        raise NoResult("; ".join(failures))


def _frame_text(frame: bytes) -> str:
    """Format a frame of a reply. Text is never truncated; binary frames are shown as by ``zyre listen``."""
    try:
        return frame.decode()
    except UnicodeDecodeError:
        return shown([frame])


class _Refused(NoResult):
    """The provider has refused the arguments, so nothing was done."""

    exit_code = ExitCode.USAGE


def _print_traceback(error: zyre.ServiceError) -> None:
    """Print the traceback that a provider has sent, if any. Its lines are marked, so that it doesn't look like a crash
    of this command."""
    for line in error.traceback.splitlines():
        warn(f"At {error.peer}:" if line == "Traceback (most recent call last):" else f"  | {line}")


def _explain(error: zyre.CallError) -> str:
    """Return the message of an error, with advice about command-line options instead of Python arguments."""
    if isinstance(error, zyre.RequestTimeout):
        return (
            f"no answer from {error.peer} to {error.service!r} within {error.timeout:.3g} s. It may still run; "
            "if it needs more time, add --timeout 60"
        )
    if isinstance(error, zyre.NotPaired):
        return str(error).replace("use node.remote(..., open=True)", "add --open")
    if isinstance(error, zyre.NoSuchFunction):
        text = str(error).removesuffix(".").replace("node.remote(..., timeout=60)", "--timeout 60")
        return f"{text.replace('node.remote(..., peer=NAME)', '--peer NAME')}. 'zyre call' lists all functions"
    return str(error).removesuffix(", as request(..., retry=True) does")


def _print_value(kind: str, value: object, as_json: bool, provider: str | None = None) -> None:
    """Print a result, or an item of a stream, as one line."""
    if as_json:
        source = {} if provider is None else {"provider": provider}
        JsonOutput().result(kind, "", **source, value=_for_json(value))
        return
    if isinstance(value, str):
        text = value.removesuffix("\n")  # the lines of a file end with a line break of their own
    else:
        try:
            text = json.dumps(value, ensure_ascii=False)
        except TypeError:  # it has bytes or arrays
            text = shown([value] if isinstance(value, bytes) else to_frames(value))
    say(text if provider is None else f"{provider}: {text}")


def _for_json(value: Any) -> Any:
    """Convert values that JSON cannot represent: bytes to base64, arrays to lists, and all others, such as NaN, to
    text."""
    if isinstance(value, dict):
        return {str(key): _for_json(item) for key, item in value.items()}
    if isinstance(value, (list, tuple)):
        return [_for_json(item) for item in value]
    if isinstance(value, bytes):
        return base64.b64encode(value).decode()
    if hasattr(value, "tolist"):
        return _for_json(value.tolist())
    is_json = value is None or isinstance(value, (str, int)) or (isinstance(value, float) and math.isfinite(value))
    return value if is_json else str(value)
