"""The link and the Wi-Fi password with which a page invites further phones."""

from __future__ import annotations

from typing import Final
from urllib.parse import quote, unquote, urlsplit

from starlette.requests import Request
from starlette.responses import JSONResponse, PlainTextResponse, Response

from zyre.web.access.gate import entry_of
from zyre.web.access.link_validity import Access, NotAdmitted
from zyre.web.access.received_links import Right
from zyre.web.site.qr import qr_svg
from zyre.web.site.wifi import Wifi

__all__ = ["InviteDialog"]

#: Largest number of characters in the address of a page for which a QR code is made. A code cannot contain many more.
_LONGEST_LINK: Final = 1000


class InviteDialog:
    """Answers the requests of ``zyre-invite.js``."""

    def __init__(self, access: Access) -> None:
        self._access = access
        self._first_key = next(iter(access.invitations), "")

    async def answer(self, request: Request, host: str, wifi: Wifi | None) -> Response:
        """Return a QR code for the page that has sent the request, with an address that phones can reach."""
        try:
            link = urlsplit((await request.body()).decode("utf-8", "replace")[:_LONGEST_LINK])
        except ValueError:
            return PlainTextResponse("This is not the address of a page.\n", 400)
        entry, key = entry_of(request.scope), unquote(link.fragment)
        entry.is_public = True  # without a valid link, the answer only repeats the request
        try:
            right = entry.with_key(key)
        except NotAdmitted:
            right = None
        link = link._replace(
            fragment=quote(self._key_for_guests(right) if right and right.invitation.is_private else key)
        )
        url = link._replace(scheme=request.url.scheme, netloc=host or request.url.netloc).geturl()
        return JSONResponse({"url": url, "svg": qr_svg(url), "wifi": self._wifi_for(right, wifi)})

    def _key_for_guests(self, right: Right) -> str:
        """Return the key with which the page of a private link invites others. It is a link of the same computer."""
        if (offer := right.offer) is None:
            return self._first_key
        passes = (word for word, id in offer.passes.items() if id in offer.links and not offer.links[id].is_private)
        return next(passes, self._first_key if self._access.site.ties.is_own_cluster else "")

    def _wifi_for(self, right: Right | None, wifi: Wifi | None) -> dict[str, str] | None:
        """Return the Wi-Fi for a page. Guests get its password only if the host has meant it for them."""
        if wifi is None or right is None or right.offer is not None:
            return None
        is_shown = wifi.is_for_guests or right.invitation.is_host
        return {"name": wifi.name, "password": wifi.password, "svg": qr_svg(wifi.code)} if is_shown else None
