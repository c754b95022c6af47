"""The options of ``zyre web door`` for the Internet, and their effect on the site."""

from __future__ import annotations

import re
from contextlib import suppress
from dataclasses import replace
from ipaddress import ip_network
from typing import Any, Final

import click
from click.core import ParameterSource

from zyre.cli.common.options import combined
from zyre.cli.start.web.options import SiteSettings

__all__ = ["internet_options", "site_of_door"]

_UNITS: Final = {"": 1, "s": 1, "m": 60, "min": 60, "h": 3600, "d": 86400}
#: The longest access in seconds. nft takes at most eight digits.
_YEAR: Final = 365 * 86400
#: Upper limit of --devices, which bounds the table.
_MOST_DEVICES: Final = 50


class _Duration(click.ParamType):  # type: ignore[type-arg]  # not generic in click 8.2
    name = "time"

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> float:
        found = re.fullmatch(r"(\d+(?:\.\d+)?) ?([a-z]*)", str(value).lower())
        seconds = float(found[1]) * _UNITS.get(found[2], 0) if found else 0.0
        if not 1 <= seconds <= _YEAR:
            self.fail(f"{value!r} is no time between a second and a year, such as 90s, 30m, 2h or 7d", param, ctx)
        return seconds


def _network(text: str) -> str:
    with suppress(ValueError):
        if "%" not in text:  # nft knows no scopes
            return str(ip_network(text, strict=False))
    raise click.BadParameter(f"{text!r} is no address or network, such as 192.168.5.20 or 192.168.5.0/24")


internet_options: Final = combined(
    click.option("--internet", metavar="INTERFACE", help="Give Internet to guests there (Linux, root)."),
    click.option("--time", type=_Duration(), default="24h", show_default=True, help="How long, such as 30m or 7d."),
    click.option(
        "--devices",
        type=click.IntRange(1, _MOST_DEVICES),
        default=5,
        show_default=True,
        metavar="N",
        help="Devices of one guest.",
    ),
    click.option("--reach", type=_network, multiple=True, metavar="NETWORK", help="Also open this network of yours."),
)


def site_of_door(site: SiteSettings, interface: str | None) -> SiteSettings:
    """Return the settings for a door at ``interface``. Raises UsageError for options that cannot work with it."""
    if interface is None:
        for name in ("time", "devices", "reach"):
            if click.get_current_context().get_parameter_source(name) is not ParameterSource.DEFAULT:
                raise click.UsageError(f"--{name} needs --internet INTERFACE")
        return site
    if site.encrypt:
        raise click.UsageError(
            "--internet does not work with --encrypt: a new phone does not trust the household's certificate, so its "
            "sign-in window would show an error. Use --tls and --host with a certificate that phones trust"
        )
    if site.public_url or site.proxies:
        raise click.UsageError("--internet does not work behind a proxy: the door must see each device itself")
    if site.http_address not in (None, "0.0.0.0"):
        raise click.UsageError(f"the page is served at the address of {interface}; --http-address can only be 0.0.0.0")
    if site.http == 80:
        raise click.UsageError("with --internet, port 80 already leads to the page: leave --http out")
    # The Wi-Fi that this computer has joined may be its uplink, which guests must not be told to join.
    return site if site.wifi or site.hotspot else replace(site, no_wifi=True)
