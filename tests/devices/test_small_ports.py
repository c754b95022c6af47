"""The client uses only what the smallest port with Wi-Fi has, the ESP8266. No board was tried."""

import ast

import pytest

from tests.devices.boards import ROOT

#: The methods of CPython's types that the client may call. Look into ports/esp8266/mpconfigport.h and py/mpconfig.h of
#: MicroPython before you add one: that port has no ``partition``, ``splitlines`` or ``center``.
METHODS = {
    *("append", "clear", "insert", "pop", "remove", "fromkeys", "get", "items", "from_bytes", "to_bytes"),
    *("decode", "encode", "find", "hex", "isdigit", "join", "split", "strip"),
}


def test_the_client_calls_only_methods_that_all_ports_have():
    tree = ast.parse((ROOT / "micropython/zyre.py").read_text("utf-8"))
    used = {node.attr for node in ast.walk(tree) if isinstance(node, ast.Attribute)}
    assert used & {name for kind in (str, bytes, bytearray, list, dict, set, int) for name in dir(kind)} <= METHODS


@pytest.mark.slow
@pytest.mark.lan
def test_a_board_broadcasts_without_resolving_the_address(board):
    program = """
        class Lwip:
            AF_INET = SOL_SOCKET = SO_BROADCAST = 0
            def getaddrinfo(self, host, port, family):
                if host == "255.255.255.255":
                    raise OSError(-2)
                return [[(host, port)]]
            def setsockopt(self, *option):
                pass
            def sendto(self, question, address):
                print("to", address)
        zyre.socket = bulb._session.socket = Lwip()
        bulb.run(0)
    """
    assert board(program).expect("to") == "to ('255.255.255.255', 5667)"
