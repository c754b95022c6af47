"""A fork while a thread of zyre imports a module."""

import subprocess
import sys

import pytest

from tests.support.patience import PATIENCE

SLOW = """
import __main__, time
__main__.importing.set()
__main__.forking.wait()
time.sleep(0.05)
is_whole = True
"""
PROGRAM = """
import os, sys, threading
from zyre.process import late_imports
late_imports._FORK_TIMEOUT = None
importing, forking = threading.Event(), threading.Event()
def load():
    with late_imports.delaying_forks():
        import slow
threading.Thread(target=load).start()
importing.wait()
os.register_at_fork(before=forking.set)
child = os.fork()
assert sys.modules["slow"].is_whole
again = threading.Thread(target=load)
again.start()
again.join()
sys.exit(child and bool(os.waitpid(child, 0)[1]))
"""


@pytest.mark.slow
@pytest.mark.not_on_windows("has no fork")
def test_the_child_gets_the_whole_module_and_both_processes_can_import_more(tmp_path):
    (tmp_path / "slow.py").write_text(SLOW)
    subprocess.run([sys.executable, "-c", PROGRAM], cwd=tmp_path, check=True, timeout=PATIENCE)
