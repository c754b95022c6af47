"""Make the samples of stored files: run it in a checkout of the commit whose formats they are to show.

    cd CHECKOUT
    unshare -rn sh -c 'ip link set lo up; .venv/bin/python /path/to/make_samples.py FOLDER'

The folder must not exist. Only the public interface and the command line are used, on loopback.
"""

import json
import os
import shutil
import signal
import subprocess
import sys
import time
from contextlib import ExitStack
from pathlib import Path

import zyre

PATIENCE = 30.0
CENTURY = 36500
"""Days for which certificates and durable messages are good."""
PORT = 5670
LIMIT = 280_000
"""Size limit of a journal, chosen so that it starts a new file once."""
WORKS = "Büro ✓"
QUICK = zyre.NodeConfig(
    timing=zyre.Timing.within(2),
    limits=zyre.Limits(chunk_bytes=2048, chunk_window=4096),
)
PEER = """
import sys, zyre
timing, limits = zyre.Timing.within(2), zyre.Limits(chunk_bytes=2048, chunk_window=4096)
config = zyre.NodeConfig(timing=timing, limits=limits)
node = zyre.Node({name!r}, port={port}, interface="lo", config=config, **{options!r})
node.start()
print(node.uuid, flush=True)
for line in sys.stdin:
    exec(line, globals())
    print("done", flush=True)
node.stop()
"""


class Peer:
    """A node in a process of its own, which does what it is told, and can be killed or stand still."""

    def __init__(self, name, **options):
        program = PEER.format(name=name, port=PORT, options=options)
        self.process = subprocess.Popen([sys.executable, "-c", program], stdin=-1, stdout=-1, text=True)
        self.uuid = self._line()

    def _line(self):
        assert self.process.stdout
        line = self.process.stdout.readline().strip()
        assert line, "the peer's process has ended"
        return line

    def do(self, *statements):
        assert self.process.stdin
        for statement in statements:
            self.process.stdin.write(statement + "\n")
            self.process.stdin.flush()
            assert self._line() == "done"

    def signal(self, number):
        self.process.send_signal(number)

    def leave(self):
        assert self.process.stdin
        self.process.stdin.close()
        self.process.wait(PATIENCE)

    def kill(self):
        self.process.kill()
        self.process.wait(PATIENCE)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.kill()


def expect(node, kind, **fields):
    """Read events until this one."""
    deadline = time.monotonic() + PATIENCE
    while True:
        event = node.recv(max(0.0, deadline - time.monotonic()))
        if isinstance(event, kind) and all(getattr(event, name) == value for name, value in fields.items()):
            return event


def until(condition):
    deadline = time.monotonic() + PATIENCE
    while not condition():
        assert time.monotonic() < deadline
        time.sleep(0.01)


def command(*arguments, code="", env=None):
    """What a command prints."""
    done = subprocess.run(
        [sys.executable, "-m", "zyre", *map(str, arguments)],
        input=code,
        stdout=-1,
        text=True,
        timeout=60,
        check=True,
        env=os.environ | (env or {}),
    )
    return done.stdout


def write(path, value):
    path.write_text(json.dumps(value, ensure_ascii=False, indent=1) + "\n")


# -- the files of one node ---------------------------------------------------------------------------------------------


def make_identity(folder):
    folder.mkdir()
    common = {"port": PORT, "interface": "lo"}
    with (
        zyre.Node(
            "service", identity=folder / "node.identity", config=zyre.NodeConfig(peer_port=5797), **common
        ) as service,
        zyre.Node("arm", config=zyre.NodeConfig(peer_port=5798), **common) as arm,
        zyre.Node("robot", remember=folder / "peers.json", **common) as robot,
    ):
        expect(robot, zyre.Enter)
        expect(robot, zyre.Enter)
        write(folder / "expected.json", {"uuid": service.uuid, "arm": arm.uuid})


# -- durable messages --------------------------------------------------------------------------------------------------


