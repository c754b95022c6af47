"""A page is for those who have its link. Neighbours run the same commands, and programs without a link."""

import json
from contextlib import ExitStack

import pytest

import zyre
import zyre.web
from tests.pages.host import Guest, Host, at, opens
from tests.support.computers import meet
from tests.support.nodes import drain, expect, until
from zyre.cli import READY_PAGES
from zyre.web.pages.map.traffic import Traffic

FILES = ("Zyre/Notes.md", "slides.md", "Zyre/Films/film.mp4", "Zyre/Review/photo.jpg")


@pytest.fixture
def running():
    with ExitStack() as stack:
        yield stack.enter_context


@pytest.fixture
def web(running, port, tmp_path, monkeypatch):
    """``web(computer, name, *arguments)`` starts ``zyre web`` in a home folder with the files of a person."""

    def start(computer, name, *arguments):
        for path in (*FILES, f"Zyre/Photos/{name}.jpg"):
            (tmp_path / name / path).parent.mkdir(parents=True, exist_ok=True)
            (tmp_path / name / path).write_text(f"only for {name}\n")
        monkeypatch.setenv("HOME", str(tmp_path / name))
        monkeypatch.chdir(tmp_path / name)
        with computer.logged_in():
            return running(Host(*arguments, "--name", name, port=port))

    return start


def stored(guest, kind="state"):
    guest.send("open", store=f"{kind} {guest.welcome['groups'][0]}")
    return guest.frame("store")["items"]


def say(guest, text):
    guest.send("shout", group=guest.welcome["groups"][0], content=[text])
    guest.frame("ack")


def shouts(node):
    return [event.text for event in drain(node) if isinstance(event, zyre.Shout)]


def peer(node, name):
    until(lambda: name in node.peers, f"{node.name} sees {name}")
    return node.peers.named(name)[0]


@pytest.mark.slow
def test_no_ready_page_mixes_with_that_of_a_neighbour(home, computer, web, running, tmp_path):
    options = ("--talk", "slides.md", "--hearts", "--silent", "--cluster", "party")
    neighbour = computer()
    ann, bob = web(home, "ann", *options), web(neighbour, "bob", *options)
    hers = {page: running(Guest(ann.url, page, "Mia")) for page in ("", *READY_PAGES)}
    his = {page: running(Guest(bob.host_url, page, "Tom")) for page in ("", *READY_PAGES)}
    groups = {guest.welcome["groups"][0] for guest in hers.values()}
    assert len(groups) == len(READY_PAGES) + 1
    hers["map"].call("picture")  # its counter now joins the groups of the other pages
    eve = computer().node("eve", cluster="party", groups=groups, open=True)
    desk = home.node("desk", cluster="party", groups=groups)
    meet(eve, desk)
    until(lambda: "Mia" in desk.peers and peer(eve, "bob") and peer(eve, "ann"))

    for page, guest in his.items():
        guest.write({"foreign": 1})
        say(guest, "foreign")
        eve.state(hers[page].welcome["groups"][0])["foreign"] = 1
        eve.shout(hers[page].welcome["groups"][0], "foreign")
    assert his["music"].upload("foreign.mp3", b"song").status_code == 201
    for guest in hers.values():
        say(guest, "secret")
    heard = []
    until(lambda: heard.extend(shouts(desk)) or heard.count("secret") == len(hers), "a paired program hears all")
    for group in groups:
        desk.shout(group, "own")

    for page, guest in hers.items():
        assert guest.frame("shout")["content"] == ["own"], page
        assert "foreign" not in json.dumps(stored(guest)), page
        assert {item[0] for item in stored(guest, "people")} == {guest.uuid}, page
        assert guest.welcome["gateways"] == [], page
        assert not opens(at(ann, bob.host_url), page), page
    assert not {"secret", "foreign"} & set(shouts(eve))
    assert [one.name for one in eve.peers if one.via and one.groups] in ([], ["ann counter"])
    assert (peer(eve, "ann").groups, dict(peer(eve, "ann").headers)) == (set(), {})
    assert not {"Mia", "Tom"} & {one.name for one in eve.peers}
    assert hers["music"].file().json() == []
    assert [file["name"] for file in hers["photos"].file().json()] == ["ann.jpg"]
    for name in ("ann", "bob"):
        assert (tmp_path / name / "Zyre/Notes.md").read_text() == f"only for {name}\n"
    with pytest.raises(zyre.CallError):
        eve.request("ann", "history")
    hers["chat"].send("request", id=1, peer=hers["chat"].welcome["gateway"], service="history")
    history = json.dumps(hers["chat"].frame("answer"))
    assert ("secret" in history, "foreign" in history) == (True, False), history
    assert [line for line in ann.stop().splitlines() if "paired" in line and "refused a request" not in line] == []


