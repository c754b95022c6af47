"""The arrows, OK and Back of a remote control work in a page that uses the stage."""

import pytest

from tests.pages.remote import BACK_OF_TVS, press, unreachable
from tests.web.browser import PHONE, PROJECTOR

pytestmark = pytest.mark.slow

SHELF = """<!doctype html><meta charset="utf-8"><meta name="viewport" content="width=device-width"><title>Shelf</title>
<link rel="stylesheet" href="zyre.css"><link rel="stylesheet" href="zyre-pages.css">
<link rel="stylesheet" href="zyre-icons.css">
<main>
  <div class="row"><button id="up" data-back data-icon="back">Up</button><input id="text" value="ab">
    <select id="choice"><option>1<option>2</select><input id="tick" type="checkbox"></div>
  <input id="slider" type="range">
  <div id="tiles" style="display: grid; grid-template-columns: repeat(3, 1fr); gap: 1em"></div>
  <div class="bar zyre-control"><button id="save" data-icon="download">Save</button></div>
</main>
<dialog><button id="yes">Yes</button> <button id="no">No</button></dialog>
<script type="module">
  import { enter, find, make } from "./page.js";
  import { useStage } from "./zyre-kit.js";
  useStage({ scrolls: true });
  await enter({ asks: false });
  const onclick = () => find("dialog").showModal();
  const style = "height: 40vh";
  for (let n = 0; n < 11; n++) find("#tiles").append(make("button", { id: `t${n}`, style, onclick }, n));
  find("#up").onclick = () => (window.wentUp = true);
  addEventListener("keydown", (event) => window.claimsKeys && event.preventDefault());
</script>"""
IS_LOADED = "performance.getEntriesByType('resource').some(({ name }) => name.endsWith('zyre-remote.js'))"


@pytest.fixture
def shelf(web, browser, tmp_path):
    (tmp_path / "shelf.html").write_text(SHELF)
    host = web(tmp_path / "shelf.html")

    def open_shelf(size=PROJECTOR):
        page = browser.open(host.url, size)
        page.until("window.t10")
        if size == PROJECTOR:
            page.until("document.activeElement.id === 'up'")
        return page

    return open_shelf


def after(page, start, *keys):
    page.run(f"document.getElementById({start!r}).focus()")
    press(page, *keys)
    return page.run("document.activeElement.id")


def test_arrows_reach_each_control_and_stay_in_a_dialog(shelf):
    tv = shelf()
    assert unreachable(tv) == []
    assert after(tv, "t1", "ArrowDown", "ArrowDown", "ArrowDown", "ArrowLeft") == "t9"
    assert tv.run("t9.getBoundingClientRect().bottom <= save.getBoundingClientRect().top")
    assert after(tv, "t9", "ArrowDown") == "save"
    assert after(tv, "t4", "Enter", "ArrowRight", "ArrowRight", "ArrowDown", "ArrowUp") == "no"
    tv.run("window.claimsKeys = true")
    assert after(tv, "no", "ArrowLeft") == "no"
    tv.run("window.claimsKeys = false, yes.focus = () => {}")
    assert unreachable(tv) == ["yes"]


def test_arrows_need_no_name_and_a_held_ok_presses_nothing(shelf):
    tv = shelf()
    tv.run("t0.focus()")
    press(tv, "ArrowRight", "ArrowDown", has_names=False)
    tv.call("Input.dispatchKeyEvent", type="keyDown", key="Enter", windowsVirtualKeyCode=13, text="\r", autoRepeat=True)
    assert tv.run("document.activeElement.id") == "t4"


def test_fields_keep_the_arrows_that_they_need(shelf):
    tv = shelf()
    tv.run("text.setSelectionRange(1, 1)")
    assert after(tv, "text", "ArrowRight") == "text"
    assert after(tv, "text", "Backspace", "ArrowRight") == "choice"
    assert after(tv, "choice", "ArrowDown", "ArrowRight") == "slider"
    assert after(tv, "tick", "Enter") == "tick"
    assert tv.run("[text.value, choice.value, slider.value, tick.checked, !window.wentUp]") == ["a", "1", "51", 1, 1]


def test_back_closes_a_dialog_before_it_goes_up_and_the_focus_survives(shelf):
    tv = shelf()
    for key in ("Escape", "Backspace", "BrowserBack", *BACK_OF_TVS):
        assert after(tv, "t4", "Enter") == "yes"
        press(tv, key)
        tv.until("document.activeElement.id === 't4' && !window.wentUp")
    tv.run("t4.dispatchEvent(new KeyboardEvent('keydown', { key: 'GoBack', repeat: true, bubbles: true }))")
    assert not tv.run("Boolean(window.wentUp)")
    tv.run("t4.remove()")
    tv.until("document.activeElement.id === 't5'")
    press(tv, "Back of webOS")
    tv.until("window.wentUp")


def test_a_phone_loads_the_navigation_at_its_first_arrow(shelf):
    phone = shelf(PHONE)
    assert not phone.run(f"{IS_LOADED} || document.documentElement.matches('.zyre-stage')")
    press(phone, "ArrowRight")
    phone.until(f"{IS_LOADED} && document.activeElement.id === 'up'")
