"""Python's HTTP server, without its look-up of names, and with a guard for headers."""

from __future__ import annotations

from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from socketserver import TCPServer

from zyre.support.plain_text import safe

__all__ = ["LocalHandler", "LocalHttpServer"]


class LocalHttpServer(ThreadingHTTPServer):
    """An HTTP server that needs no name server. Python's own server looks up the name of this host when it starts,
    which takes many seconds without a network. The program does not wait for open connections when it ends."""

    daemon_threads = True

    def server_bind(self) -> None:
        TCPServer.server_bind(self)


class LocalHandler(BaseHTTPRequestHandler):
    """Base class of all handlers."""

    protocol_version = "HTTP/1.1"

    def send_header(self, keyword: str, value: str) -> None:
        """Send a header in printable ASCII. Python would pass line breaks on, and fail for most other characters."""
        super().send_header(keyword, safe(value).encode("ascii", "backslashreplace").decode())

    def version_string(self) -> str:
        """The ``Server`` header. Python's default would tell clients the version of Python."""
        return "zyre"

    def log_message(self, format: str, *args: object) -> None:
        """Print nothing: the base class writes a line for each request."""
