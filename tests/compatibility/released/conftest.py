"""Released programs use the usual ports, so they need the private network of Linux."""

import sys

collect_ignore_glob = [] if sys.platform == "linux" else ["test_*.py"]
