"""An HTTP server for ``zyre dir``: it offers one JSON file for each node, read-only.

All responses come from memory. No path is built from a request, so clients cannot reach other files.
"""

from __future__ import annotations

import json
import re
import socket
import threading
from http import HTTPStatus
from typing import ClassVar, Self

import zyre
from zyre.cli.watch_and_test.dir_files import NodeFiles
from zyre.support.event_json import json_line
from zyre.support.http_server import LocalHandler, LocalHttpServer

__all__ = ["NodeServer"]

_FILE = re.compile(r"/([0-9A-Fa-f]{32})\.json\Z")


class _Handler(LocalHandler):
    #: Seconds without data after which a client is disconnected.
    timeout: ClassVar[float] = 10.0
    server: _Server

    def do_GET(self) -> None:
        """Respond with the list of all nodes, the file of one node, or status 404."""
        body = self._body(self.path.partition("?")[0])
        if body is None:
            self._reply(HTTPStatus.NOT_FOUND, b'{"error": "no such node; see the list at /"}\n')
        else:
            self._reply(HTTPStatus.OK, body)

    do_HEAD = do_GET

    def _body(self, path: str) -> bytes | None:
        current = self.server.files.current()
        if path == "/":
            records = [json.loads(text) for text in current.values()]
            records.sort(key=lambda record: (record["name"], record["uuid"]))
            return json_line(records, indent=2)
        wanted = _FILE.match(path)
        return current.get(wanted[1].upper()) if wanted else None

    def _reply(self, status: HTTPStatus, body: bytes) -> None:
        self.send_response(status)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.send_header("Cache-Control", "no-store")
        self.send_header("X-Content-Type-Options", "nosniff")
        self.end_headers()
        if self.command != "HEAD":
            self.wfile.write(body)


class _Server(LocalHttpServer):
    def __init__(self, files: NodeFiles, address: str, port: int) -> None:
        self.files = files
        self.address_family = socket.AF_INET6 if ":" in address else socket.AF_INET
        super().__init__((address, port), _Handler)

    def handle_error(self, request: object, client_address: object) -> None:
        """Ignore errors of clients that disconnect during a response."""


class NodeServer:
    """Runs the HTTP server in a thread during a ``with`` block. Raises NetworkError if the port is not available."""

    def __init__(self, files: NodeFiles, address: str, port: int) -> None:
        try:
            self._server = _Server(files, address, port)
        except (OSError, OverflowError) as error:
            why = getattr(error, "strerror", None) or str(error)
            raise zyre.NetworkError(f"http://{address}:{port} cannot be served: {why}") from None
        self._thread = threading.Thread(target=self._server.serve_forever, args=(0.1,), name="zyre-http", daemon=True)

    @property
    def url(self) -> str:
        host, port = self._server.server_address[:2]
        host = host.decode() if isinstance(host, bytes) else str(host)
        return f"http://[{host}]:{port}/" if ":" in host else f"http://{host}:{port}/"

    def __enter__(self) -> Self:
        self._thread.start()
        return self

    def __exit__(self, *exception: object) -> None:
        self._server.shutdown()
        self._thread.join()
        self._server.server_close()
