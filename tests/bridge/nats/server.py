"""A NATS server on loopback, and plain NATS clients."""

import asyncio
import signal
import subprocess
import threading

from nats.aio.client import Client

from tests.bridge.support import Server
from tests.support.nodes import until
from tests.support.patience import PATIENCE


class NatsServer(Server):
    """A server that can be stopped and started again at the same port."""

    program = "nats-server"
    topic_of_lab = "zyre.lab-1"

    def __init__(self, folder, certificate=None):
        """``certificate`` is a file with a key and a certificate, for TLS."""
        super().__init__()
        self.settings = folder / "nats.conf"
        self.settings.touch()
        self.url = f"nats://127.0.0.1:{self.port}"
        if certificate is not None:
            self.settings.write_text(f'tls {{ cert_file: "{certificate}", key_file: "{certificate}" }}\n')
            self.url = f"tls://localhost:{self.port}"
        self.start()

    def start(self):
        self.process = subprocess.Popen(
            [self.path, "-a", "127.0.0.1", "-p", str(self.port), "-c", self.settings], stderr=subprocess.DEVNULL
        )
        until(self.answers, "the server answers")

    def listener(self, topic):
        return Program(self.url, topic)

    def admit(self, *users):
        """Admit only these users. Their passwords are their names."""
        entries = ", ".join(f'{{user: "{user}", password: "{user}"}}' for user in users)
        self.settings.write_text(f"authorization {{ users: [{entries}] }}\n")
        if self.process.poll() is None:
            self.process.send_signal(signal.SIGHUP)  # read the settings again

    def url_of(self, user):
        return f"nats://{user}:{user}@127.0.0.1:{self.port}"

    def stop(self):
        self.process.kill()  # a clean end would take seconds while clients are connected
        self.process.wait()


class Program:
    """A NATS client that keeps what it receives. It runs in a thread of its own."""

    def __init__(self, url, subject):
        self.messages = []
        self._loop = asyncio.new_event_loop()
        self._thread = threading.Thread(target=self._loop.run_forever)
        self._thread.start()
        self._client = Client()
        self._run(self._connect(url, subject))

    def _run(self, job):
        return asyncio.run_coroutine_threadsafe(job, self._loop).result(PATIENCE)

    async def _connect(self, url, subject):
        await self._client.connect(url, error_cb=self._ignore, reconnect_time_wait=0.1, max_reconnect_attempts=-1)
        await self._client.subscribe(subject, cb=self._keep)
        await self._client.flush(PATIENCE)

    async def _ignore(self, error):
        """The server is stopped on purpose."""

    async def _keep(self, message):
        self.messages.append((message.subject, message.data))

    def publish(self, subject, payload):
        self._run(self._client.publish(subject, payload))

    def payloads(self, subject):
        return [payload for name, payload in self.messages[:] if name == subject]

    def close(self):
        self._run(self._client.close())
        self._loop.call_soon_threadsafe(self._loop.stop)
        self._thread.join()
        self._loop.close()
