"""Installs zyre on the emulated computers with the commands of the manual: ``python -m tests.systems.arm.install``.

Tests run in private networks, so `make arm` does this before them. Arguments such as ``forky-armhf`` choose machines.
"""

import ast
import hashlib
import os
import platform
import shlex
import shutil
import sys
import time
from concurrent.futures import ThreadPoolExecutor

from tests.installation.requirements import Interpreter, requirements_of
from tests.support.conda import NotInstalled
from tests.systems.arm.debian import output_of
from tests.systems.arm.machines import CLONE, MACHINES, PROJECT, QEMU_RELEASE, TEST_PACKAGES, native_root
from tests.systems.arm.wheels import WHEELS, provide_wheels

AUTHORITIES = "/etc/ssl/certs/ca-certificates.crt"
APT = "sudo apt install "
#: A part of the packages that each Raspberry Pi OS has.
BASE = ("base-files", "dash", "coreutils", "libc-bin", "sed", "grep", "libstdc++6")
TEST_TOOLS = ("pytest", "pytest-timeout", "hypothesis", "trio")
#: Settings of the host's pip that say where packages come from.
PIP_SOURCES = ("index-url", "extra-index-url", "trusted-host", "proxy", "cert")


def package_files():
    sources = (path for path in (PROJECT / "src").rglob("*") if path.is_file() and path.suffix != ".pyc")
    return [*sorted(sources), *(PROJECT / name for name in ("pyproject.toml", "README.md", "LICENSE"))]


def install(machine):
    began = time.monotonic()
    *steps, _start = machine.recipe
    start_anew_if_changed(machine, steps)
    wanted = hashlib.sha256(b"".join(path.read_bytes() for path in package_files()))
    if machine.stamp.exists() and machine.stamp.read_text() == wanted.hexdigest():
        return
    print(f"{machine}: installing", *steps, sep="\n  $ ", flush=True)
    machine.stamp.unlink(missing_ok=True)
    clone(machine)
    follow(machine, steps)
    add_test_packages(machine)
    compile_modules(machine, machine.outside("/srv"), PROJECT / "src", PROJECT / "tests")
    machine.stamp.write_text(wanted.hexdigest())
    print(f"{machine}: installed in {time.monotonic() - began:.0f} s", flush=True)


def follow(machine, steps):
    *apt_lines, last = steps
    create, pip_install = last.split(" && ")
    add_packages(machine, *BASE, *(name for line in apt_lines for name in line.removeprefix(APT).split()))
    environment = pip_environment(machine)
    provide_wheels(machine, requirements_in(pip_install, machine), environment)
    if not machine.outside(f"{CLONE}/.venv/bin/pip").exists():
        output_of(*machine.shell(create), env=environment)
    output_of(*machine.shell(pip_install), env=environment | {"PIP_NO_INDEX": "yes", "PIP_FIND_LINKS": WHEELS})


def requirements_in(pip_install, machine):
    """What a command asks for. The host's pip downloads it, and would evaluate zyre's markers for its own processor."""
    *packages, clone = (word for word in shlex.split(pip_install)[2:] if not word.startswith("-"))
    interpreter = Interpreter(machine.python_version, "linux", machine.uname)
    return [*packages, *map(str, requirements_of(clone.strip(".[]").split(","), interpreter))]


def start_anew_if_changed(machine, steps):
    """Remove a machine that has followed other commands: its packages could hide a mistake in the new ones."""
    followed = machine.outside("/srv/commands")
    if followed.exists() and followed.read_text().splitlines() != steps:
        shutil.rmtree(machine.root.folder)
    followed.parent.mkdir(parents=True, exist_ok=True)
    followed.write_text("\n".join(steps))


def clone(machine):
    """Replace the source. The virtual environment stays, as in an upgrade."""
    shutil.rmtree(machine.outside(CLONE) / "src", ignore_errors=True)
    for path in package_files():
        copy = machine.outside(CLONE) / path.relative_to(PROJECT)
        copy.parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(path, copy)


def add_packages(machine, *packages):
    """Unpack packages, and do the necessary part of the work of their scripts."""
    machine.root.unpack(*packages)
    machine.outside("/mnt").mkdir(exist_ok=True)
    machine.outside("/etc/passwd").write_text("root:x:0:0::/root:/bin/sh\n")
    for name in ("/etc/hosts", "/etc/resolv.conf"):
        shutil.copy(name, machine.outside(name))
    output_of(*machine.shell("ldconfig /usr/lib/*/blas /usr/lib/*/lapack"))
    compile_modules(machine, *machine.outside("/usr/lib").glob("python3*"))


def compile_modules(machine, *folders):
    """Bytecode is the same on all architectures, so the same Python for the host's processor writes it."""
    usr = native_root(machine.root.release).folder / "usr"
    loader = next(usr.glob("lib/*/ld-linux*"))
    program = "import compileall, sys; [compileall.compile_dir(folder, quiet=2) for folder in sys.argv[1:]]"
    output_of(loader, "--library-path", loader.parent, usr / "bin/python3", "-I", "-c", program, *folders)


def pip_environment(machine):
    """The host's sources of packages. Bytecode is left to ``compile_modules``."""
    settings = {"PIP_CERT": AUTHORITIES}
    for line in reversed(output_of(sys.executable, "-m", "pip", "config", "list").splitlines()):  # variables win
        key, _, value = line.partition("=")
        if (name := key.rpartition(".")[2]) in PIP_SOURCES:
            settings[f"PIP_{name.upper().replace('-', '_')}"] = ast.literal_eval(value)
    shutil.copy(settings["PIP_CERT"], machine.outside(AUTHORITIES))
    inherited = {name: value for name, value in os.environ.items() if name.upper().endswith("_PROXY") or name == "PATH"}
    return inherited | settings | {"PIP_CERT": AUTHORITIES, "PIP_COMPILE": "no"}


def add_test_packages(machine):
    """Install the tools of the tests and NumPy outside of the user's environment."""
    folder = machine.outside(TEST_PACKAGES)
    if (folder / "numpy").is_symlink():
        return
    pure = ["--platform", "any", "--python-version", machine.python_version, "--only-binary", ":all:", "--no-compile"]
    output_of(sys.executable, "-m", "pip", "install", "--target", folder, *pure, *TEST_TOOLS)
    add_packages(machine, "python3-numpy")
    (folder / "numpy").symlink_to("/usr/lib/python3/dist-packages/numpy")


def main(names):
    machines = [machine for machine in MACHINES if not names or str(machine) in names]
    if platform.machine() != "x86_64" or not shutil.which("apt-get"):
        raise NotInstalled("The ARM systems are emulated on Debian or Ubuntu for x86-64.")
    native_root(QEMU_RELEASE).unpack("qemu-user", "python3")
    for machine in machines:
        native_root(machine.root.release).unpack("python3")
    with ThreadPoolExecutor() as pool:
        list(pool.map(install, machines))


if __name__ == "__main__":
    try:
        main(sys.argv[1:])
    except NotInstalled as error:
        sys.exit(str(error))
