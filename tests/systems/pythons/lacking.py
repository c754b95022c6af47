"""A Python that lacks optional parts: ``python -m tests.systems.pythons.lacking NAMES -m MODULE ARGUMENTS``.

NAMES has modules, such as ``_ssl``, and their attributes, such as ``os.eventfd``, with commas between them.
"""

import runpy
import sys
from importlib import import_module

if __name__ == "__main__":
    _, names, _, main, *sys.argv[1:] = sys.argv
    for module, _, attribute in (name.partition(".") for name in names.split(",")):
        if attribute:
            vars(import_module(module)).pop(attribute, None)
        else:
            sys.modules[module] = None
    runpy.run_module(main, run_name="__main__")