@pytest.mark.slow
def test_only_the_shout_of_a_paired_program_is_a_vote(home, own, stranger, web, running):
    vote = web(home, "vote", "vote", "Where?", "Pizza", "Ramen")
    eve, button = stranger("eve"), own("button")
    until(lambda: "vote" in eve.peers and "VOTE Where?" in peer(button, "vote").groups)
    eve._host.sending.shout_to_nowait(peer(eve, "vote").uuid, "VOTE Where?", (b'{"vote": "Ramen"}',))
    assert eve.shout("VOTE Where?", '{"vote": "Ramen"}') == 0
    button.shout("VOTE Where?", '{"vote": "Pizza"}')
    mia = running(Guest(vote.url))
    until(lambda: button.uuid in json.dumps(stored(mia)))
    vote.interrupt()
    assert vote.record("votes")["votes"] == {"Pizza": 1, "Ramen": 0}


@pytest.mark.slow
def test_pairing_joins_two_running_sites_and_a_key_does_not(home, computer, web, running):
    other = computer()
    desk, attic = web(home, "desk", "photos", "--key", "w7hq3mzk"), web(other, "attic", "photos", "--key", "w7hq3mzk")
    probe = home.node("probe")
    until(lambda: {"desk", "attic"} <= {one.name for one in probe.peers})
    assert not opens(at(attic, desk.host_url))
    assert running(Guest(desk.url)).welcome["gateways"] == []
    home.pair(other)
    until(lambda: opens(at(attic, desk.host_url)))
    until(lambda: running(Guest(desk.url)).welcome["passes"])
    ((address, word),) = running(Guest(desk.url)).welcome["passes"].items()
    desk.process.kill()
    assert f":{attic.http}/" in address
    assert [file["name"] for file in running(Guest(at(attic, f"#{word}"))).file().json()] == ["attic.jpg"]


@pytest.mark.slow
def test_a_friend_takes_part_only_in_the_page_that_it_was_granted(home, friend, web, running):
    site = web(home, "site", "--only", "chat,game")
    bob = friend("bob", ["CHAT"], groups=["CHAT", "PAINT"])
    until(lambda: "site" in bob.peers and "CHAT" in peer(bob, "site").groups)
    say(running(Guest(site.url, "game")), "game")
    say(running(Guest(site.url, "chat")), "chat")
    assert expect(bob, zyre.Shout).text == "chat"


def test_the_files_and_groups_of_a_program_open_for_no_stranger_with_the_same_site(own, stranger, running, tmp_path):
    nodes = own("ann"), own("desk"), stranger("bob")
    ann, desk, bob = (running(zyre.web.serve(node, groups=["CLUB"], files=tmp_path, port=0)) for node in nodes)
    meet(*nodes)
    until(lambda: opens(at(ann, desk.url)))
    assert not opens(at(ann, bob.url))
    assert not opens(at(bob, ann.url))


@pytest.mark.parametrize(("groups", "heard"), [((), "own"), (["GAME"], "foreign")])
def test_the_group_of_one_file_is_closed_unless_the_host_names_it(own, stranger, running, tmp_path, groups, heard):
    (tmp_path / "game.html").write_text("<title>Game</title>")
    ann, eve = own("ann"), stranger("eve")
    mia = running(Guest(running(zyre.web.serve(ann, tmp_path / "game.html", groups=groups, port=0)).url))
    meet(ann, eve)
    until(lambda: (mia.uuid in eve.peers) == bool(groups))
    eve.shout("GAME", "foreign")
    eve.whisper("ann", "sent")
    expect(ann, zyre.Whisper)
    ann.shout("GAME", "own")
    assert mia.frame("shout")["content"] == [heard]


def test_the_map_reveals_no_group_that_a_paired_node_hides(lan):
    laptop, desk, eve = lan.node("laptop"), lan.node("desk"), lan.node("eve", paired=False, groups=["ROOM"])
    desk.join("ROOM")
    desk.state("SALARIES")
    with Traffic(laptop) as traffic:
        lan.run_for(3)
        assert eve.peers.named("laptop counter")[0].groups == {"ROOM"}
        eve.shout("ROOM", "hello")
        desk.shout("SALARIES", "hello")
        lan.run_for(1)
        assert set(traffic.counts()) == {("ROOM", eve.uuid, 1), ("SALARIES", desk.uuid, 1)}
