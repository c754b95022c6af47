"""A wrong date makes no certificate invalid, and keeps no node out, after the clock was set."""

import socket
import ssl
import subprocess
import sys
import time
from contextlib import closing
from datetime import UTC, datetime
from urllib.parse import urlsplit

import pytest

import zyre
from tests.damage.key_formats import write_membership
from tests.damage.service_formats import lone_node
from tests.support.nodes import PATIENCE, SOON, expect, until
from zyre.bridge.keys import BridgeKeys
from zyre.localsend.certificate import Identity

x509 = pytest.importorskip("cryptography.x509", reason="the extra security is not installed")

DAY = 86400
OFFSETS = {"1970": 60 - time.time(), "behind": -3 * DAY, "ahead": 900 * DAY}

#: A node with a wrong clock. Each line of its input has the next error of the clock.
NODE = """
import sys, time
seconds, offset = time.time, float(input())
time.time = lambda: seconds() + offset
time.time_ns = lambda: int(time.time() * 1e9)
import zyre
with zyre.Node("pi", interface="lo", port=int(sys.argv[1]), config=zyre.NodeConfig(timing=zyre.Timing(beacon=0.1))):
    for line in sys.stdin:
        offset = float(line)
"""


def localsend_certificate(folder):
    with closing(Identity(folder / "device.pem")):
        return (folder / "device.pem").read_text()


def dask_certificates(folder):
    pytest.importorskip("distributed")
    from zyre.compute.authority import Authority

    authority = Authority(bytes(32))
    return authority.certificates + authority.issue()[0]


def bridge_certificate(folder):
    return BridgeKeys(folder).certificate


@pytest.mark.parametrize(
    "make", [localsend_certificate, bridge_certificate, pytest.param(dask_certificates, marks=pytest.mark.slow)]
)
def test_certificates_of_programs_are_valid_at_any_date(make, tmp_path):
    for certificate in x509.load_pem_x509_certificates(make(tmp_path).encode()):
        assert certificate.not_valid_before_utc.timestamp() <= 0
        assert certificate.not_valid_after_utc.year > 2100


def test_a_localsend_certificate_that_ended_in_1980_is_replaced(tmp_path, monkeypatch, caplog):
    with monkeypatch.context() as patch:
        patch.setattr("zyre.services.own_certificate.LAST_DAY", datetime(1980, 1, 1, tzinfo=UTC))
        old = localsend_certificate(tmp_path)
    assert localsend_certificate(tmp_path) != old
    assert "wrong clock" in caplog.text


def shown_certificate(site, authority):
    """The certificate of a site, or None if a client with the right date refuses it."""
    context, link = ssl.create_default_context(cadata=authority.certificate.decode()), urlsplit(site.url)
    with socket.create_connection((link.hostname, link.port), PATIENCE) as connection:
        try:
            with context.wrap_socket(connection, server_hostname=link.hostname) as secured:
                return secured.getpeercert(binary_form=True)
        except ssl.SSLCertVerificationError:
            return None


@pytest.fixture
def authority(tmp_path):
    pytest.importorskip("starlette")
    from zyre.web.site.household.authority import Authority

    return Authority(tmp_path)


@pytest.mark.full
@pytest.mark.parametrize("wrong", OFFSETS)
def test_a_household_renews_its_certificate_when_the_clock_is_set(wrong, authority, monkeypatch):
    from zyre.web import serve

    right = time.time
    monkeypatch.setattr(time, "time", lambda: right() + OFFSETS[wrong])
    with lone_node() as node, serve(node, household=authority.folder) as site:
        first = shown_certificate(site, authority)
        assert (first is None) == (wrong == "ahead")
        monkeypatch.setattr(time, "time", right)
        until(lambda: shown_certificate(site, authority) not in (None, first), "a new certificate")


@pytest.mark.slow
def test_a_site_takes_a_renewed_certificate_but_no_damaged_one(authority, tmp_path, caplog):
    from zyre.web import serve

    path = tmp_path / "site.pem"
    path.write_text(authority.issue(["127.0.0.1"]))
    with lone_node() as node, serve(node, tls=path) as site:
        first = shown_certificate(site, authority)
        path.write_text(path.read_text()[:-100])
        until(lambda: "the former certificate stays in use" in caplog.text)
        assert shown_certificate(site, authority) == first
        path.write_text(authority.issue(["127.0.0.1"]))
        until(lambda: shown_certificate(site, authority) not in (None, first), "the renewed certificate")


@pytest.mark.full
@pytest.mark.parametrize("wrong", OFFSETS)
@pytest.mark.parametrize("variable", ["ZYRE_SECRET", "ZYRE_MEMBERSHIP"])
def test_a_secured_node_gets_in_when_its_clock_is_right(variable, wrong, tmp_path, port, monkeypatch):
    write_membership(tmp_path)
    monkeypatch.setenv(variable, str(tmp_path))  # as a secret, any text serves
    with (
        zyre.Node("desk", interface="lo", port=port, config=SOON) as desk,
        subprocess.Popen([sys.executable, "-c", NODE, str(port)], stdin=subprocess.PIPE, text=True) as pi,
    ):
        print(OFFSETS[wrong], file=pi.stdin, flush=True)
        expect(desk, zyre.Refused, code="stale")
        print(0, file=pi.stdin, flush=True)
        expect(desk, zyre.Enter, name="pi")
        if (variable, wrong) == ("ZYRE_MEMBERSHIP", "ahead"):  # a running member takes all others for expired
            print(OFFSETS[wrong], file=pi.stdin, flush=True)
            expect(desk, zyre.Exit, name="pi")
            print(0, file=pi.stdin, flush=True)
            expect(desk, zyre.Enter, name="pi")


@pytest.mark.slow
def test_records_from_before_the_clock_went_back_hide_no_new_ones(tmp_path, monkeypatch):
    with lone_node(store=tmp_path / "pi.db") as node:
        assert node.eventlog("RAIN").append("old").wait_stored(PATIENCE)
    right = time.time
    monkeypatch.setattr(time, "time", lambda: right() + OFFSETS["behind"])
    with lone_node(store=tmp_path / "pi.db") as node:
        log = node.eventlog("RAIN")
        assert log.append("new").wait_stored(PATIENCE)
        assert log.wait_complete(PATIENCE)
        assert [record.text for record in log.read(since=1).at_hand()] == ["new"]
        assert {record.text for record in log.read(since="beginning", order="time").at_hand()} == {"old", "new"}
