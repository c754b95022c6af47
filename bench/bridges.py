"""Bridges between sites, beside Mosquitto's bridges and NATS leaf nodes: ``python -m bench.bridges``.

Each site is a network namespace of its own behind a router with masquerading (see tests/lan/sites.py). Measures:

    ring      messages in a ring of three sites with two bridges each: how many copies arrive
    latency   one way between two sites, 32 bytes
    takeover  the active one of two bridges is killed: time without messages, lost and repeated ones
    cuts      the TCP connection between two bridges is reset 20 times a minute
    line      small messages beside images that fill a line of 1 Mbit/s, and alone on that line
"""

from __future__ import annotations

import argparse
import json
import shutil
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any

from tests.lan import sites
from tests.lan.lab import Lab
from tests.lan.sites import PORT, SITES, Site
from tests.support.network import enter_private_network

from bench.harness.children import Child

#: The computers of a site on which bridges or brokers run. For the latencies, both run at the same time.
ROWS: dict[str, Sequence[int]] = {"zyre": (0, 1), "zyre, asyncio": (0, 1), "Mosquitto": (0, 1), "NATS": (1, 0)}
#: Seconds for the start of all programs.
PATIENCE = 90.0


class End(Child):
    """A program at a site that sends and receives messages; see bridge_ends.py."""

    def __init__(self, site: Site, kind: str, name: str) -> None:
        self.name = name
        server = site.bridges[ROWS[kind][0]].address
        super().__init__(*site.member.prefix, sys.executable, "-m", "bench.bridge_ends", kind, name, server)

    def begin(self, *command: object) -> None:
        """Begin a command."""
        self.tell(json.dumps(command))

    def ask(self, *command: object) -> Any:
        """Run a command, and return its result."""
        self.begin(*command)
        return self.result()

    def result(self) -> Any:
        """Wait for the result of a command."""
        return json.loads(self.hear())


@contextmanager
def zyre_sites(names: Sequence[str], rows: int) -> Iterator[tuple[list[Site], dict[str, subprocess.Popen[str]]]]:
    """Sites that ``zyre bridge`` connects."""
    with tempfile.TemporaryDirectory() as folder, sites.ring(Path(folder), names, rows) as made:
        yield made


def settings_of_mosquitto(at: list[Site], number: int, row: int, neighbours: Sequence[str]) -> str:
    """A broker that is connected with those of all earlier sites, and with the others of its own site."""
    lines = ["listener 1883", f"listener {PORT}", "allow_anonymous true", "user root", "max_queued_messages 1000"]
    others = [(f"{other.address}:{PORT + row}", other.name) for other in at[:number]]
    if row:
        others += [(f"{address}:1883", "neighbour") for address in neighbours]
    for address, name in others:
        lines += [f"connection {at[number].name}-{row}-{name}", f"address {address}", "topic G both 0"]
        lines += ["restart_timeout 1"]
    return "\n".join(lines) + "\n"


def settings_of_nats(at: list[Site], number: int, row: int, neighbours: Sequence[str]) -> str:
    """A server with leaf connections to those of all earlier sites, and in one cluster with the others of its own
    site."""
    site = at[number]
    remotes = ", ".join(f'{{ url: "nats://{other.address}:{PORT + row}" }}' for other in at[:number])
    routes = ", ".join(f'"nats://{address}:6222"' for address in neighbours)
    cluster = f"cluster {{ name: {site.name}, listen: 0.0.0.0:6222, routes: [{routes}] }}\n" if routes else ""
    leaves = f"leafnodes {{ listen: 0.0.0.0:{PORT}, remotes: [{remotes}] }}\n"
    return f"server_name: {site.name}{row}\nlisten: 0.0.0.0:4222\n{cluster}{leaves}"


BROKERS: dict[str, tuple[str, Callable[[list[Site], int, int, Sequence[str]], str]]] = {
    "Mosquitto": ("mosquitto", settings_of_mosquitto),
    "NATS": ("nats-server", settings_of_nats),
}


