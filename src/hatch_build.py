"""Corrects the markers of the extras if pip would misjudge the Python that builds and installs zyre.

No marker can recognize a free-threaded Python, or one with 32 bits on a system with 64. There, pip would try to compile
a package without a wheel, and install nothing. On all other Pythons, this hook changes nothing.
"""

import runpy
from pathlib import Path
from typing import Any

from hatchling.metadata.plugin.interface import MetadataHookInterface
from packaging.requirements import Requirement

_ALWAYS = "python_version >= '3'"
_NEVER = "python_version < '3'"


class CorrectMarkers(MetadataHookInterface):
    def update(self, metadata: dict[str, Any]) -> None:
        interpreter = runpy.run_path(str(Path(self.root, "src/zyre/support/system/wheels.py")))["this_interpreter"]()
        for lines in metadata["optional-dependencies"].values():
            for index, line in enumerate(lines):
                requirement = Requirement(line)
                if requirement.marker is None:
                    continue
                is_wanted = interpreter.gets(requirement.name, str(requirement.marker))
                if is_wanted != requirement.marker.evaluate():
                    lines[index] = f"{line.partition(';')[0]}; {_ALWAYS if is_wanted else _NEVER}"
