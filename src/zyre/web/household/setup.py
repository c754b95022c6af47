"""Serves the steps by which a phone installs the authority of a household.

A phone needs them before it trusts the encrypted pages, so they have a port of their own, without encryption. They
contain no secret: the key of the site is only in the other link.
"""

from __future__ import annotations

import os
import tempfile
from contextlib import ExitStack
from pathlib import Path

from starlette.applications import Starlette
from starlette.requests import Request
from starlette.responses import FileResponse, JSONResponse, Response
from starlette.routing import Mount, Route

from zyre.support.closing import Closing
from zyre.support.syncing import write_file
from zyre.web.app import PAGES
from zyre.web.household.authority import Authority
from zyre.web.server_thread import ServerThread, listen
from zyre.web.site_files import SiteFiles

__all__ = ["Setup"]


class Setup(Closing):
    """Makes the certificate for a site at ``hosts`` and ``port``, and serves the steps at ``address``. Raises
    InvalidConfig, AddressInUse, NetworkError."""

    def __init__(self, household: str | os.PathLike[str] | bool, address: str, hosts: list[str], port: int) -> None:
        self._authority, self._port = Authority(household), port
        self.fingerprint = self._authority.fingerprint
        with ExitStack() as stack:
            path = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="zyre-")), "site.pem")
            write_file(path, self._authority.issue(hosts))
            self.tls = (str(path), str(path))
            """The files with the certificate of the site and with its key."""
            routes = [
                Route("/", lambda request: FileResponse(PAGES / "household" / "index.html")),
                Route("/about", self._send_about),
                Route("/household.crt", self._send_certificate),
                Mount("/", SiteFiles(PAGES / "shared")),
            ]
            listener = stack.enter_context(listen(address, None))
            self.url = f"http://{hosts[0]}:{listener.getsockname()[1]}/"
            stack.callback(ServerThread(Starlette(routes=routes), listener).stop)
            self._stack = stack.pop_all()

    def _send_about(self, request: Request) -> Response:
        return JSONResponse({"name": self._authority.name, "fingerprint": self.fingerprint, "port": self._port})

    def _send_certificate(self, request: Request) -> Response:
        # Safari offers a profile only for this type. Android refuses to install it from a browser, and must save it.
        is_saved = "saved" in request.query_params
        kind = "application/octet-stream" if is_saved else "application/x-x509-ca-cert"
        return Response(self._authority.certificate, media_type=kind)

    def close(self) -> None:
        """Stop the server."""
        self._stack.close()