def make_store(folder):
    """A printer that was killed with a message in its hands, and a sender that has more for it and for others."""
    folder.mkdir()
    archive = "A5" * 16
    with zyre.Node("billing", store=folder / "billing.db", port=PORT, interface="lo") as billing:
        with Peer("printer", store=str(folder / "printer.db"), groups=[WORKS, "PLAIN"]) as printer:
            expect(billing, zyre.Join, group=WORKS)
            taken = [
                billing.whisper(printer.uuid, f"taken {number}", mode="durable", ttl=86400 * CENTURY)
                for number in range(3)
            ]
            printer.do("events = (event for event in node if isinstance(event, zyre.DurableWhisper))")
            printer.do("next(events)", "next(events)", "next(events)")
            billing.whisper(printer.uuid, "in its hands", b"", b"\x00\xff", mode="durable", ttl=86400 * CENTURY)
            printer.do("next(events)")
            assert [receipt.wait(PATIENCE) for receipt in taken] == [zyre.Fate.DELIVERED] * 3
            for content in (("not", "read"), ("", ""), ("größer als ✓", b"")):
                receipts = billing.shout(WORKS, *content, mode="durable", ttl=86400 * CENTURY)
                assert receipts == 1
            printer.kill()
            expect(billing, zyre.Exit)
        kept = [
            billing.whisper(printer.uuid, *content, mode="durable", ttl=86400 * CENTURY)
            for content in (("unsent",), (bytes(range(256)) * 2, "", "three frames"), ("",))
        ]
        kept.append(billing.whisper(archive, "for another", mode="durable", ttl=86400 * CENTURY))
        kept.append(billing.whisper(printer.uuid, "its time is over", mode="durable", ttl=0.5))
        assert all(receipt.wait_stored(PATIENCE) for receipt in kept)
    time.sleep(0.6)
    expected = {"billing": billing.uuid, "printer": printer.uuid, "archive": archive}
    copy = folder.with_name("copy")
    shutil.copytree(folder, copy)
    with (
        zyre.Node("printer", store=copy / "printer.db", port=PORT, interface="lo") as again,
        zyre.Node("billing", store=copy / "billing.db", port=PORT, interface="lo"),
    ):
        arrived = []
        for event in again.stream().of(zyre.DurableWhisper, zyre.DurableShout).idle(2):
            frames = [frame.decode("latin-1") for frame in event.content]
            arrived.append([getattr(event, "group", ""), event.stream, event.number, frames])
    assert len(arrived) == 7, arrived
    shutil.rmtree(copy)
    write(folder / "expected.json", expected | {"arrive": arrived})


# -- journals ----------------------------------------------------------------------------------------------------------


def make_journals(folder):
    folder.mkdir()
    record(folder / "birth.journal")
    record(folder / "sizes.journal", journal_contents=False)
    record(folder / "middle.journal", journal_limit=LIMIT)
    (folder / "middle.journal.1").unlink()
    for journal in sorted(folder.glob("*.journal")):
        journal.with_suffix(".expected.jsonl").write_text(command("replay", "--json", journal))


def record(path, **options):
    """The life of a node to which much happens. If the journal is limited, it is rotated in the middle of that."""
    beside = path.parent / "stores"
    beside.mkdir()
    with ExitStack() as stack:
        alice = zyre.Node(
            "alice",
            port=PORT,
            interface="lo",
            config=QUICK,
            headers={"role": "printer", "paper": "größer ✓"},
            groups=["CHAT", WORKS],
            store=beside / "alice.db",
            journal=path,
            **options,
        )
        stack.enter_context(alice)
        bob = stack.enter_context(
            Peer("bob", headers={"load": "0.1"}, groups=["CHAT", WORKS], store=str(beside / "bob.db"))
        )
        carol = stack.enter_context(Peer("carol", groups=["CHAT"]))
        expect(alice, zyre.Enter, name="carol")
        for peer in (bob, carol):
            until(lambda peer=peer: peer.uuid in alice.peers)
        talk(alice, bob, carol)
        elect(alice, bob, carol)
        if "journal_limit" in options:
            rotate(alice, bob, carol, path)
        come_and_go(alice, bob, carol)
        bob.leave()
        expect(alice, zyre.Exit, name="bob")
    shutil.rmtree(beside)


