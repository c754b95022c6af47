"""The terminal of ``zyre web``: the code stays visible, above one live line."""

import os
import select
import subprocess
import sys

import pytest

from tests.support.nodes import until
from zyre.cli.start.web.screen import Code, side_by_side
from zyre.web.site.qr import qr_text
from zyre.web.site.wifi import Wifi

LINK = "http://192.168.178.100:8080/#w7hq3mzk"


def test_two_codes_stand_side_by_side_in_80_columns():
    wifi = Wifi("FRITZ!Box 7590 XY", "12345678901234567890").code
    codes = [Code("Wi-Fi \x1b[2J", wifi), Code("Page", LINK)]
    head, *lines = side_by_side(codes, 80).splitlines()
    assert head.split() == ["Wi-Fi", "\\x1b[2J", "Page"]
    assert all(
        line.endswith(part) and len(line) <= 80 for line, part in zip(lines, qr_text(LINK).splitlines(), strict=False)
    )
    assert side_by_side(codes, 60).endswith(qr_text(LINK))


@pytest.mark.full
@pytest.mark.not_on_windows("has no pseudo-terminals")
def test_guests_change_only_the_live_line(stack, guest, port):
    terminal, device = os.openpty()
    stack.callback(os.close, terminal)
    command = [sys.executable, "-m", "zyre", "web", "door", "--run", "true", "--interface", "lo", "--port", str(port)]
    environment = os.environ | {"TERM": "xterm", "COLUMNS": "80", "NO_COLOR": "1"}
    process = stack.enter_context(subprocess.Popen(command, stdout=device, stderr=device, env=environment))
    stack.callback(process.kill)
    os.close(device)
    output = bytearray()

    def screen():
        while select.select([terminal], [], [], 0)[0]:
            output.extend(os.read(terminal, 1 << 16))
        return [line.rpartition("\r\x1b[2K")[2] for line in output.decode("utf-8", "ignore").split("\r\n")]

    until(lambda: screen()[-1].startswith("No phone yet"))
    before = screen()
    for number in range(12):
        phone = guest(next(line for line in before if line.startswith("http")))
        if number < 9:
            phone.call("enter", name="Mia")
    until(lambda: screen()[-1] == "12 phones, 9 guests let in. Ctrl-C ends it.")
    assert screen()[:-1] == before[:-1]
    assert (len(before) <= 24, max(map(len, before)) <= 80) == (True, True)
