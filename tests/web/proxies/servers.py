"""nginx and Caddy on loopback, with the recipes of the manual."""

import os
import re
import shlex
import shutil
import socket
import ssl
import subprocess
from pathlib import Path

import httpx
import pytest

from tests.peers.harness import unused_port
from tests.support.certificates import make_certificate
from tests.support.nodes import until
from tests.support.patience import PATIENCE
from tests.web.conftest import PARTY

MANUAL = (Path(__file__).parents[3] / "docs/guides/web/behind-a-proxy.md").read_text()
#: The address from which ``client`` connects, so that it differs from that of the proxy.
GUEST = "127.0.0.7"

_TEMPORARY = "".join(f"{name}_temp_path {name};" for name in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
_ONE_PROCESS = "daemon off; master_process off; user root; pid nginx.pid; events {}"
#: The settings around a recipe. Caddy opens no further port, and contacts no authority.
_FRAMES = {
    "nginx": f"{_ONE_PROCESS} http {{ access_log off; root empty; {_TEMPORARY}\nRECIPE }}",
    "caddy": "{\nadmin off\nauto_https off\nskip_install_trust\nocsp_stapling off\ndefault_bind 127.0.0.1\n}\nRECIPE",
}


def _block(language):
    return re.search(f"^```{language}\\w*\n(.*?)^```", MANUAL, re.MULTILINE | re.DOTALL)[1]


class ProxyServer:
    """``url`` is the public address, and ``upstream`` the port at which zyre must listen."""

    def __init__(self, kind, folder, path="/quiz/"):
        self._program = shutil.which(kind, path=f"{os.environ['PATH']}{os.pathsep}/usr/sbin")
        if self._program is None and not os.environ.get("CI"):
            pytest.skip(f"{kind} is not installed")
        self._kind, self.folder, self._process = kind, folder, None
        self.port, self.upstream = unused_port(), unused_port()
        self.url = f"https://{PARTY}:{self.port}{path}"
        self.trust = ssl.create_default_context(cadata=make_certificate(folder / "site.pem", PARTY))
        # TLS 1.3 sends session tickets after the handshake. The client of websockets reads them in one thread while
        # another one writes, which OpenSSL does not allow (python-engineio, issue 461). Browsers still use TLS 1.3.
        self.trust.maximum_version = ssl.TLSVersion.TLSv1_2

    @property
    def options(self):
        """The options of the manual's command."""
        command = _block("console").replace("8080", str(self.upstream))
        return shlex.split(command.replace("https://party.example/quiz/", self.url))[4:]

    def start(self, changes):
        """Run the recipe, after replacing patterns in it. An earlier process ends."""
        self.close()
        recipe = _block(self._kind)
        for pattern, replacement in changes.items():
            recipe, count = re.subn(pattern, replacement, recipe)
            assert count, f"the recipe lacks {pattern}"
        recipe = recipe.replace(":8080", f":{self.upstream}").replace("listen 443", f"listen 127.0.0.1:{self.port}")
        recipe = recipe.replace("party.example {", f"https://{PARTY}:{self.port} {{").replace("party.example", PARTY)
        recipe = re.sub(r"/etc/ssl/party/\w+", str(self.folder / "site"), recipe)
        (settings := self.folder / "settings").write_text(_FRAMES[self._kind].replace("RECIPE", recipe))
        arguments = {
            "nginx": ["-p", self.folder, "-e", "stderr", "-c", settings],
            "caddy": ["run", "--adapter", "caddyfile", "--config", settings],
        }
        self._process = subprocess.Popen([self._program, *arguments[self._kind]], env={"HOME": str(self.folder)})
        until(self._listens, "the start of the proxy")

    def _listens(self):
        assert self._process.poll() is None, "the proxy refuses its settings"
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", self.port)) == 0

    def client(self, **options):
        """An HTTP client that finds the proxy by its name."""

        def resolve(request):
            request.url = request.url.copy_with(host="127.0.0.1")
            request.extensions["sni_hostname"] = PARTY

        transport = httpx.HTTPTransport(verify=self.trust, local_address=GUEST)
        options |= {"trust_env": False, "timeout": PATIENCE, "event_hooks": {"request": [resolve]}}
        return httpx.Client(base_url=self.url, transport=transport, **options)

    def close(self):
        if self._process is not None:
            self._process.kill()
            self._process.wait(PATIENCE)
