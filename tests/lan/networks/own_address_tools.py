"""Commands that tell an address of their computer, and a phone that visits them."""

import http.client
import json
import socket
import threading
from contextlib import closing, suppress
from urllib.parse import urlsplit

from tests.support.nodes import until
from tests.support.patience import PATIENCE


class Running:
    """Runs ``zyre ARGUMENTS --json`` on a computer."""

    def __init__(self, computer, *arguments):
        self._process, self._records = computer.start("zyre", *map(str, arguments), "--json"), []
        threading.Thread(target=self._read, daemon=True).start()

    def _read(self):
        with suppress(ValueError):  # the network has closed the pipe
            for line in self._process.stdout:
                self._records.append(json.loads(line))

    def latest(self, kind, field, containing=""):
        """Wait until a field in the latest record of a kind contains a text, and return the field."""

        def value():
            assert self._process.poll() is None, f"the command has ended after {self._records}"
            return next((one[field] for one in reversed(self._records) if one["type"] == kind), "")

        until(lambda: value() and containing in value(), f"{kind} with {containing!r}", 3 * PATIENCE)
        return value()

    def stop(self):
        self._process.terminate()
        self._process.wait(PATIENCE)


def visit(phone, url, address=None, *, trust=None, path="/", body=None, **headers):
    """Return the status and the body of an answer. ``address`` is that of the name in the link."""
    link = urlsplit(url)
    with closing(http.client.HTTPConnection(link.netloc)) as connection:
        connection.sock = phone.socket(socket.SOCK_STREAM)
        connection.sock.settimeout(PATIENCE)
        connection.sock.connect((address or link.hostname, link.port))
        if trust is not None:
            connection.sock = trust.wrap_socket(connection.sock, server_hostname=link.hostname)
        connection.request("GET" if body is None else "POST", path, body, headers)
        answer = connection.getresponse()
        return answer.status, answer.read()
