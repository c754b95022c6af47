"""Write docs/reference/protocol/conformance.md: how each known implementation of ZRE behaves in each conformance test.

    python -m tests.peers.conformance_matrix

Each implementation runs in its own process, in the private network of the tests, and is restarted after a test has
crashed it.
"""

import ctypes
import json
import sys
import threading
from contextlib import contextmanager
from datetime import UTC, datetime
from importlib.metadata import version
from pathlib import Path

from tests.peers import libzyre, zyrejs_setup
from tests.support.network import enter_private_network
from zyre.conformance import PROBES, Kit, Outcome

ROOT = Path(__file__).resolve().parents[2]
PAGE = ROOT / "docs/reference/protocol/conformance.md"
COMMAND = "python -m tests.peers.conformance_matrix"

KINDS = {"zyre": "zyre (this)", "libzyre": "libzyre", "pyre": "zeromq-pyre", "zyrejs": "zyre.js"}
SIGNS = {Outcome.RIGHT: "yes", Outcome.WRONG: "**no**", Outcome.NOTED: "", Outcome.DIED: "**dies**"}
PATIENCE = 1.0

HEAD = """# Conformance with 36/ZRE

`zyre conform ENDPOINT` tests a running node of any implementation against 36/ZRE:

    zyre conform tcp://192.168.1.7:49152                            # safe for all known implementations
    zyre conform tcp://192.168.1.7:49152 --all --beacon-port 5670   # also probes that crash some of them

It sees only what the node sends, not the events of its application. With `--beacon-port`, all nodes on the network
receive the probes. For each probe, it prints the section of 36/ZRE, the input, and the expected and actual behaviour.

"""

LEGEND = """
*Yes* is as 36/ZRE says or, where it says nothing, as the others do. *No* is a violation. A node that *dies* answers no
peer any more. Any other text is a choice that peers can handle.

36/ZRE requires that the first sequence number is 1, and that a peer with a gap in its numbers is disconnected. zyre
accepts such peers on purpose and reports the lost messages to the application: a disconnect would lose more messages
and repair nothing.

`tests/interop` runs these implementations, too: libzyre from the wheel `ingescape` 4.7.0, and zyre.js with zeromq
6.8.0. PyPI's zre 0.2.0 was tried once, with messages and an election.
"""

PASSED = """
## Probes that all pass

| probe | sent | expected |
|---|---|---|
"""


def versions():
    ours = {"zyre": version("zyre"), "pyre": version("zeromq-pyre")}
    path = libzyre.find_library()
    if path is not None:
        number = ctypes.CDLL(str(path)).zyre_version()
        ours["libzyre"] = f"{number // 10000}.{number // 100 % 100}.{number % 100}"
    manifest = json.loads((Path(__file__).parent / "zyrejs" / "package.json").read_text())
    ours["zyrejs"] = manifest["dependencies"]["zyre.js"]
    return ours


@contextmanager
def target(kind):
    """Start a new peer. Returns it with its endpoint and its beacon port."""
    from tests.peers.harness import ReferencePeer, unused_port
    from tests.peers.raw import RawPeer

    port = unused_port()
    with ReferencePeer(kind, name="target", port=port, groups=["G"]) as peer:
        with RawPeer(port) as raw:
            endpoint = raw.wait_beacon(lambda data: data[4:20].hex().upper() == peer.uuid).endpoint
        yield peer, endpoint, port


def run_probes(kind):
    """Run all probes, and restart the peer as often as necessary. Returns the results."""
    left = PROBES
    while left:
        with target(kind) as (_, endpoint, port):
            played = 0
            for result in Kit(endpoint, beacon_port=port, deadly=True, patience=PATIENCE, probes=left).run():
                played += 1
                yield result
        left = left[played:]
    yield from run_group_probes(kind)


def run_group_probes(kind):
    """Run the probes that need a peer that changes its groups."""
    with target(kind) as (peer, endpoint, _):
        joining = threading.Timer(PATIENCE / 2, peer.join, ["later"])
        joining.start()
        yield from Kit(endpoint, patience=PATIENCE, probes=[p for p in PROBES if p.name == "hello-groups"]).run()
        joining.join()


def last_results(kind):
    """The last result of each probe."""
    results = {}
    for result in run_probes(kind):
        print(f"{kind:8} {result.probe.name:16} {result.outcome:6} {result.detail}", file=sys.stderr)
        results[result.probe.name] = result
    return results


def page(results, known):
    day = datetime.now(UTC).date().isoformat()
    names = [f"{KINDS[kind]} {known[kind]}" for kind in results]
    passed, rows = [], []
    for probe in PROBES:
        found = [results[kind][probe.name] for kind in results]
        if all(result.outcome is Outcome.RIGHT for result in found):
            passed.append(f"| `{probe.name}` | {probe.sent} | {probe.expected} |\n")
        else:
            rows.append(f"| `{probe.name}` | {probe.sent} | {' | '.join(map(cell, found))} |\n")
    table = f"| probe | sent | {' | '.join(names)} |\n|---|---|{'---|' * len(names)}\n{''.join(rows)}"
    return f"{HEAD}Measured on {day} by `{COMMAND}`:\n\n{table}{LEGEND}{PASSED}{''.join(passed)}"


def cell(result):
    if result.outcome is Outcome.WRONG:
        return f"{SIGNS[result.outcome]}: {result.detail}"
    return SIGNS[result.outcome] or result.detail


def main():
    zyrejs_setup.install()
    network = enter_private_network()
    if not network:
        sys.exit(f"this needs a private network: {network.reason}")
    from tests.peers.harness import missing

    known = versions()
    results = {}
    for kind in KINDS:
        if reason := missing(kind):
            sys.exit(reason)
        results[kind] = last_results(kind)
    PAGE.write_text(page(results, known))
    print(f"{PAGE.relative_to(ROOT)} is written")


if __name__ == "__main__":
    main()
