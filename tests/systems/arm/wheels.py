"""Downloads and compiles the wheels from which the emulated pip installs.

On a Pi, pip does both during the installation. The emulator is too slow for that, so the host's processor runs pip and
Debian's cross compiler. They work inside the ARM system, and see only the libraries that the manual installs.
"""

import shlex
import shutil
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path
from zipfile import ZipFile

from packaging.requirements import Requirement

from tests.systems.arm.debian import output_of
from tests.systems.arm.machines import native_root

#: The folder inside a machine.
WHEELS = "/srv/wheels"
#: Only this system needs a compiler.
TARGET = "arm-linux-gnueabihf"
#: The versions of glibc 2 from manylinux2014 to Debian 12.
GLIBC = range(17, 37)


def provide_wheels(machine, requirements, environment):
    machine.outside(WHEELS).mkdir(exist_ok=True)
    _add_native_pip(machine)
    _compile(machine, environment)
    tags = ["linux", "manylinux2014", *(f"manylinux_2_{minor}" for minor in GLIBC)]
    options = ["--only-binary=:all:", *(f"--platform={tag}_{machine.uname}" for tag in tags)]
    with _system_packages_as_wheels(machine):
        _native_pip(machine, environment, "download", *options, "-f", WHEELS, "-d", WHEELS, *requirements, "hatchling")


def _add_native_pip(machine):
    """Unpack pip, and let programs for x86-64 find their libraries inside the machine."""
    native = native_root(machine.root.release)
    native.unpack("python3-pip")
    for link in ("lib64/ld-linux-x86-64.so.2", "lib/x86_64-linux-gnu"):
        if not machine.outside(link).is_symlink():
            machine.outside(link).symlink_to(native.folder / link)


def _native_pip(machine, environment, *arguments):
    python = native_root(machine.root.release).folder / "usr/bin/python3"
    output_of(*machine.shell(shlex.join([str(python), "-m", "pip", *arguments])), env=environment)


@contextmanager
def _system_packages_as_wheels(machine):
    """``pip download`` ignores installed packages, so it gets their metadata as wheels."""
    wheels = []
    for info in machine.outside("/usr/lib/python3/dist-packages").glob("*.dist-info"):
        name = machine.outside(WHEELS) / f"{info.stem}-py3-none-any.whl"
        wheels.append(Path(shutil.make_archive(name, "zip", info.parent, info.name)).replace(name))
        if not (info / "WHEEL").exists():  # Debian removes this file
            with ZipFile(name, "a") as wheel:
                wheel.writestr(f"{info.name}/WHEEL", "Wheel-Version: 1.0\nRoot-Is-Purelib: true\n")
    try:
        yield
    finally:
        for wheel in wheels:
            wheel.unlink()


def _compile(machine, environment):
    wanted = map(Requirement, machine.compiled)
    missing = [one for one in wanted if not any(machine.outside(WHEELS).glob(f"{one.name}-*.whl"))]
    if not missing:
        return
    native = native_root(machine.root.release)
    native.unpack(f"gcc-{TARGET}")
    compiler = f"{native.folder}/usr/bin/{TARGET}-gcc --sysroot=/"
    settings = environment | {
        "AR": f"{native.folder}/usr/bin/{TARGET}-ar",
        "CC": compiler,
        "LDSHARED": f"{compiler} -shared",
        "CFLAGS": f"-O0 -g0 -I/usr/include/python{machine.python_version}",
        "LDFLAGS": f"-L/usr/lib/{TARGET}",
        "SETUPTOOLS_EXT_SUFFIX": ".so",
        "_PYTHON_HOST_PLATFORM": f"linux-{machine.uname}",
    }

    def build(one):
        _native_pip(machine, settings, "wheel", "--no-deps", "--no-binary", one.name, "-w", WHEELS, str(one))

    with ThreadPoolExecutor() as pool:
        list(pool.map(build, missing))
