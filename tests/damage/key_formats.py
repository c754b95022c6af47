"""The small files of a node: its identity, peers, keys and settings."""

import hashlib
import time
from contextlib import closing
from functools import partial

from click.testing import CliRunner

import zyre
from tests.damage.frame import Format, touched
from tests.support.pairing import pair, pairings_in
from zyre.bridge.keys import BridgeKeys
from zyre.cli.security_and_network.keys import keys
from zyre.engine.discovery.known_peers import read_places, write_places
from zyre.engine.security.arguments_and_environment import SecretFile
from zyre.engine.security.authority import Authority, load_member, new_request
from zyre.engine.storage.identity_file import KeptIdentity
from zyre.engine.storage.zplfile import load_zpl
from zyre.localsend.certificate import Identity


def run_keys(*arguments):
    result = CliRunner().invoke(keys, list(map(str, arguments)))
    assert result.exit_code == 0, result.output


def identity(folder):
    kept = KeptIdentity(folder / "node.identity")
    kept.release()
    return {"uuid": kept.uuid}


def write_peers(folder):
    write_places(folder / "peers", {f"{n:032X}": (f"tcp://127.0.0.{n}:5670", 1e9 + n) for n in range(1, 30)})


def read_peers(folder):
    return read_places(folder / "peers", time.time())


def write_certificate(folder):
    run_keys("init", folder / "ada.cert", "--meta", "groups=lab-*")


def write_public_certificate(folder):
    write_certificate(folder)
    (folder / "ada.cert_secret").unlink()


def fields_of(certificate):
    return {"public": certificate.public_key, "secret": certificate.secret_key, **certificate.metadata}


def read_certificate(folder):
    return fields_of(zyre.load_certificate(folder / "ada.cert"))


def write_secret(folder):
    run_keys("secret", folder / "cluster")


def read_secret(folder):
    return dict(enumerate(SecretFile(str(folder / "cluster")).secrets))


def write_membership(folder):
    run_keys("authority", "--membership", folder, "--node", "first")
    for name in ("shed", "garage"):
        Authority(folder).issue(new_request(name))
    run_keys("revoke", "shed", "--membership", folder)


def read_membership(folder):
    member = load_member(folder)
    issued = {one.metadata["name"]: fields_of(one) for one in Authority(folder).issued()}
    own = member.cluster, member.authority.octets, fields_of(member.certificate), member.revocations
    return {"own": own, **issued}


def write_pairings(folder):
    desk, laptop, friend = (pairings_in(folder / name) for name in ("desk", "laptop", "friend"))
    pair(desk, laptop)
    pair(desk, friend, only=["photos"])


def read_key(folder):
    return {"key": pairings_in(folder / "desk").keys.secret}


def read_pairings(folder):
    return dict(pairings_in(folder / "desk").grants)


def write_gossip(folder):
    with zyre.Gossip() as hub:
        hub.set("server/timeout", 5000)
        hub.set("zgossip/echo", "the hub of the lab")
        hub.save(folder / "hub.conf")


def read_gossip(folder):
    with zyre.Gossip() as hub:
        hub.load(folder / "hub.conf")
        hub.save(folder / "in use")
    return {(part.name, item.name): item.value for part in load_zpl(folder / "in use") for item in part}


def write_bridges(folder):
    for name in ("office", "shop"):
        BridgeKeys(folder).remember(name, BridgeKeys(folder / name).certificate)


def own_bridge(folder):
    bridge = BridgeKeys(folder)
    bridge.context(is_server=True)
    return {"certificate": hashlib.sha256(bridge.certificate.encode()).digest(), **private_key(folder / "own.pem")}


def private_key(path):
    """The digest of the private numbers in a file that the product has accepted."""
    from cryptography.hazmat.primitives import serialization

    key = serialization.load_pem_private_key(path.read_bytes(), None, unsafe_skip_rsa_key_validation=True)
    numbers = key.private_numbers()
    return {"key": hashlib.sha256(b"%x" % (getattr(numbers, "d", 0) or numbers.private_value)).digest()}


def localsend(folder):
    with closing(Identity(folder / "device.pem")) as device:
        return {"fingerprint": device.fingerprint, **private_key(folder / "device.pem")}


def is_flipped(damage):
    return damage.kind == "flipped"


Refusing = partial(Format, may_refuse=True, most_lost=lambda damage: 0)
Settings = partial(Refusing, is_settings=True, is_edit=is_flipped)
Membership = partial(Settings, "membership", write_membership, read_membership, needs="cryptography")
Bridges = partial(Format, "keys of bridges", write_bridges, needs="cryptography")

FORMATS = [
    Format(
        "identity",
        identity,
        identity,
        ("node.identity", "node.identity.spare"),
        is_secret=False,
        is_renewed=True,
        is_edit=is_flipped,
    ),
    Format("known peers", write_peers, read_peers, ("peers",), touched(80)),
    Settings("certificate", write_certificate, read_certificate, ("ada.cert_secret",)),
    Settings("certificate", write_public_certificate, read_certificate, ("ada.cert",), is_secret=False, part="public"),
    Refusing("secrets", write_secret, read_secret, ("cluster",)),
    Membership(("*_secret", "revoked"), is_edit=lambda damage: False),
    Membership(("authority", "node.cert", "issued/*"), most_lost=lambda damage: 1, is_secret=False, part="public"),
    Format("pairings", read_key, read_key, ("desk/key",), is_renewed=True, part="key"),
    Format("pairings", write_pairings, read_pairings, ("desk/list",), lambda damage: 2, needs="spake2"),
    Settings(
        "gossip settings",
        write_gossip,
        read_gossip,
        ("hub.conf",),
        most_lost=lambda damage: 2,
        is_secret=False,
        is_edit=lambda damage: damage.kind in ("flipped", "cut"),
    ),
    Bridges(own_bridge, ("own.pem",), is_renewed=True),
    Bridges(lambda folder: BridgeKeys(folder).known(), ("known/*",), lambda damage: 1, part="known"),
    Refusing("certificate", localsend, localsend, ("device.pem",), part="of LocalSend", needs="cryptography"),
]
