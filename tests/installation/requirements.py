"""What README's lines and pyproject.toml ask for."""

import re
import runpy
import sys
import tomllib
from types import SimpleNamespace
from typing import NamedTuple
from unittest.mock import patch

from packaging.requirements import Requirement

from tests.installation.environments import ROOT

PROJECT = tomllib.loads((ROOT / "pyproject.toml").read_text("utf-8"))["project"]
#: The supported versions, from the oldest to the newest.
PYTHONS = re.findall(r"Python :: (3\.\d+)", "\n".join(PROJECT["classifiers"]))
README = (ROOT / "README.md").read_text("utf-8")
#: The blocks for the shell: the first one installs zyre, and the second one starts the vote.
INSTALLATION, VOTE = re.findall(r"^```sh\n(.*?)^```", README, re.MULTILINE | re.DOTALL)
README_EXTRAS = re.search(r"pip install '\.\[(.+?)\]'", INSTALLATION)[1].split(",")

# Only the build has hatchling.
with patch.dict(sys.modules, {"hatchling.metadata.plugin.interface": SimpleNamespace(MetadataHookInterface=object)}):
    BUILD_HOOK = SimpleNamespace(**runpy.run_path(str(ROOT / "src/hatch_build.py")))


class Interpreter(NamedTuple):
    """A build of Python. The first three fields are the variables that zyre's markers use."""

    python_version: str
    sys_platform: str
    platform_machine: str
    is_free_threaded: bool = False

    def __str__(self):
        version = self.python_version + "t" * self.is_free_threaded
        return f"Python {version} on {self.sys_platform} ({self.platform_machine})"

    def gets(self, requirement):
        *variables, (_, is_free_threaded) = self._asdict().items()
        return BUILD_HOOK.is_wanted(requirement, dict(variables), is_free_threaded)


def requirements_of(extras, interpreter):
    """The direct requirements that an installation from the source has for this Python, without their markers."""
    found, optional = [], (line for extra in extras for line in PROJECT["optional-dependencies"][extra])
    for line in (*PROJECT["dependencies"], *optional):
        requirement = Requirement(line)
        if requirement.name == "zyre":
            found += requirements_of(requirement.extras, interpreter)
        elif interpreter.gets(requirement):
            requirement.marker = None
            found.append(requirement)
    return sorted(set(found), key=str)
