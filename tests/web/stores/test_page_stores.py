"""The frames of stores, from pages that do not use zyre.js and may break its rules."""

import pytest
from websockets.exceptions import ConnectionClosed

import zyre
from tests.support.nodes import until
from tests.web.page_client import PageClient
from zyre.errors import InvalidConfig
from zyre.web import WebLimits, serve

STATE = "state CLASS"


@pytest.fixture(autouse=True)
def quick_clock(monkeypatch):
    monkeypatch.setattr("zyre.clock.machine._SETTLING_DELAY", 0.05)


@pytest.fixture
def site(node):
    with serve(node, groups=["CLASS"]) as site:
        yield site


def follow(page, store=STATE, **fields):
    page.send("open", store=store, **fields)
    return page.read("store")


def write(page, number, *values, store=STATE):
    page.send("write", store=store, page="1", id=number, writes=[{"at": 10**15 * 4, "values": values, "value": 1}])
    return [failure[0] for failure in page.read("written")["failures"].values()]


def key_of(link):
    return link.url.partition("#")[2]


def test_the_gateway_keeps_the_rights_of_links_whatever_pages_send(node, site):
    node.state("CLASS")["title"] = "Trip"
    node.state("SECRET")["answer"] = 42
    with PageClient(site, key=key_of(site.invite(["CLASS"], rights="nothing"))) as page:
        for store in ("state SECRET", "log SECRET", "people SECRET", "files", "nonsense CLASS", "state"):
            page.send("open", store=store)
            assert page.read("refusal")["store"] == store
        assert [item[1] for item in follow(page)["items"]] == ["title"]
        assert write(page, 1, ["free", 1]) == ["rights"]
        page.send("show", changes=[["x", 1, 1]])
        assert "read-only" in page.read("refusal")["error"]
        page.send("barrier", id="1", group="CLASS", name="go", size=1)
        assert "cannot wait" in page.read("barrier")["error"]
    with PageClient(site, key=key_of(site.invite(["CLASS"], rights="own"))) as page:
        follow(page)
        assert [write(page, 1, ["title"]), write(page, 2, ["free", 1])] == [["rights"], []]
        for stamp, value in enumerate((float("nan"), "x" * 5000), 1):
            page.send("show", changes=[["x", 10 * stamp, value]])
            assert "an object of at most" in page.read("refusal")["error"]
    assert node.state("CLASS").copy() == {"title": "Trip", "free": 1}
    with pytest.raises(InvalidConfig, match="'all', 'own' or 'nothing'"):
        site.invite(rights="read")
    node.stop(timeout=0)  # no other node has the state SECRET


@pytest.mark.parametrize(
    "frame",
    [
        {"type": "open", "store": 1},
        {"type": "open", "store": STATE, "seen": "1"},
        {"type": "open", "store": "x" * 10_000},
        {"type": "write", "store": STATE, "page": "1", "id": 1, "writes": [{"at": 1, "reads": []}] * 2},
        {"type": "time", "sent": float("inf")},
        {"type": "barrier", "id": "1", "group": "CLASS", "name": "go", "size": None},
        {"type": "write", "store": STATE, "page": "not hexadecimal", "id": 1, "writes": []},
        *(
            {"type": "write", "store": STATE, "page": "1", "id": 1, "writes": [{"at": 1, **wrong}]}
            for wrong in ({"values": [[1, 1]]}, {"values": [["a", "ä", "base64"]]}, {"reads": [["a"]]}, {"after": []})
        ),
    ],
)
def test_a_malformed_frame_ends_only_its_connection(node, site, frame):
    with PageClient(site) as page, PageClient(site) as other:
        follow(page)
        page.send(**frame)
        with pytest.raises(ConnectionClosed, match="1002"):
            page.read("written")
        follow(other)
        assert write(other, 1, ["a", 1]) == []


def test_a_page_that_does_not_read_gets_only_the_last_values(node, site):
    state = node.state("CLASS")
    with PageClient(site) as slow, PageClient(site) as quick:
        for page in (slow, quick):
            follow(page)
        for number in range(30):
            state["picture"] = [number, "x" * 60_000]
            assert quick.read("store")["items"][0][-1][0] == number
            quick.send("took", count=1)
        numbers = []
        while 29 not in numbers:
            numbers.append(slow.read("store")["items"][0][-1][0])
            slow.send("took", count=1)
        assert len(numbers) <= 6


def test_a_stored_state_is_offered_to_programs_before_any_page_returns(node, port, tmp_path):
    with zyre.Node("first", interface="lo", port=0) as first, serve(first, groups=["CLASS"], store=tmp_path) as site:
        with PageClient(site, "Mia") as page:
            follow(page)
            write(page, 1, ["seat", 1])
        first.state("CLASS").close()
    with zyre.Node("second", interface="lo", port=port) as second, serve(second, groups=["CLASS"], store=tmp_path):
        changes = node.state("CLASS").changes()
        until(lambda: node.state("CLASS").get("seat"))
        assert changes.get_nowait()[:3] == ("seat", 1, "Mia")


def test_pages_are_told_when_the_node_of_their_site_has_stopped(node, site, caplog):
    with PageClient(site) as page:
        for store in (STATE, "log CLASS"):
            follow(page, store)
        node.stop()
        assert [page.read("closed")["error"] for _ in range(2)] == ["", ""]
        page.send("open", store=STATE)
        assert "stopped" in page.read("closed")["error"]
        page.send("show", changes=[["x", 1, 1]])
    site.close()
    assert caplog.text == ""


def test_a_record_counts_once_in_any_batch_also_after_pages_have_ceased_to_see_it(node):
    for numbers in ([1, 2, 3, 4, 5], [1, 2], [2, 5, 6]):
        with (
            serve(node, groups=["CLASS"], limits=WebLimits(records=2)) as site,
            PageClient(site, guest="a" * 32) as page,
        ):
            follow(page, "log CLASS")
            for _ in range(2):
                writes = [{"n": number, "value": number} for number in numbers]
                page.send("write", store="log CLASS", page="1", id=numbers[-1], writes=writes)
                assert not page.read("written")["failures"]
    assert [record.json() for record in node.eventlog("CLASS").read().at_hand()] == [1, 2, 3, 4, 5, 6]
