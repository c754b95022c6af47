"""``zyre web door`` with a command, and without one."""

from concurrent.futures import ThreadPoolExecutor

import pytest
from websockets.exceptions import ConnectionClosed

from tests.pages.door.held_command import HeldCommand
from tests.pages.test_vote import table
from tests.web.browser import PROJECTOR

pytestmark = pytest.mark.not_on_windows("has no POSIX shell")

SECRET = "ab" * 16


@pytest.mark.slow
def test_each_guest_gets_in_once_also_after_a_restart(web, guest, tmp_path):
    log = tmp_path / "opened"
    arguments = ("door", "--places", 2, "--run", f'echo "$ZYRE_GUEST_NAME,$ZYRE_GUEST_ADDRESS" >> {log}; echo Room 214')
    first = web(*arguments)
    mia, name = guest(first.url, secret=SECRET), '"; touch x $(touch x)'
    with ThreadPoolExecutor(4) as pool:
        answers = list(pool.map(lambda _: mia.post("enter", name=name), range(4)))
    assert sorted(answer.status_code for answer in answers) == [200, 409, 409, 409]
    assert mia.call("about")["own"]["said"] == "Room 214"
    first.process.kill()
    first.end()
    second = web(*arguments)
    assert "already" in guest(second.url, secret=SECRET).post("enter", name="Mia").text
    guest(second.url).call("enter", name="Ben")
    assert "All places are taken" in guest(second.url).post("enter", name="Zoe").text
    assert log.read_text().splitlines() == [f"{name},127.0.0.1", "Ben,127.0.0.1"]
    assert [len(guest(url).call("about")["guests"]) for url in (second.url, second.host_url)] == [0, 2]
    second.stop()
    assert [row[1] for row in table(second.record("saved")["path"])] == ["name", "Ben"]
    third = web(*arguments, "--new-link", "--http", second.http)
    with pytest.raises(ConnectionClosed, match="not valid"):
        guest(second.url)
    guest(third.url, secret=SECRET).call("enter", name="Mia")


@pytest.mark.full
def test_a_door_that_has_failed_can_be_tried_again(web, browser, tmp_path):
    host = web("door", "--run", f"cat {tmp_path}/code")
    phone, desk = browser.open(host.url), browser.open(host.host_url, PROJECTOR)
    phone.fill("#guest", "Mia")
    phone.tap("Let me in")
    phone.says("The door did not open")
    (tmp_path / "code").write_text("Your code is <b>4711")
    phone.tap("Let me in")
    phone.says("Your code is <b>4711")
    desk.says("1 guest so far")
    assert "ended with the code 1 for Mia: cat:" in host.stop()


@pytest.mark.full
def test_a_door_that_opens_nothing_says_so(web, browser):
    host = web("door")
    assert "opens nothing" in host.record("obstacle")["text"]
    phone = browser.open(host.url)
    phone.says("This door opens nothing")
    phone.tap("Put me on the list")
    phone.says("You are on the list")
    assert "You are in" not in phone.text()
    host.stop()
    web("door", "--run", "echo Room 214", "--http", host.http)
    phone.tap("Let me in")
    phone.says("Room 214")


@pytest.mark.slow
def test_the_host_removes_a_guest_and_takes_that_back_after_a_restart(web, guest, tmp_path):
    log = tmp_path / "opened"
    arguments = ("door", "--places", 1, "--run", f'echo "$ZYRE_GUEST_NAME" >> {log}; echo Room 214')
    door = web(*arguments)
    mia, desk = guest(door.url, secret=SECRET), guest(door.host_url)
    entry = mia.call("enter", name="Mia")
    assert "Only the host" in mia.post("remove", id=mia.uuid).text
    assert "not on the list" in desk.post("remove", id=desk.uuid).text
    for _ in range(2):
        desk.call("remove", id=mia.uuid)
    assert door.record("removed")["name"] == "Mia"
    door.process.kill()
    door.end()
    door = web(*arguments)
    mia, desk = guest(door.url, secret=SECRET), guest(door.host_url)
    assert "host has ended" in mia.post("enter", name="Mia").text
    assert mia.call("about")["own"]["said"] == ""
    guest(door.url).call("enter", name="Ben")
    assert "Only the host" in mia.post("restore", id=mia.uuid).text
    desk.call("restore", id=mia.uuid)
    assert (mia.call("about")["own"], log.read_text().split()) == (entry, ["Mia", "Ben"])


@pytest.mark.slow
def test_a_command_that_outlives_its_door_runs_again_only_if_the_host_allows_it(web, guest, tmp_path):
    command = HeldCommand(tmp_path)
    door = web("door", "--run", command.text)
    mia = guest(door.url, secret=SECRET)
    command.kill_during(door, lambda: mia.post("enter", name="Mia"))
    door = web("door", "--run", command.text)
    mia, desk = guest(door.url, secret=SECRET), guest(door.host_url)
    assert ("was interrupted" in mia.post("enter", name="Mia").text, command.runs) == (True, ["Mia"])
    desk.call("restore", id=mia.uuid)
    mia.call("enter", name="Mia")
    desk.call("restore", id=mia.uuid)  # from a list that is out of date
    assert ("already" in mia.post("enter", name="Mia").text, command.runs) == (True, ["Mia"] * 2)


@pytest.mark.slow
def test_a_failed_command_may_run_again_after_a_restart(web, guest):
    for _ in range(2):
        door = web("door", "--run", "false")
        assert "did not open" in guest(door.url, secret=SECRET).post("enter", name="Mia").text
        door.process.kill()
        door.end()


@pytest.mark.full
def test_a_changed_button_ignores_a_second_tap_and_the_phone_shows_its_removal(web, guest, browser):
    door = web("door", "--run", "echo Room 214")
    phone = browser.open(door.url)
    phone.tap("Let me in")
    phone.says("Room 214")
    guest(door.url).call("enter", name="Ben")
    desk = browser.open(door.host_url)
    desk.says("Ben")
    desk.until("!document.querySelector('[data-settling]')")
    desk.run("""
        const button = document.querySelector('#host button');
        new MutationObserver(() => (window.ignoresTaps ??= button.hasAttribute('data-settling')))
            .observe(button, { childList: true, characterData: true, subtree: true })""")
    desk.tap("Remove")
    desk.says("Let in again")
    assert desk.run("ignoresTaps") is True
    assert [one.get("isRemoved") for one in guest(door.host_url).call("about")["guests"]] == [True, None]
    phone.call("Page.bringToFront")
    phone.says("The host has ended your access")
    assert "Room 214" not in phone.text()
