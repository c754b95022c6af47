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
#: What other packages load by themselves depends on their version and on that of Python. So they count once each, and
#: only the modules that zyre imports from them are counted one by one.
PROGRAM = """
import builtins, os, sys
imports = set()
def noting_import(name, globals=None, locals=None, fromlist=(), level=0, plain_import=builtins.__import__):
    module = plain_import(name, globals, locals, fromlist, level)
    importer = (globals or {{}}).get("__name__", "")
    # Code in C imports in the name of its caller, and passes a list, where a statement passes a tuple or None.
    if importer.partition(".")[0] == "zyre" != name.partition(".")[0] and not isinstance(fromlist, list):
        imports.update({{name, *(f"{{name}}.{{inner}}" for inner in fromlist or ())}} & sys.modules.keys())
    return module
builtins.__import__ = noting_import
{start}
own = [module for name, module in sys.modules.items() if name.partition(".")[0] == "zyre"]
packages = {{name.partition(".")[0] for name in sys.modules if not name.startswith("_")}}
print(len(own), sum(os.path.getsize(module.__file__) for module in own), len(imports), len(packages), flush=True)
os._exit(0)
"""


def count(name, port):
    """The figures of a start: zyre's own modules, their bytes, their imports, and all packages."""
    program = PROGRAM.format(start=STARTS[name].format(port=port))
    output = subprocess.check_output([sys.executable, "-c", program], text=True, timeout=PATIENCE)
    return [int(word) for word in output.split()]


@pytest.mark.slow
@pytest.mark.parametrize("name", STARTS)
def test_a_start_loads_no_more(name, port):
    figures.check(name, count(name, port)[:-1])


@pytest.mark.slow
@pytest.mark.skipif(sys.version_info[:2] != (3, 14), reason="the standard library of other Pythons loads other modules")
def test_no_more_packages_are_loaded_indirectly(port):
    figures.check("on Python 3.14", [count(name, port)[-1] for name in STARTS])
