"""The benchmarks work, whatever the numbers are."""

import os
import sys

import pytest
from bench.pages import sizes
from bench.pages.shouts import measure

from zyre.web import serve


@pytest.mark.full
def test_each_message_is_measured_at_each_socket():
    command = [sys.executable, "-m", "bench.pages.shouts", "--serve", "zyre"]
    environment = {**os.environ, "PYTHONPATH": os.pathsep.join(sys.path)}
    assert len(measure("zyre", command, environment, sockets=3, messages=2)) == 6


@pytest.mark.full
def test_a_browser_counts_the_compressed_bytes_of_a_page_and_its_modules(browser, node):
    with serve(node, sizes.SMALLEST) as site:
        load = sizes.measure(browser, site.url)
    assert load.files > 2
    assert 0 < load.compressed < load.uncompressed
