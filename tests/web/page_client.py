"""A page without a browser: speaks the protocol of zyre.js from Python."""

import json
import secrets
from contextlib import ExitStack

from websockets.sync.client import connect

from tests.support.patience import PATIENCE


class PageClient(ExitStack):
    """Connects to a site as a guest, until ``close`` or the end of the ``with`` block. It stops reading when
    ``backlog`` frames wait."""

    def __init__(self, site, name="Mia", *, guest=None, key=None, backlog=16, **more):
        super().__init__()
        headers, folder = more.pop("http", {}), more.pop("folder", "")
        self.seen = 0
        """The number of counted frames that were read. Frames of stores are not told apart."""
        self.guest = guest or secrets.token_hex(16)
        url = f"ws://127.0.0.1:{site.port}{folder}/zyre.ws"
        connection = connect(url, additional_headers=headers, proxy=None, open_timeout=PATIENCE, max_queue=backlog)
        self._socket = self.enter_context(connection)
        key = site.url.partition("#")[2] if key is None else key
        self.send("hello", guest=self.guest, key=key, name=name, **{"page": "1", "seen": 0, **more})

    def send(self, type, **fields):
        """Send a frame."""
        self._socket.send(json.dumps({"type": type, **fields}))

    def read(self, *types):
        """Return the next frame of one of these types."""
        while True:
            frame = json.loads(self._socket.recv(PATIENCE))
            self.seen += frame["type"] not in ("welcome", "ack")
            if frame["type"] in types:
                return frame


def welcome(site, **more):
    """The first frame for a page that connects and disconnects."""
    with PageClient(site, **more) as page:
        return page.read("welcome")
