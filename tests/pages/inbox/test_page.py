"""The page of the inbox, and its calls."""

import os

import pytest

from tests.pages.content import photo
from tests.pages.host import below
from tests.pages.inbox.places import TOKEN, files, fill, needs_rclone
from tests.support.nodes import until

pytestmark = pytest.mark.slow


@pytest.mark.full
@needs_rclone
def test_photos_go_to_the_cloud_and_stay_safe_after_a_crash(web, browser, cloud, tmp_path):
    photos = [photo(tmp_path / str(number) / "image.jpg", (60 + number, 40)) for number in range(19)]
    cloud.refuses = lambda method, path: "401 Unauthorized"
    arguments = ("--only", "inbox,chat", "--inbox", tmp_path / "inbox", "--to", "cloud:Photos")
    host = web(*arguments)
    phone = browser.open(below(host.url, "inbox"))
    phone.says("No photo yet")
    phone.fill("#owner", "Mia")
    phone.choose(*photos)
    phone.says("19 photos on the computer, not yet in the cloud")
    phone.says("The cloud refuses the login.")
    assert "401" in (remedy := host.record("obstacle")["remedy"])
    assert TOKEN not in remedy + phone.text()
    cloud.refuses = lambda method, path: None
    phone.run("document.querySelector('#retry').click()")  # a retry may have hidden it by now
    phone.says("19 photos, all in the cloud")
    assert sorted(files(cloud.folder / "Mia").values()) == sorted(path.read_bytes() for path in photos)

    host.process.kill()
    host.process.wait()
    phone.says("This is the last known state.")
    phone.go("about:blank")
    phone.go(below(web(*arguments, "--http", host.http).url, "inbox"))
    phone.until("document.querySelector('#files .safe img')?.naturalWidth")
    for path in photos:
        os.utime(path, (0, 1_720_000_000))  # iPhones give a photo the time at which it is chosen
    phone.choose(*photos[3:8])
    phone.says("5 were already there")
    phone.says("19 photos, all in the cloud")
    assert (len(files(tmp_path / "inbox")), cloud.methods.count("PUT")) == (19, 19)
    phone.touch("summary")
    phone.says("/inbox/dav/")


def test_a_guest_sees_only_its_own_files_and_keeps_them_when_a_target_is_added(web, guest, tmp_path):
    arguments = ("--only", "inbox,chat", "--inbox", inbox := tmp_path / "inbox")
    host = web(*arguments)
    for secret in "12":
        guest(host.url, "inbox", secret=secret * 32).call("account")
    host.stop()
    photo(inbox / "Mia 2" / "a.jpg", (60, 40))
    fill(inbox / "Mia", {f"{number}.mov": b"film" for number in range(61)})
    host = web(*arguments, "--to", tmp_path / "Disk")
    guests = [*(guest(host.url, "inbox", secret=secret * 32) for secret in "123"), guest(host.host_url, "inbox")]
    summary = "1 photo and 61 videos, all in the folder \u201cDisk\u201d"
    until(lambda: guests[3].call("overview")["summary"] == summary)
    answer = guests[1].call("overview")
    assert (answer["files"][0]["standing"], answer["problem"][:16]) == ("here", "No separate disk")
    assert host.record("disk")["separate"] is False
    assert [one.call("overview")["total"] for one in guests] == [61, 1, 0, 62]
    assert [len(guests[0].call("overview", start=start)["files"]) for start in (0, 60, 999)] == [60, 1, 1]
    assert [one.post("preview", path="Mia%202/a.jpg").status_code for one in guests] == [409, 200, 409, 200]
    assert guests[0].post("preview", path="Mia/../Mia 2/a.jpg").status_code == 409
    inbox.rename(tmp_path / "away")
    assert host.record("obstacle")["text"] == "The computer cannot store files."
