"""Everything that pages stored with an earlier version opens, whole. See samples/README.md."""

import json
import shutil
from hashlib import blake2b
from pathlib import Path
from unittest.mock import ANY

import pytest

import zyre
from tests.compatibility.make_page_samples import GUESTS, HOME_PAGE, WALL, Diary, key_of
from tests.compatibility.test_samples import SAMPLES, samples_of
from tests.support.nodes import expect
from tests.web.phones import PAGE, open_phone, shows

pytestmark = pytest.mark.slow


# The gate serves only the oldest samples, which need the most migrations. test_format_samples.py reads the later files.
@pytest.fixture(params=["0dfd30be", *(pytest.param(name, marks=pytest.mark.full) for name in samples_of("pages"))])
def copy_sample(request, home):
    """Copies a sample into the home folder, and returns the values that it must give."""

    def copy(name):
        shutil.copytree(SAMPLES / request.param / name, home, dirs_exist_ok=True)
        for secret in home.glob(".zyre-pages/household/*"):  # git keeps no modes
            secret.chmod(0o600)
        return json.loads((SAMPLES / request.param / "expected.json").read_text("utf-8"))[name]

    return copy


def test_a_site_has_its_link_and_data_and_a_browser_its_unsent_writes(copy_sample, home, web, browser):
    expected = copy_sample("site")
    storage = json.dumps(expected["localStorage"])
    kept = f"<script>if (location.search.endsWith('Mia')) Object.assign(localStorage, {storage})</script>"
    (home / "class.html").write_text(PAGE + kept)
    host = web(home / "class.html", "--store", home / "store")
    assert key_of(host.url) == expected["key"]
    mia = open_phone(browser, host.url)
    assert mia.run("room.uuid") == expected["uuid"]
    tom = open_phone(browser, host.url, "Tom")
    unsent = {"unsent": True} if "zyre-writes" in storage else {}  # later ones are in test_browser_samples.py
    shows(tom, "game", {"title": "Größe ✓", **unsent})
    shows(tom, "game.counter('likes')", 5 if unsent else 2)
    assert tom.run("room.log().then((log) => log.data.map(({ value }) => value))") == ["first"]
    assert "damaged" not in host.stop()


def test_a_home_page_has_its_links_guests_accounts_and_notes(copy_sample, home, web, guest):
    expected = copy_sample("home")
    notes = home / "Zyre" / "Notes.md"
    notes.unlink()  # the stored document alone must have the text
    for path in list(home.glob(".zyre-pages/*/zyre-data/notes.page/*")):  # named after the place of the notes
        path.rename(path.with_stem(blake2b(ascii(notes.resolve()).encode(), digest_size=6).hexdigest()))
    for options in (), ("--review", home / "before"), ():  # the later starts read the migrated files
        host = web(*HOME_PAGE, *options)
        assert ([key_of(host.url), key_of(host.host_url)] == expected["keys"]) == (not options)
        assert guest(host.url, "door", secret=GUESTS["door"]).call("about")["own"] == expected["entry"]
        account = guest(host.url, "inbox", secret=GUESTS["inbox"]).call("account", name="Another folder")
        assert account == expected["account"] | ({"password": ANY} if options else {})
        assert guest(host.url, "notes").call("sync", base="", text="")["edits"] == [[0, 0, expected["notes"]]]
        assert "damaged" not in host.stop()


def test_a_review_brings_its_originals_back(copy_sample, home, web, guest):
    expected = copy_sample("home")
    mia = guest(web(*HOME_PAGE).url, "review")
    (deleted,) = mia.call("removed")
    assert expected["ticket"] in deleted["ticket"]
    mia.call("revert", name="turned.jpg")
    mia.call("restore", ticket=deleted["ticket"])
    for name in ("turned.jpg", "day 2/deleted.jpg"):
        assert (home / "Zyre" / "Review" / name).read_bytes() == (home / "before" / name).read_bytes()


@pytest.mark.full
@pytest.mark.lan  # it needs the right to make namespaces
@pytest.mark.only_on_linux("has no namespaces")
@pytest.mark.parametrize("host_name", ["sample", "b81e44d09a6c"], ids=["same host name", "new host name"])
@pytest.mark.parametrize("copy_sample", samples_of("pages", since="480f5721"), indirect=True)
def test_a_private_page_has_its_state_its_log_and_its_files(copy_sample, host_name, home, guest, port, monkeypatch):
    expected = copy_sample("private")
    monkeypatch.chdir(home)
    for _ in range(2):  # the second start reads the migrated files
        with Diary(host_name, port) as host:
            assert key_of(host.url) == expected["key"]
            assert guest(host.url).call("read") == expected["data"]
            assert "damaged" not in host.stop()


@pytest.mark.parametrize("copy_sample", samples_of("pages", since="b217c3594"), indirect=True)
def test_a_wall_has_its_hearts_and_knows_the_guest_of_each_picture(copy_sample, web, guest):
    copy_sample("wall")
    host = web(*WALL)
    mia = guest(host.url, secret=GUESTS["door"])
    mia.call("restore", ticket=mia.call("remove", name="my photo.jpg"))
    host.stop()
    assert Path(host.record("saved")["path"]).read_text("utf-8-sig").splitlines()[1:] == ["my photo.jpg,1"]
    guest(web("--only", "photos,map").url, "photos", secret=GUESTS["door"]).call("remove", name="my photo.jpg")


def test_a_camera_has_its_secret(copy_sample, web):
    expected = copy_sample("camera")
    assert key_of(web("camera").url) == expected["key"]


def test_a_household_has_its_authority_and_meets_paired_programs(copy_sample, web, port):
    expected = copy_sample("household")
    assert web("chat", "--encrypt", "--name", "kitchen").serving["fingerprint"] == expected["fingerprint"]
    with zyre.Node("family", interface="lo", port=port) as node:
        expect(node, zyre.Enter, name="kitchen")


def test_the_stored_secret_of_a_household_still_secures_a_cluster(copy_sample, home, web, port, monkeypatch):
    if not (secret := copy_sample("household").get("secret")):
        pytest.skip("this version stores no secret")
    with zyre.Node("family", interface="lo", port=port, secret=secret) as node:
        monkeypatch.setenv("ZYRE_SECRET_FILE", str(home / ".zyre-pages/household/cluster.secret"))
        web("chat", "--encrypt", "--name", "kitchen")
        expect(node, zyre.Enter, name="kitchen")
