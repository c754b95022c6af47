"""A phone returns with an empty storage, as at a new address of the computer."""

import pytest

from tests.pages.content import photo
from tests.pages.inbox.places import files
from zyre.web.pages.inbox.fingerprints import fingerprint_of


def login(phone):
    account = phone.call("account")
    return account["user"], account["password"]


def send(phone, name, content):
    answer = phone.http.put(f"{phone.base}dav/{name}", auth=login(phone), content=content, headers={"X-Zyre-Add": "1"})
    return answer.headers["X-Zyre-Add"]


def seen(phone):
    return "".join(sorted(file["name"] for file in phone.call("overview")["files"]))


@pytest.mark.slow
def test_a_namesake_has_its_own_copies_and_learns_nothing_of_the_other_folder(web, guest, tmp_path):
    host = web("inbox", inbox := tmp_path / "inbox")
    mia, other, tom = guest(host.url), guest(host.url), guest(host.url, name="Tom")
    assert [send(mia, name, name) for name in "ab"] == ["new", "new"]
    assert (other.call("account")["folder"], seen(other)) == ("Mia 2", "")
    assert [send(other, "a", "a"), send(other, "c", "c"), send(tom, "a", "a")] == ["new", "new", "new"]
    assert sorted(files(inbox)) == ["Mia 2/a", "Mia 2/c", "Mia/a", "Mia/b", "Tom/a"]
    mia.http.delete(f"{mia.base}dav/a", auth=login(mia))
    assert (seen(mia), seen(other)) == ("b", "ac")
    assert all(
        "not there" in other.post(call, path=f"Mia/{name}").text for name in "ab" for call in ("preview", "original")
    )
    assert other.post("passwords").status_code == 409
    for wrong in ("", "Mia", host.record("webdav")["password"]):
        assert other.post("recover", password=wrong).status_code == 409


@pytest.mark.full
def test_only_a_valid_password_opens_the_folder_again(web, guest, tmp_path):
    host = web("inbox", tmp_path / "inbox")
    before, after = (guest(host.url, secret=digit * 32) for digit in "12")
    for phone, name in ((before, "a"), (before, "b"), (after, "a"), (after, "c")):
        send(phone, name, name)
    _, old = login(before)
    host.stop()
    host = web("inbox", tmp_path / "inbox", "--new-link")
    before, after = (guest(host.url, secret=digit * 32) for digit in "12")
    app = login(after)
    assert (after.post("recover", password=old).status_code, seen(after)) == (409, "ac")
    after.call("recover", password=guest(host.host_url, "").call("passwords")["Mia"].upper() + " ")
    send(after, "d", "d")
    assert (seen(before), seen(after)) == ("abd", "aabcd")
    assert after.http.get(f"{after.base}dav/c", auth=app).text == "c"


@pytest.mark.full
def test_the_host_reads_the_password_to_a_returning_phone(web, guest, browser, tmp_path):
    host = web("inbox", tmp_path / "inbox")
    send(guest(host.url), "a.jpg", photo(tmp_path / "a.jpg", (60, 40)).read_bytes())
    desk = browser.open(host.host_url)
    desk.says("1 photo")
    desk.touch("#passwords summary")
    desk.until("document.querySelector('#passwords code') !== null")
    phone = browser.open(host.url)
    phone.says("No photo yet")
    phone.touch("#return summary")
    phone.fill("#password", desk.run("document.querySelector('#passwords code').textContent"))
    phone.tap("Open my folder")
    phone.says("1 photo on the computer")


@pytest.mark.full
def test_the_host_lets_a_phone_back_that_has_begun_another_folder(web, guest, browser, tmp_path):
    host = web("inbox", inbox := tmp_path / "inbox")
    send(guest(host.url), "a.jpg", photo(tmp_path / "a.jpg", (60, 40)).read_bytes())
    phone, desk = browser.open(host.url), browser.open(host.host_url)
    phone.says("No photo yet")
    phone.choose(photo(tmp_path / "b.jpg", (60, 40)))
    phone.says("1 photo on the computer")
    phone.touch("#return summary")
    phone.touch("#ask")
    phone.says("Show the host this number")
    desk.says("the number " + phone.run("document.querySelector('#asked').textContent.split(' ').pop()"))
    desk.run("document.querySelector('#requests select').value = 'Mia'")
    desk.tap("Allow")
    phone.says("in the folder \u201cMia\u201d")
    phone.choose(photo(tmp_path / "c.jpg", (60, 40)))
    phone.says("3 photos on the computer")
    assert sorted(files(inbox)) == ["Mia/a.jpg", "Mia/c.jpg", "Phone/b.jpg"]


@pytest.mark.full
def test_page_and_program_have_the_same_fingerprints(web, browser, tmp_path):
    phone = browser.open(web("inbox", tmp_path / "inbox").url)
    phone.says("No photo yet")
    for size in (1, 70_001, 300_000):
        (path := tmp_path / "file").write_bytes(bytes(index % 251 for index in range(size)))
        blob = f"new Blob([new Uint8Array({size}).map((_, index) => index % 251)])"
        found = phone.run(f"import('./fingerprints.js').then((one) => one.fingerprintsOf([{blob}]))")
        assert found == [fingerprint_of(path)]
