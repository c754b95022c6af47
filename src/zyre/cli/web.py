"""``zyre web``: serve pages to phones and browsers, which become peers."""

from __future__ import annotations

from collections import deque
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from difflib import get_close_matches
from pathlib import Path
from typing import Any, Final

import click

import zyre
from zyre.cli.options import NodeSettings, UserPath, combined, node_options, seconds_option
from zyre.cli.output import JsonOutput, Output, make_output, safe
from zyre.cli.waiting import deadline_after, handled_events
from zyre.support.event_json import timestamp

try:
    from zyre.cli.site_store import open_site_store
    from zyre.web import Site, serve
    from zyre.web.app import PAGES
    from zyre.web.arrivals import Arrivals
    from zyre.web.frames import is_internal
    from zyre.web.invitation import EVERY_GROUP
    from zyre.web.page_sources import PAGE_TYPES
    from zyre.web.poll import Poll
    from zyre.web.traffic import Traffic
except ImportError as error:
    raise zyre.UsageError(str(error)) from None

__all__ = ["web"]

#: Number of earlier messages that are shown to new participants of a chat.
_HISTORY: Final = 100
#: Seconds to wait for the votes that another computer has counted.
_PATIENCE: Final = 2.0
#: Number of computers that are asked for their votes at the same time. Those that only watch do not answer.
_MERGES: Final = 16
#: Largest number of events that are still read at the end, so that a busy peer cannot delay it.
_MOST_UNREAD: Final = 100_000


class _PagesOrFolder(click.Group):
    """Each ready page, such as ``chat``, is a subcommand. Any other first argument is a page, or a folder of pages."""

    def resolve_command(
        self, ctx: click.Context, args: list[str]
    ) -> tuple[str | None, click.Command | None, list[str]]:
        if args[0] in self.commands and args[0] != _FOLDER:  # a user's folder may be called "folder"
            return super().resolve_command(ctx, args)
        pages = [name for name in self.commands if name != _FOLDER]
        if not Path(args[0]).exists():
            near = get_close_matches(args[0], [*pages, *map(str, Path(args[0]).parent.glob("*.htm*"))], n=1)
            hint = f"Did you mean {near[0]!r}?" if near else f"The ready pages are: {', '.join(sorted(pages))}"
            raise click.UsageError(
                f"there is no {'file' if '.' in Path(args[0]).name else 'folder'} {args[0]!r}. {hint}", ctx
            )
        return _FOLDER, self.commands[_FOLDER], args


_FOLDER: Final = "folder"

_FILE: Final = UserPath(exists=True, dir_okay=False)
#: The options of the web server and of the node.
_site_options = combined(
    seconds_option("--for", "seconds", help="End the link and the server after this time."),
    click.option(
        "--guests", type=click.IntRange(1), default=200, show_default=True, help="Most guests at the same time."
    ),
    click.option("--http", type=click.IntRange(0, 65535), metavar="PORT", help="TCP port.  [default: from 8080]"),
    click.option("--key", metavar="TEXT", help="Secret text in the link, so that it stays valid after a restart."),
    click.option("--host", "hosts", multiple=True, metavar="NAME", help="Name of this computer for the link."),
    click.option("--tls", type=_FILE, metavar="PEM", help="Certificate that browsers trust, to encrypt the pages."),
    click.option("--tls-key", type=_FILE, metavar="PEM", help="Its private key.  [default: in the same file]"),
    node_options,
)


@click.group(cls=_PagesOrFolder, subcommand_metavar="FILE|FOLDER|PAGE [ARGS]...")
def web() -> None:
    """Serve a page to phones and browsers, which join the cluster as peers.

    'zyre web game.html' and 'zyre web my-pages/ --group CLASS' serve your own pages; 'zyre web game.html --help' lists
    their options. The commands below are ready pages.
    """


@web.command(_FOLDER, hidden=True)
@click.argument("folder", type=click.Path(exists=True), metavar="FILE|FOLDER")
@click.option(
    "--group",
    "groups",
    multiple=True,
    metavar="GROUP",
    help="Group that guests may join; may be repeated.  [default for a FILE: those that it names]",
)
@click.option("--files", type=click.Path(file_okay=False), metavar="DIR", help="Share this folder with the pages.")
@click.option(
    "--document", "documents", multiple=True, metavar="NAME", help="Document that guests may edit; repeatable."
)
@click.option("--read-only", is_flag=True, help="Guests only listen.")
@click.option(
    "--rights",
    type=click.Choice(["all", "own", "nothing"]),
    default="all",
    show_default=True,
    help="Values that guests may write. Unless they may write all, the host gets a link of its own.",
)
@click.option(
    "--store",
    type=UserPath(file_okay=False),
    metavar="DIR",
    help="Folder for shared states and event logs.  [default: one in ~/.zyre-pages]",
)
@click.option("--fresh", is_flag=True, help="Delete the stored states and event logs of this site first.")
@click.option("--no-reload", is_flag=True, help="Neither reload saved pages on the phones, nor print their errors.")
@_site_options
def serve_folder(
    settings: NodeSettings,
    folder: str,
    groups: tuple[str, ...],
    store: str | None,
    fresh: bool,
    no_reload: bool,
    as_json: bool,
    **options: Any,
) -> None:
    """Serve an HTML file, or the pages in a folder. They import zyre.js to join the cluster.

    When you save a page, all phones show the new one. Errors in its script are printed here.
    """
    if Path(folder).is_file() and not folder.lower().endswith(PAGE_TYPES):
        raise click.UsageError(f"{folder!r} is neither a folder, nor a file with the ending .html")
    with open_site_store(folder, store, fresh) as (data, guest_key, host_key):
        if options["key"] is None and options["seconds"] is None and Path(folder).is_file():
            options["key"] = guest_key  # open pages go on after a restart
        options |= {"store": data, "develop": not no_reload, "host_key": "" if options["rights"] == "all" else host_key}
        with settings.node("web", groups, store=None if data is None else str(data / "node.db")) as node:
            _run(node, folder, groups, make_output(as_json), **options)


