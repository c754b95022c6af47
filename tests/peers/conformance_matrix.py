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

It connects as one new peer after the other, and checks after each probe that the node still answers. It sees only what
the node sends, not the events of its application. With `--beacon-port`, all nodes on the network receive the probes.
`zyre conform --help` lists options and exit codes.

"""

LEGEND = """
| result | meaning |
|---|---|
| yes | as 36/ZRE says, or, where it says nothing, as the other implementations do |
| **no** | a violation, see below |
| **dies** | the node answered no peer any more, and was restarted for the next probe |
| other text | a choice that peers can handle |

36/ZRE requires that the first sequence number is 1, and that a peer with a gap in its numbers is disconnected. zyre
accepts such peers on purpose and reports the lost messages to the application: a disconnect would lose more messages
and repair nothing.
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
    lines = [HEAD, f"Measured on {day} by `{COMMAND}`:\n\n"]
    lines += [f"| probe | {' | '.join(names)} |\n", f"|---|{'---|' * len(names)}\n"]
    for probe in PROBES:
        cells = (cell(results[kind][probe.name]) for kind in results)
        lines.append(f"| `{probe.name}` | {' | '.join(cells)} |\n")
    lines += [LEGEND, "\n## Violations\n"]
    for kind, name in zip(results, names, strict=True):
        wrong = [r for r in results[kind].values() if r.outcome in (Outcome.WRONG, Outcome.DIED)]
        lines.append(f"\n### {name}\n\n" if wrong else f"\n### {name}\n\nNone.\n")
        lines += [f"- `{r.probe.name}`: {r.detail}\n" for r in wrong]
    lines += ["\n## Probes\n\n", "| probe | 36/ZRE | | sent | expected |\n", "|---|---|---|---|---|\n"]
    for probe in PROBES:
        asked = " `--all`" * probe.deadly + " `--beacon-port`" * probe.needs_beacons
        lines.append(
            f"| `{probe.name}` | {probe.section} | {probe.severity.value}{asked} | {probe.sent} | {probe.expected} |\n"
        )
    return "".join(lines)


def cell(result):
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
