"""Runs a site of ``zyre web`` until Ctrl-C."""

from __future__ import annotations

import logging
import math
import shutil
import time
from collections.abc import Callable, Mapping, Sequence
from contextlib import ExitStack, suppress
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, Final, NamedTuple

import zyre
from zyre.cli.command_list import READY_PAGES
from zyre.cli.common.terminal import warn
from zyre.cli.common.waiting import deadline_after, handled_events
from zyre.cli.start.web.data_folder import SiteStore, open_site_store
from zyre.cli.start.web.default_group import with_default_group
from zyre.cli.start.web.obstacles import ObstacleReport
from zyre.cli.start.web.options import SiteSettings
from zyre.cli.start.web.page_folders import UNSHOWN, PageFolders, node_store, paths_of, subject_of
from zyre.cli.start.web.page_stores import PageStores
from zyre.cli.start.web.screen import Code, Screen, side_by_side
from zyre.cli.start.web.site_links import Purpose
from zyre.services.circles import circles_of
from zyre.services.runtime import runtime_of
from zyre.support.disk.temporary import temporary_place
from zyre.support.patterns import with_our_wildcards
from zyre.support.plain_text import safe_join
from zyre.support.system.command_lines import quote
from zyre.web.access.invitation import EVERY_GROUP
from zyre.web.access.link_history import LinkHistory, links_in_use
from zyre.web.access.new_links import new_invitation
from zyre.web.access.page_groups import keep_from_strangers
from zyre.web.access.site_rules import SiteRules, has_every_group
from zyre.web.edition import Edition
from zyre.web.files.app_pages import app_groups
from zyre.web.files.page_sources import PAGE_TYPES
from zyre.web.pages.related_sites import announce_pages
from zyre.web.site.local_name import Naming
from zyre.web.site.page import Page, Surroundings
from zyre.web.site.page_loading import MissingPackage, own_page, ready_page, start_program
from zyre.web.site.page_routes import serve_pages
from zyre.web.site.server import Link, Site, own_groups, serve_folder
from zyre.web.site.wifi import Wifi
from zyre.web.stores.gateway_machine import begin_lineage
from zyre.web.stores.lineage import HEADER, Lineage

__all__ = ["run_folder", "run_pages"]

#: Seconds between two updates of the status line at the bottom of the terminal.
_STATUS_LINE_INTERVAL: Final = 0.25
#: Maximum number of pending events to process at shutdown. Without a limit, a peer that keeps sending could delay the
#: shutdown.
_MAX_FINAL_EVENTS: Final = 100_000
#: If one of these pages is served alone, its link ends with its round.
_ONE_ROUND: Final = ("vote", "talk")
#: The label of the host's link, for each page that has extra controls for the host (the person running the site).
_FOR_HOST: Final = {
    "home": "Only for you, the host",
    "talk": "Projector and speaker",
    "vote": "Only for you, to ask again",
    "inbox": "Only for you, all photos",
    "photos": "Only for you, to remove any",
    "music": "Only for you, to remove any",
    "door": "Only for you, the guest list",
}

_log = logging.getLogger("zyre")


class HostLink(NamedTuple):
    """The private link for the person running the site. ``words`` is its label. If ``caption`` is set, the link is also
    shown as a QR code with this caption."""

    words: str
    link: Link
    caption: str = ""


def show_codes(
    screen: Screen, site: Site, wifi: Wifi | None, host: HostLink | None, end: str = "", encryption: str = "--encrypt"
) -> None:
    """Print the site's QR codes and links.

    Hints are printed first, so that on a small terminal they scroll away and the codes stay visible. ``end`` is
    appended to each guest link. ``encryption`` is the option to recommend if the site is not encrypted.
    """
    urls = [url + end for url in site._phone_urls]
    if site.upstream:
        screen.hint(f"The proxy must pass requests on to port {site.port} of this computer.")
    if site.url.startswith("http://") and not end:
        remedy = "Give the proxy https." if site.upstream else f"{encryption} prevents it."
        screen.hint(f"Not encrypted: others in this network can read along. {remedy}")
    if "://127.0.0.1:" in site.url:
        screen.hint("Phones cannot open this link: it works only on this computer.")
    steps = [Code(f"Join the Wi-Fi {wifi.name}", wifi.code)] if wifi else []
    steps += [Code("Only once for each phone", site.setup.url)] if site.setup else []
    steps += [Code("Open the page" if steps or site.upstream else "Scan this in the same Wi-Fi", urls[0])]
    codes = [Code(f"{number}. {words}" if steps[1:] else words, text) for number, (words, text) in enumerate(steps, 1)]
    codes += [Code(host.caption, host.link.url)] if host and host.caption else []
    lines = [side_by_side(codes, shutil.get_terminal_size().columns), urls[0]]
    fields: dict[str, Any] = {"url": urls[0], "urls": [url + end for url in site.urls]}
    if site.upstream:
        fields["upstream"] = site.upstream
    if site.name_url:
        lines += [f"For bookmarks: {site.name_url}{end}"]
        fields["name_url"] = site.name_url + end
    lines += [f"In another network of this computer: {url}" for url in urls[1:]]
    if wifi:
        lines += [f"Wi-Fi {wifi.name}, password {wifi.password}"] * bool(wifi.address)
        fields["wifi"] = wifi.name
    if site.setup:
        lines += [f"Once: {site.setup.url}  Fingerprint: {site.fingerprint[:29]} ..."]
        fields |= {"setup": site.setup.url, "fingerprint": site.fingerprint}
    screen.result("serving", safe_join(lines), **fields)
    if host:
        screen.result("host", f"{host.words}: {host.link.url}", url=host.link.url)