@web.command()
@click.option("--group", default="CHAT", show_default=True, metavar="GROUP", help="Group of the chat.")
@_site_options
def chat(settings: NodeSettings, group: str, as_json: bool, **options: Any) -> None:
    """A chat for phones. 'zyre listen CHAT' and 'zyre shout CHAT hello' take part."""
    history: deque[dict[str, str]] = deque(maxlen=_HISTORY)

    def keep(event: zyre.Event) -> None:
        if isinstance(event, zyre.Shout) and event.group == group:
            message = {"peer": event.peer, "name": event.name, "text": event.text, "time": timestamp()}
            history.append(message)

    with settings.node("chat", [group]) as node:
        node.service("history", codec="json")(lambda request: list(history))
        _run(node, PAGES / "chat", [group], make_output(as_json), keep, **options)


@web.command()
@click.argument("question")
@click.argument("options", nargs=-1, required=True, metavar="OPTION...")
@_site_options
def vote(settings: NodeSettings, question: str, options: tuple[str, ...], as_json: bool, **site: Any) -> None:
    """A vote on QUESTION: phones choose an OPTION, and the bars grow on every screen.

    Each guest has one vote, and may change it.
    """
    if len(set(options)) < len(options) or len(options) < 2:
        raise click.UsageError("a vote needs at least two different options")
    poll = Poll(question, options)
    output = make_output(as_json)
    with settings.node("vote", [poll.group]) as node:
        node.service("vote", codec="json")(lambda request: poll.record())
        merging = ThreadPoolExecutor(_MERGES)

        def on_event(event: zyre.Event) -> None:
            poll.on_event(event)
            if isinstance(event, zyre.Join) and event.group == poll.group and event.via is None:
                merging.submit(_merge_votes, node, event, poll)

        try:
            _run(node, PAGES / "vote", [poll.group], output, on_event, **site)
        finally:  # print the result after Ctrl-C, too
            merging.shutdown(cancel_futures=True)
            result = poll.result()
            sentence = ", ".join(f"{safe(option)}: {count}" for option, count in result.items())
            output.result("votes", sentence, question=question, votes=result)


@web.command()
@click.argument("folder", type=click.Path(file_okay=False))
@click.option("--group", default="PHOTOS", show_default=True, metavar="GROUP", help="Group of the guests.")
@_site_options
def photos(settings: NodeSettings, folder: str, group: str, as_json: bool, **site: Any) -> None:
    """A wall of pictures: phones add theirs to FOLDER, and all see them."""
    with settings.node("photos", [group]) as node, Arrivals(node, group, folder):
        _run(node, PAGES / "photos", [group], make_output(as_json), files=folder, **site)


@web.command("map")
@click.argument("groups", nargs=-1, metavar="[GROUP]...")
@_site_options
def show_map(settings: NodeSettings, groups: tuple[str, ...], as_json: bool, **site: Any) -> None:
    """A map of the cluster: the nodes, their groups, and how many messages they exchange.

    By default, the map counts the messages in every group; GROUPs limit it to these. The pages can only watch.
    """
    with settings.node("map") as node, Traffic(node, groups):
        _run(node, PAGES / "map", [EVERY_GROUP], make_output(as_json), read_only=True, **site)


def _merge_votes(node: zyre.Node, event: zyre.Join, poll: Poll) -> None:
    """If another computer serves this vote, too, add the votes that it has counted."""
    with suppress(zyre.CallError, zyre.PayloadError, zyre.InvalidPeer):
        poll.merge(node.request(event, "vote", timeout=_PATIENCE).json())


def _run(
    node: zyre.Node,
    folder: Any,
    groups: Any,
    output: Output,
    on_event: Callable[[zyre.Event], None] = lambda event: None,
    *,
    seconds: float | None,
    http: int | None,
    hosts: tuple[str, ...],
    host_key: str = "",
    **rights: Any,
) -> None:
    """Serve a page until Ctrl-C or for ``seconds``. Programs get the events of the node, but people do not, because the
    code for phones must stay on the screen."""
    try:
        with serve(node, folder, groups=groups, seconds=seconds, port=http, hosts=hosts, **rights) as site:
            _show_link(site, output)
            if host_key:
                host = site.invite(groups, documents=rights["documents"], key=host_key, private=True)
                output.result("host", f"Only for you, with all rights: {host.url}\n", url=host.url)
            if rights.get("develop"):
                output.hint("Save the page, and all phones show it. Its state is stored: --fresh begins again.")
            for event in handled_events(node, deadline_after(seconds), on_event):
                if isinstance(output, JsonOutput) and not is_internal(getattr(event, "content", ())):
                    output.event(event)
    finally:  # the last messages of the pages have arrived, but were not read
        with suppress(zyre.WouldBlock):
            for _ in range(_MOST_UNREAD):
                on_event(node.recv_nowait())


def _show_link(site: Site, output: Output) -> None:
    others = "".join(f"\nIn another network of this computer: {url}" for url in site.urls[1:])
    output.result("serving", f"{site.qr}\n\n{site.url}{others}\n", url=site.url, urls=list(site.urls))
    if site.url.startswith("http://"):
        output.hint(
            "Phones in this network scan the code. The pages are not encrypted: anyone in this network can read and "
            "change what they send."
        )