@contextmanager
def brokers(kind: str, at: list[Site], rows: Sequence[int]) -> Iterator[None]:
    """Brokers at existing sites, in the shape of their bridges."""
    program, settings_of = BROKERS[kind]
    path = shutil.which(program, path="/usr/sbin:/usr/bin:/usr/local/bin")
    if path is None:
        sys.exit(f"needs {program}")
    with tempfile.TemporaryDirectory() as folder, ExitStack() as stack:
        for number, site in enumerate(at):
            for row in rows:
                neighbours = [site.bridges[other].address for other in rows if other != row]
                settings = Path(folder) / f"{site.name}{row}.conf"
                settings.write_text(settings_of(at, number, row, neighbours))
                command = [*site.bridges[row].prefix, path, "-c", settings]
                process = subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
                stack.callback(process.wait)
                stack.callback(process.kill)
        yield


@contextmanager
def ends(*wanted: tuple[Site, str, str]) -> Iterator[list[End]]:
    """Programs that have met each other: a message of the first one has reached all others."""
    with ExitStack() as stack:
        made = [stack.enter_context(End(*one)) for one in wanted]
        for one in made:
            one.result()
        deadline = time.monotonic() + PATIENCE
        while not all(made[0].name in one.ask("report") for one in made[1:]):
            made[0].ask("send", 1, 0.0, 32)
            time.sleep(0.2)
            if time.monotonic() > deadline:
                sys.exit("the sites do not see each other")
        time.sleep(3.0)  # until the bridges have agreed which of them are active
        for one in made:
            one.ask("report")
        yield made


# -- measures --------------------------------------------------------------------------------------------------------