def check_hotspot(screen: Screen, site: Site, wifi: Wifi | None, name: str) -> None:
    """If the site runs on our own hotspot, and a firewall may keep phones from reaching it, report that as a problem
    of the page ``name``."""
    if wifi is None or not wifi.address:
        return
    from zyre.web.site.firewalls.advice import firewall_obstacle

    if found := firewall_obstacle(wifi.address, [site.port, *([site._setup.port] if site._setup else [])]):
        screen.result("obstacle", found.for_host, page=name, text=found.sentence, remedy=found.remedy)


def follow(
    node: zyre.Node,
    site: Site,
    screen: Screen,
    show: Callable[[], None],
    seconds: float | None,
    pages: Sequence[Page] = (),
) -> None:
    """Run the site for ``seconds`` or until Ctrl-C, and then close it.

    The node's events are passed to the pages, and the status line is kept up to date. ``show`` prints the links; it is
    called at the start, and whenever the site's addresses change.
    """
    shown = site._phone_urls, site.name_url
    obstacles = ObstacleReport(screen, pages)
    # With many pages, print their problems first. Printed afterwards, they would push the QR code out of the terminal.
    if len(pages) > 1 and not screen.as_json:
        obstacles.update()
    show()
    deadline = deadline_after(seconds)

    def on_event(event: zyre.Event) -> None:
        for page in pages:
            page.on_event(event)

    try:
        with site:
            while deadline is None or time.monotonic() < deadline:
                if shown != (present := (site._phone_urls, site.name_url)):
                    shown = present
                    screen.hint("The network has changed. These links are valid now:")
                    show()
                screen.show_notices()
                obstacles.update()
                phones = site.devices
                screen.live(", ".join(filter(None, (phones, pages[0].status() if pages else ""))) + ". Ctrl-C ends it.")
                for event in handled_events(
                    node, min(time.monotonic() + _STATUS_LINE_INTERVAL, deadline or math.inf), on_event
                ):
                    screen.event(event)
    finally:
        # Browsers may have sent messages just before the end. Pass the unread ones to the pages.
        with suppress(zyre.WouldBlock):
            for _ in range(_MAX_FINAL_EVENTS):
                on_event(node.recv_nowait())


def _record_links(settings: SiteSettings, store: SiteStore) -> LinkHistory:
    """Record the keys that the site's links now use. This invalidates the links of earlier runs that had other keys;
    see ``links_in_use``."""
    if settings.key is not None and settings.keep_link is False:
        _log.warning("--new-link keeps the text of --key valid; to end that link, give all computers another text")
    return links_in_use(store.history, (store.links.guest_key, store.links.host_key), store.links.replaced)


def _rights_of(groups: tuple[str, ...], files: str | None, options: Mapping[str, Any]) -> str:
    """Return a text for all that the link to a user's folder permits."""
    names = (sorted({*one}) for one in (groups, options["documents"], options["functions"]))
    return ascii((*names, files and str(Path(files).resolve()), options["read_only"], options["rights"]))


def _new_node(settings: SiteSettings, groups: tuple[str, ...], store: str | None) -> zyre.Node:
    """Create the node of a user's site, and warn about each ``--group`` that looks like a pattern."""
    patterns = [group for group in groups if "*" in with_our_wildcards(group)]
    node = settings.node("web", [group for group in groups if group not in patterns], store)
    for group in patterns:
        runtime_of(node).host.join(group)  # node.join would log its own warning, with advice for Python programs
        if group != EVERY_GROUP:
            warn(
                f"--group takes no patterns, so {group!r} allows only the group with exactly this name. Repeat --group "
                "for each topic, or open all groups of the cluster to guests with --group '*'."
            )
    return node


