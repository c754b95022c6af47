"""The link of another computer opens no more than the links of this one."""

from contextlib import ExitStack

import pytest
from websockets.exceptions import ConnectionClosed
from websockets.sync.client import connect

import zyre
from tests.damage.key_formats import run_keys
from tests.pages.host import Guest, Host, at, opens
from tests.support.nodes import until
from tests.support.patience import PATIENCE
from tests.web.access.test_other_gateways import Computer
from zyre.web import serve
from zyre.web.access.invitation import Invitation


def link(groups, key="own", **more):
    sets = {name: frozenset(value) for name, value in more.items() if isinstance(value, str)}
    return Invitation(key, frozenset(groups), **more | sets)


@pytest.mark.parametrize(
    ("own", "foreign", "rights"),
    [
        ([link("A")], link("*"), {"A": "all"}),
        ([link("*")], link("AB"), {"A": "all", "B": "all"}),
        ([link("A"), link("B", "host", is_private=True)], link("AB"), {"A": "all"}),
        ([link("A"), link("B", "over", expires=1.0)], link("AB"), {"A": "all"}),
        ([link("A", read_only=True), link("B", "other")], link("A"), {"A": "nothing"}),
        ([link("A", only_own=True)], link("A", only_own=True, open_groups="A"), {"A": "own"}),
        ([link("AB", only_own=True, open_groups="B")], link("AB"), {"A": "own", "B": "all"}),
        ([link("A", only_own=True), link("A", "host", is_private=True)], link("A", is_private=True), {"A": "all"}),
    ],
)
def test_rights_are_limited_for_each_group(own, foreign, rights):
    ann, bob = Computer("ann"), Computer("bob")
    ann.rules.private.clear()
    ann.access.invitations.clear()
    for one in own:
        ann.access.add(one)
    bob.access.add(foreign)
    bob.meet(ann)
    found = ann.right(bob.passes(foreign.key)[ann.place]).invitation
    assert {group: found.rights_in(group) for group in "ABC" if found.permits(group)} == rights


@pytest.fixture
def start(tmp_path, port):
    with ExitStack() as stack:

        def run(name, *flags, script=""):
            (files := tmp_path / name / "files").mkdir(parents=True)
            (page := files.with_name("class.html")).write_text(f"<script type=module>{script}</script>")
            return stack.enter_context(Host(page, "--files", files, *flags, port=port))

        yield run


@pytest.mark.slow
@pytest.mark.full
def test_a_read_only_site_takes_no_upload_with_the_link_of_another_computer(start, tmp_path):
    wall, desk = start("wall", "--group", "CLASS", "--read-only"), start("desk", "--group", "CLASS")
    until(lambda: opens(at(wall, desk.url)))
    for host, is_taken in ((desk, True), (wall, False)):
        with Guest(at(host, desk.url)) as guest:
            assert ("upload" in guest.welcome) == is_taken
            address = guest.base + guest.welcome.get("upload", guest.welcome["files"]) + "a.txt"
            answer = guest.http.put(
                address, params={"id": "0" * 32}, headers={"Content-Range": "bytes 0-1/2"}, content=b"hi"
            )
            assert answer.is_success == is_taken, answer.text
    assert list(tmp_path.glob("*/files/a.txt")) == [tmp_path / "desk/files/a.txt"]


@pytest.mark.slow
@pytest.mark.full
def test_a_page_continues_without_the_groups_and_documents_that_this_command_lacks(start):
    pytest.importorskip("pycrdt", reason="the extra documents is not installed")
    wall = start("wall", "--document", "notes")
    desk = start("desk", "--document", "*", script='room.state("GRADES")')
    until(lambda: opens(at(wall, desk.url)))
    desk.stop()
    with Guest(at(wall, desk.url)) as guest:
        assert (guest.welcome["groups"], guest.write({"a": 1})) == (["CLASS"], {})
    address = f"ws://127.0.0.1:{wall.http}/documents/%s?key={desk.url.partition('#')[2]}"
    with connect(address % "notes", proxy=None) as editor:
        assert editor.recv(PATIENCE)
    with connect(address % "diary", proxy=None) as editor, pytest.raises(ConnectionClosed, match="diary"):
        editor.recv(PATIENCE)


@pytest.mark.slow
@pytest.mark.parametrize(("limit", "groups"), [((), ["CLASS", "TABLE"]), (("--meta", "groups=CLASS"), ["CLASS"])])
def test_a_paired_program_adds_groups_by_invite_unless_its_certificate_limits_them(limit, groups, port, tmp_path):
    run_keys("init", tmp_path / "one.cert", *limit)
    run_keys("init", tmp_path / "two.cert")
    with (
        zyre.Node("one", interface="lo", port=port, certificate=tmp_path / "one.cert", access=tmp_path) as one,
        zyre.Node("two", interface="lo", port=port, certificate=tmp_path / "two.cert", access=tmp_path) as two,
        serve(one, groups=["CLASS"], port=0) as first,
        serve(two, groups=["CLASS"], port=0) as second,
    ):
        url = at(second, first.invite(["CLASS", "TABLE"]).url)
        until(lambda: opens(url))
        with Guest(url) as guest:
            assert guest.welcome["groups"] == groups
