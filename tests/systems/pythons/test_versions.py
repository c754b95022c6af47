"""The versions of Python that zyre announces."""

import tomllib

from tests.systems.pythons.setup import BUILDS, ROOT


def test_the_announced_versions_are_the_tested_ones():
    project = tomllib.loads((ROOT / "pyproject.toml").read_text("utf-8"))["project"]
    oldest = project["requires-python"].removeprefix(">=")  # runs the gate
    announced = {line.split()[-1] for line in project["classifiers"] if "Python :: 3." in line}
    assert announced == {oldest, *(build.removesuffix("t") for build in BUILDS)}