def run_folder(
    settings: SiteSettings,
    folder: str,
    groups: tuple[str, ...],
    store: str | None,
    fresh: bool,
    options: dict[str, Any],
) -> None:
    """Serve a user's HTML file or folder. ``options`` are arguments for ``serve``, and ``no_reload``."""
    if Path(folder).is_file() and not folder.lower().endswith(PAGE_TYPES):
        hint = ". For slides or notes, put 'talk' or 'notes' before it" * folder.lower().endswith((".md", ".txt"))
        raise zyre.UsageError(f"{folder!r} is neither a folder, nor a file with the ending .html{hint}")
    path, develop, files = Path(folder).resolve(), not options.pop("no_reload"), options.pop("files")
    # One folder may serve several classes or parties, so the link for one set of groups and files opens no other.
    is_plain = not path.is_file() and not app_groups(path)
    purpose = Purpose(rights=_rights_of(groups, files, options) if is_plain else "", seconds=settings.seconds)
    with ExitStack() as stack:
        screen = stack.enter_context(Screen(settings.as_json, settings.events))
        kept = stack.enter_context(
            open_site_store(path.stem, str(path), store, fresh, settings.keep_link, settings.key, purpose)
        )
        if fresh and kept.data and kept.claim.has_data:
            screen.hint(f"The earlier data is in the trash: zyre trash {quote(str(kept.data))}")
        if kept.data and options["documents"]:
            # Save the site's edition now, so that a later run with --fresh can recognize this run's edits as old.
            Edition(kept.data).try_to_save()
        links, history = kept.links, _record_links(settings, kept)
        wifi = stack.enter_context(settings.network())
        node = _new_node(settings, groups, None if kept.data is None else str(kept.data / "node.db"))
        runtime_of(node).host.restrict_header(HEADER)
        node.set_header(HEADER, "1")
        stack.enter_context(node)
        key, own = links.guest_key, own_groups(folder, files)
        invitation = new_invitation(groups, seconds=settings.seconds, guests=settings.guests, key=key, **options)
        if path.is_file() and own and own[0] not in groups:
            keep_from_strangers(node, own[0])
        rules, is_own = SiteRules(circles_of(node), screen.notice), partial(has_every_group, node)
        lineage = Lineage(
            kept.claim, kept.lineage, rules.circles, lambda: runtime_of(node).host.roster, screen.notice, is_own
        )
        begin_lineage(node, lineage)
        more = {"files": files, "store": kept.data, "develop": develop, "is_open": settings.settings.is_open}
        # Name a built app after its first group, because its folder is usually just called "dist".
        title = next(iter(app_groups(path)), path.stem)
        naming = Naming(title, "" if store else "\0".join([str(path), *sorted(groups)]), store)
        complete = partial(with_default_group, page=path, own=own, data=kept.data)
        listening = settings.listening(wifi, naming, links)
        site = serve_folder(node, folder, invitation, listening, rules, history, complete, **more)
        stack.callback(site.close)
        stack.enter_context(links.running(site.port))
        site.show_wifi(shown := None if settings.no_wifi else wifi)
        host = None
        if options["rights"] != "all":
            link = site.invite(
                () if own or {*groups} - {EVERY_GROUP} else groups,  # by default, it has the groups of the first link
                seconds=settings.seconds,
                documents=options["documents"],
                functions=options["functions"],
                key=links.host_key,
                private=True,
            )
            host = HostLink("Only for you, with all rights", link)
        if develop:
            screen.hint("Save the page, and all phones show it. Its state is stored: --fresh begins again.")

        def show() -> None:
            show_codes(screen, site, shown, host)
            check_hotspot(screen, site, wifi, path.stem)

        follow(node, site, screen, show, settings.seconds)


