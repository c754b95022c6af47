"""Runs at each start of Python under Wine. It hides functions that crash Wine 8, so that Python uses its fallbacks.

Calls that Wine only refuses are not changed: zyre must survive those.
"""

import _winapi
import os
import sys

del _winapi.CopyFile2  # for shutil.copy2
sys.modules["_wmi"] = None  # for platform.system
if os.environ.get("TMPDIR", "").startswith("/"):  # meant for the wineserver; tempfile would prefer it to TEMP
    del os.environ["TMPDIR"]