def talk(alice, bob, carol):
    me = f"'{alice.uuid}'"
    for peer in (bob, carol):
        peer.do("import time")
        peer.do(f"while {me} not in node.peers: time.sleep(0.01)")
    bob.do(f"node.whisper({me}, 'hello', b'', 'größer ✓')", f"node.shout({WORKS!r}, '', b'\\x00\\xff')")
    expect(alice, zyre.Shout, group=WORKS)
    bob.do(f"node.whisper({me}, 'for sure', mode='reliable')", "node.shout('CHAT', 'too', mode='reliable')")
    expect(alice, zyre.ReliableShout)
    bob.do(f"node.whisper({me}, 'for ever', mode='durable')")
    expect(alice, zyre.DurableWhisper)
    bob.do(f"node.whisper({me}, b'large' * 1000)")
    expect(alice, zyre.Whisper, peer=bob.uuid)
    bob.do(f"node.whisper_many({me}, [str(number) for number in range(50)])")
    expect(alice, zyre.Whisper, content=(b"49",))
    alice.whisper(bob.uuid, "and back", mode="reliable")
    assert alice.whisper(bob.uuid, "and back", mode="durable").wait_stored(PATIENCE)
    alice.whisper("0" * 31 + "7", "for an absent one", mode="durable")
    alice.shout("CHAT", b"large" * 1000)
    bob.do("node.headers['load'] = '0.7'")
    expect(alice, zyre.Updated)
    alice.headers["load"] = "0.2"
    bob.do("node.join('LATE')", "node.leave('LATE')")
    expect(alice, zyre.Leave, group="LATE")
    alice.join("LATE")


def elect(alice, bob, carol):
    bob.do("node.group('CHAT').contest()")
    alice.group("CHAT").contest()
    expect(alice, zyre.Leader, group="CHAT")
    bob.do("node.group('THREE').contest(size=3)")
    carol.do("node.group('THREE').contest(size=3)")
    alice.group("THREE").contest(size=3)
    expect(alice, zyre.Leader, group="THREE")
    with alice.group("CHAT").lock("printer", size=3):
        alice.shout("CHAT", "I print")


def rotate(alice, bob, carol, path):
    """Record until the journal starts a new file, while a stalled peer has messages in flight."""
    filler = f"node.whisper('{alice.uuid}', 'filler' * 500)"
    for _ in range(100):
        if path.stat().st_size > LIMIT // 2 - 40_000:
            break
        carol.do(filler)
    bob.signal(signal.SIGSTOP)
    expect(alice, zyre.Evasive, name="bob")
    alice.whisper(bob.uuid, "while it sleeps", mode="reliable")
    alice.whisper(bob.uuid, "while it sleeps", mode="durable")
    alice.whisper(bob.uuid, b"large" * 2000)
    earlier = path.with_suffix(".journal.1")
    assert not earlier.exists()
    for _ in range(200):
        carol.do(filler)
        if earlier.exists():
            break
    assert earlier.exists()
    bob.signal(signal.SIGCONT)
    expect(alice, zyre.Returned, name="bob")


def come_and_go(alice, bob, carol):
    bob.signal(signal.SIGSTOP)
    expect(alice, zyre.Silent, name="bob")
    bob.signal(signal.SIGCONT)
    expect(alice, zyre.Returned, name="bob")
    bob.do(f"node.shout({WORKS!r}, 'again', mode='reliable')")
    expect(alice, zyre.ReliableShout)
    carol.kill()
    expect(alice, zyre.Exit, name="carol", reason="crashed")
    with Peer("stranger", cluster="others", groups=["CHAT"]):
        expect(alice, zyre.Refused)
    with Peer("dave", uuid="DA" * 16), Peer("rival", uuid="DA" * 16):
        expect(alice, zyre.Collision)
    expect(alice, zyre.Exit, peer="DA" * 16)
    with Peer("erin", groups=["CHAT"]) as erin:
        expect(alice, zyre.Join, name="erin")
        erin.leave()
        expect(alice, zyre.Exit, name="erin", reason="left")


# -- keys --------------------------------------------------------------------------------------------------------------


def make_keys(folder):
    """Certificates of three nodes, a directory for each other to look at, and two secrets in a file."""
    peers = folder / "peers"
    peers.mkdir(parents=True)
    metadata = {
        "alice": ["role=printer", "domains=plant, lab"],
        "bob": ["domains=plant", "paper=größer ✓"],
        "guest": ["domains=plant", "groups=lab-*, public"],
    }
    expected = {}
    for name, items in metadata.items():
        command("keys", "init", folder / f"{name}.cert", *(word for item in items for word in ("--meta", item)))
        shutil.copy(folder / f"{name}.cert", peers)
        certificate = zyre.load_certificate(folder / f"{name}.cert")
        expected[name] = {"public_key": certificate.public_key, "metadata": dict(certificate.metadata)}
    write(folder / "expected.json", expected)
    secrets = [command("keys", "secret").split()[0] for _ in range(2)]
    (folder / "secrets").write_text("\n".join(secrets) + "\n")


