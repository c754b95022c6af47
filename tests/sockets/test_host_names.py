import subprocess
import sys

import pytest

from tests.support.patience import PATIENCE

#: In a network of its own, with a name server that receives questions and never answers.
SETUP = """
ip link set lo up && mount -t tmpfs none /run
{ [ ! -e /etc/resolv.conf ] || mount --bind /dev/null /etc/resolv.conf; }
RES_OPTIONS=timeout:30 exec "$@"
"""
PROGRAM = """
import os, socket
from zyre.sockets import Socket

name_server = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
name_server.bind(("127.0.0.1", 53))
pull = Socket("pull")
place = pull.bind("tcp://127.0.0.1:*")
push = Socket("push", connect=place)
waiting = Socket("push", connect="tcp://printer.example:5670")
name_server.recv(512)
for sender in (push, Socket("push", connect=place)):
    sender.send("hello")
    pull.recv()
name_server.setblocking(False)
try:
    name_server.recv(512)  # the question is repeated after half a minute
    print("late")
except BlockingIOError:
    print("at once")
os._exit(0)  # libzmq still waits for the name server
"""


@pytest.mark.slow
@pytest.mark.only_on_linux("has no network namespaces")
def test_a_name_server_that_does_not_answer_stops_no_other_socket():
    """libzmq asks in an I/O thread, which stood still for ten seconds with all sockets of the process."""
    command = ["unshare", "--map-root-user", "--net", "--mount", "--fork", "--kill-child", "sh", "-c", SETUP, "-"]
    done = subprocess.run([*command, sys.executable, "-c", PROGRAM], capture_output=True, text=True, timeout=PATIENCE)
    assert done.stdout == "at once\n", done.stderr
