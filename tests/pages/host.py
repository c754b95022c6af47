"""``zyre web`` in a process, and guests that are no browsers."""

import json
import secrets
from contextlib import ExitStack
from urllib.parse import urljoin

import httpx
from websockets.exceptions import ConnectionClosed
from websockets.sync.client import connect

from tests.cli.command import Command
from tests.support.network import in_private_network
from tests.support.patience import PATIENCE
from tests.web.http_client import LOCAL


class Host(Command):
    """Runs ``zyre web ARGUMENTS`` on loopback. ``url`` is the link for guests."""

    def __init__(self, *arguments, port, interface="lo", first=""):
        if "--http" not in arguments and not in_private_network():  # other tests would take port 8080 during a restart
            arguments += ("--http", 0)
        super().__init__("web", *arguments, "--interface", interface, "--port", port, "--json", first=first)
        self.serving = self.record("serving")
        self.url = self.serving["url"]

    def record(self, kind):
        """Return the first object of a type that the command has printed, or wait for it."""
        known = (line for line in self.lines if json.loads(line)["type"] == kind)
        return json.loads(next(known, None) or self.wait_for(f'^{{"type": ?"{kind}"'))

    @property
    def host_url(self):
        return self.record("host")["url"]

    @property
    def http(self):
        return httpx.URL(self.url).port

    def kill(self):
        """End the command as kill -9 does."""
        self.process.kill()
        self.process.wait()

    def stop(self):
        """Press Ctrl-C. Returns standard error."""
        self.interrupt()
        code, error = self.end()
        assert code == 130, error
        return error


class Guest(ExitStack):
    """Joins as a page does. ``page`` is its path below a home page."""

    def __init__(self, url, page="", name="Mia", secret=None):
        super().__init__()
        base, _, key = url.partition("#")
        self.base = base + (page and f"{page}/")
        self.socket = self.enter_context(
            connect(f"{self.base.replace('http', 'ws', 1)}zyre.ws", proxy=None, max_queue=None)
        )
        self.http = self.enter_context(httpx.Client(**LOCAL))
        self.send("hello", guest=secret or secrets.token_hex(16), page="1", key=key, name=name)
        try:
            self.welcome = self.frame("welcome")
        except BaseException:
            self.close()
            raise
        self.uuid, self._batches = self.welcome["uuid"], 0

    def send(self, kind, **fields):
        self.socket.send(json.dumps({"type": kind, **fields}))

    def frame(self, kind):
        while (frame := json.loads(self.socket.recv(PATIENCE)))["type"] != kind:
            pass
        return frame

    def address(self, call):
        return f"{self.base}calls/{self.welcome['page']['token']}/{call}"

    def post(self, call, /, **fields):
        return self.http.post(self.address(call), json=fields)

    def call(self, call, /, **fields):
        answer = self.post(call, **fields)
        assert answer.status_code == 200, answer.text
        return answer.json()

    def file(self, name="", **headers):
        return self.http.get(urljoin(self.base, self.welcome["files"]) + name, headers=headers)

    def upload(self, name, data, **query):
        query |= {"id": secrets.token_hex(16), "by": self.welcome["page"]["token"]}
        headers = {"Content-Range": f"bytes 0-{len(data) - 1}/{len(data)}"}
        return self.http.put(self.base + self.welcome["upload"] + name, params=query, headers=headers, content=data)

    def write(self, values, section=""):
        """Write to the state of the page's group, and return the failures."""
        store, self._batches = f"state {self.welcome['groups'][0]}", self._batches + 1
        self.send("open", store=store)
        self.frame("store")
        write = {"section": section and f"={section}", "values": [*map(list, values.items())], "at": 0}
        self.send("write", store=store, page="1", id=self._batches, writes=[write])
        return self.frame("written")["failures"]


def opens(url, page=""):
    """Whether a guest can join with a link."""
    try:
        with Guest(url, page):
            return True
    except ConnectionClosed:
        return False


def at(host, url):
    """Return a link with the address of another computer."""
    return f"{host.url.partition('#')[0]}#{url.partition('#')[2]}"


def enter(browser, url, name, **options):
    """Open a page that asks for a name."""
    page = browser.open(url, **options)
    page.fill("#name", name)
    page.tap("Join")
    page.until("document.querySelector('#room')?.checkVisibility()")
    return page


def below(url, page):
    """Return the link to a page of a home page."""
    return url.replace("/#", f"/{page}/#")
