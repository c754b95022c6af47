"""Corrects the markers of the requirements if pip would misjudge the Python that builds and installs zyre.

No marker can recognize a free-threaded Python, or one with 32 bits on a system with 64. There, pip would try to compile
a package without a wheel, and install nothing. On all other Pythons, this hook changes nothing.
"""

import platform
import sys
import sysconfig
from typing import Any

from hatchling.metadata.plugin.interface import MetadataHookInterface
from packaging.requirements import Requirement
from packaging.version import Version

_ALWAYS = "python_version >= '3'"
_NEVER = "python_version < '3'"
#: Packages that ship wheels for the stable ABI, each with the first Python version for which the free-threaded build
#: has no wheel.
_NOT_FREE_THREADED = {"pycrdt": Version("3.0"), "watchfiles": Version("3.15")}
_WINDOWS_MACHINES = {"win32": "x86", "win-amd64": "AMD64", "win-arm64": "ARM64"}
_WITH_32_BITS = {"aarch64": "armv7l", "armv8l": "armv7l", "x86_64": "i686"}


def true_environment() -> dict[str, str]:
    """Return the variables of zyre's markers for the running Python.

    ``platform.machine()``, which pip uses, describes the kernel, which may be 64-bit although this Python is 32-bit.
    """
    machine = platform.machine()
    if sys.maxsize < 2**32:
        machine = _WITH_32_BITS.get(machine, machine)
    return {
        "python_version": f"{sys.version_info.major}.{sys.version_info.minor}",
        "sys_platform": sys.platform,
        "platform_machine": _WINDOWS_MACHINES.get(sysconfig.get_platform(), machine),
    }


def is_wanted(requirement: Requirement, environment: dict[str, str], is_free_threaded: bool) -> bool:
    """Whether a requirement is meant for the Python that has these variables."""
    if requirement.marker is None:
        return True
    first_without = _NOT_FREE_THREADED.get(requirement.name)
    if is_free_threaded and first_without and Version(environment["python_version"]) >= first_without:
        return False
    return requirement.marker.evaluate(environment)


class CorrectMarkers(MetadataHookInterface):
    def update(self, metadata: dict[str, Any]) -> None:
        environment, is_free_threaded = true_environment(), bool(sysconfig.get_config_var("Py_GIL_DISABLED"))
        for lines in (metadata["dependencies"], *metadata["optional-dependencies"].values()):
            for index, line in enumerate(lines):
                requirement = Requirement(line)
                wanted = is_wanted(requirement, environment, is_free_threaded)
                if requirement.marker is not None and wanted != requirement.marker.evaluate():
                    lines[index] = f"{line.partition(';')[0]}; {_ALWAYS if wanted else _NEVER}"
