"""Finds the functions and services of the network for ``zyre call``, and lists them."""

from __future__ import annotations

import shutil
import sys
import textwrap
import time
from collections.abc import Callable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import Final

import zyre
from zyre.cli.common.output import JsonOutput
from zyre.cli.common.terminal import say, styled, warn
from zyre.cli.common.waiting import skip_events
from zyre.functions.directory import describe, offered
from zyre.functions.wire import HEADER, Description
from zyre.services.meeting.pairing_hint import is_unpaired
from zyre.services.runtime import runtime_of
from zyre.support.plain_text import safe
from zyre.vitals import Watch
from zyre.vitals.selection import MAX_WATCHED_PEERS

__all__ = ["descriptions_of", "print_function", "print_offers", "services_of"]

#: Seconds to wait for descriptions and for the names of services. The command also works without them.
_DESCRIPTION_TIMEOUT: Final = 2.0
#: Seconds between two checks whether all nodes have sent the names of their services.
_POLL_INTERVAL: Final = 0.02
#: Maximum number of nodes that are asked for the signature of one function. Their signatures can differ if they run
#: different versions of a program.
_MAX_QUERIED_PROVIDERS: Final = 16
#: Maximum number of nodes to name for each function, except with ``--json``.
_MAX_NAMES: Final = 8
#: Prefix of the names of zyre's internal services, which are not listed.
_OWN_PREFIX: Final = "zyre."


def _descriptions(node: zyre.Node, peer: zyre.Peer) -> dict[str, Description]:
    """The functions of a peer by name; empty if it does not describe them."""
    if HEADER not in peer.headers:
        return {}
    try:
        return {one.name: one for one in describe(node, peer, _DESCRIPTION_TIMEOUT).functions}
    except (zyre.CallError, zyre.PayloadError) as error:
        warn(f"zyre: {peer.name} has not described its functions ({type(error).__name__})")
        return {}


def descriptions_of(node: zyre.Node, name: str, providers: Sequence[zyre.Peer]) -> dict[str, Description]:
    """Ask one of the providers to describe a function, or the members of an object. The keys are the names of the
    members, or an empty text for a function."""
    return _parts_of(name, _descriptions(node, providers[0]))


def _parts_of(name: str, descriptions: Mapping[str, Description]) -> dict[str, Description]:
    return {key.partition(" ")[2]: one for key, one in descriptions.items() if key.partition(" ")[0] == name}


def services_of(node: zyre.Node, peers: Sequence[zyre.Peer]) -> dict[str, list[zyre.Peer]]:
    """Return the plain request services of ``peers`` by name, each with the peers that offer it.

    Nodes announce their functions in a header, but not their other services. The names of these appear only in a node's
    statistics (vitals), so we request those.
    """
    host = runtime_of(node).host
    asked = [peer for peer in peers if peer.extensions and peer.via is None and not is_unpaired(host, peer)]
    with Watch(node) as watch:
        if watch.is_partial and len(asked) > MAX_WATCHED_PEERS:
            warn(
                f"zyre: only {MAX_WATCHED_PEERS} of {len(asked):,} nodes are asked for services; choose one with --peer"
            )
            del asked[MAX_WATCHED_PEERS:]
        watch.select(peer.uuid for peer in asked)
        deadline = time.monotonic() + _DESCRIPTION_TIMEOUT
        while time.monotonic() < deadline and any(watch.vitals(one.uuid) is None for one in asked if one in node.peers):
            skip_events(node, _POLL_INTERVAL)
        reports = [(peer, watch.vitals(peer.uuid)) for peer in asked]
    found: dict[str, list[zyre.Peer]] = {}
    for peer, vitals in reports:
        for name in set(vitals.services if vitals else ()).difference(peer.headers.get(HEADER, "").split()):
            if not name.startswith(_OWN_PREFIX):
                found.setdefault(name, []).append(peer)
    return found


def _functions_of(node: zyre.Node, is_wanted: Callable[[zyre.Peer], bool]) -> list[tuple[Description, list[zyre.Peer]]]:
    """Return the offered functions, sorted by name, each with the peers that offer it. If peers offer a function with
    different signatures, it has one entry per signature. An object has one for each member."""
    providers = {name: list(filter(is_wanted, peers)) for name, peers in sorted(offered(node).items())}
    asked = list({peer for peers in providers.values() for peer in peers[:_MAX_QUERIED_PROVIDERS]})
    with ThreadPoolExecutor(_MAX_QUERIED_PROVIDERS) as pool:
        answers = dict(zip(asked, pool.map(lambda peer: _descriptions(node, peer), asked), strict=True))
    entries: dict[tuple[str, str], tuple[Description, list[zyre.Peer]]] = {}
    for name, peers in providers.items():
        described = {peer: parts for peer in peers if (parts := _parts_of(name, answers.get(peer, {})))}
        usual = next(iter(described.values()), {"": Description(name, "(...)", "", False, [])})
        for peer in peers:
            for description in described.get(peer, usual).values():
                entries.setdefault((description.name, description.signature), (description, []))[1].append(peer)
    return list(entries.values())


def print_offers(node: zyre.Node, is_wanted: Callable[[zyre.Peer], bool], as_json: bool) -> bool:
    """List the functions and services of the wanted peers. Returns False if there are none."""
    functions = _functions_of(node, is_wanted)
    for function, providers in functions:
        print_function(function, providers, as_json)
    services = services_of(node, list(filter(is_wanted, node.peers)))
    for name, providers in sorted(services.items()):
        if as_json:
            JsonOutput().result("service", "", name=name, providers=_names(providers))
        else:
            _print_entry(name, "A service: each argument is one frame of the request.", providers)
    return bool(functions or services)


def print_function(function: Description, providers: Sequence[zyre.Peer], as_json: bool) -> None:
    """Print the entry of a function, or of an object's member."""
    if as_json:
        details = {"signature": function.signature, "doc": function.doc, "stream": function.is_stream}
        JsonOutput().result("function", "", name=function.name, **details, providers=_names(providers))
    else:
        _print_entry(function.name + function.signature, function.doc.strip().partition("\n")[0], providers)


def _names(peers: Sequence[zyre.Peer]) -> list[str]:
    return sorted(peer.name for peer in peers)


def _print_entry(title: str, summary: str, providers: Sequence[zyre.Peer]) -> None:
    names = _names(providers)
    more = f" and {len(names) - _MAX_NAMES:,} more" if len(names) > _MAX_NAMES else ""
    for line in _wrap(title, "", " " * 8):
        say(styled(line, bold=True))
    for line in _wrap(summary, " " * 4, " " * 4):
        say(line)
    for line in _wrap(f"offered by {', '.join(names[:_MAX_NAMES])}{more}", " " * 4, " " * 4):
        say(styled(line, dim=True))


def _wrap(text: str, first_indent: str, indent: str) -> list[str]:
    """Wrap ``text`` to the width of the terminal. If the output is a pipe, return it as one line."""
    width = max(20, shutil.get_terminal_size().columns) if sys.stdout.isatty() else sys.maxsize
    return textwrap.wrap(
        safe(text), width, initial_indent=first_indent, subsequent_indent=indent, break_on_hyphens=False
    )
