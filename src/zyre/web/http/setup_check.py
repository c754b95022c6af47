"""Finds a wrong set-up of a proxy, from its requests and from the observations of pages.

    GET zyre.ws?check=KIND&origin=ORIGIN      answers {"problem": sentences, or ""}

A browser does not tell a page why its WebSocket has failed. So the page asks by HTTP at the same path, which a proxy
treats in the same way; see ``zyre-diagnosis.js``, and docs/reference/protocol/page-protocol.md for the kinds.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from urllib.parse import quote

from starlette.datastructures import Headers
from starlette.exceptions import HTTPException
from starlette.requests import Request
from starlette.responses import Response
from starlette.types import Scope

from zyre.web.http.outer_proxies import PROBE, OuterProxies
from zyre.web.http.proxy import Arrival, Proxy, arrival_of
from zyre.web.http.refusals import SETUP, refused
from zyre.web.http.setup_problems import Problem, Problems

__all__ = ["SecretlyMissing", "SetupCheck"]


class SecretlyMissing(HTTPException):
    """Raised for a missing path if the client must not learn that it is missing, and gets ``answer`` instead."""

    def __init__(self, answer: Response) -> None:
        super().__init__(404)
        self.answer = answer


class SetupCheck(Problems):
    """Each method logs the problem that it finds. For ``has_folder``, see ``Proxy.read``."""

    def __init__(self, proxy: Proxy, has_folder: Callable[[str], bool]) -> None:
        super().__init__()
        self._proxy, self._has_folder = proxy, has_folder
        self._outer = OuterProxies()

    def check_headers(self, arrival: Arrival, headers: Headers) -> None:
        """Log the misconfigurations that do not keep the site from working. ``headers`` include the forwarded ones."""
        self.check_sender(arrival)
        if arrival.is_named and arrival.seems_proxied and arrival.is_navigation and "x-forwarded-for" not in headers:
            self.report(Problem.NO_CLIENT)

    def check_sender(self, arrival: Arrival) -> str:
        """Return the problem if forwarded headers were ignored."""
        if arrival.is_forwarded and not (arrival.is_named or self._proxy.is_mounted):
            return self.report(Problem.UNNAMED, sender=arrival.sender)
        if arrival.client in self._outer.found:
            return Problem.UNNAMED_OUTER.value.format(client=arrival.client)
        return ""

    def probe(self, arrival: Arrival) -> dict[str, str]:
        """If the client may be an unnamed outer proxy, return a field that asks the page to repeat its check with an
        X-Forwarded-For header; see ``outer_proxies``."""
        return {"probe": PROBE} if self._outer.is_suspect(arrival) else {}

    def refusal(self, scope: Scope) -> Response | None:
        """Return an error response if a misconfigured proxy has made the request impossible to serve, and otherwise
        None."""
        arrival = arrival_of(scope)
        if "sec-websocket-key" in Headers(scope=scope):
            return refused(400, SETUP, self.report(Problem.NO_UPGRADE))
        if arrival.is_stripped and arrival.is_navigation and self._has_folder(arrival.prefix):
            return refused(404, SETUP, self.report(Problem.AMBIGUOUS_PATH, path=arrival.prefix))
        return None

    async def not_found(self, request: Request, error: Exception) -> Response:
        """Answer with status 404. If the cause may be a path prefix that a proxy has left in the request, say so."""
        arrival = arrival_of(request.scope)
        is_page = arrival.is_navigation or arrival.path.endswith("/")
        if is_page and arrival.seems_proxied and (arrival.is_stripped or not arrival.prefix):
            answer = refused(404, SETUP, self.report(Problem.UNKNOWN_PATH, path=arrival.path))
        else:
            answer = refused(404, "not-found", "Not Found")
        return error.answer if isinstance(error, SecretlyMissing) else answer

    def answer(self, arrival: Arrival, query: Mapping[str, str], local_name: str) -> str:
        """Return the problem of a page of this site, or an empty text."""
        folder = arrival.path.removesuffix("/zyre.ws")
        may_be_route = query.get("check") in ("script", "policy") and self._proxy.url  # an app answers at any path
        if folder and not may_be_route and not self._has_folder(folder):
            return self.report(Problem.UNKNOWN_PATH, path=f"{folder}/")
        match query.get("check"):
            case "socket" if arrival.seems_proxied:
                return self.report(Problem.NO_UPGRADE)
            case "socket":
                return self.report(Problem.BLOCKED, sender=arrival.sender, name=local_name or "the computer's name")
            case "script" if query.get("script"):
                return self.report(Problem.SCRIPT, path=query["script"])
            case "policy":
                return self.report(Problem.POLICY)
            case "size":
                return self.report(Problem.BODY_LIMIT)
            case "idle" if arrival.seems_proxied:
                return self.report(Problem.IDLE_TIMEOUT)
            case "address" if arrival.is_forwarded or arrival.is_named:
                self._check_address(arrival, query.get("site", "").removesuffix(f"{quote(folder)}/"))
        return ""

    def _check_address(self, arrival: Arrival, site: str) -> None:
        if self._outer.discover(arrival, site):
            self.report(Problem.UNNAMED_OUTER, client=arrival.client)
        if arrival.seems_proxied and site != self._proxy.url and not self._proxy.is_mounted:
            self.report(Problem.OTHER_ADDRESS, site=f"{site}/")
