"""Encrypted pages with the authority of a household."""

import shutil
import ssl
import subprocess

import httpx
import pytest
from cryptography import x509

import zyre
from tests.pages.content import film, needs_ffmpeg
from tests.pages.host import below
from tests.support.nodes import expect, until
from tests.systems.left_out import ON_WINDOWS
from tests.web.browser import CHROMIUM, Browser
from tests.web.conftest import PARTY
from tests.web.http_client import LOCAL
from zyre.web import serve
from zyre.web.site.household import authority
from zyre.web.site.household.authority import Authority

IPHONE = "Mozilla/5.0 (iPhone; CPU iPhone OS 18_0 like Mac OS X)"


def get(url, certificate):
    context = ssl.create_default_context(cadata=certificate)
    context.verify_flags |= ssl.VERIFY_X509_STRICT
    return httpx.get(url, **LOCAL | {"verify": context})


def test_one_authority_signs_for_all_sites_of_a_household(port, home, tmp_path):
    with zyre.Node("home", interface="lo", port=port) as node:
        with serve(node, household=True) as site:
            certificate = httpx.get(f"{site.setup}household.crt", **LOCAL).text
            assert "PRIVATE" not in certificate
            assert get(site.url.partition("#")[0] + "zyre.js", certificate).status_code == 200
        copy = shutil.copytree(home / ".zyre-pages" / "household", tmp_path / "second computer")
        with serve(node, household=copy, hosts=["localhost"]) as other:
            assert other.fingerprint == site.fingerprint
            assert get(other.url.partition("#")[0] + "zyre.js", certificate).status_code == 200
        with pytest.raises(zyre.InvalidConfig, match="only for private addresses"):
            serve(node, household=True, hosts=["bank.example.org"])
    assert ON_WINDOWS or {path.stat().st_mode & 0o077 for path in copy.iterdir()} == {0}


def test_a_stolen_authority_cannot_sign_for_the_internet(tmp_path, monkeypatch):
    household = Authority(tmp_path)
    monkeypatch.setattr(authority, "_private_name", x509.DNSName)
    (tmp_path / "bank.pem").write_text(household.issue(["bank.example.org"]))
    server = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    server.load_cert_chain(tmp_path / "bank.pem")
    up, down, trusting = (
        ssl.MemoryBIO(),
        ssl.MemoryBIO(),
        ssl.create_default_context(cadata=household.certificate.decode()),
    )
    phone = trusting.wrap_bio(down, up, server_hostname="bank.example.org")
    for side in (phone, server.wrap_bio(up, down, server_side=True)):
        with pytest.raises(ssl.SSLWantReadError):
            side.do_handshake()
    with pytest.raises(ssl.SSLCertVerificationError, match="permitted subtree"):
        phone.do_handshake()


def test_a_damaged_authority_is_not_replaced(tmp_path):
    (tmp_path / "authority.pem").write_text("half")
    with pytest.raises(zyre.InvalidConfig, match="is damaged"):
        Authority(tmp_path)
    assert (tmp_path / "authority.pem").read_text() == "half"


@pytest.mark.slow
def test_a_household_has_no_secret_and_meets_paired_programs(web, home, port):
    web("chat", "--encrypt", "--name", "kitchen")
    with zyre.Node("family", interface="lo", port=port) as node:
        assert expect(node, zyre.Enter).name == "kitchen"
    assert not (home / ".zyre-pages/household/cluster.secret").exists()


@needs_ffmpeg
@pytest.mark.full
@pytest.mark.skipif(not (CHROMIUM and shutil.which("certutil")), reason="needs Chromium, and certutil of libnss3-tools")
def test_after_the_steps_camera_position_and_offline_use_work(web, home, tmp_path):
    film(tmp_path / "films" / "Sea.mp4", 20)
    host = web("--only", "films,camera", "--films", tmp_path / "films", "--encrypt", "--host", PARTY)
    options = (f"--host-resolver-rules=MAP {PARTY} 127.0.0.1", "--mute-audio")
    with Browser(*options) as browser:
        phone = browser.open("about:blank")
        phone.call("Emulation.setUserAgentOverride", userAgent=IPHONE)
        phone.go(host.serving["setup"])
        phone.says("Certificate Trust Settings")
        phone.says(host.serving["fingerprint"])
        (tmp_path / "household.crt").write_text(
            phone.run("fetch(document.querySelector('a').href).then((one) => one.text())")
        )
    (store := home / ".pki" / "nssdb").mkdir(parents=True, exist_ok=True)
    if not (store / "cert9.db").exists():
        subprocess.run(["certutil", "-d", f"sql:{store}", "-N", "--empty-password"], check=True)
    subprocess.run(
        ["certutil", "-d", f"sql:{store}", "-A", "-n", "zyre", "-t", "C,,", "-i", tmp_path / "household.crt"],
        check=True,
    )
    with Browser(*options, "--use-fake-device-for-media-stream", "--use-fake-ui-for-media-stream") as browser:
        phone = browser.open(host.serving["setup"])
        phone.says("This device is ready")
        phone.go(below(host.url, "camera"))
        phone.tap("Be the camera")
        phone.says("Live")
        browser.allow(phone, "geolocation")
        phone.call("Emulation.setGeolocationOverride", latitude=47.5, longitude=8.5, accuracy=1)
        position = "new Promise((found, failed) => navigator.geolocation.getCurrentPosition(found, failed))"
        assert phone.run(f"{position}.then(({{ coords }}) => coords.latitude)") == 47.5
        for url, last in ((host.url, "zyre-kit.js"), (below(host.url, "films"), "films/keep.js")):
            phone.go(url)
            phone.says("1 film")
            until(lambda last=last: phone.run(f"caches.match('/{last}').then(Boolean)"))
        phone.tap("Sea")
        phone.tap("Keep on this device")
        phone.says("It plays without the computer.")
        host.process.kill()
        host.end()
        phone.go("about:blank")
        phone.go(host.url)
        phone.tap("Films")
        phone.tap("Sea")
        phone.until("document.querySelector('video').currentTime > 0.5")
