"""Unpacks Debian's packages for any architecture into a folder.

apt works with lists of its own, so the machine's packages stay as they are. The scripts of the packages are not run:
they would take many minutes in an emulator.
"""

import subprocess
from dataclasses import dataclass
from pathlib import Path

from tests.support.conda import CACHE, NotInstalled

KEYRING = Path("/usr/share/keyrings/debian-archive-keyring.gpg")
#: Seconds for one step of an installation. pip needs many minutes in the emulator of a busy machine.
LONGEST_STEP = 3600


def output_of(*command, **options):
    result = subprocess.run(command, capture_output=True, text=True, timeout=LONGEST_STEP, check=False, **options)
    if result.returncode:
        raise NotInstalled(f"{' '.join(map(str, command))} has failed:\n{result.stdout}{result.stderr}")
    return result.stdout.strip()


def mirror():
    """The mirror of this machine, or Debian's default on a machine that uses none."""
    used = output_of("apt-get", "indextargets", "--format", "$(REPO_URI)", "Label: Debian").split()
    return used[0] if used else "http://deb.debian.org/debian"


@dataclass(frozen=True)
class Root:
    release: str
    architecture: str

    @property
    def folder(self):
        return CACHE / "arm" / f"{self.release}-{self.architecture}"

    @property
    def _state(self):
        return self.folder / "var/lib/unpacked"

    def unpack(self, *packages):
        """Add these packages with their dependencies."""
        stamps = [self._state / f"{package}.wanted" for package in packages]
        if all(stamp.exists() for stamp in stamps):
            return
        self._prepare()
        self._apt("update", "--error-on=any")
        self._apt("install", "--download-only", "--no-install-recommends", *packages)
        for archive in sorted(self._state.glob("archives/*.deb")):
            self._extract(archive)
        for stamp in stamps:
            stamp.touch()

    def _extract(self, archive):
        script = 'dpkg-deb --fsys-tarfile "$0" | tar -x --keep-directory-symlink --no-same-owner -C "$1"'
        output_of("bash", "-o", "pipefail", "-c", script, archive, self.folder)
        with (self._state / "status").open("a") as status:
            status.write(f"{output_of('dpkg-deb', '--field', archive)}\nStatus: install ok installed\n\n")
        archive.unlink()

    def _prepare(self):
        if not KEYRING.exists():
            raise NotInstalled("Debian's packages for ARM need its keys: apt install debian-archive-keyring")
        for name in ("lists/partial", "archives/partial"):
            (self._state / name).mkdir(parents=True, exist_ok=True)
        for name in ("bin", "sbin", "lib", "lib64"):
            (self.folder / "usr" / name).mkdir(parents=True, exist_ok=True)
            if not (self.folder / name).is_symlink():
                (self.folder / name).symlink_to(f"usr/{name}")
        (self._state / "status").touch()
        (self._state / "sources.list").write_text(f"deb [signed-by={KEYRING}] {mirror()} {self.release} main\n")
        (self._state / "apt.conf").write_text(f"""
            #clear APT::Update;  // its hooks work on the machine's own files
            #clear APT::Architectures;
            APT {{ Architecture "{self.architecture}"; Architectures {{ "{self.architecture}"; }}; }};
            Acquire {{ Languages "none"; Retries "3"; GzipIndexes "false"; }};
            Dir {{ State "{self._state}"; State::status "{self._state}/status"; Cache "{self._state}"; }};
            Dir::Cache {{ pkgcache "packages.bin"; srcpkgcache "sources.bin"; }};
            Dir::Etc {{ sourcelist "{self._state}/sources.list"; sourceparts "-"; preferencesparts "-"; }};
        """)

    def _apt(self, *arguments):
        output_of("apt-get", "-qq", "-c", self._state / "apt.conf", *arguments)
