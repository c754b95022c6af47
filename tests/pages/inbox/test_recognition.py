"""The signs and the requests by which a new guest gets an earlier folder."""

from types import SimpleNamespace

import pytest

from tests.pages.inbox.places import fill
from zyre.web.pages.door import network
from zyre.web.pages.inbox.accounts import Accounts
from zyre.web.pages.inbox.fingerprints import fingerprint_of
from zyre.web.pages.inbox.returning import Returning
from zyre.web.site.page import Caller, Refusal

BEFORE, AFTER, TOM = (Caller(digit * 32, "guest", "10.0.0.7", False) for digit in "123")
HOST = Caller("4" * 32, "guest", "127.0.0.1", True)
SCREEN = "390x844"


class Home:
    """Mia has sent three photos, and the computer has restarted at another address."""

    def __init__(self, folder, neighbours):
        self.data, self.inbox, self.neighbours, self.now = folder, folder / "inbox", neighbours, 0
        self.inbox.mkdir()
        self.start("10.0.0.2")
        self.calls.account(BEFORE, "Mia", SCREEN)
        fill(self.inbox / "Mia", {name: name.encode() for name in "abc"})
        self.proof = [fingerprint_of(self.inbox / "Mia" / name) for name in "abc"]
        self.start("10.0.0.3")

    def start(self, address, key="key"):
        surroundings = SimpleNamespace(key=key, former_key=None, is_link_new=False)
        page = SimpleNamespace(data=self.data, surroundings=surroundings)
        self.accounts = Accounts(page, self.inbox)
        self.calls = Returning(self.accounts, self.inbox, lambda: self.now)
        self.calls.on_link(f"http://{address}:8080/#{key}")

    def is_recognized(self, name="mia", screen=SCREEN, address=AFTER.address):
        self.calls.recognize(AFTER._replace(address=address), name, screen, [*self.proof, "a new photo"])
        return "Mia" in self.accounts.folders_of(AFTER)


@pytest.fixture
def family(tmp_path, monkeypatch):
    neighbours = [("10.0.0.7", "02:00:00:00:00:07", "wlan0"), ("10.0.0.8", "02:00:00:00:00:08", "wlan0")]
    monkeypatch.setattr(network, "_arp_table", lambda: neighbours)
    return Home(tmp_path, neighbours)


def test_all_signs_together_open_the_folder(family):
    family.neighbours[0] = "10.0.0.9", *family.neighbours[0][1:]
    assert family.is_recognized(address="10.0.0.9")
    assert family.calls.account(AFTER, "Mia")["folder"] == "Mia"


@pytest.mark.parametrize(
    "sign", [{"name": "Tom"}, {"name": ""}, {"screen": "412x915"}, {"address": "10.0.0.8"}, {"address": "10.1.0.7"}]
)
def test_forwarded_photos_do_not_make_up_for_another_sign(family, sign):
    assert not family.is_recognized(**sign)


DOUBTS = {
    "a private photo": lambda family: fill(family.inbox, {"Mia/2024/.d.part": b"d"}),
    "only two different photos": lambda family: fill(family.inbox, {"Mia/c": b"a"}),
    "a repeater": lambda family: family.neighbours.append(("10.0.0.9", *family.neighbours[0][1:])),
    "a router": lambda family: family.calls.account(TOM, "Tom", SCREEN),
    "the same address": lambda family: family.start("10.0.0.2"),
    "encryption": lambda family: family.calls.on_link("https://10.0.0.3:8080/#key"),
    "an owner with a bookmark": lambda family: family.calls.account(BEFORE, "", SCREEN),
}


@pytest.mark.parametrize("doubt", DOUBTS)
def test_any_doubt_keeps_the_folder_closed(family, doubt):
    DOUBTS[doubt](family)
    assert not family.is_recognized()


def test_only_the_host_sees_and_answers_a_request_and_an_old_password_stays_invalid(family):
    old = family.calls.account(BEFORE)["password"]
    family.start("10.0.0.3", "new key")
    family.calls.ask_host(AFTER)
    own = family.calls.about(AFTER)
    assert (own["requests"], own["folders"], family.calls.about(TOM)["number"]) == ([], [], "")
    assert family.calls.about(HOST)["requests"] == [{"id": AFTER.uuid, "number": own["number"]}]
    for caller, asking, folder in ((AFTER, AFTER, "Mia"), (HOST, TOM, "Mia"), (HOST, AFTER, "..")):
        with pytest.raises(Refusal):
            family.calls.answer(caller, asking.uuid, folder)
    family.calls.answer(HOST, AFTER.uuid, "Mia")
    assert family.calls.account(AFTER)["folder"] == "Mia"
    assert old not in [login.password for login in family.accounts.logins()]


def test_a_request_is_declined_or_expires(family):
    for guest in (AFTER, TOM):
        family.calls.ask_host(guest)
    family.calls.answer(HOST, TOM.uuid)
    assert (len(family.calls.about(HOST)["requests"]), family.accounts.folder_name(TOM)) == (1, "")
    family.now += 3600
    assert family.calls.about(HOST)["requests"] == []
