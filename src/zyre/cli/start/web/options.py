"""The options that all forms of ``zyre web`` share, and the code that sets up the Wi-Fi and the node from them."""

from __future__ import annotations

import functools
import os
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from importlib import import_module
from typing import TYPE_CHECKING, Any, Final

import click

import zyre
from zyre.cli.common.errors_and_exit_codes import SystemFailure
from zyre.cli.common.options import Command, NodeSettings, UserPath, combined, node_options, seconds_option
from zyre.cli.common.secret_values import SOURCES, Secret
from zyre.process.garbage_collection import without_collections
from zyre.services.meeting.pairing_hint import omit_pairing_hints

if TYPE_CHECKING:
    # Help and completion must work without the optional web packages.
    from zyre.cli.start.web.site_links import SiteLinks
    from zyre.web.site.local_name import Naming
    from zyre.web.site.server import Listening
    from zyre.web.site.wifi import Wifi

__all__ = ["SiteSettings", "function_option", "site_options"]

_FILE: Final = UserPath(exists=True, dir_okay=False)

function_option: Final = click.option(
    "--function", "functions", multiple=True, metavar="NAME", help="Function that guests may call; repeatable."
)

_OPTIONS: Final = (
    click.option("--hotspot", is_flag=True, help="Let this computer be the Wi-Fi (needs NetworkManager)."),
    click.option("--wifi", metavar="NAME", help="Wi-Fi for the second code.  [default: that of this computer]"),
    click.option(
        "--wifi-password",
        type=Secret("password of the Wi-Fi"),
        metavar="TEXT",
        envvar="ZYRE_WIFI_PASSWORD",
        show_envvar=True,
        help=f"Its password. {SOURCES}",
    ),
    click.option("--no-wifi", is_flag=True, help="Show no code for the Wi-Fi."),
    click.option("--encrypt", is_flag=True, help="Encrypt the pages. Each phone installs a certificate once."),
    seconds_option("--for", "seconds", help="End the link and the server after this time."),
    click.option(
        "--guests", type=click.IntRange(1), default=250, show_default=True, help="Most guests at the same time."
    ),
    click.option("--http", type=click.IntRange(0, 65535), metavar="PORT", help="TCP port.  [default: from 8080]"),
    click.option(
        "--key", type=Secret("key"), metavar="TEXT", help=f"Secret text in the link. It outlives a restart. {SOURCES}"
    ),
    click.option(
        "--keep-link/--new-link", default=None, help="Keep one link whatever is shown, or make the link invalid."
    ),
    click.option("--host", "hosts", multiple=True, metavar="NAME", help="Name of this computer for the link."),
    click.option("--http-address", metavar="IP", help="Listen only there, such as 127.0.0.1 behind a proxy."),
    click.option("--public-url", metavar="URL", help="Address of the site at a reverse proxy, for the link."),
    click.option(
        "--proxy",
        "proxies",
        multiple=True,
        metavar="IP",
        help="Believe forwarded headers from this address or network.",
    ),
    click.option("--no-local-name", is_flag=True, help="Announce no name with .local for bookmarks."),
    click.option("--tls", type=_FILE, metavar="PEM", help="Certificate that browsers trust, to encrypt the pages."),
    click.option("--tls-key", type=_FILE, metavar="PEM", help="Its private key.  [default: in the same file]"),
    click.option("--events", is_flag=True, help="Print the events of the cluster below the code."),
)


@dataclass(frozen=True, slots=True)
class SiteSettings:
    """The values of the options that all forms of ``zyre web`` share. ``settings`` has those for the node."""

    settings: NodeSettings
    as_json: bool
    hotspot: bool
    wifi: str | None
    wifi_password: str | None
    no_wifi: bool
    encrypt: bool
    seconds: float | None
    guests: int
    http: int | None
    key: str | None
    keep_link: bool | None
    hosts: tuple[str, ...]
    http_address: str | None
    public_url: str | None
    proxies: tuple[str, ...]
    no_local_name: bool
    tls: str | None
    tls_key: str | None
    events: bool

    @contextmanager
    def network(self, radio: str = "") -> Iterator[Wifi | None]:
        """Yield the Wi-Fi network for which to show a QR code, or None. With ``--hotspot``, this computer runs that
        network during the ``with`` block."""
        from zyre.web.site.wifi import Wifi, current_wifi, hotspot

        name, password = self.wifi or "", self.wifi_password or ""
        if password and not 8 <= len(password) <= 64:
            raise click.UsageError("the password of a Wi-Fi has 8 to 63 characters")
        if len(name.encode("utf-8", "replace")) > 32:
            raise click.UsageError("the name of a Wi-Fi has at most 32 bytes")
        if self.hotspot:
            with hotspot(name, password, radio) as wifi:
                yield wifi
            return
        is_local = (self.settings.interface or os.environ.get("ZYRE_INTERFACE")) in ("lo", "127.0.0.1")
        found = None if self.no_wifi or is_local or (name and password) else current_wifi()
        if name:
            found = (found if found and found.name == name else Wifi(name, password))._replace(is_for_guests=True)
        yield found

    def listening(self, wifi: Wifi | None, naming: Naming, links: SiteLinks, address: str | None = None) -> Listening:
        """Return the addresses, names and TLS settings of the HTTP server.

        With a hotspot, the link uses this computer's address in the hotspot's network. ``address`` is given if the page
        must be served at a particular address.
        """
        from zyre.web.http.proxy import Proxy
        from zyre.web.site.server import Listening

        proxy = Proxy(self.proxies, self.public_url)
        hosts = (*self.hosts, *filter(None, (address, wifi.address if wifi else None)))
        named = None if self.no_local_name or proxy.url else naming._replace(title=self.settings.name or naming.title)
        bound = address if self.http_address is None else self.http_address
        last = links.port, links.has_crashed
        return Listening(self.http, bound, hosts, self.tls, self.tls_key, self.encrypt, named, proxy, *last)

    def node(self, name: str, groups: Iterable[str], store: str | None) -> zyre.Node:
        """Create the site's node."""
        node = self.settings.node(name, groups, store=store)
        omit_pairing_hints(node)  # a site needs no other member, and a neighbour is no fault
        return node


def site_options(function: Command) -> Command:
    """Add the common options of ``zyre web`` to a command, which gets them as one argument, ``site``. The command fails
    with a usage error if the optional web packages are missing."""

    @functools.wraps(function)
    def with_site(**options: Any) -> Any:
        try:
            # Garbage collections during this large import would take a tenth of the start-up time.
            with without_collections():
                import_module("zyre.web")
        except ImportError as error:
            raise zyre.UsageError(str(error).replace("zyre.web", "'zyre web'", 1)) from None
        try:
            return function(site=SiteSettings(**{key: options.pop(key) for key in SiteSettings.__slots__}), **options)
        except zyre.AddressInUse as error:
            if not error.endpoint.startswith("http"):
                raise
            raise SystemFailure(
                f"{error.endpoint} is in use by another program: choose another port with --http"
            ) from None

    return combined(*_OPTIONS, node_options)(with_site)
