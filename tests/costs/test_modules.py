"""The modules that a program loads until its first node runs."""

import subprocess
import sys

import pytest

from tests.costs import figures
from tests.support.patience import PATIENCE

STARTS = {
    "import zyre": "import zyre",
    "first node": "import zyre; zyre.Node(interface='lo', port={port}).start()",
    "first state": "import zyre; node = zyre.Node(interface='lo', port={port}); node.start(); node.state('ROOM')",
}
#: Other packages count once each, because the number of their inner modules depends on their version.
PROGRAM = """
import os, sys
{start}
own = [module for name, module in sys.modules.items() if name.partition(".")[0] == "zyre"]
packages = {{name.partition(".")[0] for name in sys.modules if not name.startswith("_")}}
print(len(own), sum(os.path.getsize(module.__file__) for module in own), len(packages), flush=True)
os._exit(0)
"""


@pytest.mark.slow
@pytest.mark.parametrize("name", STARTS)
def test_a_start_loads_no_more(name, port):
    program = PROGRAM.format(start=STARTS[name].format(port=port))
    output = subprocess.check_output([sys.executable, "-c", program], text=True, timeout=PATIENCE)
    figures.check(name, [int(word) for word in output.split()])
