"""What page.js and zyre.css do for a developer's first page."""

import pytest

from tests.pages.host import Host
from tests.web.browser import HOLD_TIMERS

pytestmark = pytest.mark.slow

FORM = """<!doctype html><meta charset="utf-8"><meta name="viewport" content="width=device-width"><title>Lunch</title>
<link rel="stylesheet" href="zyre.css">
<main>
  <label for="dish">Dish</label><input id="dish"><select><option>Small</select><textarea></textarea>
  <button id="order">Order</button><button>Cancel</button>
  <form class="card">
    <label>Name <input></label><input><textarea></textarea><select><option>Cash</select>
    <label><input type="checkbox"> To go</label> <button class="main">Pay</button>
  </form>
</main>
<script type="module">
  import { enter, find, make } from "./page.js";
  const room = await enter({ asks: false });
  Object.assign(window, { make, orders: 0 });
  if (window.isSlow) {
    const send = WebSocket.prototype.send, held = [];
    WebSocket.prototype.send = function (data) { held.push(() => send.call(this, data)); };
    window.release = () => ((WebSocket.prototype.send = send), held.forEach((call) => call()));
  }
  await room.state();
  find("#order").onclick = () => orders++;
</script>"""
BOX = "document.querySelector({!r}).getBoundingClientRect().toJSON()"
GAPS = """["main > :not(form)", "form > :is(input, textarea, select)"].flatMap((selector) => {
    const boxes = [...document.querySelectorAll(selector)].map((one) => one.getBoundingClientRect());
    return boxes.slice(1).map((box, index) => box.top - boxes[index].bottom);
})"""
MADE = {
    '"b", { class: "a", "aria-pressed": false, "data-id": 7 }': '<b class="a" aria-pressed="false" data-id="7">',
    '"label", { for: "a", tabindex: 0, title: "b", "data-no": undefined }': '<label for="a" tabindex="0" title="b">',
    '"input", { list: "a", form: "b", readonly: true, novalidate: false }': '<input list="a" form="b" readonly="">',
    '"td", { colspan: 2, style: "top: 0px", dataset: { a: 1 } }': '<td colspan="2" data-a="1" style="top: 0px;">',
    '"p", { style: { marginTop: "1px", "--part": 2 } }': '<p style="margin-top: 1px; --part: 2;">',
    '"img", { draggable: "false", width: "50%", className: "a" }': '<img draggable="false" width="50%" class="a">',
    '"a", { onClick: "alert(1)", item: {} }': "<a>",
    '"a", null': "<a>",
}


@pytest.fixture
def url(tmp_path, port):
    (tmp_path / "lunch.html").write_text(FORM)
    with Host(tmp_path / "lunch.html", port=port) as host:
        yield host.url


def test_make_takes_attributes_and_stacked_fields_have_gaps(browser, url):
    page = browser.open(url)
    page.until("window.make")
    for arguments, tag in MADE.items():
        assert page.run(f"make({arguments}).outerHTML").startswith(tag)
    assert page.run("(({ item, rank }) => [item.id, rank])(make('p', { item: { id: 1 }, rank: 2 }))") == [1, 2]
    assert page.run("make('p', { onClick: () => orders++ }).click(), orders") == 1
    assert page.run("console.warn = (text) => (window.said = text), make('p', { onclick: 'a()' }), said").count(
        "onclick"
    )
    assert min(page.run(GAPS)) >= 8


def test_a_tap_before_the_state_has_arrived_counts_once(browser, url):
    page = browser.open("about:blank")
    page.before_load("window.isSlow = true")
    page.before_load(HOLD_TIMERS)  # the page keeps an early tap for five seconds at most
    # This listener must be the first, because the page stops an early click.
    page.before_load("addEventListener('click', () => (window.isTapped = true), true)")
    page.go(url)
    page.until("window.release")
    page.tap("Order")
    page.until("window.isTapped")
    page.run("release()")
    page.until("orders === 1")
    page.tap("Order")
    page.until("orders === 2")


def test_a_notice_neither_covers_the_header_nor_moves_the_page(browser, url):
    page = browser.open(url)
    page.until("order.onclick")
    before = page.run(BOX.format("#order"))
    page.run("window.WebSocket = class { close() {} }, dispatchEvent(new Event('offline'))")
    page.says("Connection lost")
    assert page.run(BOX.format("#order")) == before
    assert page.run(BOX.format(".notice"))["top"] == pytest.approx(page.run(BOX.format("header"))["bottom"], abs=0.1)
    assert page.run(BOX.format(".notice"))["bottom"] <= page.run(BOX.format("label"))["top"]
    page.run("document.body.style.height = '300vh', scrollTo(0, 300)")
    page.until(f"{BOX.format('.notice')}.top === 0")


def test_a_page_with_a_wrong_link_says_so_instead_of_asking_for_a_name(browser, port, tmp_path):
    (tmp_path / "lunch.html").write_text(FORM.replace("{ asks: false }", ""))
    with Host(tmp_path / "lunch.html", port=port) as host:
        for link in (host.url.partition("#")[0], f"{host.url}x"):
            page = browser.open(link)
            page.says("This link is not valid")
            assert "Your name" not in page.text()
        page.run(f"location.href = {host.url!r}")
        page.says("Your name")
