"""The emulated computers: one for each recipe for Debian in docs/reference/raspberry-pi.md."""

import tempfile
from dataclasses import dataclass
from pathlib import Path

from tests.systems.arm.debian import Root

PROJECT = Path(__file__).resolve().parents[3]
#: Folders inside a machine: the user's clone, and the packages that only tests need.
CLONE, TEST_PACKAGES = "/srv/zyre", "/srv/test-packages"
#: qemu comes from this release on every host, because its versions differ in the system calls that they know.
QEMU_RELEASE = "trixie"
#: Debian 14, the first release with a Python for zyre.
RELEASE = "forky"


def native_root(release):
    """Programs of a release that run without the emulator."""
    return Root(release, "amd64")


@dataclass(frozen=True)
class Machine:
    heading: str
    """The section of the manual with its commands."""
    root: Root
    uname: str
    qemu: str
    processor: str
    bits: int
    compiled: tuple[str, ...] = ()
    """The packages that pip has to compile."""

    def __str__(self):
        return self.root.folder.name

    def outside(self, path):
        """The host's name for a path inside the machine."""
        return self.root.folder / path.lstrip("/")

    @property
    def stamp(self):
        """The file that a complete installation leaves."""
        return self.outside("/srv/installed")

    @property
    def python_version(self):
        """The version of the system's ``python3``. Debian may have files of a second one."""
        return self.outside("/usr/bin/python3").readlink().name.removeprefix("python")

    @property
    def recipe(self):
        """The commands of the manual. The last one starts zyre."""
        page = (PROJECT / "docs/reference/raspberry-pi.md").read_text(encoding="utf-8")
        section = page.partition(f"\n### {self.heading}\n")[2].partition("\n#")[0]
        return [line.removeprefix("$ ") for line in section.splitlines() if line.startswith("$ ")]

    def shell(self, line):
        """The command that runs a line in the user's clone."""
        return self._command(CLONE, "sh", "-c", line)

    @property
    def python(self):
        """The command for the installed Python, with the project's present source and its tests."""
        return self._command(PROJECT, f"PYTHONPATH={PROJECT}/src:{TEST_PACKAGES}", f"{CLONE}/.venv/bin/python")

    def _command(self, folder, *words):
        namespaces = ["env", f"QEMU_CPU={self.processor}", "unshare", "--map-root-user", "--mount"]
        enter = ["sh", Path(__file__).with_name("enter.sh"), self.root.folder, self._rule(), PROJECT]
        settings = ["env", "-C", folder, "-u", "PYTHONPATH", "PATH=/usr/bin:/usr/sbin", "HOME=/root", "LC_ALL=C.UTF-8"]
        return list(map(str, [*namespaces, *enter, tempfile.gettempdir(), *settings, *words]))

    def _rule(self):
        """Debian's rule for starting ARM programs, with the path of the unpacked qemu."""
        tools = native_root(QEMU_RELEASE).folder
        rule = (tools / f"usr/share/qemu/binfmt.d/{self.qemu}.conf").read_text()
        return f"{rule.rsplit(':', 2)[0]}:{tools}/usr/bin/{self.qemu}:PF"


# The processors are those of a Pi 4 and a Pi 2.
MACHINES = [
    Machine("64 bits", Root(RELEASE, "arm64"), "aarch64", "qemu-aarch64", "cortex-a72", 64),
    Machine(
        "32 bits",
        Root(RELEASE, "armhf"),
        "armv7l",
        "qemu-arm",
        "cortex-a7",
        32,
        ("msgspec", "cffi", "pillow", "pillow_heif<1.9"),
    ),
]
