"""A TV's remote control, for a page in Chromium."""

from tests.web.browser import PROJECTOR, timers_held

ARROWS = ("ArrowDown", "ArrowRight", "ArrowUp", "ArrowLeft")
_CODES = {"ArrowLeft": 37, "ArrowUp": 38, "ArrowRight": 39, "ArrowDown": 40, "Backspace": 8, "BrowserBack": 166}
#: The name and the code that each kind of TV sends for Back.
BACK_OF_TVS = {
    "Back of webOS": ("Unidentified", 461),
    "Back of Tizen": ("", 10009),
    "Back of a later Tizen": ("XF86Back", 10009),
    "Back of Android": ("", 4),
    "Back of a set-top box": ("Unidentified", 8),
}
TV_AGENT = "Mozilla/5.0 (SMART-TV; Linux; Tizen 6.0)"

_LIST_CONTROLS = """(window.remoteTargets = [...(document.querySelector(":modal") ?? document).querySelectorAll(
        "a[href], button, input, select, textarea, summary, [tabindex], video[controls]")]
    .filter((one) => one.tabIndex >= 0 && !one.matches(":disabled, [inert], [inert] *"))
    .filter((one) => one.checkVisibility({ visibilityProperty: true })))
    .map((one) => one.id || one.ariaLabel || one.innerText || one.outerHTML)"""
_FOCUSED = "remoteTargets.indexOf(document.activeElement)"
#: In a text field, the caret must first reach an end.
_PRESSES = "document.activeElement.selectionStart == null ? 1 : document.activeElement.value.length + 1"
_RETURN_TO = "remoteTargets[{0}].focus(), remoteTargets[{0}].scrollIntoView({{ block: 'nearest', inline: 'nearest' }})"
_MODULE = "performance.getEntriesByType('resource').find(({ name }) => name.endsWith('zyre-remote.js'))"


def wait_for_navigation(page):
    """Wait until a stage has loaded and run zyre-remote.js. Before that, it ignores Back."""
    page.until(_MODULE)
    page.run(f"import({_MODULE}.name).then(() => {{}})")


def open_on_tv(browser, url, script=""):
    """Open a page in a TV's browser, which comes from another page. ``script`` runs before those of the page."""
    tv = browser.open("about:blank", PROJECTOR)
    tv.call("Emulation.setUserAgentOverride", userAgent=TV_AGENT)
    tv.before_load(script)
    tv.go(url)
    return tv


def press(page, *keys, has_names=True):
    """Press arrows, "Enter", "Escape", "Backspace", "BrowserBack", or a key of ``BACK_OF_TVS``."""
    for key in keys:
        if key in ("Enter", "Escape"):
            page.press(key)
            continue
        name, code = BACK_OF_TVS.get(key) or (key * has_names, _CODES[key])
        for kind in ("rawKeyDown", "keyUp"):
            page.call("Input.dispatchKeyEvent", type=kind, key=name, windowsVirtualKeyCode=code)


def unreachable(page):
    """The names of the controls in the present view or dialog to which no sequence of arrows leads.

    It presses each arrow on each control that it has reached, so it also moves sliders."""
    names = page.run(_LIST_CONTROLS)
    assert names, "the view has no control"
    with timers_held(page):  # a player takes the focus away from its controls when it hides them
        reached = _explore(page)
    return [name for index, name in enumerate(names) if index not in reached]


def _explore(page):
    """Return the indexes of the listed controls that arrows reach."""
    press(page, "ArrowDown")
    page.until(f"document.documentElement.matches('.zyre-remote') && {_FOCUSED} >= 0")
    reached = [page.run(_FOCUSED)]
    for index in reached:  # the list grows, at most to the number of controls
        for arrow in ARROWS:
            page.run(_RETURN_TO.format(index))
            for _ in range(page.run(_PRESSES)):
                if page.run(_FOCUSED) == index:
                    press(page, arrow)
            if (found := page.run(_FOCUSED)) >= 0 and found not in reached:
                reached.append(found)
    return reached
