"""Shown fields on their way to other people and to other tabs."""

import asyncio
import json

import pytest

from tests.web.page_client import PageClient
from tests.web.phones import PAGE, open_phone, reload
from zyre.web import serve
from zyre.web.stores.moving_fields import MovingFields
from zyre.web.stores.store import Follower, Store

#: ``sleep()`` moves the wall clock and the cluster's time ahead of performance.now(), as the sleep of a phone does.
SLEEPER = """<script>
  const real = performance.now.bind(performance);
  window.sleep = () => void (performance.now = () => real() - 60000);
</script>"""
FIELDS = "Object.entries(room.people.data.find(({ name }) => name === 'Mia') ?? {}).slice(0, -4).sort()"


class Idle(Store):
    async def serve(self):
        self.publish()


@pytest.fixture
def page(tmp_path):
    (tmp_path / "class.html").write_text(PAGE + SLEEPER)
    return tmp_path / "class.html"


def all_see(pages, **fields):
    for page in pages:
        page.until(f"JSON.stringify({FIELDS}) === JSON.stringify({json.dumps(sorted(fields.items()))})")


def test_a_field_moves_from_its_first_change_until_it_has_stayed_for_a_while():
    fields = MovingFields()
    assert fields.split({"team": "red", "x": 0, "name": "a"}) == ({"team": "red", "x": 0}, {})
    assert fields.split({"team": "blue", "x": 0, "name": "b"}) == ({"team": None, "x": 0}, {"team": "blue"})
    assert [fields.split({"team": "blue", "x": x}) for x in range(30)][-1] == ({"team": "blue", "x": None}, {"x": 29})
    assert fields.split({}) == ({}, {})


async def test_a_slow_page_skips_positions_until_it_confirms():
    store = Idle("people CLASS", is_flow_controlled=True)
    await asyncio.wait([store.task])
    page, frames = Follower(store, lambda: None, 0), []
    for step in range(10):
        for person in range(20):
            store.index.put(person, str(step))
        page.notify()
        frames += map(json.loads, iter(page.next_frame, None))
    assert 1 < len(frames) < 4
    assert all(frame["confirm"] for frame in frames)
    page.confirm(frames[0]["n"])
    assert json.loads(page.next_frame())["items"] == [9] * 20


async def test_the_common_frame_goes_only_to_pages_that_lack_nothing_else():
    store = Idle("state CLASS")
    await asyncio.wait([store.task])
    sent, answers = [], iter([True, False])
    page = Follower(store, lambda: None, None, send=lambda frame: sent.append(frame) or next(answers))
    assert len(list(iter(page.next_frame, None))) == 1
    for step in range(3):
        store.index.put(step, str(step))
        page.offer(str(step), step, step + 1)
    assert (sent, json.loads(page.next_frame())["items"]) == (["0", "1"], [1, 2])


@pytest.mark.full
def test_a_page_keeps_up_with_a_crowd_and_a_client_without_brief_frames_gets_whole_fields(browser, node, page):
    with serve(node, page) as site, PageClient(site, "Old", backlog=None) as old:
        tom = open_phone(browser, site.url, "Tom")
        crowd = [old.enter_context(PageClient(site, backlog=None)) for _ in range(50)]
        for step in range(100):
            for one in crowd:
                one.send("show", changes=[["team", 1, "red"], ["__proto__", step + 1, {"x": step}]])
            tom.until(f"room.people.data.filter((one) => one.team && one.__proto__.x === {step}).length === 50")
            if tom.run("frames_.filter((frame) => frame.includes('confirm')).length") > 4:
                break
        else:
            pytest.fail("no frames had to be confirmed")
        assert tom.run("Object.isFrozen(room.people.data.at(-1).__proto__)")
        uuid = crowd[0].read("welcome")["uuid"]
        old.send("open", store="people CLASS")
        assert [uuid, "shows", {"team": "red", "__proto__": {"x": step}}] in old.read("store")["items"]


@pytest.mark.slow
def test_fields_of_two_tabs_merge_through_cuts_a_sleep_a_reload_and_the_limit(browser, node, page):
    with serve(node, page) as site:
        first, tom = open_phone(browser, site.url), open_phone(browser, site.url, "Tom")
        first.run("room.show({ team: 'red', hat: 1 })")
        second = open_phone(browser, site.url, beside=first)
        pages = first, second, tom
        first.run("cut(), room.show({ y: 2 })")
        second.run("room.show({ team: 'blue', hat: undefined })")
        all_see([tom], team="blue")
        first.run("mend()")
        all_see(pages, team="blue", y=2)

        first.run("room.on('refused', ({ why }) => (window.why = why)), cut(), room.show({ a: 'a'.repeat(3000) })")
        second.run("room.show({ y: 'y'.repeat(3000) })")
        all_see([tom], team="blue", y="y" * 3000)
        first.run("mend()")
        first.until("window.why?.includes('4,096')")
        all_see(pages, team="blue", y="y" * 3000)

        first.run("cut()")
        second.run("room.show({ y: 3 })")
        second.run("new Promise((done) => room.clock.at(room.clock.now() + 0.5, done))")
        first.run("sleep(), room.show({ y: 4 }), mend()")
        all_see(pages, team="blue", y=4)

        reload(second)
        second.run("room.show({ x: 5 })")
        all_see(pages, team="red", x=5, y=4)
        first.run("room.close()")
        all_see([second, tom], x=5)


@pytest.mark.full
@pytest.mark.parametrize("order", [1, -1])
def test_a_restarted_gateway_gets_the_newest_fields_and_headers_from_the_tabs(browser, node, page, order):
    with serve(node, page, key="same") as site:
        first = open_phone(browser, site.url)
        first.run("room.show({ team: 'red', hat: 1, x: 1 }), room.set('seat', 1), room.sent()")
        second = open_phone(browser, site.url, beside=first)
        first.run("cut()")
        second.run("room.show({ team: 'blue', hat: undefined }), room.set('seat', 2), room.sent()")
        second.run("cut()")
    with serve(node, page, key="same", port=site.port):
        for tab in [first, second][::order]:
            tab.run("mend()")
            tab.until("room.online")
        tom = open_phone(browser, site.url, "Tom")
        all_see([first, second, tom], team="blue", x=1)
        tom.until("[...room.peers.values()].some(({ headers }) => headers.seat === '2')")