def make_membership(folder):
    """An authority with a new key, a member by invitation, and one that was revoked."""
    folder.mkdir()
    lab = folder / "lab"
    command("keys", "authority", "--membership", lab, "--node", "first", "--name", "laboratory")
    own = folder / "new.cert"  # the authority's own certificate is good for a year only
    command("keys", "init", own, "--name", "first")
    command("keys", "sign", own, "--membership", lab, "--renew", "--days", CENTURY)
    own.replace(lab / "node.cert")
    own.with_name("new.cert_secret").replace(lab / "node.cert_secret")
    for name, groups in (("garage", "lab-*, public"), ("shed", "*")):
        enroll(lab, folder / name, name, groups)
    command("keys", "revoke", "shed", "--membership", lab)
    command("keys", "revoke", "first", "--former", "--membership", lab)
    for name in ("lab", "garage", "shed"):
        print(name, sorted(str(path.relative_to(folder)) for path in (folder / name).rglob("*")))


def enroll(authority, member, name, groups):
    where = ("--membership", authority, "--interface", "lo", "--port", PORT)
    arguments = ["invite", *where, "--groups", groups, "--days", CENTURY, "--timeout", PATIENCE]
    inviting = subprocess.Popen([sys.executable, "-m", "zyre", *map(str, arguments)], stdout=-1, text=True)
    try:
        assert inviting.stdout
        code = inviting.stdout.readline().removeprefix("code: ")
        command("enroll", "--membership", member, "--name", name, "--host", f"127.0.0.1:{PORT}", code=code)
        assert inviting.wait(PATIENCE) == 0
    finally:
        inviting.kill()


def make_private(folder):
    """The home folders of two computers after ``zyre private``, and a state that was stored in their cluster."""
    desk, laptop = ({"HOME": str(folder / name)} for name in ("desk", "laptop"))
    for home in (desk, laptop):
        Path(home["HOME"]).mkdir(parents=True)
    invite = [sys.executable, "-m", "zyre", "private", "invite", "--name", "desk", "--interface", "lo", "--json"]
    with subprocess.Popen(invite, stdout=-1, text=True, env=os.environ | desk) as inviting:
        try:
            invitation = next(record for record in map(json.loads, inviting.stdout) if record["type"] == "invitation")
            join = "private", "join", "--name", "laptop", "--host", invitation["host"]
            command(*join, code=invitation["code"], env=laptop)
            assert inviting.wait(PATIENCE) == 0
        finally:
            inviting.kill()
    with zyre.Node("desk", membership=folder / "desk/.zyre-private", interface="lo") as node:
        node.state("HOME", store=folder / "home.state")["alarm"] = "off"


# -- gossip ------------------------------------------------------------------------------------------------------------

SETTINGS = """\
#   Every section and setting that there is
server
    timeout = 60000                 # milliseconds
    verbose = 1
zgossip
    echo = I: a hub begins
    security
        mechanism = null
    security
        mechanism = curve
        domain = global
        secret-key = hub.cert
    bind
        endpoint = tcp://127.0.0.1:5761
    connect
        endpoint = tcp://127.0.0.1:5762
        public-key = "{public_key}"
    publish
        colour = blue
        size = "größer als ✓"
"""


def make_gossip(folder):
    folder.mkdir()
    for name in ("hub", "other"):
        command("keys", "init", folder / f"{name}.cert")
    public_key = zyre.load_certificate(folder / "other.cert").public_key
    (folder / "hub.conf").write_text(SETTINGS.format(public_key=public_key))
    with zyre.Gossip("hub") as hub:
        hub.load(folder / "hub.conf")
        hub.set("server/timeout", "50000")
        hub.save(folder / "saved.conf")
        write(folder / "expected.json", dict(hub.tuples))


def main(folder):
    folder.mkdir(parents=True)
    steps = [make_identity, make_store, make_journals, make_keys, make_membership, make_private, make_gossip]
    for step in steps:
        began = time.monotonic()
        step(folder / step.__name__.removeprefix("make_"))
        print(step.__name__, f"{time.monotonic() - began:.1f} s", flush=True)
    for lock in folder.rglob("*.lock"):
        lock.unlink()


if __name__ == "__main__":
    main(Path(sys.argv[1]).absolute())
