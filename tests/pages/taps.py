"""Taps that come too early, for a page in Chromium."""

from contextlib import contextmanager

#: Holds the timers with which zyre-taps.js lets a control settle, so that a busy machine cannot make a tap late.
_HOLD = """window.settlings = [], window.startTimer = setTimeout,
    window.setTimeout = (call, ms, ...rest) =>
        ms === 500 ? void settlings.push(call) : startTimer(call, ms, ...rest), 0"""
_RELEASE = "window.setTimeout = startTimer, settlings.forEach((call) => call())"


@contextmanager
def in_one_moment(page):
    """Let no control settle until the end of this block."""
    page.until("!document.querySelector('[data-settling]')")
    page.run(_HOLD)
    yield
    page.run(_RELEASE)


def place_of(page, selector):
    element = f"document.querySelector({selector!r})"
    page.until(f"{element}?.checkVisibility()")
    box = page.run(f"{element}.scrollIntoView({{ block: 'center' }}), {element}.getBoundingClientRect().toJSON()")
    return {"x": box["x"] + box["width"] / 2, "y": box["y"] + box["height"] / 2}


def tap_at(page, place):
    """Click at once, whatever is there."""
    for kind in ("mousePressed", "mouseReleased"):
        page.call("Input.dispatchMouseEvent", type=kind, button="left", clickCount=1, **place)


def double_tap(page, selector, effect):
    """Tap a control, and then the same place as soon as the expression ``effect`` is true."""
    place = place_of(page, selector)
    with in_one_moment(page):
        tap_at(page, place)
        page.until(effect)
        tap_at(page, place)