def ring(messages: int) -> None:
    """Copies of each message in a ring of three sites, each pair connected twice."""
    each = -(-messages // len(SITES))
    reports = sites.run(each)
    wrong = sum(report["errors"] for report in reports)
    arrived = sum(sum(report["seen"].values()) for report in reports)
    print(f"zyre: {len(SITES) * each:,} messages, {arrived / (6 * each):.3f} copies at each other site, {wrong} errors")
    for kind in BROKERS:
        with Lab() as lab, brokers(kind, made := [Site(lab, name) for name in SITES], (0, 1)), ExitStack() as stack:
            time.sleep(5.0)  # time to connect, and to find loops
            members = [stack.enter_context(End(site, kind, site.name)) for site in made]
            for member in members:
                member.result()
            members[0].ask("send", 100, 0.01, 32)
            time.sleep(5.0)
            heard = [member.ask("report").get("east", {"arrived": 0, "distinct": 0}) for member in members[1:]]
        copies, distinct = ([one[key] for one in heard] for key in ("arrived", "distinct"))
        print(f"{kind}: 100 messages; in 5 s, the other sites got {copies} copies of {distinct} messages")


def latency(messages: int) -> None:
    """One-way latency between two sites, in turns. nats-py needs asyncio, so zyre is measured with threads and with
    asyncio."""
    found: dict[str, list[dict[str, float]]] = {"zyre": [], "zyre, asyncio": [], "NATS": []}
    with ExitStack() as stack:
        at, _ = stack.enter_context(zyre_sites(SITES[:2], 1))
        stack.enter_context(brokers("NATS", at, (1,)))
        pairs = {
            kind: stack.enter_context(ends((at[0], kind, f"east{place}"), (at[1], kind, f"west{place}")))
            for place, kind in enumerate(found)
        }
        for _ in range(7):
            for place, (kind, (one, other)) in enumerate(pairs.items()):
                one.ask("send", messages // 7, 0.003, 32)
                time.sleep(0.2)
                found[kind].append(other.ask("report")[f"east{place}"])
    for share in ("p50", "p99"):
        for kind, rounds in found.items():
            ratio = statistics.median(one[share] / nats[share] for one, nats in zip(rounds, found["NATS"], strict=True))
            print(f"{share}: {kind} {statistics.median(one[share] for one in rounds) * 1000:.2f} ms, ratio {ratio:.2f}")


def takeover(kills: int) -> None:
    """Kill the active bridge while messages cross."""
    for _ in range(kills):
        with zyre_sites(SITES[:2], 2) as (at, bridges), ends((at[0], "zyre", "east"), (at[1], "zyre", "west")) as pair:
            one, other = pair
            active = other.ask("way", "east")
            one.begin("send", 1000, 0.01, 32)
            time.sleep(4.0)
            bridges[active].kill()
            one.result()
            time.sleep(3.0)
            heard = other.ask("report")["east"]
            print(f"killed: {active}; {_sentence(heard, 1000)}; longest pause {heard['pause']:.2f} s")


def _sentence(heard: dict[str, float], sent: int) -> str:
    lost, repeated = sent - heard["distinct"], heard["arrived"] - heard["distinct"]
    return f"{sent} sent, {lost} lost, {repeated} repeated, {heard['disorder']} out of order"


def cuts(seconds: int) -> None:
    """Reset the connection between two bridges every three seconds."""
    with zyre_sites(SITES[:2], 1) as (at, _), ends((at[0], "zyre", "east"), (at[1], "zyre", "west")) as (one, other):
        messages = 100 * seconds
        one.begin("send", messages, 0.01, 32)
        deadline, cut = time.monotonic() + seconds, 0
        while time.monotonic() < deadline:
            time.sleep(3.0)
            # Only one end learns of each reset, as when a router forgets a connection.
            host, source = (at[0].bridges[0], at[1].address) if cut % 2 else (at[1].bridges[0], at[0].address)
            host.arm_resets([source])
            cut += 1
        one.result()
        time.sleep(5.0)
        heard = other.ask("report")["east"]
        print(f"{cut} resets in {seconds} s: {_sentence(heard, messages)}; longest pause {heard['pause']:.2f} s")


def line(seconds: int) -> None:
    """Small messages on a line of 1 Mbit/s, alone and beside images of 300 kB."""
    with zyre_sites(SITES[:2], 1) as (at, _):
        for site in at:
            shaping = ("tbf", "rate", "1mbit", "burst", "5kb", "latency", "300ms")
            site.router.run("tc", "qdisc", "replace", "dev", "eth1", "root", *shaping)
        with ends((at[0], "zyre", "east"), (at[1], "zyre", "west"), (at[0], "zyre", "camera")) as (one, other, camera):
            found = []
            for is_full in (False, True):
                if is_full:
                    camera.begin("send", seconds // 2 + 3, 2.0, 300_000)  # 1.2 Mbit/s
                    time.sleep(5.0)
                one.ask("send", 20 * seconds, 0.05, 32)
                time.sleep(1.0)
                found.append(other.ask("report"))
            idle, full = (heard["east"] for heard in found)
            print(f"idle: {_times(idle)}; {_sentence(idle, 20 * seconds)}")
            print(f"full: {_times(full)}; {_sentence(full, 20 * seconds)}; images: {found[1].get('camera')}")
            print(f"p99: {1000 * (full['p99'] - idle['p99']):.0f} ms more")


def _times(heard: dict[str, float]) -> str:
    return ", ".join(f"{share} {1000 * heard[share]:.1f} ms" for share in ("p50", "p99"))


MEASURES: dict[str, tuple[Callable[[int], None], int]] = {
    "ring": (ring, 100_000),
    "latency": (latency, 3500),
    "takeover": (takeover, 3),
    "cuts": (cuts, 60),
    "line": (line, 30),
}


def main() -> None:
    """Run the chosen measures in a private network."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("measures", nargs="*", metavar="MEASURE", help="all by default")
    parser.add_argument("--amount", type=int, help="messages, kills or seconds")
    options = parser.parse_args()
    if unknown := set(options.measures) - MEASURES.keys():
        parser.error(f"no such measure: {', '.join(sorted(unknown))}")
    network = enter_private_network()
    if not network:
        sys.exit(network.reason)
    for name in options.measures or MEASURES:
        measure, amount = MEASURES[name]
        print(f"-- {name}", flush=True)
        measure(options.amount or amount)


if __name__ == "__main__":
    main()
