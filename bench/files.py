"""File transfers over loopback: zyre, rsync and scp, in turns.

    python -m bench.files [--only large small swarm talk] [--rounds 5] [--size 1024] [--folder /dev/shm]

``large`` sends one file, ``small`` 10,000 files of 2 kB (without scp, which takes longer than anyone waits); both print
times as ratios to rsync. rsync copies to a daemon without encryption, scp to an SSH server with throw-away keys; both
servers listen on loopback and end with the benchmark. ``swarm`` sends a file to a group, and counts the bytes that the
source sends and that arrive twice. ``talk`` measures round trips of messages without a transfer, during one, and while
rsync copies the same file. ``faults`` resets connections and kills both programs during a transfer, and counts the
bytes on the wire. ``first`` measures how soon a huge file begins to arrive. With ``--megabits``, each node has a
network namespace with a link of that speed. The servers of rsync and scp are then in the namespace of the receiver.
``released`` sends the files of ``large`` and ``small`` on one computer, in turns with the last release.

Use a folder in memory to leave out the disk: zyre waits until the files are safely on disk, rsync and scp do not.
The longest round trips of ``talk`` come from the kernel, which may write a whole piece before it runs another thread.
"""

from __future__ import annotations

import argparse
import ctypes
import multiprocessing
import os
import shutil
import socket
import statistics
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from multiprocessing.connection import Connection
from pathlib import Path
from typing import Any, NamedTuple

from tests.lan.lab import Lab
from tests.support.network import CLONE_NEWNET, enter_new_network
from tests.support.releases import LAST, ROOT, released

import zyre
from bench.harness.children import Child, running, spawn
from bench.harness.contest import free_port
from bench.harness.network import enter_or_exit
from bench.harness.stats import peak_memory
from zyre.endpoint import Endpoint

_PORT = 5697
_MIB = 1 << 20


