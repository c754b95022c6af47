"""The link and the Wi-Fi password with which a page invites further phones."""

from __future__ import annotations

from typing import Final
from urllib.parse import SplitResult, quote, unquote, urlsplit

from starlette.requests import Request
from starlette.responses import JSONResponse, PlainTextResponse, Response

from zyre.node.computer import is_loopback
from zyre.web.access.gate import entry_of
from zyre.web.access.link_validity import Access, NotAdmitted
from zyre.web.access.received_links import Right
from zyre.web.http.proxy import Proxy, arrival_of, origin_of
from zyre.web.site.qr import qr_svg
from zyre.web.site.wifi import Wifi

__all__ = ["InviteDialog"]

#: Largest number of characters in the address of a page for which a QR code is made. A code cannot contain many more.
_MAX_LINK_CHARS: Final = 1000
#: The request header with which zyre's plugin for Vite says that phones can reach the Vite server, too.
_DEVELOPMENT: Final = "zyre-development"


class InviteDialog:
    """Answers the requests of ``zyre-invite.js`` and ``zyre-host-key.js``."""

    def __init__(self, access: Access, proxy: Proxy) -> None:
        self._access, self._proxy = access, proxy
        self._first_key = next(iter(access.invitations), "")

    async def answer(self, request: Request, host: str, wifi: Wifi | None, problem: str) -> Response:
        """Return a QR code for the page that has sent the request, with an address that phones can reach.
        ``problem`` is shown below it. With the query ``only-key``, only check the link, and raise NotAdmitted if it is
        not valid."""
        try:
            link = urlsplit((await request.body()).decode("utf-8", "replace")[:_MAX_LINK_CHARS])
        except ValueError:
            return PlainTextResponse("This is not the address of a page.\n", 400)
        entry, key = entry_of(request.scope), unquote(link.fragment)
        if "only-key" in request.query_params:
            entry.with_key(key)
            return Response(status_code=204)
        entry.is_public = True  # without a valid link, the answer only repeats the request
        try:
            right = entry.with_key(key)
        except NotAdmitted:
            right = None
        link = link._replace(
            fragment=quote(self._key_for_guests(right) if right and right.invitation.is_private else key)
        )
        url = self._for_others(link._replace(netloc=link.netloc.rpartition("@")[2]), request, host).geturl()
        codes = {"url": url, "svg": qr_svg(url), "wifi": self._wifi_for(right, wifi), "problem": problem}
        is_private = right is not None and right.invitation.is_private
        return JSONResponse({**codes, "isPrivate": is_private, "isUnknown": bool(key) and right is None})

    def _for_others(self, link: SplitResult, request: Request, host: str) -> SplitResult:
        """Return the address of a page at this gateway. The page may have been loaded from another one."""
        arrival, page = arrival_of(request.scope), f"{link.scheme}://{link.netloc}{link.path}"
        places = [place for place in (self._proxy.url, *self._access.site.origins) if page.startswith(f"{place}/")]
        is_local = link.hostname == "localhost" or is_loopback(link.hostname or "")
        is_here = origin_of(page) == origin_of(f"{link.scheme}://{arrival.host}")
        is_proxied = arrival.seems_proxied or link.scheme != request.url.scheme
        # Prefer the page's own URL, which is known to work. The exception is localhost: it may be the end of a tunnel,
        # which other phones do not have.
        is_usable = not (is_local and host) or (arrival.is_forwarded and not self._proxy.url)
        if _DEVELOPMENT in request.headers or (is_proxied and is_here and is_usable and not places):
            _, colon, port = link.netloc.rpartition("]")[2].partition(":")
            return link._replace(netloc=f"{host.rpartition(':')[0]}{colon}{port}") if is_local and host else link
        path = page.removeprefix(max(places, key=len)) if places else link.path
        if self._proxy.url:
            site = urlsplit(self._proxy.url)
            if not places:
                path = path.removeprefix(arrival.prefix or request.scope.get("root_path", "") * self._proxy.is_mounted)
            return link._replace(scheme=site.scheme, netloc=site.netloc, path=site.path + path)
        own = self._access.site.places
        scheme = urlsplit(own[0]).scheme if own else request.url.scheme
        return link._replace(scheme=scheme, netloc=host or request.url.netloc, path=path)

    def _key_for_guests(self, right: Right) -> str:
        """Return the key with which a page that has a private link invites others. It belongs to a guests' link from
        the same computer as the private one."""
        if (offer := right.offer) is None:
            return self._first_key
        passes = (word for word, id in offer.passes.items() if id in offer.links and not offer.links[id].is_private)
        # Our own link may open more than those of the other computer, for example another folder.
        return next(passes, "")

    def _wifi_for(self, right: Right | None, wifi: Wifi | None) -> dict[str, str] | None:
        """Return the Wi-Fi for a page. Guests get its password only if the host has meant it for them."""
        if wifi is None or right is None or right.offer is not None:
            return None
        is_shown = wifi.is_for_guests or right.invitation.is_host
        return {"name": wifi.name, "password": wifi.password, "svg": qr_svg(wifi.code)} if is_shown else None
