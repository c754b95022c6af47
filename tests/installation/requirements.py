"""What README's lines and pyproject.toml ask for."""

import re
import tomllib

from packaging.requirements import Requirement

from tests.installation.environments import ROOT

PROJECT = tomllib.loads((ROOT / "pyproject.toml").read_text("utf-8"))["project"]
#: The supported versions, from the oldest to the newest.
PYTHONS = re.findall(r"Python :: (3\.\d+)", "\n".join(PROJECT["classifiers"]))
README = (ROOT / "README.md").read_text("utf-8")
#: The blocks for the shell: the first one installs zyre, and the second one starts the vote.
INSTALLATION, VOTE = re.findall(r"^```sh\n(.*?)^```", README, re.MULTILINE | re.DOTALL)
README_EXTRAS = re.search(r"pip install '\.\[(.+?)\]'", INSTALLATION)[1].split(",")


def requirements_of(extras, interpreter):
    """The direct requirements that an installation from the source has for this Python, without their markers."""
    found = [*map(Requirement, PROJECT["dependencies"])]
    for line in (line for extra in extras for line in PROJECT["optional-dependencies"][extra]):
        requirement = Requirement(line)
        if requirement.name == "zyre":
            found += requirements_of(requirement.extras, interpreter)
        elif requirement.marker is None or interpreter.gets(requirement.name, str(requirement.marker)):
            requirement.marker = None
            found.append(requirement)
    return sorted(set(found), key=str)
