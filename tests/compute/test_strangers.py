"""The ports of ``zyre dask``, as a computer without the secret sees them."""

import socket
import ssl

import psutil
import pytest

from tests.compute.room import Machine
from tests.support.patience import PATIENCE

pytestmark = [pytest.mark.slow, pytest.mark.lan]


def answer_without_certificate(address):
    """Return the first byte that Dask sends over TLS. It greets each client that it accepts."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    with socket.create_connection(address, PATIENCE) as plain, context.wrap_socket(plain) as encrypted:
        try:
            return encrypted.recv(1)
        except ssl.SSLError, ConnectionResetError:
            return b""


def test_each_port_of_dask_in_the_network_demands_a_certificate(port):
    with Machine("one", "--port", str(port), ZYRE_INTERFACE="va") as machine:
        machine.wait_for("working")
        ports = [
            connection.laddr.port
            for process in psutil.Process(machine.process.pid).children(recursive=True)
            for connection in process.net_connections("tcp")
            if connection.status == psutil.CONN_LISTEN and connection.laddr.ip != "127.0.0.1"
        ]
        assert len(ports) >= 2, "the scheduler and a worker"
        assert {answer_without_certificate(("10.77.0.1", one)) for one in ports} == {b""}
