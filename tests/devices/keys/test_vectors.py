"""The manual's vectors follow from its rules, and from the code. If they change, the keys on all devices break."""

import base64
import hashlib
import hmac
import re
from pathlib import Path

import pytest

from tests.devices.keys.house import refusal
from tests.support.nodes import until
from zyre.devices.keys.roots import Root
from zyre.devices.keys.ticket import Grant, Ticket, read_ticket, write_ticket
from zyre.security.secret import cluster_keys

ec = pytest.importorskip("cryptography.hazmat.primitives.asymmetric.ec", reason="needs the extra security")
x509 = pytest.importorskip("cryptography.x509", reason="needs the extra security")

PAGE = (Path(__file__).parents[3] / "docs/reference/protocol/device-key-format.md").read_text(encoding="utf-8")
VECTORS = dict(re.findall(r"(?m)^(\w+) +(\S+)$", re.sub(r"\n +", "", PAGE.partition("```text")[2])))
PIN, TICKET = VECTORS["key"].split(".")


def test_the_vectors_follow_from_the_rules():
    root, der, body = (bytes.fromhex(VECTORS[name]) for name in ("root", "certificate", "body"))
    salt = re.search("The salt is `(.*?)`", PAGE)[1].encode()
    stretched = hashlib.scrypt(b"correct horse", salt=salt, n=32768, r=8, p=1, dklen=32, maxmem=64 << 20)
    assert root == hashlib.blake2b(b"lab", key=stretched, person=b"zyre devices", digest_size=32).digest()
    curve = ec.SECP256R1()
    number = int.from_bytes(hmac.digest(root, b"tls", "sha256"), "big") % (curve.group_order - 1) + 1
    public = ec.derive_private_key(number, curve).public_key()
    assert public == ec.EllipticCurvePublicKey.from_encoded_point(curve, der[120:185])
    assert public == x509.load_der_x509_certificate(der).public_key()
    assert hashlib.sha256(der).hexdigest()[:32] == PIN
    proof = hmac.digest(hmac.digest(root, b"ticket", "sha256"), body, "sha256")[:16]
    assert base64.urlsafe_b64decode(TICKET + "==") == body + proof


def test_the_code_gives_the_vectors():
    root = Root(cluster_keys("correct horse"), "lab")
    ticket = Ticket(Grant("bulb", frozenset({"HOME"}), "0001020304050607"), frozenset({bytes.fromhex("0a0b0c0d")}))
    assert (root.pin, write_ticket(ticket, root.ticket_key)) == (PIN, TICKET)
    assert read_ticket(TICKET, [root.ticket_key]) == ticket


def test_a_stored_revocation_of_the_manual_ends_older_keys(house):
    hall = house.keyring("hall", secret="correct horse", cluster="lab")
    older = hall.issue("bulb", ["HOME"])
    (house.folder / "hall" / PIN / VECTORS["file"]).touch()
    until(lambda: "revoked" in refusal(hall, older))
    assert hall.check(TICKET).name == "bulb"
