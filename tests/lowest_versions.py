"""Prints constraints for pip with the lowest version of each package that pyproject.toml allows: ``make lowest``."""

import re
import tomllib
from pathlib import Path

project = tomllib.loads((Path(__file__).parents[1] / "pyproject.toml").read_text())["project"]
for requirement in sorted({*project["dependencies"]}.union(*project["optional-dependencies"].values())):
    if found := re.fullmatch(r"([\w.-]+)(?:\[.*\])?>=([\d.]+)(?:[,;].*)?", requirement):
        print(f"{found[1]}=={found[2]}")
