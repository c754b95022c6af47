"""Stands between one device and its host on loopback, and can change the device's TLS records."""

import select
import socket
import threading
from contextlib import AbstractContextManager, suppress

from tests.support.patience import PATIENCE

HEADER = 5
APPLICATION_DATA = 23


class Proxy(AbstractContextManager):
    """Serves one connection. After ``change`` is set, it replaces the next record, and holds back all later ones. It
    then stays connected, so that only the host can be the cause of ``host_has_closed``."""

    def __init__(self, host):
        self._listener = socket.create_server(("127.0.0.1", 0))
        self._listener.settimeout(PATIENCE)
        self._target = "127.0.0.1", host.tcp_port
        self.address = f"127.0.0.1:{self._listener.getsockname()[1]}"
        self.records, self.change = [], None
        self.host_has_closed = threading.Event()
        self._thread = threading.Thread(target=self._run)
        self._thread.start()

    def _run(self):
        with self._listener:
            device, _ = self._listener.accept()
        with device, socket.create_connection(self._target) as host:
            sources = [host, device]
            while ready := select.select(sources, [], [], PATIENCE)[0]:
                if device in ready and not self._pass_record(device, host):
                    sources.remove(device)
                if host in ready:
                    if not (data := receive(host, 4096)):
                        self.host_has_closed.set()
                        return
                    with suppress(OSError):
                        device.sendall(data)

    def _pass_record(self, device, host):
        with suppress(OSError):
            if not (header := receive(device, HEADER, socket.MSG_WAITALL)):
                host.shutdown(socket.SHUT_WR)
                return False
            record = header + receive(device, int.from_bytes(header[3:]), socket.MSG_WAITALL)
            self.records.append(record)
            change = self.change
            host.sendall(change(record) if change else record)
            return not change
        return False

    def __exit__(self, *error):
        self._thread.join()


def receive(connection, *arguments):
    try:
        return connection.recv(*arguments)
    except ConnectionError:
        return b""
