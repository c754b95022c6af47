"""The benchmark of file transfers runs; its speed is not checked."""

import os
import subprocess
import sys

import pytest

from tests.support.releases import ROOT


@pytest.mark.full
@pytest.mark.lan
@pytest.mark.skipif(sys.platform != "linux" or os.stat("/").st_uid != os.geteuid(), reason="rsync's daemon needs root")
def test_two_measures_run_on_limited_links_with_or_without_an_ssh_server():
    options = ["--megabits", "1000", "--only", "large", "large", "--size", "1", "--rounds", "1"]
    output = subprocess.check_output([sys.executable, "-m", "bench.files", *options], cwd=ROOT, text=True)
    assert output.count("zyre used at most") == 2
