"""Lets a page call the functions of its program.

    POST  calls/TOKEN/NAME      the arguments are a JSON object; or in the query, and the body is the argument ``body``
    GET   calls/TOKEN/NAME?...  for pictures and films. NAME may have an ending, which players need

The TOKEN names the guest and its link, and only pages that have joined get one. So unlike a service of the node, a
function cannot be called by other nodes in the network.
"""

from __future__ import annotations

import inspect
import json
import math
from collections.abc import Callable, Mapping
from functools import partial
from pathlib import Path
from typing import Any, Final

from starlette.requests import ClientDisconnect, Request
from starlette.responses import Response
from starlette.routing import Route

from zyre.conversion import WrongValue, from_plain, to_plain
from zyre.support.system.signatures import annotated_name, signature_of
from zyre.web.access.gate import entry_of
from zyre.web.access.link_validity import Grant
from zyre.web.access.received_links import Right
from zyre.web.connection.gateway import Gateway
from zyre.web.files.media.file_answer import FileAnswer
from zyre.web.files.refusal_pages import use_texts_of
from zyre.web.frames import json_text
from zyre.web.half_characters import with_stand_ins
from zyre.web.http.refusals import refused
from zyre.web.site.call_threads import CallThreads
from zyre.web.site.page import Caller, Page, Refusal

__all__ = ["ProgramCalls"]

#: Maximum size of a call's arguments. It is enough for a large camera picture; files use uploads instead.
_MAX_ARGUMENT_BYTES: Final = 8 << 20
#: Only parameters with these annotations are checked. All others get the plain JSON value that the page has sent.
_TYPES: Final = {"str": str, "int": int, "float": float, "bool": bool, "list": list, "dict": dict, "bytes": bytes}


class ProgramCalls:
    """The calls of one page."""

    def __init__(self, page: Page, gateway: Gateway) -> None:
        self._page, self._gateway, self._access = page, gateway, gateway.access
        self._threads: dict[str, CallThreads] = {}
        self.route = Route("/calls/{token}/{name}", self._answer, methods=["GET", "POST"])

    def token(self, uuid: str, grant: Grant) -> str:
        """Return the text by which the calls of a guest are recognized."""
        return f"{uuid}-{self._access.token(grant, self._purpose(uuid))}"

    def _purpose(self, uuid: str) -> str:
        return f"calls {self._page.name} {uuid}"

    def caller(self, token: str) -> Caller:
        """Return the guest of a token. Raises NotAdmitted."""
        uuid, _, rest = token.partition("-")
        return self._guest(uuid, self._access.right(self._access.grant_of(rest, self._purpose(uuid))), "")

    def _guest(self, uuid: str, right: Right, address: str) -> Caller:
        # The host of another computer is an ordinary guest here.
        is_host = right.invitation.is_host and right.offer is None
        return Caller(uuid, self._gateway.name_of(uuid), address, is_host)

    async def _answer(self, request: Request) -> Response:
        uuid, _, token = request.path_params["token"].partition("-")
        right, page = entry_of(request.scope).with_token(token, self._purpose(uuid)), self._page
        guest = self._guest(uuid, right, request.client.host if request.client else "")
        name = request.path_params["name"].partition(".")[0]
        function = self._page.calls.get(name)
        if function is None:
            return refused(404, "no-such-call", f"The program of this page has no call {name!r}.", name=name)
        try:
            arguments = _checked(function, await _arguments(request), set(request.query_params))
        except (ValueError, TypeError, RecursionError, OverflowError, ClientDisconnect) as error:
            return refused(400, "wrong-call", f"The call {name!r} is wrong: {error}.", name=name, cause=error)
        if page.files is not None and page.files.withholds(str(arguments.get("name", "")), right):
            return refused(409, "file-gone", "This file is not there any more.")
        try:
            if inspect.iscoroutinefunction(function):
                result = await function(guest, **arguments)
            else:
                result = await self._threads_of(name).run(partial(function, guest, **arguments))
            if isinstance(result, Path):
                result.stat()
                return FileAnswer(result)
        except Refusal as refusal:
            code, values = refusal._for_page
            use_texts_of(request.scope, page.source)
            return refused(409, code, str(refusal), **values)
        except OSError as error:
            return refused(
                507, "disk-error", f"The computer cannot use the file: {error.strerror}.", cause=error.strerror
            )
        if isinstance(result, Response):
            return result
        return self._json_answer(name, result)

    def _threads_of(self, name: str) -> CallThreads:
        if name not in self._threads:
            self._threads[name] = CallThreads(self._page.name, name)
        return self._threads[name]

    def _json_answer(self, name: str, result: object) -> Response:
        try:
            body = json_text(result).encode()
        except TypeError:  # it has dataclasses, dates or the like
            body = json_text(to_plain(result, f"the result of {name}")).encode()
        return Response(body, media_type="application/json", headers={"Cache-Control": "no-store"})


async def _arguments(request: Request) -> dict[str, Any]:
    body = bytearray()
    async for piece in request.stream():
        body += piece
        if len(body) > _MAX_ARGUMENT_BYTES:
            raise ValueError(f"it has over {_MAX_ARGUMENT_BYTES >> 20} MiB")
    if request.headers.get("content-type") == "application/octet-stream":
        return {**request.query_params, "body": bytes(body)}
    fields = json.loads(with_stand_ins(body.decode("utf-8-sig")) or "{}")
    json.dumps(fields, allow_nan=False)  # NaN would fail later, in a state
    return {**request.query_params, **fields}


def _checked(function: Callable[..., Any], arguments: Mapping[str, Any], texts: set[str]) -> dict[str, Any]:
    """Check a call's arguments against the function's annotations, and return them converted.

    The arguments named in ``texts`` come from the URL's query, and are parsed as JSON unless they are meant to be
    strings. ``version`` is dropped unless the function takes it, because pages add it only to bypass the browser's
    cache.
    """
    signature = signature_of(function)
    given = {name: value for name, value in arguments.items() if name != "version" or name in signature.parameters}
    signature.bind(None, **given)
    for name, parameter in signature.parameters.items():
        kind = _TYPES.get(annotated_name(parameter))
        if kind is None or name not in given:
            continue
        value = json.loads(with_stand_ins(given[name])) if name in texts and kind is not str else given[name]
        try:
            given[name] = from_plain(value, kind, name)
            is_valid = kind is not float or math.isfinite(given[name])
        except WrongValue:
            is_valid = False
        if not is_valid:
            raise TypeError(f"{name} must be of the type {kind.__name__}")
    return given