def run_pages(
    settings: SiteSettings,
    ready: Mapping[str, Mapping[str, Any]],
    own: Sequence[Path],
    is_named: bool,
    functions: Sequence[str] = (),
) -> None:
    """Serve built-in pages and the user's own pages, with a home page in front if there are several.

    ``ready`` maps the name of each built-in page to the arguments for its server-side program. ``own`` has the paths of
    the user's pages. ``is_named`` says that the user has chosen the group's name. Guests may call ``functions``
    besides those of the pages' programs.
    """
    is_direct = len(ready) + len(own) == 1
    name = next(iter(ready), "page") if is_direct else "home"
    # A link that survives a restart must not give access to other files than before, nor a home page's link to another
    # door or camera. So these arguments select the site's folder, which holds the keys of its links.
    given = [value for options in ready.values() for option, value in options.items() if option not in UNSHOWN]
    shown_paths = (path for options in ready.values() for path in paths_of(options))
    places = sorted(map(str, (*(path.resolve() for path in own), *shown_paths)))
    places += [value for value in given if isinstance(value, str) and value and not is_direct]
    interfaces = [options["interface"] for options in ready.values() if "interface" in options]
    places += interfaces  # each door to the Internet has its own link and guests
    purpose = Purpose(subject_of(name, ready.get(name, {})), seconds=settings.seconds)
    with ExitStack() as stack:
        screen = stack.enter_context(Screen(settings.as_json, settings.events))
        content = "\0".join(places)
        kept = stack.enter_context(
            open_site_store(name, content, None, False, settings.keep_link, settings.key, purpose, not is_direct)
        )
        data = kept.data or Path(stack.enter_context(TemporaryDirectory(prefix="zyre-", dir=temporary_place())))
        data.mkdir(exist_ok=True)
        links, history = kept.links, _record_links(settings, kept)
        key, folders = links.guest_key, PageFolders(stack, data, purpose.name, kept.data is not None, is_direct)
        own_folders = list(zip(own, folders.of_own(own), strict=True))
        wifi = stack.enter_context(settings.network(*interfaces))
        node = settings.node(name, (), node_store([folder for _, folder in own_folders]))
        announce_pages(node, ready)
        stack.enter_context(node)
        is_encrypted = settings.encrypt or settings.tls is not None
        rules = SiteRules(circles_of(node), screen.notice)
        former_key = key if settings.key is not None else "" if history.ended_keys else next(iter(links.lasting), "")
        surroundings = Surroundings(
            node,
            data,
            key,
            screen.result,
            is_direct,
            is_encrypted,
            rules,
            former_key,
            kept.rounds,
            ended_keys=history.ended_keys - links.valid_keys,
            is_link_new=links.is_new,
            is_timed=links.is_timed,
            former_data=data,
        )
        if name in _ONE_ROUND:
            surroundings = surroundings._replace(end_link_at=links.end_at)
        pages = _start_programs(stack, surroundings, folders, ready, own_folders)
        invitation = new_invitation(seconds=settings.seconds, guests=settings.guests, key=key, functions=functions)
        naming = Naming(pages[0].name, "\0".join([*places, pages[0].group if is_named else ""]))
        listening = settings.listening(wifi, naming, links, pages[0].address)
        site, link = serve_pages(pages, invitation, links.host_key, listening, history, settings.settings.is_open)
        site.show_wifi(shown := None if settings.no_wifi else wifi)
        stack.callback(site.close)
        stack.enter_context(links.running(site.port))
        words = _FOR_HOST.get(name, _FOR_HOST["home"] if own else "")
        host = HostLink(words, link, "Only for the speaker" * (name == "talk")) if words else None

        def show() -> None:
            show_codes(screen, site, shown, host, pages[0].link_end, "--tls" if interfaces else "--encrypt")
            # A door with --internet prints the commands for firewalls itself.
            if not interfaces:
                check_hotspot(screen, site, wifi, name)
            for page in pages:
                page.on_link(site.url if is_direct else site.url.replace("/#", f"/{page.name}/#"))

        follow(node, site, screen, show, settings.seconds, pages)


def _start_programs(
    stack: ExitStack,
    surroundings: Surroundings,
    folders: PageFolders,
    ready: Mapping[str, Mapping[str, Any]],
    own: Sequence[tuple[Path, Path]],
) -> list[Page]:
    """Start the server-side program of each page. ``own`` has the path and the data folder of each page of the user.
    Returns the pages, with the home page first if there is one."""
    pages: list[Page] = []

    def start(page: Page, options: Mapping[str, Any]) -> Page:
        stack.callback(page.close)
        start_program(page, **options)
        return page

    stores = PageStores(surroundings.node, surroundings.data, [data for _, data in own]) if len(own) > 1 else None
    for path, data in own:
        page = own_page(path, surroundings._replace(data=data))
        if any(other.name == page.name for other in pages) or page.name in ready:
            remedy = f"add '--without {page.name}'" if page.name in READY_PAGES else "rename one"
            raise zyre.UsageError(f"two pages have the name {page.name!r}; {remedy}")
        if stores:
            stores.add(page)
        pages.append(start(page, {}))
    for name, options in ready.items():
        try:
            page = ready_page(name, surroundings._replace(data=folders.of_ready(name, options)))
            pages.append(start(page, options))
        except (zyre.StoreError, MissingPackage) as error:
            if surroundings.is_direct:
                raise
            _log.warning("the home page starts without %s: %s", name, error)
    if stores:
        stores.claim_named_groups(pages)
    return pages if surroundings.is_direct else [start(ready_page("home", surroundings), {"pages": pages}), *pages]