def _random_file(path: Path, size: int) -> Path:
    block = os.urandom(_MIB)
    with path.open("wb") as file:
        for number in range(size // _MIB):
            file.write(number.to_bytes(8, "big") + block[8:])
    return path


def _many_files(folder: Path, count: int) -> Path:
    for number in range(count):
        path = folder / f"{number // 500:02}" / f"{number:05}.txt"
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(os.urandom(2000))
    return folder


class Place(NamedTuple):
    """The computer to which files are copied: its address, and its process in the lab, or None for this computer."""

    host: str = "127.0.0.1"
    computer: int | None = None


class Unavailable(Exception):
    """A tool for comparison cannot run here."""


@contextmanager
def _server(command: list[str], port: int, place: Place) -> Iterator[None]:
    """Run a server until the end of the block. Raises Unavailable."""
    if not shutil.which(program := command[0]):
        raise Unavailable(f"{program} is not installed")
    if place.computer is not None:
        command = ["nsenter", f"--net=/proc/{place.computer}/ns/net", *command]
    with running(*command):
        for _ in range(200):
            with socket.socket() as probe:
                if probe.connect_ex((place.host, port)) == 0:
                    break
            time.sleep(0.05)
        else:
            raise Unavailable(f"{program} does not start")
        yield


@contextmanager
def rsync(folder: Path, into: Path, place: Place) -> Iterator[Callable[[Path], None]]:
    """Copy to an rsync daemon."""
    port = free_port()
    config = folder / "rsyncd.conf"
    who = "uid = root\ngid = root\n" if os.geteuid() == 0 else ""
    config.write_text(f"use chroot = no\naddress = {place.host}\n[into]\npath = {into}\nread only = no\n{who}")
    command = ["rsync", "--daemon", "--no-detach", f"--port={port}", f"--config={config}"]
    with _server(command, port, place):
        target = f"rsync://{place.host}:{port}/into/"
        yield lambda source: subprocess.run(["rsync", "-a", str(source), target], check=True) and None


@contextmanager
def scp(folder: Path, into: Path, place: Place) -> Iterator[Callable[[Path], None]]:
    """Copy to an SSH server."""
    port = free_port()
    for key in ("host", "user"):
        subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", str(folder / key)], check=True)
    config = folder / "sshd_config"
    config.write_text(
        f"Port {port}\nListenAddress {place.host}\nHostKey {folder}/host\nAuthorizedKeysFile {folder}/user.pub\n"
        "PidFile none\nUsePAM no\nStrictModes no\nPasswordAuthentication no\nSubsystem sftp internal-sftp\n"
    )
    options = f"-i {folder}/user -o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null -o LogLevel=ERROR"
    server = shutil.which("sshd", path=f"{os.environ.get('PATH', '')}:/usr/sbin") or "sshd"
    with _server([server, "-D", "-f", str(config)], port, place):
        command = ["scp", "-q", "-r", "-P", str(port), *options.split()]
        yield lambda source: subprocess.run([*command, str(source), f"{place.host}:{into}"], check=True) and None


@contextmanager
def _inside(computer: int | None) -> Iterator[str]:
    """Move this thread, and threads that it starts, to the network of a computer in the lab, given by its process.
    Returns the interface to use."""
    if computer is None:
        yield "lo"
        return
    libc = ctypes.CDLL(None, use_errno=True)
    with open("/proc/thread-self/ns/net") as before, open(f"/proc/{computer}/ns/net") as there:
        if libc.setns(there.fileno(), CLONE_NEWNET) != 0:
            raise OSError(ctypes.get_errno(), "setns")
        try:
            yield "eth0"
        finally:
            libc.setns(before.fileno(), CLONE_NEWNET)


def _computers(stack: ExitStack, count: int, megabits: int | None) -> list[int | None]:
    """Computers on one switch, each with a link of this speed in both directions. Without a speed, all are this one."""
    if not megabits:
        return [None] * count
    lab = stack.enter_context(Lab())
    hosts = [lab.host(f"computer{number}", "lan") for number in range(count)]
    for host in hosts:
        (cable,) = host.cables
        shaping = ("tbf", "rate", f"{megabits}mbit", "burst", "64kb", "latency", "100ms")
        host.run("tc", "qdisc", "replace", "dev", cable.interface, "root", "handle", "1:", *shaping)
        host.run("tc", "qdisc", "add", "dev", cable.interface, "parent", "1:1", "pfifo_fast")  # as network cards have
        subprocess.run(("tc", "qdisc", "replace", "dev", cable.plug, "root", *shaping), check=True)
    return [host.pid for host in hosts]


def receive(pipe: Connection, into: str, name: str, computer: int | None = None) -> None:
    """Receive everything, echo messages, and report the memory after each transfer."""
    with _inside(computer) as interface, zyre.Node(name, port=_PORT, interface=interface, groups=["ALL"]) as node:
        inbox = node.files.receive(into, accept="always")
        before = peak_memory()

        def report() -> None:
            for transfer in inbox:
                transfer.wait()
                pipe.send((transfer.progress.state, peak_memory() - before, getattr(transfer, "received", 0)))

        threading.Thread(target=report, daemon=True).start()
        pipe.send(str(node.uuid))
        for event in node:
            if isinstance(event, zyre.Whisper):
                if event.content == (b"end",):
                    return
                node.whisper(event.peer, *event.content)


class Receivers:
    """Nodes in processes of their own, and one node here that sends to them."""

    def __init__(self, stack: ExitStack, into: Path, count: int = 1, megabits: int | None = None) -> None:
        own, *others = _computers(stack, count + 1, megabits)
        interface = stack.enter_context(_inside(own))
        self.node = stack.enter_context(zyre.Node("sender", port=_PORT, interface=interface))
        self.pipes = []
        for number, computer in enumerate(others):
            folder = str(into / str(number)) if count > 1 else str(into)
            process, pipe = spawn(receive, folder, f"r{number}", computer)
            stack.callback(process.join, 10)
            self.pipes.append(pipe)
        self.peers = [pipe.recv() for pipe in self.pipes]
        while len(self.node.peers_in("ALL")) < count:
            time.sleep(0.01)
        stack.callback(self._end)
        host = Endpoint.parse(self.node.peers[self.peers[0]].address).host
        self.place = Place(host, others[0]) if megabits else Place()
        self.before = peak_memory()

    def _end(self) -> None:
        for peer in self.peers:
            self.node.whisper(peer, b"end")

    def send(self, source: Path) -> list[Any]:
        """Send to all receivers, and return their reports."""
        transfer = self.node.files.send("ALL", source)
        transfer.wait()
        assert set(transfer.results.values()) == {"done"}, transfer.reasons
        return [pipe.recv() for pipe in self.pipes]

    def trip(self) -> float:
        """Seconds of one round trip of a small message."""
        began = time.perf_counter()
        self.node.whisper(self.peers[0], b"ping")
        while not isinstance(self.node.recv(60), zyre.Whisper):
            pass
        return time.perf_counter() - began


def compare(title: str, source: Path, folder: Path, options: argparse.Namespace, rivals: dict[str, Any]) -> None:
    """Copy in turns, and print the median time of each tool and its ratio to rsync."""
    into = folder / "into"
    into.mkdir()
    seconds: dict[str, list[float]] = {}
    memory = 0
    with ExitStack() as stack:
        receivers = Receivers(stack, into, megabits=options.megabits)

        def zyre_send(source: Path) -> None:
            nonlocal memory
            memory = max(memory, *(report[1] for report in receivers.send(source)))

        tools = {"zyre": zyre_send}
        for name, tool in rivals.items():
            if shutil.which(name):
                keys = folder / name
                keys.mkdir()
                try:
                    tools[name] = stack.enter_context(tool(keys, into, receivers.place))
                except Unavailable as reason:
                    print(f"{title}: without {name}, because {reason}")
        for _ in range(options.rounds):
            for name, copy in tools.items():
                began = time.perf_counter()
                copy(source)
                seconds.setdefault(name, []).append(time.perf_counter() - began)
                shutil.rmtree(into / source.name) if source.is_dir() else (into / source.name).unlink()
        memory = max(memory, peak_memory() - receivers.before)
    shutil.rmtree(into)
    for name, times in seconds.items():
        ratios = [mine / theirs for mine, theirs in zip(times, seconds.get("rsync", times), strict=True)]
        print(f"{title}: {name:5} {statistics.median(times):6.2f} s, ratio {statistics.median(ratios):.2f}")
    print(f"{title}: zyre used at most {memory} MiB more than before", flush=True)


def large(folder: Path, options: argparse.Namespace) -> None:
    """One large file."""
    source = _random_file(folder / "large.bin", options.size * _MIB)
    compare(f"{options.size} MiB", source, folder, options, {"rsync": rsync, "scp": scp})


def small(folder: Path, options: argparse.Namespace) -> None:
    """Many small files."""
    compare("10,000 files", _many_files(folder / "many", 10_000), folder, options, {"rsync": rsync})


def beside_release(folder: Path, options: argparse.Namespace) -> None:
    """Both kinds of files with this version and with the last release. Each goes first in every second round."""
    sources = {
        f"{options.size} MiB": _random_file(folder / "large.bin", options.size * _MIB),
        "10,000 files": _many_files(folder / "many", 10_000),
    }
    with ExitStack() as stack:
        senders = []
        for number, code in enumerate((ROOT, released(LAST))):
            environment = os.environ | {"PYTHONPATH": f"{code / 'src'}{os.pathsep}{ROOT}"}
            command = sys.executable, "-m", "bench.files", "--send-into", folder / f"into{number}"
            senders.append(sender := stack.enter_context(Child(*command, env=environment)))
            stack.callback(sender.communicate, timeout=30)
            assert Path(sender.hear().strip()).is_relative_to(code / "src")
        for title, source in sources.items():
            seconds: dict[Child, list[float]] = {sender: [] for sender in senders}
            for number in range(options.rounds + 1):
                for sender in reversed(senders) if number % 2 else senders:
                    sender.tell(str(source))
                    seconds[sender].append(float(sender.hear()))
            ours, theirs = (times[1:] for times in seconds.values())  # the first round loads modules
            ratios = [one / other for one, other in zip(ours, theirs, strict=True)]
            print(
                f"{title}: {statistics.median(ours):.2f} s, {LAST} {statistics.median(theirs):.2f} s, "
                f"ratio {statistics.median(ratios):.2f} ({min(ratios):.2f} to {max(ratios):.2f})",
                flush=True,
            )


def send_on_demand(into: Path) -> None:
    """Print where zyre comes from. Then send each path of standard input, and print the seconds."""
    enter_new_network()  # the nodes of the other version must not receive it
    with ExitStack() as stack:
        receivers = Receivers(stack, into)
        print(zyre.__file__, flush=True)
        for line in sys.stdin:
            source, began = Path(line.strip()), time.perf_counter()
            receivers.send(source)
            seconds = time.perf_counter() - began
            shutil.rmtree(into / source.name) if source.is_dir() else (into / source.name).unlink()
            print(seconds, flush=True)


def _in_own_process(function: Callable[..., None], *arguments: object) -> None:
    """All nodes of a process share a thread, which stays in the network where it began."""
    process = multiprocessing.get_context("spawn").Process(target=function, args=arguments)
    process.start()
    process.join()
    assert process.exitcode == 0


def swarm(folder: Path, options: argparse.Namespace) -> None:
    """One file for groups of several sizes."""
    source = _random_file(folder / "swarm.bin", options.size * _MIB // 4)
    for count in options.receivers:
        _in_own_process(send_to_group, source, folder / "into", count, options.megabits)
        shutil.rmtree(folder / "into")


def send_to_group(source: Path, into: Path, count: int, megabits: int | None) -> None:
    """Send a file to a group, and print what it has cost."""
    size = source.stat().st_size
    with ExitStack() as stack:
        receivers = Receivers(stack, into, count, megabits)
        began = time.perf_counter()
        transfer = receivers.node.files.send("ALL", source)
        transfer.wait()
        seconds = time.perf_counter() - began
        received = sum(pipe.recv()[2] for pipe in receivers.pipes)
        print(
            f"{size // _MIB} MiB to {count}: {seconds:.2f} s, sent by the source {transfer.sent / size:.3f} times, "
            f"received twice {received / size / count - 1:.4f}",
            flush=True,
        )


def talk(folder: Path, options: argparse.Namespace) -> None:
    """Round trips of messages without a transfer, during one, and while rsync copies the same file."""
    source, into = _random_file(folder / "talk.bin", options.size * _MIB), folder / "into"
    with ExitStack() as stack:
        receivers = Receivers(stack, into, megabits=options.megabits)
        tools: dict[str, Callable[[Path], object]] = {"zyre": receivers.send}
        if shutil.which("rsync"):
            into.mkdir(exist_ok=True)
            tools["rsync"] = stack.enter_context(rsync(folder, into, receivers.place))
        for _ in range(200):
            receivers.trip()
        _print_trips("no transfer", [receivers.trip() for _ in range(2000)])
        for name, copy in tools.items():
            transfer = threading.Thread(target=copy, args=(source,))
            transfer.start()
            trips, began = [], time.perf_counter()
            while transfer.is_alive():
                trips.append(receivers.trip())
                time.sleep(0.001)
            rate = options.size * _MIB / (time.perf_counter() - began) / 1e6
            _print_trips(f"{name} copies at {rate:.0f} MB/s", trips)
            (into / source.name).unlink()


def _print_trips(when: str, trips: list[float]) -> None:
    trips.sort()
    half, most = trips[len(trips) // 2], trips[len(trips) * 99 // 100]
    print(f"round trips, {when}: {len(trips)}, median {half * 1e3:.2f} ms, p99 {most * 1e3:.2f} ms", flush=True)


def faults(folder: Path, options: argparse.Namespace) -> None:
    """One file while its connection is reset 20 times, and each program is killed five times."""
    source, copy = _random_file(folder / "film.bin", options.size * _MIB), folder / "into" / "film.bin"
    with Lab() as lab:
        hosts = lab.host("sender", "lan"), lab.host("receiver", "lan")
        for host in hosts:
            host.cables[0].slow_down(options.megabits or 1000)
        program = [sys.executable, "-m", "zyre"]
        place = ["--port", str(_PORT), "--interface", "eth0"]
        commands = (
            [*program, "send", str(source), "box", "--timeout", "60", *place],
            [*program, "receive", "--into", str(copy.parent), "--yes", "--count", "1", "--name", "box", *place],
        )

        def start(number: int) -> subprocess.Popen[bytes]:
            return subprocess.Popen([*hosts[number].prefix, *commands[number]], stdout=subprocess.DEVNULL)

        def on_wire() -> int:
            counters = hosts[0].run("cat", "/proc/net/dev").partition("eth0:")[2].split()
            return int(counters[8])

        began, processes = time.perf_counter(), [start(0), start(1)]
        for event in range(30):
            while on_wire() < (event + 1) * options.size * _MIB // 32 and processes[1].poll() is None:
                time.sleep(0.01)
            victim = event // 3 % 2
            if event % 3:
                lab.reset(hosts[victim], hosts[1 - victim])
            else:
                processes[victim].kill()
                processes[victim].wait()
                processes[victim] = start(victim)
        codes = [process.wait(600) for process in processes]
        seconds = time.perf_counter() - began
        is_equal = subprocess.run(["cmp", str(source), str(copy)], check=False).returncode == 0
        print(
            f"{options.size} MiB with 20 resets, both ends killed 5 times: {seconds:.1f} s, exit codes {codes}, "
            f"equal: {is_equal}, on the wire {on_wire() / options.size / _MIB:.3f} times the file",
            flush=True,
        )


def first(folder: Path, options: argparse.Namespace) -> None:
    """Time from the yes to the first bytes of a sparse file with 100 GB."""
    source = folder / "disk.img"
    with source.open("wb") as file:
        file.write(os.urandom(_MIB))
        file.truncate(100_000_000_000)

    place: dict[str, Any] = {"port": _PORT, "interface": "lo"}
    with zyre.Node("sender", **place) as sender, zyre.Node("receiver", **place) as receiver:
        while not (sender.peers and receiver.peers):
            time.sleep(0.01)
        times = []
        for number in range(options.rounds):
            inbox = receiver.files.receive(folder / f"into{number}")
            inbox.keep_free = -source.stat().st_size  # the disk needs room only for the first pieces
            transfer = sender.files.send("receiver", source)
            while not receiver.files.offers:
                time.sleep(0.001)
            began = time.perf_counter()
            incoming = receiver.files.accept_offer(receiver.files.offers[0])
            while not incoming.received:
                time.sleep(0.0005)
            times.append(time.perf_counter() - began)
            incoming.cancel()
            transfer.wait()
        print(f"100 GB: the first piece was there {statistics.median(times):.3f} s after the yes", flush=True)


MEASURES: dict[str, Callable[[Path, argparse.Namespace], None]] = {
    "large": large,
    "small": small,
    "released": beside_release,
    "swarm": swarm,
    "talk": talk,
    "faults": faults,
    "first": first,
}


def main() -> None:
    """Enter a private network and run the measures."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument(
        "--only", nargs="*", choices=list(MEASURES), default=[name for name in MEASURES if name != "released"]
    )
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--size", type=int, default=1024, help="size of the large file in MiB")
    parser.add_argument("--receivers", type=int, nargs="*", default=[1, 2, 5], help="sizes of the groups for swarm")
    parser.add_argument("--folder", default=None, help="where to write; default: the folder for temporary files")
    parser.add_argument("--megabits", type=int, help="speed of the link in Mbit/s; default: unlimited")
    parser.add_argument("--send-into", type=Path, help=argparse.SUPPRESS)
    options = parser.parse_args()
    enter_or_exit()
    if options.send_into:
        send_on_demand(options.send_into)
        return
    for name in options.only:
        with tempfile.TemporaryDirectory(dir=options.folder) as folder:
            _in_own_process(MEASURES[name], Path(folder), options)


if __name__ == "__main__":
    main()
