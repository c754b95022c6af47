"""An unchanged program for pyre, on computers with a cable between them."""

import os
import select
import socket
import subprocess
import sys
from contextlib import ExitStack
from pathlib import Path

import pytest

from tests.private.conftest import at  # noqa: F401  # a fixture
from tests.private.test_computers import private_alone
from tests.support.pairing import pair, pairings_in
from tests.support.patience import PATIENCE

pytestmark = [pytest.mark.slow, pytest.mark.lan]

#: A peer that has become silent is given up after 30 s at most.
LONGEST_WAIT = 30 + PATIENCE
ALL_PROTOCOLS = 3


class Chat:
    """The program ``chat.py`` on a host."""

    def __init__(self, process):
        self._process = process

    def say(self, text):
        self._process.stdin.write(text.encode() + b"\n")

    def next_lines(self, count):
        lines = []
        for _ in range(count):
            assert select.select([self._process.stdout], [], [], LONGEST_WAIT)[0], f"nothing after {lines}"
            lines.append(self._process.stdout.readline().decode().strip())
        return lines


@pytest.fixture
def start(made):
    with ExitStack() as stack:

        def start(host, **variables):
            command = [*host.prefix, sys.executable, str(Path(__file__).with_name("chat.py")), host.name]
            process = subprocess.Popen(command, stdin=-1, stdout=-1, bufsize=0, env=os.environ | variables)
            stack.enter_context(process)
            stack.callback(process.kill)
            return Chat(process)

        yield start


def meet_and_talk(ann, ben):
    assert ann.next_lines(2) == ["ENTER ben", "JOIN ben"]
    assert ben.next_lines(2) == ["ENTER ann", "JOIN ann"]
    ann.say("the password is swordfish")
    ben.say("thanks")
    assert ben.next_lines(1) == ["SHOUT ann the password is swordfish"]
    assert ann.next_lines(1) == ["SHOUT ben thanks"]


def test_a_program_survives_an_interface_that_goes_down_and_up(made, start):
    hosts = made.host("ann", "lan"), made.host("ben", "lan")
    ann, ben = map(start, hosts)
    meet_and_talk(ann, ben)
    hosts[0].run("ip", "link", "set", "eth0", "down")
    assert ann.next_lines(1) + ben.next_lines(1) == ["EXIT ben", "EXIT ann"]
    hosts[0].run("ip", "link", "set", "eth0", "up")
    meet_and_talk(ann, ben)


def captured(tap):
    packets = []
    while select.select([tap], [], [], 0)[0]:
        packets.append(tap.recv(1 << 16))
    return b"".join(packets)


@pytest.mark.parametrize("protection", ["none", "ZYRE_SECRET", "zyre private", "zyre pair"])
def test_a_program_is_encrypted_without_a_change(made, start, at, tmp_path, protection):  # noqa: F811
    at("open")
    variables = {"ZYRE_SECRET": "correct horse battery staple"} if protection == "ZYRE_SECRET" else {}
    if protection == "zyre private":
        private_alone(at, "desk")
    if protection == "zyre pair":
        pair(pairings_in(tmp_path / "ann"), pairings_in(tmp_path / "ben"))
    hosts = made.host("ann", "lan"), made.host("ben", "lan")
    with socket.socket(socket.AF_PACKET, socket.SOCK_RAW) as tap:
        tap.bind((hosts[0].cables[0].plug, ALL_PROTOCOLS))
        meet_and_talk(*(start(host, ZYRE_PAIRINGS=str(tmp_path / host.name), **variables) for host in hosts))
        traffic = captured(tap)
    assert traffic
    assert (b"swordfish" in traffic) == (protection == "none")
