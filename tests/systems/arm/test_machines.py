"""zyre on Debian for ARM under qemu-user. `make arm` installs the machines, and runs these tests."""

import json
import os
import re
import signal
import subprocess
import sys
from contextlib import closing, contextmanager

import httpx
import pytest

from tests.lan.lab import Host
from tests.pages.content import landscape
from tests.support.network import add_veth, delete_link
from tests.support.nodes import until
from tests.support.patience import patience
from tests.systems.arm.machines import MACHINES, PROJECT
from tests.systems.stores import formats, read_stores, write_stores
from tests.systems.talk import TOPICS, talking

#: Seconds for one program. Python is up to 20 times slower in the emulator.
EMULATED = patience(300)

pytestmark = [
    pytest.mark.full,
    pytest.mark.lan,
    pytest.mark.timeout(3 * EMULATED),
    pytest.mark.skipif(not any(one.stamp.exists() for one in MACHINES), reason="`make arm` installs the ARM systems"),
]
on_each_machine = pytest.mark.parametrize("machine", MACHINES, ids=str)


def run(*command):
    result = subprocess.run(command, cwd=PROJECT, capture_output=True, text=True, timeout=EMULATED, check=False)
    assert result.returncode == 0, result.stdout + result.stderr
    return result.stdout


@contextmanager
def started(command, output):
    with (
        output.open("wb") as file,
        subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=file, start_new_session=True) as process,
    ):
        try:
            yield process
        finally:
            if process.poll() is None:
                os.killpg(process.pid, signal.SIGKILL)


@on_each_machine
def test_the_commands_of_the_manual_end_in_a_served_page(machine, tmp_path):
    assert int(run(*machine.shell("getconf LONG_BIT"))) == machine.bits
    screen = tmp_path / "screen"

    def link():
        return re.search(rb"(http://10\.77\.\S+)\n", screen.read_bytes())

    with started(machine.shell(f"export HOME={tmp_path}; exec {machine.recipe[-1]}"), screen) as server:
        until(lambda: link() or server.poll() is not None, "the link", EMULATED)
        assert server.poll() is None
        assert "█" in screen.read_text()
        page = httpx.get(link()[1].decode(), timeout=EMULATED, trust_env=False)
        assert (page.status_code, page.text[:15].lower()) == (200, "<!doctype html>")
        server.send_signal(signal.SIGINT)
        assert server.wait(EMULATED) in (0, 130)


@on_each_machine
def test_the_installed_libraries_read_photos(machine, tmp_path):
    """Pillow compiles without a format if the manual forgets its library."""
    photos = [tmp_path / f"photo.{kind}" for kind in ("jpg", "png", "webp", "avif", "tiff")]
    for path in photos:
        landscape(1, (120, 80)).save(path, compression="tiff_lzw")
    program = """if True:
        import pathlib, sys, pillow_heif, PIL.ImageCms
        from zyre.web.files.media.previews import shrink
        assert all(shrink(pathlib.Path(name), 64) for name in sys.argv[1:])
        assert PIL.ImageCms.createProfile("sRGB") and "libde265" in pillow_heif.libheif_info()["decoders"]
    """
    run(*machine.python, "-c", program, *photos)


@on_each_machine
def test_wire_formats_and_large_values(machine, tmp_path):
    options = ["-m", "not slow", "-p", "no:cacheprovider", f"--basetemp={tmp_path}", f"--timeout={EMULATED}"]
    options += ["--assert=plain"]  # pytest would rewrite all of Hypothesis in the emulator
    print(run(*machine.python, "-m", "pytest", *options, "tests/wire", "tests/systems/arm/test_32_bits.py"))


@pytest.mark.parametrize("writer", ["host", *map(str, MACHINES)])
def test_all_stores_open_on_the_other_architectures(writer, tmp_path):
    pythons = {"host": [sys.executable]} | {str(machine): machine.python for machine in MACHINES}
    written = write_stores(pythons.pop(writer), tmp_path)
    assert written.keys() == formats().keys()
    for reader, python in pythons.items():
        assert read_stores(python, tmp_path) == written, reader


@on_each_machine
def test_talk_on_one_computer_through_shared_memory(machine, tmp_path):
    with talking(machine.python, tmp_path) as talk:
        assert talk.ask("about").json()["bits"] == machine.bits
        until(lambda: talk.echo(bytes(100_000)) and talk.links() == {"shared memory"}, "shared memory")
        for topic in TOPICS:
            topic(talk)
        assert talk.links() == {"shared memory"}


@pytest.fixture
def neighbour():
    """The prefix for commands on another computer. Only between computers do nodes encrypt their direct connections."""
    with closing(Host("pi")) as host:
        add_veth("to-pi", "to-host", "10.77.5.1/24")
        run("ip", "link", "set", "to-host", "netns", str(host.pid))
        host.run("ip", "address", "add", "10.77.5.2/24", "brd", "+", "dev", "to-host")
        host.run("ip", "link", "set", "to-host", "up")
        yield host.prefix
        delete_link("to-pi")


@on_each_machine
def test_talk_between_computers_with_a_secret(machine, neighbour, tmp_path):
    python = [*neighbour, *machine.python]
    with talking(python, tmp_path, interface="to-*", secret="the secret of the garden shed") as talk:
        for topic in TOPICS:
            topic(talk)
        assert talk.links() == {"direct"}


@on_each_machine
def test_the_manual_names_the_calls_that_the_emulator_lacks(machine):
    on_host, emulated = (
        json.loads(run(*python, "-m", "tests.systems.arm.system_calls"))
        for python in ([sys.executable], machine.python)
    )
    page = (PROJECT / "docs/contributors/verification.md").read_text()
    assert not {name: emulated[name] for name in on_host if emulated[name] != on_host[name] and f"`{name}`" not in page}
