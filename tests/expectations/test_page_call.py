"""A function of ``@page.call`` behaves like one in a ``ThreadPoolExecutor`` of its own."""

import asyncio
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

from tests.pages.host import Guest, Host
from tests.support.nodes import until
from tests.support.patience import PATIENCE
from zyre.web.site.call_threads import CallThreads

PROGRAM = """
import sys, threading

def start(page):
    begun, halted = [], threading.Event()

    @page.call
    def scan(guest):
        begun.append(1)
        return halted.wait(600)

    @page.call
    def count(guest):
        return 0

    @page.call
    def count(guest):
        return len(begun)

    @page.call
    def leave(guest):
        sys.exit(1)

    @page.call
    def halt(guest):
        halted.set()
"""


@pytest.mark.slow
def test_calls_that_hang_or_exit_leave_the_site_and_the_other_calls_answering(tmp_path, port):
    (tmp_path / "index.html").write_text("<h1>Robot</h1>")
    (tmp_path / "program.py").write_text(PROGRAM)
    with Host("--add", tmp_path, "--only", "none", port=port) as host:
        with Guest(host.url) as guest, ThreadPoolExecutor(45) as pool:
            scans = [pool.submit(guest.call, "scan") for _ in range(45)]
            until(lambda: guest.call("count") == 40)
            assert "Robot" in guest.http.get(guest.base).text
            guest.call("halt")
            assert [scan.result() for scan in scans] == [True] * 45
            assert guest.post("leave").status_code == 500
        with Guest(host.url) as guest:
            assert guest.call("count") == 45
        assert "two functions claim the call 'count'" in host.stop()


def test_one_warning_names_the_line_of_calls_that_hang(caplog, monkeypatch):
    monkeypatch.setattr("zyre.web.site.call_threads._PAGE_TIMEOUT", 0.0)
    monkeypatch.setattr("zyre.web.site.call_threads.STUCK_AFTER", 0.05)
    release = threading.Event()

    def scan():
        release.wait(PATIENCE)

    async def main():
        threads, calls = CallThreads("robot", "scan"), []
        while len(threads._stuck) < 3 and len(calls) < 40:
            calls.append(asyncio.create_task(threads.run(scan)))
            await asyncio.sleep(0.05)
        release.set()
        await asyncio.gather(*calls)

    asyncio.run(main())
    (warning,) = caplog.messages
    assert "robot: the call 'scan' still runs" in warning
    assert "scan (test_page_call.py, line" in warning
