"""Runs before a frozen program. zyre starts its child processes with ``sys.executable``, which is that program."""

import runpy
import sys

if sys.argv[1:3] == ["-P", "-m"] and "".join(sys.argv[3:4]).startswith("zyre."):
    del sys.argv[1:3]
    runpy.run_module(sys.argv.pop(1), run_name="__main__")
    sys.exit()
