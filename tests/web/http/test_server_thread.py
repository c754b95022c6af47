"""The end of a web server."""

import gc
import socket
import threading
import warnings
from collections import deque

from starlette.responses import PlainTextResponse

from zyre.web.http.ports import listen
from zyre.web.http.server_thread import ServerThread


def stop_while_pages_connect():
    listener, end, held = listen("127.0.0.1", 0), threading.Event(), deque()
    address, server = listener.getsockname(), ServerThread(PlainTextResponse("hello"), listener)

    def connect():
        for _ in range(20_000):
            held.append(page := socket.socket())
            page.settimeout(0.05)
            page.connect_ex(address)
            if len(held) > 50:
                held.popleft().close()
            if end.is_set():
                return

    (thread := threading.Thread(target=connect)).start()
    server.stop()
    end.set()
    thread.join()
    for page in held:
        page.close()


def test_no_connection_stays_open_after_the_end():
    """A page that reconnected at the moment of the end left its socket open."""
    with warnings.catch_warnings(record=True, action="always") as caught:
        for _ in range(3):
            stop_while_pages_connect()
        gc.collect()
    assert [str(warning.message) for warning in caught] == []
