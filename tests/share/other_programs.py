"""Installs Syncthing and a current git, with which the long tests compare shared folders."""

from tests.support.conda import CACHE, conda_environment, installer

_NAME = "folder-programs"
PROGRAMS = CACHE / _NAME / "bin"

if __name__ == "__main__":
    if installer() is None:
        print("SKIPPED: Syncthing and git come from conda-forge, which needs micromamba, mamba or conda.")
    else:
        conda_environment(_NAME, "syncthing>=2", "git>=2.48")
