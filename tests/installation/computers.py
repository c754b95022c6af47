"""The computers on which README's line must install zyre without a compiler."""

from typing import NamedTuple

from tests.installation.requirements import PYTHONS, Interpreter

_NEXT_PYTHON = f"3.{int(PYTHONS[-1].partition('.')[2]) + 1}"
_SYSTEMS = {"linux": "Linux", "darwin": "Darwin", "win32": "Windows", "android": "Android"}


class Computer(NamedTuple):
    """``platforms`` are the tags of the wheels that it can use. It has the packages ``from_system`` already, or
    the manual says that it must compile them."""

    interpreter: Interpreter
    platforms: tuple[str, ...]
    from_system: tuple[str, ...] = ()

    def __str__(self):
        return f"{self.interpreter}{' with musl' * self.platforms[0].startswith('musl')}"

    @property
    def markers(self):
        """The values with which pip evaluates markers there."""
        version, system, machine, _ = self.interpreter
        return {
            "python_version": version,
            "python_full_version": f"{version}.0",
            "implementation_version": f"{version}.0",
            "sys_platform": system,
            "platform_system": _SYSTEMS[system],
            "platform_machine": machine,
            "os_name": "nt" if system == "win32" else "posix",
        }

    @property
    def pip_options(self):
        """The options with which pip chooses wheels for this computer."""
        version, _, _, is_free_threaded = self.interpreter
        abi = f"cp{version.replace('.', '')}{'t' * is_free_threaded}"
        return [f"--python-version={version}", f"--abi={abi}", *(f"--platform={tag}" for tag in self.platforms)]


def _glibc(machine, minor=28):
    """pip adds the tags of older versions for macOS, but not for glibc."""
    return f"manylinux2014_{machine}", *(f"manylinux_2_{older}_{machine}" for older in range(17, minor + 1))


def _musl(machine):
    return f"musllinux_1_2_{machine}", f"musllinux_1_1_{machine}"


def _computers(system, machine, platforms, versions=PYTHONS, is_free_threaded=False, from_system=()):
    interpreters = (Interpreter(version, system, machine, is_free_threaded) for version in versions)
    return [Computer(interpreter, platforms, from_system) for interpreter in interpreters]


#: These get every feature.
USUAL = [
    *_computers("linux", "x86_64", _glibc("x86_64")),
    *_computers("linux", "aarch64", _glibc("aarch64")),
    *_computers("darwin", "arm64", ("macosx_13_0_arm64",)),
    *_computers("darwin", "x86_64", ("macosx_13_0_x86_64",)),
    *_computers("win32", "AMD64", ("win_amd64",)),
]
#: These do without the features whose packages have no wheels.
OTHERS = [
    *_computers("win32", "ARM64", ("win_arm64",)),
    *_computers("win32", "x86", ("win32",), from_system=("msgspec",)),
    *_computers("linux", "x86_64", _musl("x86_64")),
    *_computers("linux", "aarch64", _musl("aarch64")),
    *_computers("linux", "armv7l", _glibc("armv7l", 36), from_system=("pyzmq", "msgspec")),
    *_computers("android", "aarch64", ("android_24_arm64_v8a",), from_system=("msgspec",)),
    *_computers("linux", "x86_64", _glibc("x86_64"), is_free_threaded=True),
    *_computers("linux", "x86_64", _glibc("x86_64"), [_NEXT_PYTHON], from_system=("msgspec",)),
]
