"""Serves the instructions for installing the household's certificate authority on a phone.

A phone needs them before it can trust the HTTPS pages, so they are served over plain HTTP, on a separate port. They
contain no secret: the site's key is only in the link to the site itself.
"""

from __future__ import annotations

import os
import tempfile
import time
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import Final

from starlette.applications import Starlette
from starlette.requests import Request
from starlette.responses import JSONResponse, Response
from starlette.routing import Mount, Route

from zyre.support.closing import Closing
from zyre.support.disk.syncing import write_file
from zyre.support.disk.temporary import temporary_place
from zyre.support.folders.walk import files_in
from zyre.web.files.client_folder import CLIENT
from zyre.web.files.languages import LANGUAGE_SCRIPT, language_script
from zyre.web.files.refusal_pages import RefusalPages
from zyre.web.files.site_files import SiteFiles
from zyre.web.http.ports import listen
from zyre.web.http.refusals import refused
from zyre.web.http.server_thread import ServerThread
from zyre.web.site.app import PAGES
from zyre.web.site.household.authority import Authority

__all__ = ["Setup"]

#: The site's certificate is renewed once the clock differs from its time of issue by this many seconds, whether because
#: time has passed or because the clock was set.
_RENEWAL_INTERVAL: Final = 86400.0


class Setup(Closing):
    """Issues the certificate for a site at ``hosts`` and ``port``, and serves the installation instructions at
    ``address``. Raises InvalidConfig, AddressInUse, NetworkError."""

    def __init__(self, household: str | os.PathLike[str] | bool, address: str, hosts: list[str], port: int) -> None:
        self._authority, self._port = Authority(household), port
        self.fingerprint = self._authority.fingerprint
        with ExitStack() as stack:
            place = temporary_place(self._authority.folder)
            path = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="zyre-", dir=place)), "site.pem")
            self._path = path
            self._issue(hosts)
            self.tls = (str(path), str(path))
            """The files with the certificate of the site and with its key."""
            shared = SiteFiles(CLIENT)
            shared.hidden = files_in(CLIENT / "texts", ".md", is_deep=True)  # the notes for translators
            routes = [
                Route("/", SiteFiles(PAGES / "household")),
                Route("/about", self._send_about),
                Route("/household.crt", self._send_certificate),
                Route(f"/{LANGUAGE_SCRIPT}", self._send_texts),
                Mount("/", shared),
            ]
            # Start above the site's port: a lower port may be bookmarked.
            listener = stack.enter_context(listen(address, None, port + 1))
            self.port: int = listener.getsockname()[1]
            app = Starlette(routes=routes, exception_handlers={404: lambda *_: refused(404, "not-found", "Not Found")})
            stack.callback(ServerThread(RefusalPages(app), listener).stop)
            self._stack = stack.pop_all()

    def _issue(self, hosts: list[str]) -> None:
        now = time.time()
        self._path.parent.mkdir(mode=0o700, exist_ok=True)  # systems delete old temporary files
        write_file(self._path, self._authority.issue(hosts))
        self._issued_at, self._hosts = now, set(hosts)

    def renew(self, hosts: list[str]) -> None:
        """Make a new certificate if the site has new ``hosts``, or the date has moved."""
        if not self._hosts.issuperset(hosts) or abs(time.time() - self._issued_at) > _RENEWAL_INTERVAL:
            with suppress(OSError):  # such as a full disk: the next call tries again
                self._issue(["localhost", *hosts])  # the first host must be private, even if our address is now public

    def _send_about(self, request: Request) -> Response:
        return JSONResponse({"name": self._authority.name, "fingerprint": self.fingerprint, "port": self._port})

    def _send_texts(self, request: Request) -> Response:
        return language_script(request, PAGES / "household" / "texts")

    def _send_certificate(self, request: Request) -> Response:
        # Safari offers to install the certificate only if it has the CA media type. Android refuses to install it from
        # a browser, so it must be downloaded as a plain file there.
        is_saved = "saved" in request.query_params
        kind = "application/octet-stream" if is_saved else "application/x-x509-ca-cert"
        return Response(self._authority.certificate, media_type=kind)

    def close(self) -> None:
        """Stop the server."""
        self._stack.close()
